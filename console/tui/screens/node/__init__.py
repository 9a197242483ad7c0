"""The screens of one node: details, actions, raw output and log."""
