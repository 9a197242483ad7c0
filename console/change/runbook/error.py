"""Errors in runbook files and parameters, and the exceptions that interrupt a run."""

from console.base.system.error import OperatorError


class RunbookError(OperatorError):
    """A runbook cannot be used; the message gives the place in the file and the fix."""


class StageError(Exception):
    """The stage cannot continue; the message gives the reason."""

    def __init__(self, summary: str, differences: tuple[str, ...] = ()) -> None:
        super().__init__(summary + "; ".join(differences))
        self.summary = summary
        self.differences = differences


class ClusterChangedWhileAsking(StageError):
    """A node that the runbook keeps out of service was changed; a retry repeats the earlier stage too."""


class TrialFailed(StageError):
    """A server that the run has returned fails its clients, and the run has acted on that; the message says how."""


class PlanOutdated(StageError):
    """Nothing was sent, because the cluster has changed since the plan was made."""


class RecheckRequested(Exception):
    """The completed changes must be checked again, as after a resume."""


class RunStopped(Exception):
    """The runbook stops; the message gives the reason."""


class RollbackRequested(Exception):
    """The completed changes must be rolled back."""
