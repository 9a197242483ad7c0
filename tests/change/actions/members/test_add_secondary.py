"""add-secondary: the checks of the spare member, its three steps, and the number of voters."""

from copy import replace
from typing import Any

import pytest

from console.change.operations.members.configuration_proofs import HasReplicaSetConfig, MemberSynced
from console.change.operations.members.operations import Reconfigure
from console.change.planning.registry import find_action
from console.change.values.operation import Wait
from console.change.values.plan import Plan, PlanError
from console.cluster.configuration import list_member_configs
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.snapshot import Health, MemberState, Snapshot
from tests.change.refusals import refusal, warned
from tests.cluster.fault_tolerance.grades import make_graded_plan
from tests.cluster.pictures import calm, primary_lost, unknown, with_member, with_members, with_spare


def plan(snapshot: Snapshot, target: str = "db4", **parameters: Any) -> Plan:
    action = find_action("add-secondary")
    return make_graded_plan(action, snapshot, target, action.parse_parameters(parameters))


def test_emptying_the_data_directory_is_advised_only_for_data_that_was_seen() -> None:
    def list_fixes(empty: bool | None) -> str:
        return " ".join(check.fix for check in plan(with_spare(calm(), empty=empty)).blocking_checks)

    assert "empty its data directory" in list_fixes(empty=False)
    assert "empty its data directory" not in list_fixes(empty=None)


def voters(count: int) -> Snapshot:
    db1, db2, db3 = calm().replica_set.members
    more = [
        replace(db3, name=f"x{n}", address=f"10.0.9.{n}:27017", process_id=f"x{n}", options=(f"_id={n}",))
        for n in range(4, count + 1)
    ]
    return with_spare(with_members(calm(), db1, db2, db3, *more))


def test_it_is_added_without_a_vote_and_gets_it_after_the_initial_sync() -> None:
    made = plan(with_spare(calm()))
    assert not made.blocking_checks
    joined, copied, counted = made.steps
    before = list_member_configs(calm().replica_set)
    assert isinstance(joined.op, Reconfigure)
    assert (joined.op.before, joined.op.term) == (before, 7)
    [*old, new] = joined.op.after
    assert (tuple(old), new.address, new.votes, new.priority) == (before, "10.0.2.14:27017", 0, 0.0)
    assert isinstance(copied.op, Wait)
    assert copied.proof == MemberSynced("db4", "10.0.2.14:27017")
    assert copied.timeout_choices == ("wait", "extend", "undo")
    assert isinstance(counted.op, Reconfigure)
    assert (counted.op.before, counted.op.term) == (joined.op.after, None)
    assert (counted.op.after[-1].votes, counted.op.after[-1].priority) == (1, 1.0)
    assert isinstance(counted.proof, HasReplicaSetConfig)
    assert counted.proof.required_voter == "10.0.2.14:27017"


def test_each_reconfiguration_is_rolled_back_without_touching_changes_by_others() -> None:
    joined, _, counted = plan(with_spare(calm())).steps
    for step in (joined, counted):
        assert isinstance(step.op, Reconfigure)
        assert step.undo == Reconfigure(step.op.after, step.op.before, best_effort=True)
        assert isinstance(step.undo_proof, HasReplicaSetConfig)
        assert step.undo_proof.compared_addresses == ("10.0.2.14:27017",)


def test_without_a_vote_there_are_two_steps_and_no_warning() -> None:
    made = plan(with_spare(calm()), votes=0)
    assert len(made.steps) == 2
    assert "without a vote" in made.title
    assert "even" not in made.impact.summary
    assert made.impact.grade is SafetyGrade.SAFE


def test_a_fourth_voter_is_allowed_with_a_warning() -> None:
    made = plan(with_spare(calm(), domain="rack-d"))
    assert made.impact.grade is SafetyGrade.DEGRADED
    assert made.text_to_type == "db4"
    assert made.impact.summary.endswith("4 voters is an even number: majority 3, tolerates 1")
    assert "number of voters afterwards: 4, majority 3, tolerates 1; now 3, majority 2, tolerates 1" in warned(made)


ARBITER: dict[str, Any] = {"arbiter": True, "state": MemberState.ARBITER, "priority": 0.0, "lag_s": None}


def test_a_vote_that_changes_the_default_write_concern_is_refused_before_the_initial_sync() -> None:
    """Three with data and an arbiter: MongoDB would refuse the fourth's vote, after hours of copying."""
    made = plan(with_member(voters(4), "db3", **ARBITER))
    assert 'would change from w: 1 to w: "majority", which MongoDB refuses; whether' in refusal(made)
    assert not plan(with_member(voters(4), "db3", **ARBITER), votes=0).blocking_checks


def test_in_a_set_with_one_data_member_and_an_arbiter_it_gets_its_vote_before_its_priority() -> None:
    db1, _, db3 = calm().replica_set.members
    made = plan(with_spare(with_members(calm(), db1, replace(db3, **ARBITER))))
    assert not made.blocking_checks
    given = [step.op.after[-1] for step in made.steps if isinstance(step.op, Reconfigure)]
    assert [(line.votes, line.priority) for line in given] == [(0, 0.0), (1, 0.0), (1, 1.0)]
    assert made.steps[-1].undo == Reconfigure(made.steps[-1].op.after, made.steps[-1].op.before, best_effort=True)


def test_a_fifth_voter_is_safe() -> None:
    made = plan(voters(4))
    assert not made.blocking_checks
    assert not warned(made)
    assert "even" not in made.impact.summary


def test_an_eighth_voter_is_refused_with_the_alternative() -> None:
    assert "8 members, 8 with a vote / at most 50 members, 7 with a vote; use --votes 0 for more" in refusal(
        plan(voters(7))
    )
    assert not plan(voters(7), votes=0).blocking_checks


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        (
            {"health": Health.DOWN, "reason": "connection refused"},
            "health of db4: down, seen 0.5 s ago: connection refused",
        ),
        ({"age_s": 17.0}, "health of db4: up, seen 17.0 s ago / up, seen within 15 s"),
        ({"age_s": None}, "health of db4: not read yet"),
        ({"set_name": "rs9", "awaits_config": False}, "current replica set of db4: rs9"),
        ({"awaits_config": False}, "started without --replSet / none, and started with --replSet"),
        ({"awaits_config": None}, "current replica set of db4: unknown"),
        (
            {"empty": False, "former": False},
            "previous replica set of db4: another, or one that cannot be identified / none or this one",
        ),
        (
            {"empty": False, "former": None},
            "previous replica set of db4: another, or one that cannot be identified",
        ),
        ({"empty": None, "former": None}, "previous replica set of db4: unknown"),
        (
            {"process_id": "655f00000000000000000002"},
            "identity of 10.0.2.14:27017: already member db2, at 10.0.2.12:27017",
        ),
        ({"address": "10.0.2.13:27017"}, "identity of 10.0.2.13:27017: already member db3"),
        ({"process_id": ""}, "unknown, db4 does not report it"),
        ({"reached_by": (("db1", True), ("db2", False), ("db3", True))}, "db2 cannot connect"),
        ({"reached_by": (("db1", True), ("db2", True))}, "db3 unknown, no answer from the shell of its host"),
        ({"address": "localhost:27019"}, "with a loopback address: 0 of 3; localhost:27019 is one / all or none"),
        ({"version": "7.0.2"}, "version of db4: 7.0.2 / 6.0, like the Primary"),
        ({"version": ""}, "version of db4: unknown / 6.0"),
        ({"compatibility": "5.0"}, "feature compatibility version of db4: 5.0 / 6.0 or later"),
        ({"clock_skew_s": 90.0}, "clock of db4, compared with the Primary: 90.0 s ahead / at most 5 s"),
        ({"clock_skew_s": -6.0}, "6.0 s behind / at most 5 s"),
        ({"clock_skew_s": None}, "compared with the Primary: unknown"),
    ],
)
def test_an_unsuitable_spare_member_is_refused_with_the_reason(changes: dict[str, Any], words: str) -> None:
    assert words in refusal(plan(with_spare(calm(), **changes)))


def test_a_member_that_is_named_localhost_is_the_obstacle() -> None:
    [check] = plan(with_member(with_spare(calm()), "db1", address="localhost:27017")).blocking_checks
    assert "db1 is named localhost:27017" in check.actual
    assert check.fix.startswith("rename db1 in mongosh")


def test_a_former_member_of_this_set_continues_from_its_data() -> None:
    made = plan(with_spare(calm(), empty=False, former=True))
    assert not made.blocking_checks
    assert any("continues from its data" in note for note in made.notes)


def test_a_note_says_how_long_the_initial_sync_may_take() -> None:
    [note, _] = plan(with_spare(calm(), databases=())).notes
    assert "The speed is unknown until it runs: 100 MiB/s to 5 MiB/s would take 102 s to 34 min" in note


def test_a_small_copy_is_not_said_to_need_a_rate_of_zero() -> None:
    snapshot = with_members(calm(), *(replace(member, data_bytes=4096) for member in calm().replica_set.members))
    [check] = [check for check in plan(with_spare(snapshot)).checks if check.name.startswith("oplog window")]
    assert check.actual.endswith("needs less than 1 KiB/s")


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({"oplog_full_s": 600.0}, "10 min with a full oplog on db3; copying 10.0 GiB in that time needs 17.1 MiB/s"),
        ({"oplog_full_s": None, "oplog_window_s": None}, "oplog window for the initial sync: unknown for a member"),
        (
            {"health": Health.UNKNOWN, "reason": "no answer"},
            "state of db3: unknown, seen 0.2 s ago: no answer / PRIMARY or SECONDARY or ARBITER",
        ),
        ({"state": MemberState.RECOVERING}, "state of db3: RECOVERING"),
        ({"age_s": 6.0}, "state of db3: SECONDARY, seen 6.0 s ago"),
        ({"newly_added": True}, "votes of the current members: not active yet: db3"),
        ({"config_version": 2}, "configuration version of the members: 2 on db3 / 3 on every member that answers"),
        ({"process_id": ""}, "unknown for db3 / not a member yet"),
    ],
)
def test_a_set_with_an_unhealthy_member_refuses_a_new_one(changes: dict[str, Any], words: str) -> None:
    assert words in refusal(plan(with_spare(with_member(calm(), "db3", **changes))))


def test_an_unknown_size_of_the_data_is_refused() -> None:
    blind = calm()
    for name in ("db1", "db2", "db3"):
        blind = with_member(blind, name, data_bytes=None)
    assert "the size of the data is unknown" in refusal(plan(with_spare(blind)))


def test_without_a_primary_no_member_is_added() -> None:
    assert "Primary: none, no member accepts writes" in refusal(plan(with_spare(primary_lost())))
    assert "Primary: unknown, no answer from db1" in refusal(plan(with_spare(unknown())))


def test_missing_permission_is_refused() -> None:
    was = with_spare(calm())
    poor = replace(was, replica_set=replace(was.replica_set, has_operator_privileges=False))
    assert "permission to change the replica set: no" in refusal(plan(poor))


def test_a_member_outside_the_cluster_file_is_refused_with_what_to_add() -> None:
    with pytest.raises(PlanError, match=r"no spare member '10.0.2.99:27017'; there are: db4.*NAME=ADDRESS"):
        plan(with_spare(calm()), "10.0.2.99:27017")
    with pytest.raises(PlanError, match="did you mean 'db4'"):
        plan(with_spare(calm()), "dbb4")


def test_a_member_is_not_added_again() -> None:
    with pytest.raises(PlanError, match="db2 is already a member of the replica set; spare members: db4"):
        plan(with_spare(calm()), "db2")


def test_a_changed_configuration_changes_the_fingerprint_and_a_new_version_alone_does_not() -> None:
    was = with_spare(calm())
    bumped = replace(was, replica_set=replace(was.replica_set, config_version=4))
    assert plan(was).state_fingerprint == plan(bumped).state_fingerprint
    other = with_spare(with_member(calm(), "db3", priority=2.0))
    assert "10.0.2.13:27017 in the configuration was votes 1 priority 1 _id=2, is votes 1 priority 2" in plan(
        was
    ).describe_difference(plan(other))


def test_existing_databases_are_named_and_need_the_name_of_the_cluster() -> None:
    made = plan(with_spare(calm(), databases=(("crm", 2**20), ("shop", 2**31))), votes=0)
    assert not made.blocking_checks
    assert made.text_to_type == made.cluster
    assert "deletes the data on db4: shop (2 GiB), crm (1 MiB)" in made.impact.summary


def test_databases_that_cannot_be_listed_are_graded_like_present_ones() -> None:
    made = plan(with_spare(calm(), databases=None, databases_problem="db4 has no shell"), votes=0)
    assert [(check.result, check.actual) for check in made.checks if not check.ok] == [
        ("warning", "not checked: db4 has no shell")
    ]
    assert (made.impact.grade, made.text_to_type) == (SafetyGrade.UNSAFE, made.cluster)


@pytest.mark.parametrize(
    ("domain", "address", "is_warned"),
    [
        (".site.test", "db4:27017", True),
        (".site.test", "db4.other.test:27017", False),
        (".site.test", "10.0.2.14:27017", False),
        ("", "db4:27017", False),
    ],
)
def test_a_short_name_among_full_names_is_a_warning(domain: str, address: str, is_warned: bool) -> None:
    members = (replace(member, address=f"{member.name}{domain}:27017") for member in calm().replica_set.members)
    made = plan(with_spare(with_members(calm(), *members), address=address), votes=0)
    warnings = [check.fix for check in made.checks if check.result == "warning"]
    assert warnings == (["use an address such as db4.site.test"] if is_warned else [])
