"""When measurements are taken, and what a failed one does."""

import asyncio
import json
import time
from datetime import UTC, datetime
from types import SimpleNamespace
from typing import Any

import pytest
from bson import Timestamp
from msgspec.structs import replace
from pymongo.errors import OperationFailure

from console.api import run_together
from console.cluster.snapshot import MissingPrivilege, Rollback
from plugins.mongodb.commit_point import read_commit_point
from plugins.mongodb.kept_client import MAX_TURN_WAIT_S, ConnectionTurns
from plugins.mongodb.measurements import (
    MEASUREMENTS,
    read_backup_lock,
    read_index_builds,
    read_rollback,
)
from plugins.mongodb.release import get_end_of_life
from plugins.mongodb.scheduler import Measurement, MeasurementResults, MeasurementScheduler

pytestmark = pytest.mark.virtual_time(real_waits=True)


class Counter:
    """A measurement that counts its runs, and may fail."""

    def __init__(self, error: Exception | None = None, *, complete_s: float = 0.0) -> None:
        self.runs, self.error = 0, error
        subject = "failing" if error else "working"
        self.measurement = Measurement(
            read=self.read,
            subject=subject,
            max_age_s=complete_s,
            is_urgent=None,
            urgent_interval_s=0,
            depends_on_term=True,
        )

    async def read(self, client: Any, results: MeasurementResults) -> None:
        self.runs += 1
        if self.error:
            raise self.error
        results.update(cache_bytes=self.runs)


@pytest.mark.parametrize("error", [RuntimeError("the pool timed out"), KeyError("x"), OperationFailure("no", 59)])
async def test_a_failed_measurement_ends_neither_the_watch_nor_the_others(error: Exception) -> None:
    measuring = MeasurementScheduler([Counter(error).measurement, Counter().measurement], str, ConnectionTurns(1))
    for _ in range(2):
        await measuring.measure(None, {}, {}, complete=True)
    assert measuring.results.member.cache_bytes
    assert not measuring.results.member.missing_privileges


async def test_a_refused_command_is_reported_and_not_repeated_at_once() -> None:
    refused = Counter(OperationFailure("not authorized", 13))
    measuring = MeasurementScheduler([refused.measurement], lambda: "grant()", ConnectionTurns(1))
    for _ in range(3):
        await measuring.measure(None, {}, {}, complete=True)
    assert refused.runs == 1
    assert measuring.results.member.missing_privileges == (
        MissingPrivilege(subject="failing", grant_command="grant()"),
    )


async def test_a_new_state_or_process_is_measured_at_once() -> None:
    measuring = MeasurementScheduler([Counter(complete_s=3600).measurement], str, ConnectionTurns(1))
    measured = [
        await measuring.measure(None, {"topologyVersion": {"processId": process}}, {"myState": state}, complete=True)
        for process, state in (("a", 2), ("a", 2), ("a", 1), ("b", 1))
    ]
    assert measured == [True, False, True, True]


async def test_an_election_does_not_repeat_what_it_cannot_change() -> None:
    lasting = replace(Counter(complete_s=3600).measurement, depends_on_term=False)
    measuring = MeasurementScheduler([lasting], str, ConnectionTurns(1))
    initial_sync, secondary, primary = 5, 2, 1
    states = initial_sync, secondary, primary
    assert [await measuring.measure(None, {}, {"myState": state}, complete=True) for state in states] == [
        True,
        True,
        False,
    ]


@pytest.mark.virtual_time
async def test_reads_do_not_pile_up_behind_a_slow_member() -> None:
    class SlowCounter(Counter):
        async def read(self, client: Any, results: MeasurementResults) -> None:
            await asyncio.sleep(1.5)
            await super().read(client, results)

    slow = SlowCounter()
    measuring = MeasurementScheduler([slow.measurement], str, ConnectionTurns(1))
    await run_together(*(measuring.measure(None, {}, {}, complete=True) for _ in range(20)))
    assert slow.runs == 2


@pytest.mark.virtual_time
async def test_only_one_command_waits_for_one_that_hangs() -> None:
    turns = ConnectionTurns(1)
    began_s = time.monotonic()
    async with turns.take():
        for _ in range(5):
            async with turns.take():
                assert time.monotonic() - began_s == pytest.approx(MAX_TURN_WAIT_S, abs=0.01)


def at(second: int) -> datetime:
    return datetime.fromtimestamp(second, UTC)


@pytest.mark.parametrize(
    ("oldest", "term_start", "wait_s"),
    [(100, 0, 0.0), (93, 0, 7.0), (91, 98, 2.0)],
    ids=["idle until now", "stalled", "after an election"],
)
async def test_the_wait_is_that_of_the_oldest_write_in_this_term(oldest: int, term_start: int, wait_s: float) -> None:
    async def find_one(*_: object) -> dict[str, datetime]:
        return {"wall": at(oldest)}

    results = MeasurementResults()
    results.hello = {"isWritablePrimary": True}
    results.status = {
        "date": at(100),
        "members": [],
        "electionCandidateMetrics": {"newTermStartDate": at(term_start)},
        "optimes": {
            "lastCommittedOpTime": {"ts": Timestamp(90, 1)},
            "lastCommittedWallTime": at(90),
            "appliedOpTime": {"ts": Timestamp(100, 1)},
            "lastAppliedWallTime": at(100),
        },
    }
    await read_commit_point({"local": {"oplog.rs": SimpleNamespace(find_one=find_one)}}, results)
    assert results.replica_set.commit_wait_s == wait_s


SUMMARY = {
    "t": {"$date": "1970-01-01T02:01:30.000+02:00"},
    "id": 21612,
    "attr": {"affectedNamespaces": ["shop.orders"], "rollbackCommandCounts": {"insert": 50, "update": 2}},
}


@pytest.mark.parametrize(
    ("transition", "log", "expected"),
    [
        ("", [], None),
        ("rollback", [SUMMARY | {"attr": {}}], Rollback(at=at(40), is_time_known=False)),
        ("stepUp", [SUMMARY], Rollback(at=at(90), writes=52, collections=("shop.orders",))),
    ],
)
async def test_a_higher_rollback_id_alone_is_no_proof(transition: str, log: list[Any], expected: object) -> None:
    async def command(*_: object) -> dict[str, list[str]]:
        return {"log": [json.dumps(line, separators=(",", ":")) for line in log]}

    results = MeasurementResults()
    results.status = {"myState": 2}
    metrics = {"repl": {"stateTransition": {"lastStateTransition": transition}}}
    results.server_status = {"repl": {"rbid": 2}, "metrics": metrics, "localTime": at(100), "uptime": 60}
    await read_rollback(SimpleNamespace(admin=SimpleNamespace(command=command)), results)
    assert results.member.rollback == expected


def test_only_listed_series_have_an_end_of_life() -> None:
    assert [str(get_end_of_life(version)) for version in ("6.0.5", "12.0.1", "")] == ["2025-07-31", "None", "None"]


@pytest.mark.parametrize("is_allowed", [True, False])
async def test_one_command_reads_the_backup_lock_with_every_complete_read(is_allowed: bool) -> None:
    """The privilege for index builds may be revoked after the first read."""
    commands: list[dict[str, Any]] = []
    server = SimpleNamespace(is_locked=False, is_allowed=True)

    async def answer(command: dict[str, Any]) -> dict[str, Any]:
        commands.append(command)
        if not (server.is_allowed or command.get("$ownOps")):
            raise OperationFailure("not authorized", 13)
        return {"inprog": [], "fsyncLock": server.is_locked}

    client = SimpleNamespace(admin=SimpleNamespace(command=answer))
    chosen = [item for item in MEASUREMENTS if item.read in (read_backup_lock, read_index_builds)]
    measuring = MeasurementScheduler(chosen, str, ConnectionTurns(1))
    for number in range(4):
        commands.clear()
        server.is_locked = bool(number % 2)
        await measuring.measure(client, {}, {"date": number}, complete=True)
        assert measuring.results.member.backup_lock is server.is_locked
        server.is_allowed = is_allowed
        await asyncio.sleep(1.1)
    assert len(commands) == 1
    assert bool(measuring.results.member.missing_privileges) is not is_allowed
