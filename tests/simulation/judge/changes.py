"""The promises about a change: SAFE, and done."""

from collections.abc import Iterator, Mapping
from math import inf

from tests.simulation.judge.claims import Change, Promise, Violation
from tests.simulation.judge.comparison import Comparison, list_working, settle
from tests.simulation.judge.exceptions import (
    HELD_BACKEND_SENTENCE,
    INCOMPLETE_ROLLBACK_SENTENCE,
    INTERRUPTION_SENTENCE,
    LEFT_OUT_SENTENCE,
    SHARED_SERVICE_SENTENCE,
    UNPROVED_START_SENTENCE,
    find_allowed_loss_s,
    has_hidden_fault,
    restarts_recovered_server,
)
from tests.simulation.world.world import World

NodeState = dict[str, object]
"""What decides whether a node serves clients, by its description."""


def judge_safe(change: Change, comparison: Comparison, result: str = "") -> Iterator[Violation]:
    """The next step must harm nothing either, whatever its grade."""
    allowed_loss_s = find_allowed_loss_s("SAFE", change.text, comparison)
    if not (change.is_safe or change.is_next_step) or allowed_loss_s == inf or has_hidden_fault(comparison.before):
        return
    if restarts_recovered_server(change, comparison.before):
        return
    leaves_node_out = INTERRUPTION_SENTENCE in result or HELD_BACKEND_SENTENCE in change.text
    if harm := comparison.describe_harm(allowed_loss_s, leaves_node_out=leaves_node_out):
        promise: Promise = "SAFE" if change.is_safe else "the next step"
        yield Violation(promise, change.action, f"{change.action} {change.target} was {promise}, but {harm}")


def judge_done(change: Change, result: str, world: World, comparison: Comparison) -> Iterator[Violation]:
    """The purpose holds for clients, and the service has not stopped."""
    outage = _describe_new_outage(change, result, world, comparison)
    if problem := outage or _describe_missed_purpose(change, world, comparison.before):
        yield Violation("done", change.action, f"{change.action} {change.target} was done, but {problem}")


def judge_rollback(
    change: Change, result: str, world: World, comparison: Comparison, former: NodeState
) -> Iterator[Violation]:
    """The target has its `former` state again, and the service has not stopped."""
    state = _read_state(change.target, world)
    if SHARED_SERVICE_SENTENCE in result:
        del state["the state of its service"]
    is_excused = INCOMPLETE_ROLLBACK_SENTENCE in result or _leaves_out_front(change, world)
    missed = (f"{name} is not restored" for name in former if name in state and state[name] != former[name])
    if problem := _describe_new_outage(change, result, world, comparison) or ("" if is_excused else next(missed, "")):
        text = f"{change.action} {change.target} was rolled back, but {problem}"
        yield Violation("done", f"rollback of {change.action}", text)


def find_former_state(target: str, world: World, comparison: Comparison) -> NodeState:
    """Of what the run has changed. After a disturbance, that cannot be told from the effect of the fault."""
    if comparison.is_disturbed:
        return {}
    state = _read_state(target, world)
    former = _read_state(target, comparison.without_plan)
    return {name: value for name, value in former.items() if state.get(name, value) != value}


def _read_state(target: str, world: World) -> NodeState:
    if target not in world.nodes:
        return {}
    state: NodeState = {"the state of its service": world.nodes[target].process.is_running}
    if member := world.replica_set.members.get(target):
        state["its membership"] = member.settings
    elif balancer := world.balancers.get(target):
        state["its part in the failover"] = balancer.runs_failover
    elif world.accepts_clients(world.front):
        ready = ((key, entry) for key, entry in world.front.entries.items() if entry.admin == "ready")
        weights = {backend: entry.weight for (backend, server), entry in ready if server == target}
        state[f"its share of the clients of {world.front.node.name}"] = weights
    return state


def _describe_new_outage(change: Change, result: str, world: World, comparison: Comparison) -> str:
    expected = list_working(comparison.before) & list_working(settle(comparison.without_plan))
    stopped = expected - list_working(settle(world))
    if stopped and not find_allowed_loss_s("done", f"{change.text}\n{result}", comparison):
        return f"{min(stopped)} has stopped"
    return ""


def _describe_missed_purpose(change: Change, world: World, before: World) -> str:
    node = world.nodes.get(change.target)
    member = world.replica_set.members.get(change.target)
    match change.action:
        case "drain" | "maint" | "remove-server" | "ready" | "add-server" if _leaves_out_front(change, world):
            return ""
        case "drain" | "maint" | "remove-server" | "move-address" if world.has_clients(node):
            return "it still gets clients"
        case "ready" | "add-server" if not _is_ready_for_clients(change.target, world):
            return "it gets no clients"
        case "stop" if node.process.is_running:
            return "it still runs"
        case "start" | "restart" | "resync" if not node.is_up and UNPROVED_START_SENTENCE not in change.text:
            return "it does not answer"
        case "step-down" if world.replica_set.term == before.replica_set.term and world.has_clients(node):
            return "it is still the Primary"
        case "add-secondary" if not member.stores_writes:
            return "it does not replicate"
        case "remove-member" if member.settings:
            return "it is still a member"
    return ""


def _leaves_out_front(change: Change, world: World) -> bool:
    return world.site.balancer_count == 1 and LEFT_OUT_SENTENCE.format(world.front.node.name) in change.text


def _is_ready_for_clients(server: str, world: World) -> bool:
    if not world.accepts_clients(world.front):
        return True
    return any(entry.admin == "ready" for (_, name), entry in world.front.entries.items() if name == server)


def judge_replacement(successors: Mapping[str, str], before: World, world: World) -> Iterator[Violation]:
    """Each new node gets the clients of the old one, and no others than it had before."""
    for old, new in successors.items():
        expected = _list_duties(old, before)
        found = _list_duties(new, world)
        allowed = {*expected, *_list_duties(new, before)}
        if expected and not set(expected) - {"priority 0"} <= set(found) <= allowed:
            yield Violation("done", "replace", f"{old} had {', '.join(expected)}, but {new} has {', '.join(found)}")


def _list_duties(name: str, world: World) -> list[str]:
    if member := world.replica_set.members.get(name):
        return ["a priority" if member.settings.priority else "priority 0"] if member.settings else []
    entries = (key for balancer in world.balancers.values() if balancer.node.is_up for key in balancer.entries)
    return sorted({f"the backend {backend}" for backend, server in entries if server == name})
