"""The checks before a member is stopped: the Primary, index builds and the oplog of the others."""

import pytest

from console.change.operations.members.stop_checks import check_member_can_stop, check_stop_is_safe_for_data
from console.change.values.plan import Check
from console.cluster.snapshot import Snapshot
from tests.cluster.pictures import calm, primary_lost, with_member


def find_check(snapshot: Snapshot, name: str, absence_s: float = 120.0) -> Check:
    """One check for a stop of db3."""
    checks = check_member_can_stop(snapshot, snapshot.replica_set.members[2], absence_s)
    [check] = (check for check in checks if check.name.startswith(name))
    return check


def test_a_secondary_is_stopped_only_while_there_is_a_primary() -> None:
    assert [find_check(snapshot, "Primary").result for snapshot in (calm(), primary_lost())] == ["ok", "failed"]


@pytest.mark.parametrize(("builds", "results"), [(None, []), ((), []), (("shop.orders",), ["warning"])])
def test_only_a_running_index_build_is_a_warning(builds: tuple[str, ...] | None, results: list[str]) -> None:
    checks = check_stop_is_safe_for_data(with_member(calm(), "db1", index_builds=builds), "db3")
    assert [check.result for check in checks] == results


@pytest.mark.parametrize(
    ("window_s", "result", "expected"),
    [
        (3600.0, "ok", "at least 10 min, twice the absence"),
        (600.0, "warning", "at least 60 min"),
        (599.0, "failed", "at least 10 min, twice the absence"),
    ],
)
def test_the_oplog_check_names_the_limit_that_applies(window_s: float, result: str, expected: str) -> None:
    """Twice the absence is required; one hour is recommended for any absence."""
    snapshot = with_member(with_member(calm(), "db1", oplog_full_s=window_s), "db2", oplog_full_s=window_s)
    check = find_check(snapshot, "oplog window", absence_s=300.0)
    assert (check.result, check.expected) == (result, expected)
