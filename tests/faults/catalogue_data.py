"""Faults of the cluster file, and of data that is shown."""

from tests.faults.catalogue_row import row

HOSTILE = "tests/tui/test_hostile_text.py"
CLI = "tests/cli/test_cli.py"

ROWS = (
    row(
        "H1",
        "The cluster file has a mistake or is huge: exit code 2, and one sentence with the place and the fix.",
        ("tests/ports/config/test_clusterfile.py", "test_a_mistake_is_one_sentence_with_its_path_and_the_fix"),
        ("tests/ports/config/test_clusterfile.py", "test_a_huge_file_is_refused_before_it_is_read"),
        (CLI, "test_an_invalid_cluster_file_is_reported_with_the_path_of_the_mistake"),
    ),
    row(
        "H2",
        "The cluster file is edited during a change: the change continues with the former version, and it is reported.",
        ("tests/test_changed_file.py", "test_it_is_reported_and_not_applied_to_a_running_change"),
    ),
    row(
        "H3",
        "Everybody can write the cluster file, or read a secret: it is refused with the command that fixes it.",
        ("tests/ports/system/test_permissions.py", "test_nothing_is_read_from_a_file_that_everybody_can_write"),
        ("tests/ports/test_secrets.py", "test_a_file_that_others_can_read_is_refused_with_the_fix"),
    ),
    row(
        "H4",
        "Names contain escape sequences, markup or invisible characters: they are shown as text and trigger nothing.",
        (HOSTILE, "test_no_control_character_reaches_the_terminal_and_no_action_is_triggered"),
        (HOSTILE, "test_clicking_on_injected_links_does_nothing"),
        (CLI, "test_escape_sequences_in_data_are_printed_as_text"),
        (CLI, "test_escape_sequences_in_the_cluster_file_are_printed_as_text"),
        (CLI, "test_the_name_of_a_cluster_is_shown_with_its_control_characters"),
    ),
    row(
        "H5",
        "Names have wide or combining characters: the columns stay aligned.",
        ("tests/tui/test_wide_names.py", "test_the_columns_are_aligned_whatever_the_names"),
    ),
    row(
        "H6",
        "The clock of this machine is set back an hour: no age changes, and nothing becomes unknown.",
        ("tests/cli/test_clock.py", "test_ages_do_not_depend_on_the_wall_clock"),
    ),
    row(
        "H7",
        "No source answers: every value has its age, nothing old looks current, and changes are refused.",
        ("tests/cluster/merging/test_observation_store.py", "test_an_old_observation_is_unknown_with_its_age"),
        ("tests/change/pools/test_pool_actions.py", "test_an_unknown_cluster_refuses_every_change"),
        ("tests/change/pools/test_pool_actions.py", "test_data_that_is_too_old_refuses_the_drain_with_its_age"),
    ),
    row(
        "H8",
        "An error or an answer contains a secret: it is in no output and no file, and all files are private.",
        ("tests/tui/test_shutdown.py", "test_an_unexpected_error_is_shown_without_values"),
        ("tests/change/journal/test_body.py", "test_no_secret_stands_anywhere_in_the_file"),
        ("tests/plugins/health/test_passwork.py", "test_an_echoed_token_is_hidden"),
        (CLI, "test_files_are_private_and_core_dumps_are_disabled"),
    ),
)
