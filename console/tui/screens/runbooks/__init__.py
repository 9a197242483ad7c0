"""The screens of runbooks: list, preview and progress."""
