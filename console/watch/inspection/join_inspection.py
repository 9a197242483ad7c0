"""What is asked of the hosts before a node is added."""

from collections.abc import Awaitable, Callable
from contextlib import suppress

from console.base.system.tasks import run_together
from console.base.values.address import is_ip, split
from console.cluster.installations import list_differences
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.preparation import Preparation
from console.cluster.snapshot.questions import (
    InspectionTopic,
    NewMemberFacts,
    NewMemberQuestion,
    NewServerFacts,
    NewServerQuestion,
)
from console.ports.capabilities import supports
from console.ports.protocols import ComparesNewMembers, ShellError
from console.watch.inspection.corrections import compare_keys, examine_files, list_units_to_enable
from console.watch.inspection.dns import LookupUnanswered, resolve_here, resolve_on_host
from console.watch.inspection.kernels import verify_running_kernel
from console.watch.inspection.machine_check import find_shell_name
from console.watch.instances.plugin_instances import PluginInstances


class JoinInspector:
    """Compares a new node with its peers, and resolves the name of a new server."""

    def __init__(
        self,
        plugins: PluginInstances,
        get_snapshot: Callable[[], Snapshot],
        read_installations: Callable[[], Awaitable[None]],
    ) -> None:
        self._plugins = plugins
        self._get_snapshot = get_snapshot
        self._read_installations = read_installations

    async def inspect_server(self, question: NewServerQuestion) -> NewServerFacts:
        ips, preparation, units = await run_together(
            self._resolve(question.node),
            self._compare_server(question.node),
            list_units_to_enable(self._plugins, question.node),
        )
        return NewServerFacts(
            preparation=preparation,
            units_to_enable=units,
            ip_by_balancer=tuple((balancer, ip) for balancer, ip in ips.items() if ip is not None),
            balancers_without_answer=tuple(balancer for balancer, ip in ips.items() if ip is None),
        )

    async def inspect_member(self, question: NewMemberQuestion) -> NewMemberFacts:
        """Compare a new member with its peers, and test its kernel. Raises Refused."""
        snapshot = self._get_snapshot()
        primary = snapshot.replica_set.primary
        preparation, kernel, units = await run_together(
            self._compare_member(question.node),
            verify_running_kernel(self._plugins, snapshot, question.node, primary.version if primary else ""),
            list_units_to_enable(self._plugins, question.node),
        )
        return NewMemberFacts(preparation=preparation, verification=kernel, units_to_enable=units)

    async def _compare_member(self, name: str) -> Preparation | None:
        replica_set = self._plugins.replica_set
        found = await replica_set.compare_new_member(name) if supports(replica_set, ComparesNewMembers) else None
        return found and await examine_files(self._plugins, name, found)

    async def _compare_server(self, name: str) -> Preparation:
        """Return the keys that a new server needs.

        Files are read rarely, so wrong or unreadable ones are read again: an open plan must notice when they were
        corrected.
        """
        snapshot = self._get_snapshot()
        own = snapshot.find_installation(name)
        is_unread = any(item.read_error for item in own.items) if own else name in self._plugins.installation_readers
        if is_unread or any(difference.node == name for difference in list_differences(snapshot)):
            await self._read_installations()
        return await examine_files(self._plugins, name, compare_keys(self._get_snapshot(), name))

    async def _resolve(self, name: str) -> dict[str, str | None]:
        """The address for each load balancer that needs one: empty for an unknown name, None without an answer."""
        snapshot = self._get_snapshot()
        node = snapshot.find_node(name)
        if node is None or is_ip(host := split(node.address)[0]):
            return {}
        balancers = [balancer.name for balancer in snapshot.balancers if any(pool.needs_ip for pool in balancer.pools)]
        ips = await run_together(*(self._resolve_for(balancer, host) for balancer in balancers))
        return dict(zip(balancers, ips, strict=True))

    async def _resolve_for(self, balancer: str, host: str) -> str | None:
        """Resolve a name for a load balancer, on its host if that can be asked.

        The console may know another address for the name.
        """
        plugins = self._plugins
        shell = find_shell_name(plugins, InspectionTopic.BALANCER_MACHINE, balancer) or plugins.shell_name_by_node.get(
            balancer
        )
        try:
            if plugins.shells and shell:
                with suppress(ShellError):
                    return await resolve_on_host(plugins.shells.on(shell), host)
            return await resolve_here(host)
        except LookupUnanswered:
            return None
