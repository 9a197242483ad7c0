"""All tests of readiness, by machine and failure domain."""

from collections import Counter
from collections.abc import Sequence
from datetime import datetime

from console.base.values.immutable import Immutable
from console.cluster.readiness.failures import FailurePrediction, predict_failures, predict_machine_failure
from console.cluster.readiness.reboots import applies_to_lab, list_reboot_tests
from console.cluster.readiness.results import TAKEOVER_CODE, ReadinessTest, Result, make_test
from console.cluster.readiness.takeover_tests import list_takeover_tests
from console.cluster.readiness.takeovers import Takeover
from console.cluster.simulated_hosts import is_lab
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.inspection import Verification

UNMANAGED_BALANCER = Verification(
    None, "it is not managed: ask its owner whether it has a standby, and checks the servers"
)
UNSAVED_STATE = Verification(
    None, "firewall rules, kernel settings, addresses and routes that were never saved show only after a real reboot"
)


class Pause(Immutable):
    """How long requests or writes would wait or fail."""

    service: str
    duration_s: float
    has_election: bool
    measured_at: datetime | None = None
    """When it was measured; None if it is expected from the settings."""


class Drill(Immutable):
    """The longest gap that a probe had during a planned change. A failure usually takes longer."""

    action: str
    target: str
    service: str
    duration_s: float
    measured_at: datetime


class ReadinessRow(Immutable, kw_only=True):
    """The tests of one machine or failure domain."""

    prediction: FailurePrediction
    pauses: tuple[Pause, ...]
    drills: tuple[Drill, ...]
    failure_tests: tuple[ReadinessTest, ...]
    """The tests of "if it fails now". The first one is the prediction itself."""
    reboot_tests: tuple[ReadinessTest, ...]
    """The tests of "after a reboot"; empty for a failure domain."""
    is_simulated: bool = False
    """Whether the machine belongs to a lab, and so does not boot.

    Its row has only those tests of a reboot that could be made.
    """

    @property
    def tests(self) -> tuple[ReadinessTest, ...]:
        return *self.failure_tests, *self.reboot_tests


class Readiness(Immutable):
    """The rows, the worst first, and the tests that concern all of them."""

    rows: tuple[ReadinessRow, ...]
    common_tests: tuple[ReadinessTest, ...]

    @property
    def counts(self) -> Counter[Result]:
        tests = (*(test for row in self.rows for test in row.tests), *self.common_tests)
        return Counter(test.result for test in tests)


def assess_readiness(snapshot: Snapshot, measured: Sequence[Pause] = (), drills: Sequence[Drill] = ()) -> Readiness:
    """Return all tests of readiness. `measured` has the pauses of past takeovers. Both lists have the newest first."""
    rows = [_make_row(snapshot, prediction, measured, drills) for prediction in predict_failures(snapshot)]
    unsaved = make_test(snapshot, "unsaved state", "", snapshot.cluster, UNSAVED_STATE)
    unmanaged = make_test(snapshot, "load balancer", "", snapshot.cluster, UNMANAGED_BALANCER)
    common_tests = (unmanaged, unsaved) if snapshot.unmanaged_balancer else (unsaved,)
    return Readiness(tuple(sorted(rows, key=_rank)), common_tests)


def assess_loss(snapshot: Snapshot, name: str, measured: Sequence[Pause] = ()) -> ReadinessRow | None:
    """The row of one machine; None if it has none, as an unused spare."""
    prediction = predict_machine_failure(snapshot, name)
    return _make_row(snapshot, prediction, measured, ()) if prediction else None


def make_takeover_test(snapshot: Snapshot, prediction: FailurePrediction) -> ReadinessTest:
    result = Verification(
        prediction.is_survived,
        "; ".join(takeover.detail for takeover in prediction.deciding) or "it has no clients now",
        "; ".join(dict.fromkeys(takeover.fix for takeover in prediction.deciding if takeover.fix)),
    )
    return make_test(snapshot, "takeover", TAKEOVER_CODE, prediction.name, result, 0.0)


def list_takeover_faults(snapshot: Snapshot, code: str, subject: str) -> list[str]:
    """Return the faults that the tests of "if it fails now" find for one machine, failure domain or node."""
    if code == TAKEOVER_CODE:
        tests = [make_takeover_test(snapshot, prediction) for prediction in predict_failures(snapshot, subject)]
    else:
        tests = [test for test in list_takeover_tests(snapshot, subject) if test.code == code]
    return [fault for test in tests for fault in test.faults]


def _rank(row: ReadinessRow) -> tuple[bool, ...]:
    results = [test.result for test in row.tests]
    return results[0] is not Result.FAILED, Result.FAILED not in results, Result.ACCEPTED not in results


def _make_row(
    snapshot: Snapshot, prediction: FailurePrediction, measured: Sequence[Pause], drills: Sequence[Drill]
) -> ReadinessRow:
    takeover_test = make_takeover_test(snapshot, prediction)
    pauses = (_find_pause(prediction, each, measured) for each in _list_pausing_takeovers(prediction))
    nodes = prediction.nodes if prediction.kind == "machine" else ()
    is_simulated = bool(nodes) and is_lab(snapshot.nodes)
    reboot_tests = (test for node in nodes for test in list_reboot_tests(snapshot, node))
    return ReadinessRow(
        prediction=prediction,
        pauses=tuple(dict.fromkeys(pauses)),
        drills=_find_drills(prediction, drills),
        failure_tests=(takeover_test, *(test for node in nodes for test in list_takeover_tests(snapshot, node))),
        reboot_tests=tuple(filter(applies_to_lab, reboot_tests) if is_simulated else reboot_tests),
        is_simulated=is_simulated,
    )


def _list_pausing_takeovers(prediction: FailurePrediction) -> list[Takeover]:
    """Return the takeovers during which requests or writes would pause.

    Clients that must switch to another load balancer also wait for an election. In an outage, no pause matters.
    """
    has_successors = all(each.succeeds or each.successors for each in prediction.deciding)
    return [each for each in prediction.takeovers if each.paused_service and has_successors]


def _find_pause(prediction: FailurePrediction, takeover: Takeover, measured: Sequence[Pause]) -> Pause:
    """The first measurement of the same kind, or else what the settings suggest."""
    service = takeover.paused_service
    has_election = any(each.paused_service == "writes" for each in prediction.takeovers)
    alike = (pause for pause in measured if (pause.service, pause.has_election) == (service, has_election))
    return next(alike, Pause(service, takeover.pause_s, has_election))


def _find_drills(prediction: FailurePrediction, drills: Sequence[Drill]) -> tuple[Drill, ...]:
    """The newest step-down if the Primary would be lost, and the newest drill that took one of these nodes out."""
    has_election = any(each.paused_service == "writes" for each in prediction.takeovers)
    elections = [drill for drill in drills if drill.service == "writes" and has_election]
    stops = [drill for drill in drills if drill.service == "requests" and drill.target in prediction.nodes]
    return *elections[:1], *stops[:1]
