"""The choices at the deadline of a step, which may wait for sessions, a service or a member."""

STEP_TIMEOUT_CHOICES = {
    "wait": "Keep waiting, without a time limit",
    "extend": "Extend the time limit by the same amount",
    "end-sessions": "End the remaining sessions",
    "cut-off": "Step down now, and cut off these writes",
    "undo": "Roll back the change",
}
CONFIRM_QUESTIONS = {
    "end-sessions": ("End the remaining sessions now? Their users are disconnected.", "End sessions"),
    "cut-off": ("Step down now? The writes that still run are cut off.", "Step down"),
    "undo": ("Roll back this change now?", "Roll back"),
}
"""The question and the button for each choice that must be confirmed.

Without a confirmation, text that is typed on the screen by mistake would choose them.
"""
