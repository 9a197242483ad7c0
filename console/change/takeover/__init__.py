"""The takeover of another operator's run. What is shared is only data: plans and runbooks come from this console."""
