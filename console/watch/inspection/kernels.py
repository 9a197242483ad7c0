"""Tests whether the members run on the kernels of their hosts. The plugin of the replica set knows which ones fail."""

from contextlib import suppress

from msgspec.structs import replace

from console.base.system.tasks import run_together
from console.cluster.snapshot import Node, Snapshot
from console.cluster.snapshot.inspection import Verification
from console.ports.capabilities import supports
from console.ports.protocols import Refused, ShellError
from console.ports.protocols.reboot import HostBoot, InspectsHostBoot, JudgesKernels, Kernels
from console.watch.inspection.configuration_checks import UNSUPPORTED
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.instances.service_group import combine_verifications


def get_host_boot(plugins: PluginInstances, node: str) -> HostBoot:
    """Return the reader of what the host of a node does at boot. Raises Refused if its host is not read."""
    if node not in plugins.shell_name_by_node or not supports(plugins.host_facts, InspectsHostBoot):
        raise Refused("its host is not read")
    return plugins.host_facts.make_host_boot(node)


async def find_reboot_reason(host: HostBoot, kernels: Kernels) -> str | None:
    """Why a reboot is due; None if no reason is known. Raises Refused or ShellError."""
    if kernels.next not in ("", kernels.running):
        return f"kernel {kernels.next} is installed, but {kernels.running} runs"
    return await host.find_reboot_reason()


def verify_next_kernel(
    plugins: PluginInstances, snapshot: Snapshot, node: Node, kernels: Kernels
) -> Verification | None:
    """Test that a member runs on the kernel of its next boot; None for a node that is no member.

    A stopped one reports no version, so that of the Primary stands in.
    """
    if "member" not in node.roles:
        return None
    if not supports(plugins.replica_set, JudgesKernels):
        return UNSUPPORTED
    members = snapshot.find_member(node.name), snapshot.replica_set.primary
    version = next((member.version for member in members if member and member.version), "")
    return plugins.replica_set.verify_kernel(version, kernels.next, kernels.running)


async def verify_running_kernel(plugins: PluginInstances, snapshot: Snapshot, name: str, version: str) -> Verification:
    """Test that a version of the database runs on the kernel that the host of this node has now."""
    if not supports(plugins.replica_set, JudgesKernels):
        return UNSUPPORTED
    kernel = ""
    node = snapshot.find_node(name)
    if node and node.has_shell and supports(plugins.host_facts, InspectsHostBoot):
        with suppress(Refused, ShellError):
            kernel = (await plugins.host_facts.make_host_boot(name).read_kernels()).running
    return plugins.replica_set.verify_kernel(version, kernel)


async def verify_upgrade_kernels(plugins: PluginInstances, snapshot: Snapshot, version: str) -> Verification | None:
    """The worst result of the members that do not run this version yet; None if all do."""
    members = (member for member in snapshot.replica_set.members if member.configured)
    names = [member.name for member in members if not f"{member.version}.".startswith(f"{version}.")]
    results = await run_together(*(verify_running_kernel(plugins, snapshot, name, version) for name in names))
    pairs = zip(names, results, strict=True)
    return combine_verifications([replace(result, detail=f"{name}: {result.detail}") for name, result in pairs])
