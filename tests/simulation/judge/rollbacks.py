"""A rollback restores what its run has changed, and follows only a failure that this run can have caused."""

from collections.abc import Iterator

from tests.simulation.judge.changes import describe_new_outage
from tests.simulation.judge.claims import Change, Violation
from tests.simulation.judge.comparison import ROUNDING, Comparison, list_working, settle
from tests.simulation.judge.exceptions import find_allowed_loss_s, leaves_out_front, overlook_faults
from tests.simulation.judge.purposes import SERVICE_STATE, NodeState, is_tier_disturbed, read_state
from tests.simulation.world.machines import Node
from tests.simulation.world.world import World

DRAINING_ACTIONS = ("drain", "maint", "stop", "restart", "resize")


def judge_rollback(
    change: Change, world: World, comparison: Comparison, former: NodeState, *, reports_failure: bool = False
) -> Iterator[Violation]:
    """An operator has asked for it: the target has its `former` state again, and the service has not stopped.

    A rollback that `reports_failure` does not claim that clients are served, or that it has reached a silent front.
    """
    problem = "" if reports_failure else describe_new_outage(change, world, comparison)
    has_missed_front = reports_failure and world.front is not None and world.front.node.answer_to_console != "answer"
    if not (problem or comparison.is_disturbed or has_missed_front or leaves_out_front(change, world)):
        problem = _describe_unrestored_state(change, world, former)
    if problem:
        yield Violation("done", f"rollback of {change.action}", f"{change} was rolled back, but {problem}")


def judge_failure(change: Change, world: World, comparison: Comparison) -> Iterator[Violation]:
    """A failed run says that it has left nothing. Only a reload, and a file that was loaded, cannot be taken back."""
    node = world.nodes.get(change.target)
    if node is None or change.action == "reload" or is_tier_disturbed(node, world, comparison):
        return
    former = read_state(change.target, settle(comparison.without_plan))
    problem = _describe_unrestored_state(change, settle(world), former)
    apparent = overlook_faults(world, {balancer.name for balancer in world.list_nodes("balancer")})
    if problem := problem or describe_new_outage(change, apparent, comparison):
        yield Violation(
            "rollback", f"failed {change.action}", f"{change} has failed and was rolled back, but {problem}"
        )


def judge_need(change: Change, world: World, comparison: Comparison, gains: set[str]) -> Iterator[Violation]:
    """The engine has rolled a run back by itself. `gains` are the assets that its target has had at some time.

    That was needless if no fault could hinder a step, and clients got no less than without the run.
    """
    node = world.nodes.get(change.target)
    before = comparison.before
    faults = (*comparison.faults, *comparison.later_faults)
    if node is None or any(_can_hinder(each, node, world) for f in faults for each in f.list_affected_nodes(world)):
        return
    has_had_writes = world.replica_set.has_majority and "writes" in list_working(before)
    if change.action == "add-server" and not has_had_writes:
        return  # its proof needs requests that succeed
    ignores_flags = not world.site.is_managed and world.site.has_flags and world.site.external_kind == "no check"
    if ignores_flags and node.role == "app" and change.action in DRAINING_ACTIONS:
        return  # its drain cannot succeed
    allowed_s = find_allowed_loss_s(change, before)
    if any(seconds > allowed_s.get(name, 0.0) + ROUNDING for name, seconds in comparison.total_loss_s.items()):
        return
    if taken := gains - list_assets(change.target, before) - list_assets(change.target, world):
        text = f"{change} cannot have caused a failure, but its rollback has taken {min(taken)}"
        yield Violation("rollback", f"needless for {change.action}", text)
    elif not faults and min(before.measure_service().values()) == 1:
        yield Violation(
            "rollback", f"needless for {change.action}", f"{change} was rolled back, but nothing has failed"
        )


def list_assets(target: str, world: World) -> set[str]:
    """What the target has that clients may need, such as its membership."""
    return {name for name, value in read_state(target, world).items() if value}


def find_former_state(target: str, world: World, comparison: Comparison) -> NodeState:
    """Of what the run has changed. After a disturbance, that cannot be told from the effect of the fault."""
    if comparison.is_disturbed:
        return {}
    state = read_state(target, world)
    former = read_state(target, comparison.without_plan)
    return {name: value for name, value in former.items() if state.get(name, value) != value}


def _can_hinder(faulty: Node, target: Node, world: World) -> bool:
    """A load balancer is tested with a request through all tiers, and a health check may ask the database."""
    if faulty is target or target.role == "balancer":
        return True
    if target.role == "member":
        return faulty.role == "member"
    return faulty.role == "balancer" or (faulty.role == "member" and world.site.checks_database)


def _describe_unrestored_state(change: Change, world: World, former: NodeState) -> str:
    """A service that was started is not stopped again if other nodes share it, because they may have clients."""
    state = read_state(change.target, world)
    if len(world.list_nodes_of_service(change.target)) > 1 and state[SERVICE_STATE]:
        del state[SERVICE_STATE]
    return next((f"{name} is not restored" for name in former if state.get(name, former[name]) != former[name]), "")
