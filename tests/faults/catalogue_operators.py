"""Several operators and other tools at the same time."""

from tests.faults.catalogue_row import row

ROWS = (
    row(
        "C1",
        "Two consoles drain one server at once: one is refused, with the operator, the action and its start.",
        (
            "tests/change/engine/test_cluster_lock.py",
            "test_two_consoles_on_two_machines_only_one_acts_and_the_other_says_who_and_why",
        ),
        (
            "tests/live/test_lease.py",
            "test_of_two_consoles_racing_for_a_server_one_is_refused_with_the_owner_and_reason",
        ),
    ),
    row(
        "C2",
        "Two consoles drain the last two servers at once: one is refused.",
        (
            "tests/change/engine/test_cluster_lock.py",
            "test_the_last_two_servers_are_not_drained_by_two_consoles_one_each",
        ),
    ),
    row(
        "C3",
        "A console with the lease dies: others are refused until it expires, and are then told about its change.",
        (
            "tests/change/engine/test_cluster_lock.py",
            "test_a_holder_that_died_elsewhere_is_refused_in_its_time_and_told_of_after_it",
        ),
    ),
    row(
        "C4",
        "Another console takes over the lease during a change: the change stops before its next command.",
        ("tests/change/engine/test_cluster_lock.py", "test_a_lease_that_is_lost_stops_the_run_before_its_next_step"),
        (
            "tests/change/engine/test_lost_lock.py",
            "test_nothing_is_sent_after_the_loss_and_the_outcome_shows_what_remains",
        ),
    ),
    row(
        "C5",
        "The answer to a request for the lease is lost: it is no grant.",
        ("tests/change/engine/test_lease.py", "test_a_lost_answer_is_no_grant_and_leaves_nothing_behind"),
        (
            "tests/change/engine/test_lease.py",
            "test_what_is_read_back_after_a_lost_answer_counts_only_as_long_as_it_stands",
        ),
    ),
    row(
        "C6",
        "Without a Primary there is no lease: only a server can be changed, after a confirmation in words.",
        (
            "tests/change/engine/test_cluster_lock.py",
            "test_without_a_primary_a_server_is_changed_only_when_that_is_confirmed_in_words",
        ),
        (
            "tests/change/engine/test_cluster_lock.py",
            "test_without_a_primary_the_set_is_not_changed_whatever_is_confirmed",
        ),
    ),
    row(
        "C7",
        "Another tool steps down the Primary at the same time: the result is read from the cluster.",
        ("tests/plugins/mongodb/test_documents.py", "test_a_lost_answer_to_a_step_down_is_never_a_failure"),
        (
            "tests/change/engine/test_execution_members.py",
            "test_a_step_down_is_done_when_the_set_elects_the_chosen_member_by_itself",
        ),
    ),
    row(
        "C8",
        "The cluster changes while a plan waits for its confirmation: the plan must be read again.",
        (
            "tests/tui/test_plan_screen.py",
            "test_a_cluster_that_moved_is_told_with_the_difference_and_must_be_read_again",
        ),
        (
            "tests/change/engine/test_execution.py",
            "test_a_state_that_moved_after_the_plan_was_read_is_refused_with_the_difference",
        ),
    ),
    row(
        "C9",
        "Another tool reverts a change: the run does not report success, and later it is a finding.",
        ("tests/change/engine/test_reverted.py", "test_a_drain_that_another_tool_reverts_is_not_reported_as_done"),
        ("tests/change/engine/test_reverted.py", "test_a_drain_that_another_tool_reverts_later_is_a_finding"),
    ),
)
