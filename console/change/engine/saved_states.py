"""The state files of the load balancers at the end of a change of a server."""

from console.change.engine.cluster_lock import ClusterLock, LockLost
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.run import Run
from console.change.engine.sender import OperationSender
from console.change.operations.pools.operations import RemoveSavedStates
from console.cluster.snapshot import Health, PoolMember, Snapshot
from console.cluster.text import join_names
from console.ports.protocols import Refused, SavesStates


async def settle_state_files(run: Run, cluster: LiveCluster, lock: ClusterLock) -> str:
    """Update those of stopped load balancers; return what was not saved, for the outcome. Raises JournalError."""
    snapshot = cluster.poller.snapshot()
    server = snapshot.find_server_of_service(run.plan.target)
    if server is None or not any(step.op.changed_balancers for step in run.plan.steps):
        return ""
    target = server.name
    message = ""
    for name in (balancer.name for balancer in snapshot.balancers if balancer.health is Health.DOWN):
        if problem := await _release_serving_servers(name, cluster, OperationSender(run, cluster, lock)):
            message += f"; the state file of {name} was not updated: {problem}"
    if _describe_unsaved_state(snapshot, target):  # the last read may have begun before the write
        message += _describe_unsaved_state(await cluster.poller.refresh(background=False), target)
    return message


async def _release_serving_servers(name: str, cluster: LiveCluster, sender: OperationSender) -> str:
    """A stopped load balancer must not start without the servers on which clients now depend. Return the problem.

    This follows the last proof, so that a server whose `ready` is rolled back keeps its saved state.
    """
    plugin = cluster.plugins.get_balancer(name)
    if not isinstance(plugin, SavesStates):
        return ""
    serving = [entry for server in cluster.poller.snapshot().app_servers for entry in server.entries if entry.serving]
    try:
        if not (servers := tuple(await plugin.find_saved_servers(serving))):
            return ""
        description = f"removing {join_names(server for _, server in servers)} from the state file of {name}"
        answer = await sender.send_again(RemoveSavedStates(name, servers), description)
    except (Refused, LockLost) as problem:
        return str(problem)
    return "" if answer.accepted else answer.message


def _describe_unsaved_state(snapshot: Snapshot, target: str) -> str:
    server = snapshot.find_app_server(target)
    names = [entry.balancer for entry in server.known_pool_entries if _is_unsaved(entry)] if server else []
    return f"; not saved on {join_names(names)}, so a reload can revert it" if names else ""


def _is_unsaved(entry: PoolMember) -> bool:
    saved = entry.saved
    return saved is not None and not saved.is_foreign and (saved.admin is None or entry.differs_from_saved)
