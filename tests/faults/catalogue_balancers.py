"""Faults of the load balancers."""

from tests.faults.catalogue_row import row

HAPROXY = "tests/plugins/haproxy/test_live.py"
NGINX = "tests/plugins/nginx/test_live.py"
ANSWERS = "tests/plugins/haproxy/test_answers.py"

ROWS = (
    row(
        "E1",
        "The last server in service is to be drained, which HAProxy would do: it is refused.",
        ("tests/live/test_console.py", "test_the_last_serving_server_cannot_be_drained"),
        ("tests/change/pools/test_pool_actions.py", "test_the_last_server_in_service_is_not_drained"),
    ),
    row(
        "E2",
        "A load balancer loses a drain because of a restart: it is a finding, and the drain can be repeated.",
        ("tests/live/test_pools.py", "test_a_drain_lost_by_a_restart_is_found_and_can_be_repeated"),
        ("tests/change/engine/test_execution_waits.py", "test_a_reload_that_forgets_the_drain_is_no_end_of_the_wait"),
    ),
    row(
        "E3",
        "One of two load balancers fails during a change: the result names the one that is not known to be restored.",
        (
            "tests/change/engine/test_execution_pools.py",
            "test_a_second_balancer_that_dies_in_mid_plan_leaves_an_unknown_that_says_where",
        ),
        ("tests/change/engine/test_execution.py", "test_an_undo_that_is_refused_too_is_unknown_and_says_where"),
    ),
    row(
        "E4",
        "The admin socket is missing or read-only: the plan is refused with the setting to change.",
        (HAPROXY, "test_a_socket_of_a_lower_level_refuses_with_the_mend"),
        (HAPROXY, "test_a_missing_socket_is_unknown_and_says_so"),
        ("tests/change/pools/test_pool_actions.py", "test_a_read_only_socket_refuses_the_drain"),
    ),
    row(
        "E5",
        "The process of a load balancer hangs: its state is unknown at the deadline.",
        (HAPROXY, "test_a_frozen_process_is_unknown_within_the_deadline"),
    ),
    row(
        "E6",
        "HAProxy refuses a command in the text of its answer: it is reported, and success is only what is read back.",
        (HAPROXY, "test_haproxys_no_is_told_in_its_own_words"),
        (HAPROXY, "test_what_was_set_is_read_back"),
    ),
    row(
        "E7",
        "The sessions of a drained server do not end: the operator chooses, and none is closed without that.",
        (
            "tests/change/engine/test_execution_waits.py",
            "test_sessions_left_at_the_deadline_are_a_question_and_undo_answers_it",
        ),
        ("tests/change/engine/test_execution_waits.py", "test_a_stop_ends_a_wait_at_once_and_says_what_stays"),
    ),
    row(
        "E8",
        "A server fails while it is drained: both states are shown.",
        (HAPROXY, "test_a_drained_server_that_goes_down_still_says_drain"),
    ),
    row(
        "E9",
        "A name contains another command: it is refused, and nothing is sent.",
        (ANSWERS, "test_a_name_that_could_carry_a_command_is_refused"),
        ("tests/plugins/haproxy/test_joining.py", "test_a_parameter_that_could_carry_a_command_is_refused"),
    ),
    row(
        "E10",
        "nginx refuses a changed file, or another person edits it: the old file is restored, or theirs is kept.",
        (NGINX, "test_what_nginx_does_not_take_is_put_back_to_the_byte_and_what_runs_is_what_is_seen"),
        (NGINX, "test_a_reload_that_fails_puts_the_file_back_or_says_where_it_stands"),
        ("tests/plugins/shared/test_textfile.py", "test_what_another_changed_meanwhile_stays"),
    ),
    row(
        "E11",
        "The answer of a load balancer is incomplete: its state is unknown, not that of an empty backend.",
        (ANSWERS, "test_half_an_answer_is_no_answer"),
        (ANSWERS, "test_an_answer_that_is_no_statistics_is_said_to_be_none"),
    ),
)
