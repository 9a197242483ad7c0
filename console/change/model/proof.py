"""The interface of proofs, and their result."""

from abc import abstractmethod

from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Snapshot


class ProofResult(Immutable):
    """Whether a proof holds, and what was found."""

    holds: bool
    says: str
    unchanged: bool = False
    """The state is still that from before the operation."""
    blind: bool = False
    """There is no data yet to decide it."""
    final: bool = False
    """It cannot hold any more: waiting is pointless."""


class Proof:
    """One condition that shows the effect of an operation. A subclass is also `Immutable`, with a `tag` as for `Op`."""

    __slots__ = ()

    @property
    @abstractmethod
    def says(self) -> str:
        """The expected state, as the plan shows it."""

    @abstractmethod
    def look(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        """Evaluate it on data no older than `since_s` seconds; the result names the first difference."""
