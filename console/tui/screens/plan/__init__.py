"""The screens of one change: its plan and its progress."""
