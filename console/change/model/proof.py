"""The interface of proofs, and their result."""

from typing import Protocol, runtime_checkable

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


@runtime_checkable
class Proof(Protocol):
    """One condition that shows the effect of an operation."""

    @property
    def says(self) -> str:
        """The expected state, as the plan shows it."""
        ...

    def look(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        """Evaluate it on data no older than `since_s` seconds."""
        ...
