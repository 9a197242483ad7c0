"""The replica set: reading and changing it."""

from collections.abc import AsyncIterator, Sequence
from typing import Protocol, runtime_checkable

from console.cluster.base.immutable import Immutable
from console.cluster.views import MemberConfig, MemberView, SpareView
from console.ports.protocols.capability import capability


@runtime_checkable
class ReplicaSetPort(Protocol):
    """A replica set whose members can be read, each over its own connection."""

    def follow(self) -> AsyncIterator[MemberView]:
        """Yield each new view of a member, pushed by the server if it can do that; never ends."""
        ...

    async def look(self) -> tuple[MemberView, ...]:
        """Read every member completely, within the deadline of the settings."""
        ...

    async def close(self) -> None:
        """Close all connections."""
        ...


@capability("step down", "replica_set", task="step down the Primary")
@runtime_checkable
class StepsDown(Protocol):
    """A replica set whose Primary can be asked to step down."""

    async def step_down(
        self, address: str, *, period_s: int, catch_up_s: int, term: int, follow: Sequence[tuple[str, str]] = ()
    ) -> None:
        """Never forced. Re-reads that the member is Primary in `term` right before. Raises Refused or Unclear.

        `follow` holds (member, sync source) pairs to be had first, as far as a majority needs them and they can be had:
        when the others already replicate from the one that takes over, majority writes do not wait for a second.
        """
        ...

    def step_down_command(
        self, address: str, *, period_s: int, catch_up_s: int, follow: Sequence[tuple[str, str]] = ()
    ) -> str:
        """The exact commands, a line each, for the plan and the journal."""
        ...


@runtime_checkable
class ProbesWrites(Protocol):
    """A replica set plugin that can test writes; it reports the results in `MemberView.facts`."""

    def start_write_probe(self) -> None:
        """Write until the plugin is closed, if its settings ask for that. A read-only console never calls this."""
        ...


@capability("spare members", "replica_set")
@runtime_checkable
class LooksAtSpares(Protocol):
    """A replica set plugin that can read prepared members."""

    @property
    def spares(self) -> Sequence[str]:
        """The nodes of the cluster file that are prepared to be members."""
        ...

    async def look_at_spare(self, name: str) -> SpareView:
        """Read it within the deadline of the settings, from here and from every member's host."""
        ...


@capability("reconfigure", "replica_set", task="change the configuration")
@runtime_checkable
class Reconfigures(Protocol):
    """A replica set whose configuration can be changed: compared first, then set, at the Primary.

    `before` and `after` are all lines of the configuration. Where it reads `after` already, nothing is sent; where it
    reads neither, that is Refused with the difference. Everything that the lines do not tell is kept as it is read.
    `thorough`, for an undo: only lines that are still as `before` are set, and what others changed stays.
    """

    async def reconfigure(
        self,
        before: Sequence[MemberConfig],
        after: Sequence[MemberConfig],
        *,
        term: int | None = None,
        thorough: bool = False,
    ) -> None:
        """Never forced; `term`: refused unless the Primary is of this one. Raises Refused or Unclear."""
        ...

    def reconfigure_command(self, before: Sequence[MemberConfig], after: Sequence[MemberConfig]) -> str:
        """The exact commands, a line each, for the plan and the journal."""
        ...

    async def force_reconfigure(
        self, address: str, before: Sequence[MemberConfig], after: Sequence[MemberConfig]
    ) -> None:
        """Forced, on one member of a set that has lost its majority; writes may be lost. Raises Refused or Unclear."""
        ...

    def force_reconfigure_command(
        self, address: str, before: Sequence[MemberConfig], after: Sequence[MemberConfig]
    ) -> str:
        """The exact commands, a line each."""
        ...


@capability("freeze", "replica_set", task="freeze members")
@runtime_checkable
class Freezes(Protocol):
    """A replica set whose secondaries can be frozen: they cannot be elected for a while."""

    async def freeze(self, address: str, seconds: int) -> None:
        """Freeze a member; 0 ends it. The state cannot be read back. Raises Refused or Unclear."""
        ...

    def freeze_command(self, address: str, seconds: int) -> str:
        """The exact command, for the plan and the journal."""
        ...


class Right(Immutable, kw_only=True):
    """One right that the configured users need in the replica set."""

    what: str
    granted: bool | None
    """None: no user is configured for it, or it is unknown."""
    says: str
    mend: str = ""


@runtime_checkable
class TellsRights(Protocol):
    """A replica set that reports the rights of the configured users."""

    async def rights(self) -> Sequence[Right]:
        """Read from the first member that answers, within the deadline of the settings; never raises."""
        ...
