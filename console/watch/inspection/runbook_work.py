"""The inspections for the work of runbooks: commands, what a patch has changed, and URLs."""

from contextlib import suppress

from console.base.secrets import hide_secrets
from console.base.system.browser import get_browser_login
from console.cluster.snapshot import Health, questions
from console.cluster.snapshot.commands import CommandHost, CommandState
from console.cluster.snapshot.inspection import Verification
from console.cluster.snapshot.packages import PendingUpdate
from console.ports.capabilities import supports
from console.ports.protocols import Refused
from console.ports.protocols.declaration import UNSUPPORTED_REASON
from console.ports.protocols.reboot import ReadsInstalledVersion
from console.watch.inspection.kernels import find_reboot_reason, get_host_boot
from console.watch.instances.plugin_instances import PluginInstances

BROWSER_REFUSAL = "the console runs no commands in a browser"


class WorkInspector:
    """Answers the questions of runbooks. Its methods raise Refused."""

    def __init__(self, plugins: PluginInstances) -> None:
        self._plugins = plugins

    async def inspect_command_host(self, question: questions.CommandHostQuestion) -> CommandHost:
        if get_browser_login():
            return CommandHost(refusal=BROWSER_REFUSAL)
        return await self._plugins.get_command_port().inspect_host(question.node)

    async def inspect_command(self, question: questions.CommandStateQuestion) -> CommandState:
        state, _ = await self._plugins.get_command_port().read_state(question.node, question.command_id)
        return state

    async def inspect_reboot_need(self, question: questions.RebootNeedQuestion) -> Verification:
        """Test whether a host needs a reboot. The test passes if none is due."""
        host = get_host_boot(self._plugins, question.node)
        kernels = await host.read_kernels()
        if reason := await find_reboot_reason(host, kernels):
            return Verification(False, reason)
        answer = None
        with suppress(Refused):  # the result then says that only the kernel was compared
            answer = (
                None if get_browser_login() else await self._plugins.get_command_port().ask_reboot_need(question.node)
            )
        if answer and not answer.is_passed:
            return answer
        if not kernels.next:
            return Verification(None, "the kernel of the next boot is unknown")
        if answer:
            return Verification(True, "no reboot is due")
        return Verification(True, "no new kernel; only the kernel was compared", is_assumed=True)

    async def inspect_pending_updates(self, question: questions.PendingUpdatesQuestion) -> tuple[PendingUpdate, ...]:
        return await self._plugins.get_command_port().read_updates(question.node)

    async def inspect_installed_version(self, question: questions.InstalledVersionQuestion) -> str:
        plugin = self._plugins.replica_set
        if not supports(plugin, ReadsInstalledVersion):
            raise Refused(UNSUPPORTED_REASON)
        return await plugin.read_installed_version(question.node)

    async def inspect_url(self, question: questions.UrlQuestion) -> Verification:
        expectations = {
            "expect_status": list(question.statuses),
            "expect": question.text,
            "headers": dict(question.headers),
            "secret_headers": {name: {kind: place} for name, kind, place in question.secret_headers},
        }
        view = await self._plugins.request_url(question.url, question.node, expectations)
        is_up = view.health is Health.UP
        return Verification(is_up, "answers as expected" if is_up else hide_secrets(view.reason))
