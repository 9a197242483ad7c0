"""The values of a change: action, plan, operation, proof and event."""
