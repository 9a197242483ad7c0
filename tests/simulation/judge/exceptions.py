"""All exceptions to a promise. Each applies only if the operator has been shown its sentence."""

from dataclasses import dataclass
from math import inf

from tests.simulation.judge.claims import Promise
from tests.simulation.judge.comparison import Comparison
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
)
PLANNED_OUTAGE_CODE = "planned-downtime"
"""The card shows this finding with its owner, and does not offer to end the outage."""
UNPROVED_START_SENTENCE = "runs, and record the end of its stop"
"""After a reboot, `start` does no more than that. The runbook then waits for the node."""
LEFT_OUT_SENTENCE = "{} is unreachable and will not be changed"
"""Without a virtual address, nothing can prove that this load balancer is off. The operator's typed word counts."""
UNKNOWN_STATE_SENTENCE = "The state of {} is unknown"
"""Without a probe, nothing shows whether a silent load balancer serves its clients, so the card offers no action."""


def find_allowed_loss_s(promise: Promise, text: str, comparison: Comparison) -> float:
    kinds = {"", *(fault.kind for fault in comparison.faults)}
    if len({frozenset(balancer.lines) for balancer in comparison.before.balancers.values() if balancer.lines}) > 1:
        kinds.add(OUTDATED_FILE)
    return sum(e.loss_s for e in EXCEPTIONS if e.promise == promise and e.sentence in text and e.fault in kinds)


def has_hidden_fault(world: World) -> bool:
    """The promises hold "unless something else fails". That includes a fault that is new, or that few clients meet."""
    failing = [server for server in world.list_nodes("app") if server.fails_requests]
    if any(server.failing_s < NOTICEABLE_FAILURE_S for server in failing):
        return True
    has_unseen_errors = any(s.failure_count < NOTICEABLE_FAILURE_COUNT or not world.has_clients(s) for s in failing)
    has_broken_tls = any(node.is_up and node.process.has_loaded_harmful_file for node in world.list_nodes("balancer"))
    return has_unseen_errors or (has_broken_tls and not world.site.has_probe)
