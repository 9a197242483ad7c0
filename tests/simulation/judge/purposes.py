"""What each action is for, and what it must leave as it was."""

from collections.abc import Iterator

from tests.simulation.judge.claims import Change
from tests.simulation.judge.comparison import Comparison, settle
from tests.simulation.judge.exceptions import (
    STEADY_REQUESTS_PER_S,
    cannot_last,
    leaves_out_front,
    list_servers_taken_out_late,
    may_forget_holds,
)
from tests.simulation.world.balancers import Balancer, Entry
from tests.simulation.world.external_balancer import EXTERNAL_NAME
from tests.simulation.world.machines import Node
from tests.simulation.world.world import World

NodeState = dict[str, object]
"""What decides whether a node serves clients, by its description."""
SERVICE_STATE = "the state of its service"
POOL_ACTIONS = ("drain", "maint", "ready", "set-weight", "add-server", "remove-server")


def describe_missed_purpose(change: Change, world: World, comparison: Comparison) -> str:
    """Empty if it holds, or if a later fault of the target's own tier can have undone it."""
    node = world.nodes.get(change.target)
    if node is None or is_tier_disturbed(node, world, comparison):
        return ""
    if change.action in POOL_ACTIONS:
        missed = "" if leaves_out_front(change, world) else _describe_missed_pool_change(change, node, world)
    else:
        missed = _describe_missed_service_change(change, node, world, comparison.before)
    if node.role == "member":
        return missed or _describe_missed_member_change(change, world, comparison.before)
    return missed or _describe_failing_return(node, world, comparison)


def is_tier_disturbed(node: Node, world: World, comparison: Comparison) -> bool:
    """Whether a fault has begun or ended on this node, or on one that carries out its changes."""
    role = "member" if node.role == "member" else "balancer"
    affected = (each for fault in comparison.later_faults for each in fault.list_affected_nodes(world))
    return any(each is node or each.role == role for each in affected)


def _describe_missed_pool_change(change: Change, node: Node, world: World) -> str:
    """A standby that the console can reach must have the change too, because it can get the clients at any time."""
    if change.action in ("drain", "maint", "remove-server") and world.has_clients(node):
        return "it still gets clients"
    if change.action in ("ready", "add-server") and not _is_ready_for_clients(node.name, world):
        return "it gets no clients"
    for balancer in () if "left out" in change.caveats else _list_managed_balancers(world):
        for entry in (entry for entry in balancer.entries.values() if entry.node is node):
            if not _has_wanted_state(change, entry):
                return f"{balancer.node.name} has it as {entry.admin}, with the weight {entry.weight}"
        must_last = change.parameters.get("persist") != "no" and balancer.node.name != EXTERNAL_NAME
        if must_last and not (_has_wanted_lines(change, balancer) or cannot_last(change, balancer.node)):
            return f"the next reload of {balancer.node.name} undoes it"
    return ""


def _has_wanted_lines(change: Change, balancer: Balancer) -> bool:
    lines = [line for (_, name), line in balancer.lines.items() if name == change.target]
    match change.action:
        case "drain" | "maint":
            return all(line.is_disabled for line in lines)
        case "remove-server":
            return not lines
        case "add-server":
            return bool(lines)
        case "set-weight":
            return all(_is_wanted_weight(change, line.weight) for line in lines)
    return not any(line.is_disabled for line in lines)


def _is_wanted_weight(change: Change, weight: int) -> bool:
    """A negative value asks for the weight of the other servers."""
    wanted = int(change.parameters["weight"])
    return weight > 0 if wanted < 0 else weight == wanted


def _has_wanted_state(change: Change, entry: Entry) -> bool:
    match change.action:
        case "drain":
            return entry.admin != "ready"
        case "maint" | "remove-server":
            return entry.admin == "maint"
        case "set-weight":
            return _is_wanted_weight(change, entry.weight)
    return entry.admin == "ready"


def _describe_missed_service_change(change: Change, node: Node, world: World, before: World) -> str:
    is_unproved = "unproved start" in change.caveats and node.process.is_running
    match change.action:
        case "move-address" if world.has_clients(node):
            return "it still gets clients"
        case "stop" if node.process.is_running:
            return "it still runs"
        case "start" | "restart" | "resync" if not node.is_up and not is_unproved:
            return "it does not answer"
        case "start" if node.role == "balancer" and before.site.balancer_count > 1 and not is_unproved:
            return "" if world.balancers[node.name].runs_failover else "it takes no part in the failover"
    return ""


def _describe_missed_member_change(change: Change, world: World, before: World) -> str:
    member = world.replica_set.members[change.target]
    match change.action:
        case "step-down" if world.replica_set.term == before.replica_set.term and world.has_clients(member.node):
            return "it is still the Primary"
        case "add-secondary" | "resync" if not member.stores_writes and not member.settings.delay_s:
            return "it does not replicate"
        case "remove-member" if member.settings:
            return "it is still a member"
        case "set-priority" if member.settings.priority != float(change.parameters["priority"]):
            return f"its priority is {member.settings.priority:g}"
        case "freeze" if member.freeze_left_s <= 0:
            return "it can be elected"
        case "unfreeze" if member.freeze_left_s > 0:
            return "it is still frozen"
        case "release-backup-lock" if member.is_locked:
            return "it is still locked"
        case "force-reconfigure" if not world.replica_set.has_majority:
            return "the set has no majority"
    return ""


def _describe_failing_return(node: Node, world: World, comparison: Comparison) -> str:
    """With steady traffic that the others served, the counters show a server that returns and fails."""
    before = comparison.before
    has_returned = node.fails_requests and world.has_clients(node) and not before.has_clients(before.nodes[node.name])
    is_read = world.site.is_managed and world.front in _list_managed_balancers(world)
    is_counted = is_read and world.site.requests_per_s > STEADY_REQUESTS_PER_S
    if has_returned and is_counted and not comparison.is_disturbed and min(before.measure_service().values()) == 1:
        return "it fails all its requests"
    return ""


def _is_ready_for_clients(server: str, world: World) -> bool:
    if not world.accepts_clients(world.front):
        return True
    return any(entry.admin == "ready" for (_, name), entry in world.front.entries.items() if name == server)


def _list_managed_balancers(world: World) -> list[Balancer]:
    """Those that have clients or can get them, and that the console can reach. It cannot know an unlisted standby."""
    standbys = [each for each in world.balancers.values() if each.runs_failover]
    listed = {each.node.name for each in standbys} - world.unlisted_nodes
    used = (each for each in world.balancers.values() if each is world.front or each.node.name in listed)
    return [balancer for balancer in used if balancer.node.answer_to_console == "answer"]


def describe_side_effect(change: Change, world: World, comparison: Comparison) -> str:
    """What a run has changed apart from its purpose; empty if nothing. Only for a run without a disturbance."""
    own = {node.name for node in world.list_nodes_of_service(change.target)}
    own_balancers = own & world.balancers.keys()
    with_plan, without_plan = settle(world), settle(comparison.without_plan)
    if not may_forget_holds(comparison.before):
        for balancer, server in sorted(set(_list_ignored_holds(with_plan)) - set(_list_ignored_holds(without_plan))):
            return f"{balancer} uses {server} again, which an operator has taken out"
    if change.action in ("restart", "resize", "reload") and comparison.before.nodes[change.target].is_up:
        own.clear()
    if own_balancers and (change.action == "reload" or len(_list_managed_balancers(comparison.before)) < 2):
        own |= {node.name for node in world.list_nodes("app")}  # without a peer, its file decides about the servers
    taken_out = list_servers_taken_out_late(change, comparison.before, with_plan)
    for name in () if change.action == "force-reconfigure" else sorted(world.nodes.keys() - own):
        state, former = read_state(name, with_plan), read_state(name, without_plan)
        if name in taken_out:
            state = {SERVICE_STATE: state[SERVICE_STATE]}
        if changed := [key for key in state if state[key] != former.get(key, state[key])]:
            return f"for {name}, {changed[0]} has changed from {former[changed[0]]} to {state[changed[0]]}"
    return ""


def _list_ignored_holds(world: World) -> Iterator[tuple[str, str]]:
    for balancer in (each for each in world.balancers.values() if each.node.answer_to_console == "answer"):
        ready = {server for (_, server), entry in balancer.entries.items() if entry.admin == "ready"}
        if balancer.runs_failover:
            yield from ((balancer.node.name, server) for server in ready & world.held_servers)


def read_state(target: str, world: World) -> NodeState:
    if target not in world.nodes:
        return {}
    state: NodeState = {SERVICE_STATE: world.nodes[target].process.is_running}
    if member := world.replica_set.members.get(target):
        state["its membership"] = member.settings
    elif balancer := world.balancers.get(target):
        state["its part in the failover"] = balancer.runs_failover
    elif world.accepts_clients(world.front):
        ready = ((key, entry) for key, entry in world.front.entries.items() if entry.admin == "ready")
        weights = {backend: entry.weight for (backend, server), entry in ready if server == target}
        state[f"its share of the clients of {world.front.node.name}"] = weights
    return state
