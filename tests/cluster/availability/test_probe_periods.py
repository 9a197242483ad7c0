"""The periods of failure that only a probe shows."""

from console.cluster.availability.failure_periods import FailurePeriodTracker
from console.cluster.snapshot import Probe, ProbeFailure, SuccessState, Traffic
from tests.cluster.pictures import AT


def test_a_probe_that_is_partly_refused_begins_a_period_although_errors_are_counted() -> None:
    tracker = FailurePeriodTracker()
    tracker.add_probe_result(Probe(name="shop", result=SuccessState.YES), 1.0)
    refused = Probe(
        name="shop",
        result=SuccessState.PARTLY,
        failure=ProbeFailure.ERROR,
        traffic=Traffic(succeeded=6, failed=3, succeeded_per_s=6),
        sent_requests=9,
        totals=Traffic(succeeded=9, refused=3),
    )
    tracker.add_probe_result(refused, 2.0)
    assert [period.end_bounds for period in tracker.list_recent(2.0, AT)] == [None]
