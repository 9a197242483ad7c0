"""The state files of the load balancers at the end of a change of a server."""

from console.base.values.text import join_names
from console.change.engine.cluster_lock import ClusterLock, LockLost
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.run import Run
from console.change.engine.sender import OperationSender
from console.change.operations.pools.configuration_operations import promises_to_last
from console.change.operations.pools.operations import RemoveSavedStates
from console.change.values.plan import Plan
from console.cluster.snapshot import AppServer, Health, PoolMember, Snapshot
from console.ports.protocols import Refused, SavesStates


async def settle_state_files(run: Run, cluster: LiveCluster, lock: ClusterLock) -> str:
    """Update the state files of stopped load balancers; return what has failed. Raises JournalError."""
    snapshot = cluster.poller.observe()
    server = snapshot.find_server_of_service(run.plan.target)
    if server is None or not any(step.op.changed_balancers for step in run.plan.steps):
        return ""
    message = ""
    for name in (balancer.name for balancer in snapshot.balancers if balancer.health is Health.DOWN):
        if problem := await _release_serving_servers(name, cluster, OperationSender(run, cluster, lock)):
            message += f"; the state file of {name} was not updated: {problem}"
    return message


async def _release_serving_servers(name: str, cluster: LiveCluster, sender: OperationSender) -> str | None:
    """Remove the servers that clients now depend on from a stopped load balancer's state file; return any problem.

    This follows the last proof, so that a server whose `ready` is rolled back keeps its saved state.
    """
    plugin = cluster.plugins.get_balancer(name)
    if not isinstance(plugin, SavesStates):
        return None
    serving = [entry for server in cluster.poller.observe().app_servers for entry in server.entries if entry.serving]
    try:
        if not (servers := tuple(await plugin.find_saved_servers(serving))):
            return None
        description = f"removing {join_names(server for _, server in servers)} from the state file of {name}"
        answer = await sender.send_again(RemoveSavedStates(name, servers), description)
    except (Refused, LockLost) as problem:
        return str(problem)
    if answer.accepted:
        return None
    return answer.message or "no reason given"


async def describe_unsaved_state(plan: Plan, cluster: LiveCluster) -> str | None:
    """Why the next reload would change the state of the run's server; None if it would not, or if that was known."""
    if not _list_unsaved_entries(plan, cluster.poller.observe()):
        return None
    # The last read may have begun before the write.
    if not (entries := _list_unsaved_entries(plan, await cluster.poller.refresh(background=False))):
        return None
    balancers = join_names(entry.balancer for entry in entries)
    return f"the state was not saved on {balancers}, so a reload can revert it. `watchkeeper check` shows what to do"


def _list_unsaved_entries(plan: Plan, snapshot: Snapshot) -> list[PoolMember]:
    server = _find_changed_server(plan, snapshot)
    entries = server.known_pool_entries if server else []
    if not promises_to_last(plan, snapshot):
        return [entry for entry in entries if entry.differs_from_saved and entry.needs_saving]
    return [
        e for e in entries if e.saved and not e.saved.is_foreign and (e.saved.admin is None or e.differs_from_saved)
    ]


def _find_changed_server(plan: Plan, snapshot: Snapshot) -> AppServer | None:
    sets_state = any(step.op.new_admin_state for step in plan.steps)
    return snapshot.find_server_of_service(plan.target) if sets_state else None
