"""A node that fails now may work again when the cause ends, so its lasting stop does take something away.

Invariant: a plan is not safe if service could return by itself without it, but not with it.

1. Each backend of a server must keep another one that is ready, and that is seen to run.
2. The replica set must keep a majority of members that are not stopped. While writes fail, it needs them all.
3. A member that writes need may be recovering behind its closed port. Its restart would begin that again.
4. A server that runs leaves its share of the requests to its peers, so none of them may be failing its requests.
   While writes are stopped, this also holds for a server that fails: it may be the only one without a fault of its own.
5. While writes are stopped, a server that answers may only wait for them. Rule 1 then also holds for its restart.

Example: app1 and app3 are dead, and app2 fails every request because its cache is down. `restart app2` is safe, but
`stop app2` is degraded by rule 1.
"""

from collections.abc import Sequence

from msgspec.structs import replace

from console.change.values.plan import Plan
from console.cluster.fault_tolerance.failed_nodes import is_health_check_unanswered
from console.cluster.fault_tolerance.redundancy import measure_quorum
from console.cluster.fault_tolerance.whatif import SafetyGrade
from console.cluster.repair.suspects import may_be_recovering
from console.cluster.routing.serving import ServerEntry, find_failing_servers, find_fault, group_by_backend
from console.cluster.snapshot import Admin, AppServer, Health, PoolMember, ServiceState, Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.services import is_service_stopped, list_service_nodes
from console.cluster.text import join_names


def grade_later_harm(snapshot: Snapshot, plan: Plan) -> Plan:
    """The same plan; it is at least degraded if it breaks one of these rules."""
    if plan.impact.grade is not SafetyGrade.SAFE or not plan.steps:
        return plan
    names = set(list_service_nodes(snapshot.nodes, plan.target)) if plan.effect.stops_service else {plan.target}
    risk = ""
    if plan.effect.is_temporary:
        risk = _describe_interruption(snapshot, plan.target, names)
    elif plan.effect.takes_out_of_service or (plan.action == "set-weight" and plan.parameters["weight"] == 0):
        risk = _describe_absence(snapshot, names, plan.effect)
    return replace(plan, impact=plan.impact.degrade(risk)) if risk else plan


def _describe_interruption(snapshot: Snapshot, target: str, names: set[str]) -> str:
    if _may_restore_writes(snapshot, target):
        return f"if {target} is recovering, that begins again"
    servers = list(filter(None, map(snapshot.find_app_server, names)))
    if snapshot.replica_set.members and _are_writes_stopped(snapshot):
        answering = {s.name for s in servers if Admin.READY in s.admin_states and not is_health_check_unanswered(s)}
        if answering and (need := _describe_last_server(snapshot, answering, Effect.OTHER)):
            return f"{need}, and the database may return before it"
    return _describe_failing_peers(snapshot, {s.name for s in servers if any(entry.serving for entry in s.entries)})


def _describe_absence(snapshot: Snapshot, names: set[str], effect: Effect) -> str:
    need = _describe_last_server(snapshot, names, effect)
    if not need and effect is Effect.STOP:
        need = _describe_needed_member(snapshot, names)
    return f"{need}: service cannot return by itself" if need else _describe_failing_peers(snapshot, names)


def _may_restore_writes(snapshot: Snapshot, name: str) -> bool:
    return _are_writes_stopped(snapshot) and may_be_recovering(name, snapshot)


def _are_writes_stopped(snapshot: Snapshot) -> bool:
    return snapshot.replica_set.primary is None or not measure_quorum(snapshot.replica_set).can_write


def _describe_last_server(snapshot: Snapshot, names: set[str], effect: Effect) -> str:
    for (_, backend), pool in group_by_backend(snapshot).items():
        regular = [(server, entry) for server, entry in pool if not entry.backup]
        ready = {server.name for server, entry in regular if entry.admin is Admin.READY}
        if len(ready) == 1 and ready <= names:
            return f"{min(ready)} is the last ready server of {backend}"
        living = _list_living(snapshot, regular)
        weighted = {server.name for server, entry in regular if entry.weight}
        has_successor = bool((living & ready & weighted) - names)
        may_recover = any(not _is_stopped(snapshot, name) for name in ready & names)
        # A drained server is one command away from serving, unless it is stopped or removed too.
        is_last_reserve = effect in (Effect.STOP, Effect.REMOVE) and bool(living) and living <= names
        if is_last_reserve or (may_recover and not has_successor):
            return f"no other server of {backend} is ready and running"
    return ""


def _describe_failing_peers(snapshot: Snapshot, names: set[str]) -> str:
    for pool in group_by_backend(snapshot).values():
        failing = find_failing_servers(pool)
        faulty = {server.name for server, entry in pool if entry.serving and find_fault(server, entry)}
        if snapshot.replica_set.members and _are_writes_stopped(snapshot):
            faulty = set()
        leaving = {server.name for server, entry in pool if entry.admin is Admin.READY} & (names - faulty)
        if failing - names and any(not _is_stopped(snapshot, name) for name in leaving):
            return f"more requests go to {join_names(failing - names)}, where they fail"
    return ""


def _list_living(snapshot: Snapshot, pool: Sequence[ServerEntry]) -> set[str]:
    """The web server in front of a stopped application may still answer, with errors."""
    stopped = {
        node.name for node in snapshot.nodes if node.service_state in (ServiceState.STOPPED, ServiceState.PARTIAL)
    }
    answering = (server for server, entry in pool if _is_seen_to_run(server, entry))
    return {server.name for server in answering if server.health is Health.UP or server.name not in stopped}


def _is_seen_to_run(server: AppServer, entry: PoolMember) -> bool:
    """An error is an answer too. The check of a load balancer counts only if this console cannot tell."""
    if server.health is Health.UNKNOWN:
        return entry.checked and entry.check is Health.UP
    return not is_health_check_unanswered(server)


def _describe_needed_member(snapshot: Snapshot, names: set[str]) -> str:
    replica_set = snapshot.replica_set
    voters = {member.name for member in replica_set.members if member.voting and not _is_stopped(snapshot, member.name)}
    if len(voters - names) < replica_set.majority <= len(voters):
        return f"a majority needs {join_names(voters & names)}"
    if _are_writes_stopped(snapshot) and voters & names:
        return f"writes may need {join_names(voters & names)}"
    return ""


def _is_stopped(snapshot: Snapshot, name: str) -> bool:
    node = snapshot.find_node(name)
    return node is not None and is_service_stopped(snapshot.nodes, node)
