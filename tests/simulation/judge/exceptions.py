"""All exceptions to a promise. Each has the sentence that tells the operator: on the screen, or in the manual."""

from collections.abc import Callable
from dataclasses import dataclass
from math import inf

from tests.simulation.judge.claims import Change, Promise
from tests.simulation.judge.comparison import Comparison
from tests.simulation.world.machines import Node
from tests.simulation.world.world import World

NOTICEABLE_FAILURE_COUNT = 20
NOTICEABLE_FAILURE_S = 3.0
OUTDATED_FILE = "outdated file"


@dataclass(frozen=True)
class Exemption:
    promise: Promise
    sentence: str
    loss_s: float = inf
    """The seconds of service that clients may lose."""
    fault: str = ""
    """It applies only while a fault of this kind is present."""


EXCEPTIONS = (
    # The pause of each election.
    Exemption("SAFE", "Until there is a new Primary, requests wait or fail", loss_s=1.0),
    Exemption("SAFE", "It calls an election and takes over", loss_s=1.0),
    Exemption("SAFE", "becomes Primary again after", loss_s=1.0),
    Exemption("SAFE", "it becomes Primary by an election", loss_s=1.0),
    Exemption("SAFE", "it becomes Primary as soon as it can be elected", loss_s=1.0),
    # No test of a file finds every fault.
    Exemption("SAFE", "Try each change on the standby first", fault="harmful file"),
    Exemption("SAFE", "A fault that its test misses reaches them at once", fault="harmful file"),
    Exemption("SAFE", "Without [[probes]] in the cluster file, no request tests", fault="harmful file"),
    # A load balancer was down when a server was added.
    Exemption("SAFE", "was down is not added to it", fault=OUTDATED_FILE),
    # The operator has typed the name of the cluster for this outage.
    Exemption("done", "UNSAFE: "),
    Exemption("done", "new connections were not measured"),
    # The operator has typed the name of a member that writes need. Reads may last a few seconds longer than the run.
    Exemption("done", ": service cannot return by itself", fault="slow start"),
    # The result of a rollback reports the outage.
    Exemption("done", ", but clients fail ("),
)
PLANNED_OUTAGE_CODE = "planned-downtime"
"""The card shows this finding with its owner, and does not offer to end the outage."""
UNPROVED_START_SENTENCE = "runs, and record the end of its stop"
"""After a reboot, `start` does no more than that. The runbook then waits for the node."""
LEFT_OUT_SENTENCE = "{} is unreachable and will not be changed"
"""Without a virtual address, nothing can prove that this load balancer is off. The operator's typed word counts."""
INCOMPLETE_ROLLBACK_SENTENCE = "where nothing was changed. Repeat this change"
"""The result of a rollback names the load balancer that it has not reached."""
INTERRUPTION_SENTENCE = "stopped by Ctrl-C after step"
"""The result names the steps that stay in effect. A failed node that they took out does not return by itself."""
HELD_BACKEND_SENTENCE = "Its clients get errors until `ready` returns one"
"""The load balancer that gets the clients follows the holds. Its peer has missed or lost them, and would serve."""
SHARED_SERVICE_SENTENCE = "the service is not stopped again, because other nodes share it"
"""In the result of the rollback of a start."""
UNKNOWN_STATE_SENTENCE = "The state of {} is unknown"
"""Without a probe, nothing shows whether a silent load balancer serves its clients, so the card offers no action."""


def find_allowed_loss_s(promise: Promise, text: str, comparison: Comparison) -> float:
    kinds = {"", *(fault.kind for fault in comparison.faults)}
    if len({frozenset(balancer.lines) for balancer in comparison.before.balancers.values() if balancer.lines}) > 1:
        kinds.add(OUTDATED_FILE)
    return sum(e.loss_s for e in EXCEPTIONS if e.promise == promise and e.sentence in text and e.fault in kinds)


@dataclass(frozen=True)
class HiddenFault:
    """The console cannot see it, so no plan can name it. Its sentence is on HIDDEN_FAULTS_PAGE."""

    sentence: str
    applies_to: Callable[[World, Node], bool]


HIDDEN_FAULTS_PAGE = "docs/explanation/verdict.md"
HIDDEN_FAULTS_SENTENCE = 'The grade of a plan, "can lose" and the next step can be wrong during these faults'
HIDDEN_FAULTS = (
    HiddenFault(
        "The errors of a server began in the last few seconds",
        lambda world, node: node.fails_requests and node.failing_s < NOTICEABLE_FAILURE_S,
    ),
    HiddenFault(
        f"A faulty server has failed fewer than {NOTICEABLE_FAILURE_COUNT} requests so far",
        lambda world, node: node.fails_requests and node.failure_count < NOTICEABLE_FAILURE_COUNT,
    ),
    HiddenFault(
        "A server would fail its requests, but gets no clients now",
        lambda world, node: node.fails_requests and not world.has_clients(node),
    ),
    HiddenFault(
        "Clients cannot connect to a running load balancer, and the cluster file has no probe",
        lambda world, node: (
            node.role == "balancer" and node.is_up and node.process.has_loaded_harmful_file and not world.site.has_probe
        ),
    ),
)


def has_hidden_fault(world: World) -> bool:
    return any(fault.applies_to(world, node) for fault in HIDDEN_FAULTS for node in world.nodes.values())


UNTRIED_FAULT_SENTENCE = (
    "Damaged data, a wrong TLS setting or a missing sudo rule may only show in a run, so one step of the card can fail"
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


RECOVERED_SERVER_SENTENCE = (
    "The restart of a failed server stays SAFE for a few seconds after it has recovered, until its checks pass again"
)
"""It is on HIDDEN_FAULTS_PAGE too. The fault can end between the last read and the first step."""


def restarts_recovered_server(change: Change, world: World) -> bool:
    entries = world.front.entries.values() if world.front and change.action == "restart" else ()
    return any(e.node.name == change.target and world.is_healthy(e.node) and not e.passes_check for e in entries)
