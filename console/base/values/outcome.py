"""The outcome of a run of an action or a runbook, for every layer that shows or stores one."""

from enum import StrEnum


class Outcome(StrEnum):
    """How a run ended, or why it has no end. The engine returns only the first five."""

    REFUSED = "refused"
    DONE = "done"
    FAILED = "failed"
    """Failed and completely rolled back."""
    UNKNOWN = "unknown"
    """Failed and not completely rolled back, or the result cannot be observed until the cluster is read again."""
    PARTIAL = "partial"
    """Stopped between two steps or stages; the completed ones remain and were verified."""
    ROLLED_BACK = "rolled back"
    """Rolled back at the request of an operator."""
    INCOMPLETE = "incomplete"
    """A runbook has reached its end, but the operator has skipped a change or a manual task."""
    CLOSED = "closed"
    TAKEN_OVER = "taken over"
    """The run continues in the journal of another operator."""
    RUNNING = ""
    INTERRUPTED = "interrupted"
    RECORDED = "recorded"
    """Shown for a record that belongs to no run. CORRUPT is also the outcome of a record, and not of a run."""
    CORRUPT = "CORRUPT"

    @classmethod
    def _missing_(cls, value: object) -> Outcome:
        """Make an outcome for a word that a newer version has stored.

        It is shown as it is, and equals none of the above.
        """
        outcome = str.__new__(cls, value)
        outcome._value_ = str(value)
        outcome._name_ = outcome._value_
        return outcome

    @property
    def is_completed(self) -> bool:
        """Whether all steps of the run were executed, or all their rollbacks."""
        return self in (Outcome.DONE, Outcome.ROLLED_BACK)

    @property
    def is_final(self) -> bool:
        """Whether a run that has begun and has this outcome can no longer be resumed, rolled back or closed."""
        return self.is_completed or self in (Outcome.FAILED, Outcome.INCOMPLETE, Outcome.CLOSED, Outcome.TAKEN_OVER)
