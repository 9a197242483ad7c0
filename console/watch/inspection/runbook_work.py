"""The inspections for the work of runbooks: commands, what a patch has changed, and URLs."""

from contextlib import suppress

from console.base.secrets import hide_secrets
from console.base.system.browser import get_browser_login
from console.cluster.snapshot import Health, questions
from console.cluster.snapshot.commands import CommandHost
from console.cluster.snapshot.inspection import Inspection, Verification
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

    async def inspect_command_host(self, question: questions.CommandHostQuestion) -> Inspection:
        if get_browser_login():
            return Inspection(request=question.request, command_host=CommandHost(refusal=BROWSER_REFUSAL))
        host = await self._plugins.get_command_port().inspect_host(question.node)
        return Inspection(request=question.request, command_host=host)

    async def inspect_command(self, question: questions.CommandStateQuestion) -> Inspection:
        state, _ = await self._plugins.get_command_port().read_state(question.node, question.command_id)
        return Inspection(request=question.request, command_state=state)

    async def inspect_reboot_need(self, question: questions.RebootNeedQuestion) -> Inspection:
        """Test whether a host needs a reboot. The test passes if none is due."""
        host = get_host_boot(self._plugins, question.node)
        kernels = await host.read_kernels()
        if reason := await find_reboot_reason(host, kernels):
            return Inspection(request=question.request, verification=Verification(False, reason))
        answer = None
        with suppress(Refused):  # the result then says that only the kernel was compared
            answer = (
                None if get_browser_login() else await self._plugins.get_command_port().ask_reboot_need(question.node)
            )
        if answer and not answer.is_passed:
            result = answer
        elif not kernels.next:
            result = Verification(None, "the kernel of the next boot is unknown")
        elif answer:
            result = Verification(True, "no reboot is due")
        else:
            result = Verification(True, "no new kernel; only the kernel was compared", is_assumed=True)
        return Inspection(request=question.request, verification=result)

    async def inspect_pending_updates(self, question: questions.PendingUpdatesQuestion) -> Inspection:
        updates = await self._plugins.get_command_port().read_updates(question.node)
        return Inspection(request=question.request, pending_updates=updates)

    async def inspect_installed_version(self, question: questions.InstalledVersionQuestion) -> Inspection:
        plugin = self._plugins.replica_set
        if not supports(plugin, ReadsInstalledVersion):
            raise Refused(UNSUPPORTED_REASON)
        version = await plugin.read_installed_version(question.node)
        return Inspection(request=question.request, installed_version=version)

    async def inspect_url(self, question: questions.UrlQuestion) -> Inspection:
        expectations = {
            "expect_status": list(question.statuses),
            "expect": question.text,
            "headers": dict(question.headers),
            "secret_headers": {name: {kind: place} for name, kind, place in question.secret_headers},
        }
        view = await self._plugins.request_url(question.url, question.node, expectations)
        is_up = view.health is Health.UP
        result = Verification(is_up, "answers as expected" if is_up else hide_secrets(view.reason))
        return Inspection(request=question.request, verification=result)
