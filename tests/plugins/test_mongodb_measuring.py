"""When measurements are taken, and what a failed one does."""

from typing import Any

import pytest
from pymongo.errors import OperationFailure

from console.cluster.snapshot import MissingPrivilege
from plugins.mongodb.measuring import Measurement, Measuring, Results


class Counter:
    """A measurement that counts its runs, and may fail."""

    def __init__(self, error: Exception | None = None, *, complete_s: float = 0.0) -> None:
        self.runs, self.error = 0, error
        subject = "failing" if error else "working"
        self.measurement = Measurement(read=self.read, subject=subject, complete_s=complete_s, urgent=None, urgent_s=0)

    async def read(self, client: Any, results: Results) -> None:
        self.runs += 1
        if self.error:
            raise self.error
        results.update(cache_bytes=self.runs)


@pytest.mark.parametrize("error", [RuntimeError("the pool timed out"), KeyError("x"), OperationFailure("no", 59)])
async def test_a_failed_measurement_ends_neither_the_watch_nor_the_others(error: Exception) -> None:
    measuring = Measuring([Counter(error).measurement, Counter().measurement], str)
    for _ in range(2):
        await measuring.measure(None, {}, {}, complete=True)
    assert measuring.results.member.cache_bytes
    assert not measuring.results.member.missing_privileges


async def test_a_refused_command_is_reported_and_not_repeated_at_once() -> None:
    refused = Counter(OperationFailure("not authorized", 13))
    measuring = Measuring([refused.measurement], lambda: "grant()")
    for _ in range(3):
        await measuring.measure(None, {}, {}, complete=True)
    assert refused.runs == 1
    assert measuring.results.member.missing_privileges == (MissingPrivilege(subject="failing", grant="grant()"),)


async def test_a_new_state_or_process_is_measured_at_once() -> None:
    measuring = Measuring([Counter(complete_s=3600).measurement], str)
    measured = [
        await measuring.measure(None, {"topologyVersion": {"processId": process}}, {"myState": state}, complete=True)
        for process, state in (("a", 2), ("a", 2), ("a", 1), ("b", 1))
    ]
    assert measured == [True, False, True, True]
