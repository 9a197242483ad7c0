"""The replica set in the connection test: each member, the majority, and the rights of the users."""

from collections import Counter
from functools import partial

from console.cluster.base.reason import classify
from console.cluster.identity import Nodes, split
from console.cluster.snapshot import Health
from console.cluster.views import MemberView
from console.ports.config.clusterfile import ClusterFile
from console.ports.connections.hosts import reached
from console.ports.connections.row import Failed, Skipped, Trial, TrialResult, Tries
from console.ports.instances import PluginInstances
from console.ports.protocols import KeepsLease, ReplicaSetPort, Right, TellsRights

SET = "replica set"


def replica_set(trial: Trial, file: ClusterFile, reach: PluginInstances) -> list[Tries]:
    """One test for all members, because one read covers them; none if the file has no replica set."""
    if reach.replica_set is None:
        return []
    nodes = Nodes(file.layout.role("member"))
    keeps = [reach.replica_set] if isinstance(reach.replica_set, KeepsLease) and file.table.safety.lease else []
    return [_set(trial, reach.replica_set, nodes), *(trial.tried(SET, "lease", partial(_kept, port)) for port in keeps)]


async def _set(trial: Trial, port: ReplicaSetPort, nodes: Nodes) -> None:
    views: list[MemberView] = []
    majority = await trial.tried(SET, "majority", partial(_majority, port, views))
    sets = Counter(view.set_name for view in views if view.set_name)
    for view in views:
        await _member(trial, view, nodes, sets.most_common(1)[0][0] if sets else "")
    if majority.verdict is TrialResult.OK and isinstance(port, TellsRights):
        rights: list[Right] = []
        await trial.tried(SET, "rights", partial(_rights, port, rights))
        for right in rights:
            await trial.tried(SET, right.what, partial(_right, right))


async def _majority(port: ReplicaSetPort, views: list[MemberView]) -> str:
    views += await port.look()
    up = sum(view.itself.health is Health.UP for view in views)
    voters = {line.address for view in views for line in view.config if line.votes}
    needed = (len(voters) or len(views)) // 2 + 1
    if up < needed:
        raise Failed(f"{up} of {len(views)} members can be read; a majority is {needed}", "See the rows of the members")
    return f"{up} of {len(views)} members answer; a majority is {needed}"


async def _member(trial: Trial, view: MemberView, nodes: Nodes, set_name: str) -> None:
    node = nodes.at(view.address) or nodes.at(view.itself.address)
    name = node.name if node else view.address
    host, port = split(view.address)
    if view.itself.health is not Health.UP and port is not None:
        await trial.one_by_one(name, reached(host, port))
    await trial.tried(name, "status", partial(_status, view))
    if view.set_name:
        await trial.tried(name, "set name", partial(_same_set, view, set_name))


async def _status(view: MemberView) -> str:
    if view.itself.health is not Health.UP or view.itself.reason:
        raise Failed(view.itself.reason or str(view.itself.health))
    return f"state {view.itself.state}"


async def _same_set(view: MemberView, name: str) -> str:
    if view.set_name != name:
        raise Failed(
            f"it belongs to replica set {view.set_name}, the others to {name}",
            "Remove it from `uri`, or correct its address there",
        )
    return name


async def _rights(port: TellsRights, rights: list[Right]) -> str:
    rights += await port.rights()
    return "the rights of the configured users can be read"


async def _right(right: Right) -> str:
    if right.granted is None:
        raise Skipped(right.says)
    if not right.granted:
        raise Failed(right.says, right.mend)
    return right.says


async def _kept(port: KeepsLease) -> str:
    view = await port.lease.look()
    if view.health is not Health.UP:
        fix = classify(view.reason).fix
        raise Failed(view.reason or "it cannot be read", otherwise=fix or "Check the rights of the configured users")
    return "can be read"
