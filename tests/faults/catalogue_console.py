"""Faults of the console's own process and of its terminal."""

from tests.faults.catalogue_row import row

ROWS = (
    row(
        "A1",
        "The SSH connection is lost during a step: the step is verified, no other starts, and the console ends.",
        ("tests/tui/test_shutdown.py", "test_a_running_change_ends_between_two_steps_before_the_console_does"),
        ("tests/tui/test_shutdown.py", "test_a_closed_terminal_ends_the_console"),
    ),
    row(
        "A2",
        "The SSH connection is lost while a plan waits for its confirmation: nothing is sent.",
        ("tests/tui/test_lost_terminal.py", "test_a_plan_that_was_not_confirmed_changes_nothing"),
        ("tests/cli/test_plain.py", "test_a_lost_terminal_at_the_confirmation_changes_nothing"),
    ),
    row(
        "A3",
        "A plan stays on screen for long: it must be read again, and old data refuses the change.",
        ("tests/tui/test_plan_screen.py", "test_a_plan_that_was_read_long_ago_must_be_read_again"),
        ("tests/change/pools/test_pool_actions.py", "test_data_that_is_too_old_refuses_the_drain_with_its_age"),
    ),
    row(
        "A4",
        "SIGKILL at any moment of a change: no effect without an intent, and the run can be resumed or rolled back.",
        ("tests/change/engine/test_interrupted.py", "test_a_kill_after_any_record_is_resumed_to_the_end"),
        ("tests/change/engine/test_interrupted.py", "test_a_kill_after_any_record_is_undone_to_the_beginning"),
        ("tests/live/test_lease.py", "test_after_a_sigkill_nothing_is_lost_and_the_run_can_be_finished"),
    ),
    row(
        "A5",
        "SIGTERM during a change: the current step is verified, and no other starts.",
        ("tests/live/test_console.py", "test_sigterm_finishes_the_current_step_and_starts_no_other"),
    ),
    row(
        "A6",
        "The console is stopped for longer than its lease and continues: it sends nothing more, not even a rollback.",
        (
            "tests/change/engine/test_lease.py",
            "test_a_holder_that_slept_past_its_time_finds_it_lost_once_another_has_it",
        ),
        (
            "tests/change/engine/test_lost_lock.py",
            "test_nothing_is_sent_after_the_loss_and_the_outcome_shows_what_remains",
        ),
    ),
    row(
        "A7",
        "The console runs out of memory during a change: the journal is intact and lists the run at the next start.",
        ("tests/cli/test_resource_limits.py", "test_a_run_without_memory_is_in_the_journal_at_the_next_start"),
    ),
    row(
        "A8",
        "A bug raises an exception: no values are shown, the terminal is restored, and the change ends in the journal.",
        ("tests/tui/test_shutdown.py", "test_an_unexpected_error_is_shown_without_values"),
        ("tests/tui/test_failsafe.py", "test_a_mistake_in_a_screen_is_shown_and_logged_and_the_change_continues"),
        ("tests/change/engine/test_front_end_failures.py", "test_a_console_that_fails_lets_the_current_step_finish"),
        ("tests/change/engine/test_execution_errors.py", "test_a_run_that_a_bug_has_ended_can_be_resumed"),
    ),
    row(
        "A9",
        "The task that waits for a record is cancelled: the record is written.",
        (
            "tests/change/journal/test_writers.py",
            "test_a_cancelled_caller_does_not_take_back_a_record_that_still_waits",
        ),
    ),
    row(
        "A10",
        "The terminal becomes too small for a plan: Enter does nothing until it is large enough.",
        ("tests/tui/test_plan_screen.py", "test_below_the_least_size_enter_does_nothing"),
        ("tests/tui/test_terminals.py", "test_a_window_that_is_too_small_shows_a_notice_until_it_has_grown"),
    ),
    row(
        "A11",
        "Text is pasted into a confirmation: it confirms nothing.",
        ("tests/tui/test_plan_screen.py", "test_pasting_the_words_does_not_confirm"),
        (
            "tests/tui/test_plan_screen.py",
            "test_a_tab_and_an_enter_that_come_at_once_are_a_paste_and_confirm_nothing",
        ),
    ),
    row(
        "A12",
        "Enter is pressed twice: one run starts.",
        ("tests/tui/test_plan_screen.py", "test_a_double_enter_starts_one_run"),
    ),
    row(
        "A13",
        "The terminal accepts no output: the change continues and ends.",
        ("tests/tui/test_stalls.py", "test_a_running_change_is_verified_and_finishes_while_the_terminal_stalls"),
    ),
    row(
        "A14",
        "The terminal has no colours, no UTF-8 or no cursor movement: states differ in words, or plain mode is named.",
        ("tests/tui/test_terminals.py", "test_an_unsupported_terminal_is_referred_to_plain_mode"),
        ("tests/tui/test_terminals.py", "test_the_symbols_of_states_also_differ_in_ascii"),
        ("tests/tui/test_themes.py", "test_no_color_removes_all_colours_and_states_are_still_words"),
    ),
)
