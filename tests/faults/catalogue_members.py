"""Faults of the replica set."""

from tests.faults.catalogue_row import row

STEP_DOWN = "tests/change/members/test_step_down.py"
ADD = "tests/change/members/test_add_secondary.py"
MEMBERS = "tests/change/engine/test_execution_members.py"
WAITS = "tests/change/engine/test_execution_waits.py"
LIVE = "tests/live/test_members.py"
FAULTS = "tests/live/test_set_faults.py"

ROWS = (
    row(
        "D1",
        "No secondary can become Primary: a step-down is refused, and it is never forced.",
        (STEP_DOWN, "test_without_an_electable_candidate_it_is_refused_with_the_first_failing_value"),
        ("tests/change/members/test_force_reconfigure.py", "test_no_other_action_uses_force"),
    ),
    row(
        "D2",
        "The secondaries hang, and the set still reports them as healthy: a step-down is refused.",
        ("tests/cluster/analysis/test_candidates.py", "test_a_member_is_excluded_with_the_value_and_the_limit"),
        ("tests/cluster/merging/test_members.py", "test_reports_of_other_members_alone_never_make_a_member_healthy"),
    ),
    row(
        "D3",
        "The secondaries lag: a step-down is refused with the lag and its limit.",
        ("tests/cluster/analysis/test_candidates.py", "test_a_member_is_excluded_with_the_value_and_the_limit"),
        (STEP_DOWN, "test_a_temporary_lag_is_checked_again_before_the_command_instead_of_refusing"),
    ),
    row(
        "D4",
        "The Primary dies during its step-down: the result is read from the set, and the command is not repeated.",
        (WAITS, "test_a_lost_answer_to_a_step_down_is_judged_by_what_is_seen_and_never_sent_again"),
    ),
    row(
        "D5",
        "The connection is closed before a step-down takes effect: it is reported as failed and not repeated.",
        (WAITS, "test_a_lost_answer_to_a_step_down_is_judged_by_what_is_seen_and_never_sent_again"),
    ),
    row(
        "D6",
        "Another member is Primary by now: the step-down is refused with its name.",
        (STEP_DOWN, "test_a_member_that_is_not_primary_is_refused_with_the_current_primary"),
        ("tests/plugins/test_memory.py", "test_only_the_primary_of_the_term_steps_down"),
    ),
    row(
        "D7",
        "The old Primary would wait no longer than its secondaries may take to catch up: no option allows that.",
        ("tests/change/members/test_step_down.py", "test_the_old_primary_waits_longer_than_its_secondaries_may_take"),
    ),
    row(
        "D8",
        "Elections follow each other quickly because of step-downs: the next one needs an acknowledgement.",
        (
            "tests/change/engine/test_cluster_lock.py",
            "test_a_set_that_was_just_changed_is_left_alone_unless_that_is_acknowledged",
        ),
        (
            "tests/change/members/test_election_blocks.py",
            "test_a_member_that_has_stepped_down_is_no_candidate_in_any_console",
        ),
    ),
    row(
        "D9",
        "The set elects again and again: it is not changed.",
        ("tests/change/engine/test_cluster_lock.py", "test_a_set_that_elects_again_and_again_is_not_changed"),
        ("tests/cluster/merging/test_lease.py", "test_elections_of_the_last_minute_are_counted_by_terms"),
    ),
    row(
        "D10",
        "The Primary hangs: it is shown as unknown, and a step-down is refused until the set has elected another one.",
        (FAULTS, "test_a_hanging_primary_is_unknown_and_not_stepped_down"),
    ),
    row(
        "D11",
        "Two members claim to be Primary: that of the higher term counts, and changes of the set are refused.",
        (
            "tests/cluster/merging/test_members.py",
            "test_of_two_primaries_the_one_with_the_higher_term_is_current",
        ),
        (STEP_DOWN, "test_two_primaries_are_a_refusal"),
    ),
    row(
        "D12",
        "A member stops answering on an open connection: every call ends at its own deadline.",
        (FAULTS, "test_a_hanging_primary_is_unknown_and_not_stepped_down"),
        (
            "tests/plugins/mongodb/test_calls.py",
            "test_a_call_ends_by_itself_when_its_caller_is_cancelled_or_stops_waiting",
        ),
        ("tests/ports/watch/test_closing.py", "test_a_member_that_does_not_answer_does_not_delay_the_end"),
    ),
    row(
        "D13",
        "Two consoles reconfigure the set at once: one is refused, and no change is overwritten.",
        (LIVE, "test_of_two_changes_at_once_one_is_refused"),
        (MEMBERS, "test_a_foreign_change_before_the_yes_is_refused_with_the_difference"),
        (MEMBERS, "test_a_vote_is_not_given_on_a_configuration_that_another_changed_meanwhile"),
    ),
    row(
        "D14",
        "The set itself writes a new configuration version: a plan whose lines are unchanged stays valid.",
        (MEMBERS, "test_a_higher_version_alone_is_no_foreign_change"),
        (ADD, "test_a_changed_configuration_changes_the_fingerprint_and_a_new_version_alone_does_not"),
    ),
    row(
        "D15",
        "A member is to be added again under another address: it is refused, which MongoDB would not do.",
        (LIVE, "test_a_member_under_another_address_is_refused"),
    ),
    row(
        "D16",
        "A member of a set with another name is to be added: it is refused.",
        (LIVE, "test_a_member_of_another_set_is_refused_whatever_its_name"),
    ),
    row(
        "D17",
        "A member of another set with the same name is to be added: it is refused.",
        (LIVE, "test_a_member_of_another_set_is_refused_whatever_its_name"),
    ),
    row(
        "D18",
        "A mongod outside any set, or a port without a mongod, is to be added: it is refused.",
        (LIVE, "test_a_mongod_without_a_set_and_a_closed_port_are_refused"),
    ),
    row(
        "D19",
        "The address of a new member does not fit those of the others: it is refused before MongoDB is asked.",
        (ADD, "test_an_unsuitable_spare_member_is_refused_with_the_reason"),
    ),
    row(
        "D20",
        "A new member could change the majority before it has data: it gets its vote only after the initial sync.",
        (ADD, "test_it_is_added_without_a_vote_and_gets_it_after_the_initial_sync"),
    ),
    row(
        "D21",
        "The set loses its majority at a reconfiguration: it is refused, or its result is read from the set.",
        (ADD, "test_a_set_with_an_unhealthy_member_refuses_a_new_one"),
        (FAULTS, "test_a_majority_lost_at_a_reconfiguration_is_not_reported_as_done"),
        (MEMBERS, "test_a_refused_reconfiguration_changes_nothing_and_is_no_unknown"),
        (MEMBERS, "test_a_lost_answer_is_judged_by_what_is_seen"),
    ),
    row(
        "D22",
        "The set is reconfigured right after an election: it is done or refused, and the result is never unknown.",
        (FAULTS, "test_a_change_right_after_an_election_is_done_or_refused"),
    ),
    row(
        "D23",
        "A change leads to an even number of votes, too many votes or too few members: a warning or a refusal.",
        (ADD, "test_a_fourth_voter_is_allowed_with_a_warning"),
        (ADD, "test_an_eighth_voter_is_refused_with_the_alternative"),
        (
            "tests/change/members/test_remove_member.py",
            "test_a_healthy_member_stays_when_its_vote_is_needed",
        ),
    ),
    row(
        "D24",
        "The set has no vote, one vote or an arbiter: it tolerates no loss, and nothing fails.",
        ("tests/cluster/analysis/test_redundancy.py", "test_a_set_without_votes_tolerates_nothing"),
        ("tests/cluster/analysis/test_redundancy.py", "test_two_data_members_and_an_arbiter_tolerate_no_loss"),
        ("tests/model/test_model.py", "test_every_set_of_up_to_two_members"),
    ),
    row(
        "D25",
        "The initial sync of a new member does not end: the operator is asked, and can remove the member again.",
        (MEMBERS, "test_a_copy_that_does_not_end_is_a_question_and_undo_takes_the_member_out_again"),
    ),
    row(
        "D26",
        "A member is in ROLLBACK or RECOVERING: it does not count as healthy or electable.",
        ("tests/model/test_model.py", "test_sets_of_any_order"),
        ("tests/cluster/analysis/test_candidates.py", "test_a_member_is_excluded_with_the_value_and_the_limit"),
    ),
    row(
        "D27",
        "This console cannot reach a member that the others see: its state is unknown, and actions respect that.",
        ("tests/cluster/diagnoses/test_diagnoses.py", "test_a_primary_that_only_this_console_cannot_reach_is_unknown"),
        (
            "tests/change/members/test_force_reconfigure.py",
            "test_a_lost_member_that_others_reach_is_refused",
        ),
    ),
    row(
        "D28",
        "This console reaches only a minority of the set: no tolerated loss is shown, and changes are refused.",
        (FAULTS, "test_a_console_that_sees_a_minority_changes_nothing"),
    ),
    row(
        "D29",
        "The user may not change the set: the plan is refused with the role that is missing.",
        (STEP_DOWN, "test_missing_permission_is_refused_with_the_command_that_prints_it"),
        (
            "tests/plugins/mongodb/test_rights.py",
            "test_a_lacking_role_is_told_with_the_command_that_grants_it_where_the_user_is_kept",
        ),
    ),
    row(
        "D30",
        "The clocks of the members differ: the lag is not affected, and the difference is shown.",
        (
            "tests/plugins/mongodb/test_documents.py",
            "test_lag_is_between_two_optimes_of_one_document_and_never_the_clock",
        ),
        (
            "tests/plugins/mongodb/test_configuration.py",
            "test_a_clock_is_compared_with_the_middle_of_the_question",
        ),
    ),
    row(
        "D31",
        "The members run different versions: it is shown, and each gets the commands that it knows.",
        ("tests/cluster/diagnoses/test_diagnoses.py", "test_a_finding_has_the_expected_text_with_its_values"),
        (
            "tests/plugins/mongodb/test_documents.py",
            "test_the_release_is_known_by_the_protocol_without_a_login",
        ),
        (
            "tests/plugins/mongodb/test_spare.py",
            "test_a_candidate_from_8_1_on_is_known_by_its_protocol_since_its_version_needs_a_login",
        ),
    ),
)
