"""Events of a run, as the screen, the command line and the journal read them."""

from datetime import datetime
from enum import StrEnum

from console.base.values.immutable import Immutable
from console.change.values.client_impact import ClientImpact

NO_ANSWER = "no answer"
"""The answer at a deadline when nobody can be asked. The step fails, but an initial sync that it has met continues."""


class EventKind(StrEnum):
    """Kinds of events; part of the command-line interface."""

    REFUSED = "refused"
    STEP_STARTED = "doing"
    STEP_VERIFIED = "proved"
    FAILED = "failed"
    UNDOING = "undoing"
    UNDONE = "undone"
    DONE = "done"
    UNKNOWN = "unknown"


def join_sentences(first: str, second: str) -> str:
    """Join two sentences; the first may already end with a full stop."""
    return f"{first.removesuffix('.')}. {second}"


class Event(Immutable, kw_only=True):
    """One thing that happened in a run."""

    at: datetime
    run_id: str
    kind: EventKind
    step: int | None
    """The number of the step, from 1; None for the run as a whole."""
    message: str
    choices: tuple[str, ...] = ()
    """The answers for one of which the run now waits. `Run.answer` gives it."""
    question: str = ""
    """The message without the choices."""
    client_impact: ClientImpact | None = None
    """What clients got during the run. Only the last event has it."""
    note: str = ""
    """What a completed change has not achieved, such as moving sticky clients; only in the last event."""
    is_progress: bool = False
    """Whether the event only reports the present state of a wait."""
    is_minor: bool = False
    """Whether it is progress that only updates figures. Screens show it, and logs leave it out."""
    output: str = ""
    """The masked end of the output of the run's command, so far."""

    @property
    def full_message(self) -> str:
        """The message, followed by what clients got."""
        clients = self.client_impact.describe() if self.client_impact else ""
        return join_sentences(self.message, clients) if clients else self.message
