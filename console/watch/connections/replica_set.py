"""The replica set in the connection test: each member, the majority, and the rights of the users."""

from collections import Counter
from collections.abc import Sequence
from functools import partial

from console.base.system.tasks import run_together
from console.base.values.address import split
from console.cluster.identity.nodes import NodeIndex
from console.cluster.snapshot import Health
from console.cluster.views import MemberView
from console.config.clusterfile import ClusterFile
from console.ports.capabilities import supports
from console.ports.protocols import KeepsLease, ProvidesTunnel, ReplicaSetPort, Right, TellsRights
from console.watch.connections.hosts import make_network_tests
from console.watch.connections.row import (
    CheckFailed,
    CheckSkipped,
    ConnectionTestCoroutine,
    ConnectionTester,
    ConnectionTestStatus,
)
from console.watch.instances.plugin_instances import PluginInstances

REPLICA_SET_SUBJECT = "replica set"


def make_replica_set_tests(
    runner: ConnectionTester, file: ClusterFile, plugins: PluginInstances
) -> list[ConnectionTestCoroutine]:
    """One test for all members, because one read covers them; none if the file has no replica set."""
    if plugins.replica_set is None:
        return []
    is_direct = not (supports(plugins.shells, ProvidesTunnel) and plugins.shells.tunnel)
    nodes = NodeIndex(file.layout.role("member"))
    tests: list[ConnectionTestCoroutine] = [_test_set(runner, plugins.replica_set, nodes, is_direct)]
    if isinstance(plugins.replica_set, KeepsLease) and file.table.safety.lease:
        tests.append(runner.run(REPLICA_SET_SUBJECT, "lease", partial(_check_lease, plugins.replica_set)))
    return tests


async def _test_set(runner: ConnectionTester, port: ReplicaSetPort, nodes: NodeIndex, is_direct: bool) -> None:
    views: list[MemberView] = []
    majority = await runner.run(REPLICA_SET_SUBJECT, "majority", partial(_check_majority, port, views))
    sets = Counter(view.set_name for view in views if view.set_name)
    set_name = sets.most_common(1)[0][0] if sets else ""
    await run_together(*(_test_member(runner, view, nodes, set_name, is_direct) for view in views))
    if majority.status is ConnectionTestStatus.OK and isinstance(port, TellsRights):
        for right in await runner.read(REPLICA_SET_SUBJECT, "rights", partial(_read_rights, port)) or ():
            await runner.run(REPLICA_SET_SUBJECT, right.what, partial(_check_right, right))


async def _check_majority(port: ReplicaSetPort, views: list[MemberView]) -> str:
    views += await port.look()
    newest = max(views, key=lambda view: (view.config_version or 0, len(view.config)), default=None)
    config = newest.config if newest else ()
    non_voters = {member.address for member in config if not member.votes}
    voters = len(config or views) - len(non_voters)
    members = [view.itself for view in views if view.set_name]  # a removed member answers too
    up = {member.address for member in members if member.health is Health.UP} - non_voters
    count = f"{len(up)} of {voters} {'voting members' if non_voters else 'members'}"
    needed = voters // 2 + 1
    if len(up) < needed:
        raise CheckFailed(f"{count} can be read; a majority is {needed}", "See the rows of the members")
    return f"{count} answer; a majority is {needed}"


async def _test_member(
    runner: ConnectionTester, view: MemberView, nodes: NodeIndex, set_name: str, is_direct: bool
) -> None:
    node = nodes.find_by_address(view.address) or nodes.find_by_address(view.itself.address)
    name = node.name if node else view.address
    host, port = split(view.address)
    if is_direct and view.itself.health is not Health.UP and port is not None:
        await runner.run_until_failure(name, make_network_tests(host, port))
    await runner.run(name, "status", partial(_check_status, view))
    if view.set_name:
        await runner.run(name, "set name", partial(_check_set_name, view, set_name))


async def _check_status(view: MemberView) -> str:
    if view.itself.health is not Health.UP or view.itself.reason:
        raise CheckFailed(view.itself.reason or str(view.itself.health))
    return f"state {view.itself.state}"


async def _check_set_name(view: MemberView, name: str) -> str:
    if view.set_name != name:
        problem = f"it belongs to replica set {view.set_name}, the others to {name}"
        raise CheckFailed(problem, "Remove it from `uri`, or correct its address there")
    return name


async def _read_rights(port: TellsRights) -> tuple[Sequence[Right], str]:
    return await port.rights(), "the rights of the configured users can be read"


async def _check_right(right: Right) -> str:
    if right.granted is None:
        raise CheckSkipped(right.says)
    if not right.granted:
        raise CheckFailed(right.says, right.mend)
    return right.says


async def _check_lease(port: KeepsLease) -> str:
    view = await port.lease.look()
    if view.health is not Health.UP:
        fix = view.reason.fix or "Check the rights of the configured users"
        raise CheckFailed(view.reason or "it cannot be read", default_fix=fix)
    return "can be read"
