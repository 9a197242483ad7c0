"""The interface of proofs, and their result."""

from abc import abstractmethod
from typing import ClassVar, Protocol

from console.base.values.immutable import Immutable
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.questions import Question
from console.watch.instances.plugin_instances import PluginInstances


class ProofResult(Immutable):
    """Whether a proof holds, and what was found."""

    is_satisfied: bool
    message: str
    is_unchanged: bool = False
    """Whether the state is still that from before the operation."""
    is_data_missing: bool = False
    """Whether the data to decide the proof is still missing."""
    is_permanent_failure: bool = False
    """Whether the proof cannot hold any more, so that waiting is pointless."""
    is_partly_applied: bool = False
    """Whether a part of the operation is in effect. Earlier steps then cannot be repeated; the rest can follow."""
    is_advancing: bool = False
    is_copying: bool = False
    """Whether the member is in an initial sync that the plan has not begun.

    The step then waits as for a copy of data.
    """
    caveat: str = ""
    """A sentence for the result of the run, if the proof holds only in part or by assumption."""
    has_command_failed: bool = False
    """Whether a command has ended without success, so that nothing is left to wait for."""
    output: str = ""
    """The masked end of a command's output. It is no part of the message, because messages are shared and reported."""


def is_outdated(age_s: float | None, since_s: float) -> bool:
    """Whether data was never read, or is too old for a proof."""
    return age_s is None or age_s > since_s


def make_no_data_result(source: str) -> ProofResult:
    """The result while data is missing or outdated; `source` is a phrase such as `from db1`."""
    return ProofResult(False, f"no new data {source} yet", is_data_missing=True)


class ProofMonitor(Protocol):
    """Evaluates one proof again and again, with reads of its own."""

    async def evaluate(self, snapshot: Snapshot, since_s: float, *, sessions_ended: bool) -> ProofResult:
        """Return the present result. With `sessions_ended`, the operator has accepted that requests fail."""


class Proof:
    """A condition that shows the effect of an operation. A subclass is also `Immutable`, with a stored `tag`."""

    __slots__ = ()
    waits_for_sessions: ClassVar[bool] = False
    """Whether the proof waits until the requests that a server was working on have ended."""
    waits_for_copy: ClassVar[bool] = False
    """Whether the proof waits until a member has copied all data. That can take hours, so its step holds no lock."""
    quotes_findings: ClassVar[bool] = False
    """Its result can name a finding as the cause of a delay. Other proofs get snapshots without findings."""
    waits_for_command: ClassVar[bool] = False
    """Whether the proof waits until a command has succeeded. Its step shows the output meanwhile."""

    @property
    @abstractmethod
    def description(self) -> str:
        """The expected state, as the plan shows it."""

    @property
    def question(self) -> Question | None:
        """What must be read for it, beside the usual sources."""
        return None

    @abstractmethod
    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        """Return whether the proof holds on data at most `since_s` seconds old, or else the first difference."""

    def is_confirmed_by_requests(self, snapshot: Snapshot) -> bool:
        """Whether enough successful requests show as much as the time for which its step wants it to hold."""
        return False

    def make_monitor(self, plugins: PluginInstances, deadline_s: float) -> ProofMonitor | None:
        """Return a monitor if the proof needs more than a snapshot while its step runs; otherwise None."""
        return None
