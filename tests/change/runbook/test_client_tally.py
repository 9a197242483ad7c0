"""What clients have got during a whole runbook."""

from console.change.runbook.client_tally import ClientTally
from console.change.values.client_impact import ClientImpact, ServiceReading
from console.cluster.snapshot import Traffic


def read(succeeded: int, failed: int = 0, *, term: int = 1, gap_s: float | None = None) -> ServiceReading:
    return ServiceReading(totals=Traffic(succeeded=succeeded, failed=failed), term=term, primary_gap_s=gap_s)


def test_requests_between_the_changes_are_counted_too() -> None:
    tally = ClientTally(read(1000))
    tally.add_period(read(1100), ClientImpact(requests=Traffic(succeeded=20)))
    tally.add_period(read(1198, 2))
    assert tally.summary == "2 of 200 requests failed"


def test_an_election_between_the_changes_is_a_pause_too() -> None:
    tally = ClientTally(read(0))
    tally.add_period(read(50, term=2, gap_s=0.2), ClientImpact(time_without_primary_s=0.2, write_gap_s=1.1))
    assert tally.summary == "none of 50 requests failed; writes paused for 1.1 s"
    tally.add_period(read(90, term=3, gap_s=4.0))
    assert tally.summary == "none of 90 requests failed; writes paused for at least 4.0 s, the longest of 2 pauses"


def test_what_was_not_measured_in_one_period_is_still_said_at_the_end() -> None:
    tally = ClientTally(read(0))
    tally.add_period(read(50), ClientImpact(missing_data_notes=("lb1 did not answer",)))
    tally.add_period(read(90, term=2))
    assert "requests not counted: lb1 did not answer" in tally.summary
    assert "a pause of writes was not measured" in tally.summary
