"""The steps of a replacement in their order, and which of them a snapshot shows as done.

1. A node leaves only after its successor works, which gets its settings.
2. A member that is lost leaves first, because a member can only be added while all others answer.
3. The old load balancer stops before its peers are told of the new one. It would no longer hear them, and would take
   the virtual address too.
4. What cannot be read is not done. A silent load balancer counts as stopped only when a peer has its addresses.

Example: pw1 has no power. pw1-db is removed and pw4-db added, then pw4-app is added and pw1-app removed. pw4 gets
the configuration of the load balancer pw2, which now lists the right servers.
"""

from collections.abc import Iterator, Mapping
from enum import Enum, auto

from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.base.values.text import join_names
from console.change.actions.members.member_settings import choose_parameters_like, describe_special_settings
from console.change.actions.members.remove_member import keep_other_votes
from console.change.actions.pools.add_server import LIKE_PARAMETER, list_backends_without_server
from console.change.operations.members.member_state import HEALTHY_STATES
from console.change.operations.pools.skipped_balancers import drop_pools_of_skipped_balancers, find_skipped_balancers
from console.change.replacement.machines import NodePair, Replacement, list_switch_off_warnings
from console.change.values.action import ParameterValue
from console.cluster.findings.signs_of_life import gives_no_sign_of_life
from console.cluster.removed_nodes import describe_possible_clients, is_in_use, is_member_off
from console.cluster.replication.reachability import is_unreachable_by_all
from console.cluster.routing.balancer_clients import has_clients
from console.cluster.snapshot import Admin, Health, Snapshot
from console.cluster.views import MemberConfig


class Task(Enum):
    """What a step does if it is no action."""

    ADD_SPARE_NODES = auto()
    COPY_BALANCER_FILES = auto()
    SHARE_ADDRESS = auto()
    ADD_BALANCER_TABLE = auto()
    MOVE_BACKGROUND_TASKS = auto()
    UPDATE_CONNECTION_STRINGS = auto()
    REMOVE_OLD_NODES = auto()


class ReplacementStep(Immutable):
    """One action, one edit of the cluster file, or something that a person does on the hosts."""

    title: str
    is_done: bool = False
    action: str = ""
    target: str = ""
    parameters: Mapping[str, ParameterValue] = {}
    task: Task | None = None
    note: str = ""
    obstacle: str = ""
    """Why the step cannot be done now, and what to do about that."""
    is_unverified: bool = False
    """Whether the step only counts as done because the operator has continued."""


def list_steps(replacement: Replacement, snapshot: Snapshot, old_member: MemberConfig | None) -> list[ReplacementStep]:
    """Return all steps of the replacement, in order. `old_member` is None if its settings are unknown."""
    pairs = replacement.pair_by_role
    is_lost = any(gives_no_sign_of_life(snapshot, name) for name in replacement.old_nodes)
    steps: list[ReplacementStep] = []
    last_steps: list[ReplacementStep] = []
    if pair := pairs.get("member"):
        member = snapshot.find_member(pair.old)
        leaves_first = is_lost or bool(member and member.configured and is_unreachable_by_all(member))
        (steps if leaves_first else last_steps).extend(_retire_member(snapshot, pair.old, is_lost=is_lost))
        steps.append(_add_member(snapshot, pair, old_member))
    if pair := pairs.get("app"):
        steps.append(_add_server(snapshot, pair))
        (steps if is_lost else last_steps).append(_remove_server(snapshot, pair.old))
    if pair := pairs.get("balancer"):
        balancer_steps = list(_replace_balancer(snapshot, pair, is_lost=is_lost))
        # No server can be added without one.
        is_missing = is_lost or not any(balancer.health is Health.UP for balancer in snapshot.balancers)
        is_needed_first = is_missing and not list_other_balancers(snapshot, pair)
        steps = [*balancer_steps, *steps] if is_needed_first else [*steps, *balancer_steps]
        if is_lost and _may_keep_address(snapshot, pair):
            obstacle = f"Cannot replace {pair.old} yet: {describe_possible_clients(snapshot, pair.old)}."
            steps = [step if step.is_done else replace(step, obstacle=obstacle) for step in steps]
    return [
        ReplacementStep(
            f"Add {replacement.new_machine} to the cluster file, as a spare",
            all(map(snapshot.find_node, replacement.new_nodes)),
            task=Task.ADD_SPARE_NODES,
        ),
        *steps,
        *last_steps,
        *_update_application(replacement, snapshot),
        ReplacementStep(f"Remove {replacement.old_machine} from the cluster file", task=Task.REMOVE_OLD_NODES),
    ]


def list_other_balancers(snapshot: Snapshot, pair: NodePair) -> list[str]:
    """Return the names of the load balancers that stay, except those whose machines are lost too."""
    others = (balancer.name for balancer in snapshot.balancers if balancer.name not in (pair.old, pair.new))
    return [name for name in others if not gives_no_sign_of_life(snapshot, name)]


def _may_keep_address(snapshot: Snapshot, pair: NodePair) -> bool:
    """Whether the old load balancer may still have clients, although a peer could take its virtual address.

    Without such a peer the answer is False, because only the operator can know.
    """
    old = snapshot.find_balancer(pair.old)
    peers = filter(None, map(snapshot.find_balancer, list_other_balancers(snapshot, pair)))
    if old is None or old.failover is None or not any(peer.failover for peer in peers):
        return False
    return has_clients(snapshot, old) is not False


def _add_member(snapshot: Snapshot, pair: NodePair, old: MemberConfig | None) -> ReplacementStep:
    name = pair.new
    step = ReplacementStep(f"Add the member {name}", action="add-secondary", target=name)
    member = snapshot.find_member(name)
    if member is None or not member.configured:
        return _copy_settings(snapshot, step, pair.old, old)
    if not (member.up and member.state in HEALTHY_STATES):
        return replace(step, obstacle=f"{name} is {member.state}. Wait until it is SECONDARY; see `logs {name}`.")
    if not member.votes and old and old.votes:
        return replace(step, obstacle=f"{name} has no vote. Run `set-priority {name}` to give it one.")
    return replace(step, is_done=True)


def _copy_settings(
    snapshot: Snapshot, step: ReplacementStep, old_name: str, old: MemberConfig | None
) -> ReplacementStep:
    """The step with the options that give the new member the settings of the old one; blocked if that is impossible."""
    way_on = f"Run `add-secondary {step.target}` with the settings that you want."
    if old is None:
        unknown = f"The settings of {old_name} are unknown, because its removal is not in this journal."
        return replace(step, obstacle=f"{unknown} {way_on}")
    if special := describe_special_settings(old):
        return replace(step, obstacle=f"{old_name} was {special}, which {step.target} cannot get. {way_on}")
    note = f"It gets the settings of {old_name}."
    if old.votes and is_in_use(snapshot, old_name, "member"):
        note += f" The set has one more vote until {old_name} is removed."
    return replace(step, parameters=choose_parameters_like(old), note=note)


def _retire_member(snapshot: Snapshot, name: str, *, is_lost: bool) -> Iterator[ReplacementStep]:
    member = snapshot.find_member(name)
    is_removed = not is_in_use(snapshot, name, "member")
    removal = ReplacementStep(f"Remove the member {name}", is_removed, "remove-member", name)
    removal = replace(removal, parameters=keep_other_votes(snapshot))  # its successor gets the vote
    if member and member.writable:
        note = f"{name} is the Primary, so it steps down first."
        yield replace(removal, action="step-down", note=note)
    elif snapshot.replica_set.primary is None:
        way_on = "Start the other members. If most of them are lost for good, run the runbook `recover-majority`."
        yield replace(removal, obstacle=f"The replica set has no Primary. {way_on}")
    elif member and is_unreachable_by_all(member):
        yield replace(removal, note="Continue only if it is lost for good, and make sure that it stays off.")
    else:
        yield removal
    if not is_lost:
        yield ReplacementStep(f"Stop {name}", is_member_off(snapshot, name), "stop", name)


def _add_server(snapshot: Snapshot, pair: NodePair) -> ReplacementStep:
    """Return the step that adds the new server to the backends of the old one.

    After the old server has left, the new one is its own model, for a load balancer that lacks it.
    """
    name = pair.new
    step = ReplacementStep(f"Add the server {name}", action="add-server", target=name)
    server = snapshot.find_app_server(name)
    candidates = filter(None, (snapshot.find_app_server(pair.old), server))
    model = next((each for each in candidates if each.known_pool_entries), None)
    if model is None:
        return replace(
            step, note=f"The backends of {pair.old} are unknown, so {name} joins all, with the usual weight."
        )
    readable = {balancer.name for balancer in snapshot.balancers if balancer.health is Health.UP}
    lacking = {balancer for balancer, _ in list_backends_without_server(snapshot, name, model)}
    if server is None or not server.entries or lacking & readable:
        return replace(step, parameters={LIKE_PARAMETER.name: model.name})
    if server.is_serving:
        return replace(step, is_done=True)
    if server.admin_states != {Admin.READY}:
        return replace(step, action="ready", note=f"{name} is in the backends, but out of service.")
    return replace(step, obstacle=f"{name} is in the backends, but serves no clients. See `logs {name}`.")


def _remove_server(snapshot: Snapshot, name: str) -> ReplacementStep:
    is_removed = not is_in_use(snapshot, name, "app")
    step = ReplacementStep(f"Remove the server {name}", is_removed, "remove-server", name)
    server = drop_pools_of_skipped_balancers(snapshot).find_app_server(name)
    if not is_removed and not (server and server.entries) and (skipped := find_skipped_balancers(snapshot)):
        return replace(
            step, obstacle=f"{join_names(skipped)} may still list {name}. Start it, or restore the connection to it."
        )
    return step


def _replace_balancer(snapshot: Snapshot, pair: NodePair, *, is_lost: bool) -> Iterator[ReplacementStep]:
    new = snapshot.find_balancer(pair.new)
    is_listed = new is not None
    works = bool(new and new.health is Health.UP and (new.failover is None or new.failover.is_running))
    has_address = any(balancer.failover for balancer in snapshot.balancers)
    stops_first = has_address and bool(list_other_balancers(snapshot, pair))
    is_stopped = not is_in_use(snapshot, pair.old, "balancer")
    stop = ReplacementStep(f"Stop the load balancer {pair.old}", is_stopped, "stop", pair.old)
    yield ReplacementStep(f"Configure the load balancer {pair.new}", is_listed, task=Task.COPY_BALANCER_FILES)
    if stops_first and not is_lost:
        advice = "If the console cannot reach it, switch its machine off instead."
        yield replace(stop, note=" ".join((advice, *list_switch_off_warnings(snapshot, [pair.old]))))
    if has_address:
        warning = f"Make sure that {pair.old} is off: if it still serves clients, both will hold the address."
        note = warning if is_lost and not is_stopped else ""
        yield ReplacementStep(
            f"Configure the virtual address on {pair.new}", is_listed, task=Task.SHARE_ADDRESS, note=note
        )
    yield ReplacementStep(
        f"Add the load balancer {pair.new} to the cluster file",
        is_listed,
        task=Task.ADD_BALANCER_TABLE,
        note="" if has_address else f"Afterwards, send the clients of {pair.old} to {pair.new}, for example in DNS.",
    )
    yield ReplacementStep(f"Start the load balancer {pair.new}", works, "start", pair.new)
    if not stops_first and not is_lost:
        by_hand = f"There is no virtual address. Move the clients yourself, then stop {pair.old} on its host."
        yield replace(stop, obstacle="" if has_address else by_hand)


def _update_application(replacement: Replacement, snapshot: Snapshot) -> Iterator[ReplacementStep]:
    if "member" in replacement.pair_by_role:
        yield ReplacementStep("Update the connection strings", task=Task.UPDATE_CONNECTION_STRINGS)
    if (pair := replacement.pair_by_role.get("app")) and snapshot.installations:
        others = (each for each in snapshot.installations if each.node != pair.old)
        old = snapshot.find_installation(pair.old)
        had_none = old is None or old.runs_background_tasks is False
        is_done = had_none or any(each.runs_background_tasks for each in others)
        yield ReplacementStep("Move the background tasks", is_done, task=Task.MOVE_BACKGROUND_TASKS)
