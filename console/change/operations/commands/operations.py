"""Starts a command of a runbook."""

from console.base.system.browser import get_browser_login
from console.base.values.immutable import Immutable
from console.change.values.operation import NoSnapshotEffectMixin, Operation
from console.ports.protocols import Refused
from console.ports.protocols.commands import Command
from console.watch.inspection.runbook_work import BROWSER_REFUSAL
from console.watch.instances.plugin_instances import PluginInstances


class StartCommand(Immutable, NoSnapshotEffectMixin, Operation, tag="StartCommand"):
    """Start a program that continues without the console. Nothing can predict its effect."""

    causes_election = False
    needs_new_run = True
    command: Command

    @property
    def used_machine(self) -> str | None:
        return self.command.node or None

    async def apply(self, plugins: PluginInstances) -> None:
        if get_browser_login():
            raise Refused(BROWSER_REFUSAL)
        await plugins.get_command_port().start(self.command)

    def format_command(self, plugins: PluginInstances) -> str:
        return plugins.get_command_port().format_command(self.command)

    def list_cluster_references(self) -> tuple[object, ...]:
        return (self.command.node,)
