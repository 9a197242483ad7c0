"""All exceptions to a promise. Each needs a fact of the world, and covers only the services that this fact explains.

The operator must also have been told: by a caveat of the plan, by its grade, or by the manual. What the console says
about its own measurements excuses nothing.
"""

from collections.abc import Callable, Set
from dataclasses import dataclass
from math import inf

from tests.simulation.judge.claims import Change
from tests.simulation.judge.comparison import list_working
from tests.simulation.world.machines import Node
from tests.simulation.world.world import World

NOTICEABLE_FAILURE_COUNT = 20
NOTICEABLE_FAILURE_S = 3.0
ELECTION_PAUSE_S = 1.0
STEADY_REQUESTS_PER_S = 1.0


def find_allowed_loss_s(change: Change, before: World) -> dict[str, float]:
    """The seconds of each service that clients may lose by a SAFE plan."""
    allowed = {"writes": ELECTION_PAUSE_S * change.caveats.count("election")}
    if _restarts_recovered_server(change, before):
        allowed |= dict.fromkeys(before.backends, inf)
    return allowed


def list_services_left_out(change: Change, before: World, *, is_interrupted: bool) -> set[str]:
    """Those that need not return when the faults end.

    After Ctrl-C, a failed node that the finished steps took out does not return by itself. In a planned downtime,
    clients who get in are no gain. A load balancer that gets the clients follows the holds, although its peer has
    missed them and would serve; that is never SAFE.
    """
    if is_interrupted:
        return _list_dependent_services(change, before)
    if _is_site_closed(before) or _restarts_recovered_server(change, before):
        return set(before.backends)
    follows_holds = change.grade != "safe" and change.target in before.balancers
    return set(before.backends) - _list_backends_with_free_server(before) if follows_holds else set()


def _list_backends_with_free_server(world: World) -> set[str]:
    lines = (line for balancer in world.balancers.values() for line in balancer.lines)
    return {backend for backend, server in lines if server not in world.withdrawn_servers}


def _is_site_closed(world: World) -> bool:
    """For a planned downtime, also if the last `maint` was interrupted before it had saved its state."""
    return world.must_keep_clients_out or (world.has_planned_downtime and not world.list_used_servers())


def list_confirmed_outages(change: Change, before: World) -> set[str]:
    """The services that may have stopped when the run is done, because the operator has typed a name for that."""
    if change.grade == "unsafe":
        return _list_dependent_services(change, before)
    # Without a majority, reads last a few seconds longer than writes, and so may outlast the run.
    lacks_writes = "writes" not in list_working(before) or not before.replica_set.has_majority
    is_confirmed = change.grade == "degraded" and change.target in before.replica_set.members
    return {*before.backends, "writes"} if is_confirmed and lacks_writes else set()


def can_measure(service: str, world: World) -> bool:
    """Whether a probe or the counters would show that this service fails. The probe asks the backend `app`."""
    if service == "writes" or (service == "app" and world.site.has_probe):
        return True
    is_read = world.front is not None and world.front.node.answer_to_console == "answer"
    return world.site.is_managed and is_read and world.site.requests_per_s > STEADY_REQUESTS_PER_S


def can_know_versions(world: World) -> bool:
    """Whether the console reads the versions of the servers, or must doubt them because a downtime still lasts."""
    return world.site.reads_versions or (world.has_planned_downtime and not world.list_used_servers())


def may_forget_holds(before: World) -> bool:
    """No console can read the holds now."""
    return not before.can_share_state


def is_front_unseen(world: World) -> bool:
    """Without a probe, nothing shows whether a silent load balancer serves its clients."""
    return not world.site.has_probe and world.front is not None and world.front.node.answer_to_console == "silence"


def leaves_out_front(change: Change, world: World) -> bool:
    """Without a virtual address, nothing can prove that a silent load balancer is off. The typed name counts."""
    is_silent = world.site.balancer_count == 1 and world.front.node.answer_to_console == "silence"
    return is_silent and "left out" in change.caveats


def list_servers_taken_out_late(change: Change, before: World, after: World) -> set[str]:
    """Those that an operator took out earlier, and that now lose the clients of a load balancer which had missed it."""
    if "missed hold" not in change.caveats:
        return set()
    withdrawn = (node for node in after.list_nodes("app") if node.name in before.withdrawn_servers)
    return {node.name for node in withdrawn if not after.has_clients(node)}


def _list_dependent_services(change: Change, world: World) -> set[str]:
    is_member = change.target in world.replica_set.members or change.target not in world.nodes
    return {*world.backends, "writes"} if is_member else set(world.backends)


@dataclass(frozen=True)
class HiddenFault:
    """The console cannot see it, so no plan can name it. Its sentence is on HIDDEN_FAULTS_PAGE."""

    sentence: str
    applies_to: Callable[[World, Node], bool]


HIDDEN_FAULTS_PAGE = "docs/explanation/verdict.md"
HIDDEN_FAULTS_SENTENCE = 'The grade of a plan, "can lose" and the next step can be wrong during these faults'
HIDDEN_FAULTS = (
    HiddenFault(
        "A server began to fail only seconds ago",
        lambda world, node: node.fails_requests and node.failing_s < NOTICEABLE_FAILURE_S,
    ),
    HiddenFault(
        f"A faulty server has failed fewer than {NOTICEABLE_FAILURE_COUNT} requests so far",
        lambda world, node: node.fails_requests and node.failure_count < NOTICEABLE_FAILURE_COUNT,
    ),
    HiddenFault(
        "A server is broken, but gets no requests at the moment",
        lambda world, node: node.fails_requests and not world.has_clients(node),
    ),
    HiddenFault(
        "A server fails its requests behind a load balancer that is not managed, and the cluster file has no probe",
        lambda world, node: node.fails_requests and not (world.site.is_managed or world.site.has_probe),
    ),
    HiddenFault(
        "Clients cannot connect to a running load balancer, and the cluster file has no probe",
        lambda world, node: (
            node.role == "balancer" and node.is_up and node.process.has_loaded_harmful_file and not world.site.has_probe
        ),
    ),
)


def cannot_last(change: Change, balancer: Node) -> bool:
    """No line can be written into a file that fails its test. The plan must say so, and must not be called safe.

    A resumed run keeps its steps and its grade, although the file may be repaired by then.
    """
    caveats = change.caveats if balancer.process.has_broken_file else change.earlier_caveats
    return "does not last" in caveats and change.grade != "safe"


def list_hidden_nodes(world: World, change: Change | None = None) -> set[str]:
    """The nodes with a hidden fault. No test finds every fault of a file, so a plan can name that risk too."""
    hidden = {node.name for node in world.nodes.values() if any(each.applies_to(world, node) for each in HIDDEN_FAULTS)}
    if change and "untested file" in change.caveats:
        hidden |= {node.name for node in world.list_nodes("balancer") if node.process.has_harmful_file}
    return hidden


def overlook_faults(world: World, names: Set[str]) -> World:
    """A copy in which these nodes have neither failing requests nor a harmful file."""
    apparent = world.copy()
    for node in (apparent.nodes[name] for name in names):
        node.fails_requests = False
        if node.role == "balancer":
            node.process.has_harmful_file = node.process.has_loaded_harmful_file = False
    return apparent


UNTRIED_FAULT_SENTENCE = (
    "A proposed step can fail, because only a run may reveal damaged data, a wrong TLS setting or a missing sudo rule"
)
"""It is on HIDDEN_FAULTS_PAGE too."""


def hide_untried_faults(world: World) -> World:
    """A copy that has these faults only where a run has met them."""
    apparent = world.copy()
    for process in apparent.processes.values():
        process.has_damaged_data = process.has_damaged_data and process.has_failed_last_start
        process.has_harmful_file = process.has_harmful_file and process.has_loaded_harmful_file
    for machine in apparent.machines.values():
        machine.refuses_sudo = machine.refuses_sudo and machine.has_refused_command
    return apparent


CORRECTED_SUDO_SENTENCE = "After such a failure, the card does not notice by itself that you have corrected a sudo rule"
"""It is on HIDDEN_FAULTS_PAGE too."""


def has_unseen_correction(world: World, name: str) -> bool:
    """Whether sudo has refused the console a command on this node's machine, so that only a new run shows a change."""
    return world.nodes[name].machine.has_refused_command


RECOVERED_SERVER_SENTENCE = (
    "The restart of a failed server stays SAFE for a few seconds after it has recovered, until its checks pass again"
)
"""It is on HIDDEN_FAULTS_PAGE too. The fault can end between the last read and the first step."""


def _restarts_recovered_server(change: Change, world: World) -> bool:
    is_possible = world.site.is_managed and change.action == "restart"
    entries = world.front.entries.values() if world.front and is_possible else ()
    return any(e.node.name == change.target and world.is_healthy(e.node) and not e.passes_check for e in entries)


HANGING_SERVER_SENTENCE = (
    "For two minutes after a silent Primary was replaced, the card offers no restart for a server that hangs"
)
"""It is on HIDDEN_FAULTS_PAGE too."""
DRIVER_WAIT_S = 120.0


def may_wait_for_former_primary(world: World, name: str) -> bool:
    """Whether this server hangs soon after an election, while a member is silent. Its driver would hang like that."""
    node = world.nodes[name]
    is_member_silent = any(member.node.process.answer == "silence" for member in world.replica_set.configured)
    is_hanging_server = node.role == "app" and node.process.is_hanging
    return is_hanging_server and is_member_silent and world.replica_set.term_age_s < DRIVER_WAIT_S
