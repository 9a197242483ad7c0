from typing import Any

import pytest

from console.cluster.replication.successors import find_preferred_member, list_successors
from console.cluster.snapshot import Health, MemberState, PeerView
from tests.cluster.fault_tolerance.predictions import predict_successor
from tests.cluster.pictures import calm, empty, primary_lost, unknown, with_member, with_members


def silent(age_s: float) -> tuple[tuple[str, PeerView], ...]:
    view = PeerView(address="", state=MemberState.SECONDARY, health=Health.UP, heartbeat_age_s=age_s)
    return (("db1", view),)


@pytest.mark.parametrize(
    ("changes", "why"),
    [
        ({"health": Health.DOWN}, "answers down, seen 0.2 s ago, needs up, seen within 5 s"),
        ({"age_s": 7.0}, "answers up, seen 7.0 s ago, needs up, seen within 5 s"),
        ({"state": MemberState.RECOVERING}, "state RECOVERING, needs SECONDARY"),
        ({"votes": 0}, "votes 0, needs 1"),
        ({"newly_added": True}, "votes newly added, needs 1"),
        ({"priority": 0.0}, "priority 0, needs above 0"),
        ({"hidden": True}, "kind hidden, needs full member"),
        ({"delay_s": 3600}, "kind delayed, needs full member"),
        ({"lag_s": 12.34}, "lag 12.3 s, needs at most 10 s"),
        ({"lag_s": None}, "lag unknown, needs at most 10 s"),
        ({"seen_by": silent(6.2)}, "heartbeat 6.2 s, needs at most 4 s"),
        ({"seen_by": ()}, "heartbeat unknown, needs at most 4 s"),
    ],
)
def test_a_member_is_excluded_with_the_value_and_the_limit(changes: dict[str, Any], why: str) -> None:
    candidates = {c.member: c for c in list_successors(with_member(calm(), "db2", **changes))}
    assert (candidates["db2"].is_eligible, candidates["db2"].rejection_reason) == (False, why)
    assert (candidates["db3"].is_eligible, candidates["db3"].rejection_reason) == (True, None)


def test_candidates_are_ordered_by_priority_and_then_by_configuration() -> None:
    assert predict_successor(calm()) == "db2"
    assert predict_successor(with_member(calm(), "db3", priority=2.0)) == "db3"
    members = calm().replica_set.members
    assert predict_successor(with_members(calm(), *reversed(members))) == "db3"
    assert [c.member for c in list_successors(with_member(calm(), "db2", hidden=True))] == ["db3", "db2"]


def test_fractional_priorities_are_compared_as_mongodb_does() -> None:
    assert predict_successor(with_member(with_member(calm(), "db2", priority=0.5), "db3", priority=0.5)) == "db3"
    assert predict_successor(with_member(with_member(calm(), "db2", priority=1.5), "db3", priority=1.2)) == "db3"
    assert predict_successor(with_member(with_member(calm(), "db2", priority=1.0), "db3", priority=0.5)) == "db2"


def test_only_a_lag_above_the_resolution_of_optimes_excludes_a_member() -> None:
    assert predict_successor(with_member(calm(), "db2", lag_s=1.0)) == "db2"
    assert predict_successor(with_member(calm(), "db2", lag_s=5.0)) == "db3"
    assert predict_successor(with_member(calm(), "db2", lag_s=5.0, priority=2.0)) == "db3"


def test_an_unknown_member_cannot_take_over() -> None:
    assert predict_successor(unknown()) is None
    assert list_successors(empty()) == []


def test_a_member_that_was_removed_is_not_listed() -> None:
    snapshot = with_member(calm(), "db3", configured=False, votes=0, state=MemberState.REMOVED)
    assert [candidate.member for candidate in list_successors(snapshot)] == ["db2"]


def test_a_member_takes_over_only_from_a_primary_with_a_lower_priority() -> None:
    preferred = with_member(with_member(calm(), "db2", priority=2), "db3", priority=3)
    assert find_preferred_member(preferred.replica_set).name == "db3"
    assert find_preferred_member(calm().replica_set) is None
    assert find_preferred_member(with_member(primary_lost(), "db3", priority=3).replica_set) is None
