"""The description of an interruption agrees with its counts."""

import pytest

from console.cluster.incidents.incident import Interruption, describe_interruptions
from console.cluster.snapshot import Traffic
from tests.cluster.incidents.series import at


@pytest.mark.parametrize(("failed", "delayed", "verb"), [(1, 95, "waited or failed"), (95, 1, "failed")])
def test_one_error_among_late_answers_is_not_a_failure_of_all_requests(failed: int, delayed: int, verb: str) -> None:
    traffic = Traffic(failed=failed, succeeded=delayed, delayed=delayed, longest_wait_s=11.0)
    interruption = Interruption(service="requests", started_at=at(0), ended_at=at(11), traffic=traffic)
    assert describe_interruptions(interruption).startswith(f"all requests {verb} for")
