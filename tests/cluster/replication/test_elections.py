"""Whether an election can succeed, and whether it is planned."""

import pytest
from msgspec.structs import replace

from console.cluster.replication.elections import (
    MAX_STEP_DOWN_RUN_S,
    explain_blocked_election,
    is_switching_primary,
)
from console.cluster.snapshot import MemberState, SetChange, Snapshot
from tests.cluster.pictures import AT, calm, primary_lost, with_member, with_members


def remove_primary_role(snapshot: Snapshot) -> Snapshot:
    members = snapshot.replica_set.members
    changes = {"state": MemberState.SECONDARY, "writable": False, "believes_primary": None}
    return with_members(snapshot, *(replace(member, **changes) for member in members))


def add_running_step_down(snapshot: Snapshot, ago_s: float) -> Snapshot:
    change = SetChange(what="step-down", by="ann@bastion1", run="1", at=AT, finished=False, ago_s=ago_s)
    return replace(snapshot, last_replica_set_change=change)


def test_a_backup_lock_blocks_an_election_only_if_its_vote_is_needed() -> None:
    with_spare_vote = with_member(remove_primary_role(calm()), "db3", backup_lock=True)
    without_spare_vote = with_member(primary_lost(), "db3", backup_lock=True)
    assert explain_blocked_election(with_spare_vote.replica_set) is None
    assert explain_blocked_election(without_spare_vote.replica_set).startswith("db3 cannot vote while locked")


@pytest.mark.parametrize(("ago_s", "is_planned"), [(MAX_STEP_DOWN_RUN_S - 1, True), (MAX_STEP_DOWN_RUN_S, False)])
def test_a_step_down_explains_a_missing_primary_only_for_a_limited_time(ago_s: float, is_planned: bool) -> None:
    assert is_switching_primary(add_running_step_down(remove_primary_role(calm()), ago_s)) is is_planned


def test_a_replica_set_that_still_has_its_primary_is_not_switching() -> None:
    assert not is_switching_primary(add_running_step_down(calm(), 1.0))
