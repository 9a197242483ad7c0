"""Operations that change the replica set."""

from typing import ClassVar

from console.cluster.base.immutable import Immutable
from console.cluster.views import MemberConfig
from console.ports.instances import PluginInstances
from console.ports.protocols import Freezes, Reconfigures, Refused, StepsDown, Unclear


class StepDown(Immutable):
    """Ask the Primary of a term to step down, never with force. It cannot be rolled back."""

    unsettles: ClassVar[bool] = True
    address: str
    period_s: int
    catch_up_s: int
    term: int
    follow: tuple[tuple[str, str], ...] = ()
    """(member, sync source) to set before the step-down, so that a majority replicates from the new Primary at once."""

    async def apply(self, reach: PluginInstances) -> None:
        """Send the command once; a lost answer raises Unclear, and the command is never repeated."""
        await _steps_down(reach).step_down(
            self.address, period_s=self.period_s, catch_up_s=self.catch_up_s, term=self.term, follow=self.follow
        )

    def command(self, reach: PluginInstances) -> str:
        """One line for each command."""
        return _steps_down(reach).step_down_command(
            self.address, period_s=self.period_s, catch_up_s=self.catch_up_s, follow=self.follow
        )


class Reconfigure(Immutable):
    """Change the configuration at the Primary, if its lines are as expected."""

    unsettles: ClassVar[bool] = True
    before: tuple[MemberConfig, ...]
    after: tuple[MemberConfig, ...]
    term: int | None = None
    """Refused in any other term; None: any, for later steps, as the Primary may have changed."""
    thorough: bool = False
    """Change only the lines that are still as expected and keep the others; for a rollback."""

    async def apply(self, reach: PluginInstances) -> None:
        """Send nothing if the configuration already has these lines."""
        await _reconfigures(reach).reconfigure(self.before, self.after, term=self.term, thorough=self.thorough)

    def command(self, reach: PluginInstances) -> str:
        """One line for each command."""
        return _reconfigures(reach).reconfigure_command(self.before, self.after)


class ForceReconfigure(Immutable):
    """Force a configuration on one member of a replica set without a majority. It cannot be rolled back."""

    unsettles: ClassVar[bool] = True
    address: str
    before: tuple[MemberConfig, ...]
    after: tuple[MemberConfig, ...]

    async def apply(self, reach: PluginInstances) -> None:
        """Send nothing if the configuration already has these lines."""
        await _reconfigures(reach).force_reconfigure(self.address, self.before, self.after)

    def command(self, reach: PluginInstances) -> str:
        """One line for each command."""
        return _reconfigures(reach).force_reconfigure_command(self.address, self.before, self.after)


class Freeze(Immutable):
    """Prevent a secondary from seeking election; 0 seconds ends the freeze."""

    address: str
    seconds: int

    async def apply(self, reach: PluginInstances) -> None:
        """Send the command; a lost answer raises Refused, because the result cannot be read back."""
        try:
            await _freezes(reach).freeze(self.address, self.seconds)
        except Unclear as lost:
            raise Refused(f"{lost}; whether the freeze is active cannot be read back") from None

    def command(self, reach: PluginInstances) -> str:
        """One line."""
        return _freezes(reach).freeze_command(self.address, self.seconds)


def _reconfigures(reach: PluginInstances) -> Reconfigures:
    if not isinstance(reach.replica_set, Reconfigures):
        raise Refused("Cannot reconfigure the replica set: its plugin does not support it")
    return reach.replica_set


def _freezes(reach: PluginInstances) -> Freezes:
    if not isinstance(reach.replica_set, Freezes):
        raise Refused("Cannot freeze members: the plugin of the replica set does not support it")
    return reach.replica_set


def _steps_down(reach: PluginInstances) -> StepsDown:
    if not isinstance(reach.replica_set, StepsDown):
        raise Refused("Cannot step down the Primary: the plugin of the replica set does not support it")
    return reach.replica_set
