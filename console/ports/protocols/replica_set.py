"""The replica set: reading and changing it."""

from collections.abc import AsyncIterator, Sequence
from typing import Protocol, runtime_checkable

from console.base.values.immutable import Immutable
from console.cluster.snapshot.past import ReplicaSetHistory
from console.cluster.views import MemberConfig, MemberView, SpareView
from console.ports.protocols.declaration import register_capability


@runtime_checkable
class ReplicaSetPort(Protocol):
    """A replica set whose members can be read, each over its own connection."""

    def follow(self) -> AsyncIterator[MemberView]:
        """Yield a view of every member at once, then each new one, until cancelled. Never raises."""

    async def look(self) -> tuple[MemberView, ...]:
        """Return a new view of every member within a deadline, also of those that do not answer. Never raises."""

    async def close(self) -> None:
        """Close all connections and stop all background tasks."""


@register_capability("step down", "replica_set", task="step down the Primary")
@runtime_checkable
class StepsDown(Protocol):
    """A replica set whose Primary can be asked to step down."""

    async def step_down(
        self, address: str, *, period_s: int, catch_up_s: int, term: int, follow: Sequence[tuple[str, str]] = ()
    ) -> None:
        """Step down the member if it is still Primary in `term`, never by force. Raises Refused or Unclear.

        It waits up to `catch_up_s` for a secondary, and does not seek election for `period_s`. First try to set the
        (member, sync source) pairs in `follow` that a majority needs: this shortens the pause of majority writes.
        """

    def step_down_command(
        self, address: str, *, period_s: int, catch_up_s: int, follow: Sequence[tuple[str, str]] = ()
    ) -> str:
        """Return what `step_down` would send, one command per line, for the plan and the journal."""


@runtime_checkable
class LooksAtStates(Protocol):
    """A replica set plugin that has a faster read, for changes that concern no member."""

    async def look_at_states(self) -> tuple[MemberView, ...]:
        """Like `look`, but only the states and the success of writes must be new. Never raises."""


@runtime_checkable
class ProbesWrites(Protocol):
    """A replica set plugin that can test writes; it reports the results in `MemberView.facts`."""

    def start_write_probe(self) -> None:
        """Start test writes until `close`, if the settings ask for them. A read-only console never calls this."""


@runtime_checkable
class ProbesWritesOnDemand(Protocol):
    """A replica set plugin whose write probe can measure a step-down or a drill."""

    async def send_probe_write(self) -> bool:
        """Send one test write, and return whether it was acknowledged; False without a started probe. Never raises."""


@runtime_checkable
class ReadsHistory(Protocol):
    """A replica set whose members remember elections."""

    async def read_history(self) -> ReplicaSetHistory:
        """Return the latest elections, starts and absences, with a bounded amount of work. Never raises."""


@register_capability("spare members", "replica_set")
@runtime_checkable
class LooksAtSpares(Protocol):
    """A replica set plugin that can read prepared members."""

    @property
    def spares(self) -> Sequence[str]:
        """Return the names of the spare members in the cluster file."""

    async def look_at_spare(self, name: str) -> SpareView:
        """Return the state of a spare member, and which members' hosts reach it, within a deadline. Never raises."""


@register_capability("reconfigure", "replica_set", task="change the configuration")
@runtime_checkable
class Reconfigures(Protocol):
    """A replica set whose configuration can be changed.

    `before` and `after` list all members. Send nothing if the configuration equals `after`, and refuse with the
    difference if it equals neither; `to_do` decides this. Keep all settings that `MemberConfig` does not have.
    With `thorough`, for a rollback, set only the members that still equal `before`, and keep what others changed.
    """

    async def reconfigure(
        self,
        before: Sequence[MemberConfig],
        after: Sequence[MemberConfig],
        *,
        term: int | None = None,
        thorough: bool = False,
    ) -> None:
        """Set `after` on the Primary, never by force, and only in `term` if given. Raises Refused or Unclear."""

    def reconfigure_command(self, before: Sequence[MemberConfig], after: Sequence[MemberConfig]) -> str:
        """Return what `reconfigure` would send, one command per line, for the plan and the journal."""

    async def force_reconfigure(
        self, address: str, before: Sequence[MemberConfig], after: Sequence[MemberConfig]
    ) -> None:
        """Force `after` on one member; writes may be lost. Raises Refused or Unclear.

        Refuse if there is a Primary, unless that is this member, and too few members are left for a majority write.
        """

    def force_reconfigure_command(
        self, address: str, before: Sequence[MemberConfig], after: Sequence[MemberConfig]
    ) -> str:
        """Return what `force_reconfigure` would send, one command per line, for the plan and the journal."""


@register_capability("freeze", "replica_set", task="freeze members")
@runtime_checkable
class Freezes(Protocol):
    """A replica set whose secondaries can be frozen: they cannot be elected for a while."""

    async def freeze(self, address: str, seconds: int) -> None:
        """Keep a secondary from seeking election for this time; 0 ends that. Raises Refused or Unclear."""

    def freeze_command(self, address: str, seconds: int) -> str:
        """Return what `freeze` would send, one command per line, for the plan and the journal."""


class Right(Immutable, kw_only=True):
    """One right that the configured users need in the replica set."""

    what: str
    granted: bool | None
    """Whether the right is granted; None if no user is configured for it, or if that is unknown."""
    says: str
    mend: str = ""
    """How to grant the right."""


@runtime_checkable
class TellsRights(Protocol):
    """A replica set that reports the rights of the configured users."""

    async def rights(self) -> Sequence[Right]:
        """Return each needed right and whether it is granted, within a deadline. Never raises."""
