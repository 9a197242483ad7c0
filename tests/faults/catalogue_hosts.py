"""Faults of hosts, and of commands that run on them."""

from tests.faults.catalogue_row import row

SSH = "tests/plugins/ssh/test_ssh.py"
NODES = "tests/change/engine/test_execution_nodes.py"

ROWS = (
    row(
        "G1",
        "A resize fails after some of its steps: they are rolled back, or the server stays out of service.",
        (NODES, "test_a_size_that_was_promised_and_not_taken_is_found_and_everything_is_undone"),
        (NODES, "test_a_server_that_does_not_start_again_stays_out_of_the_pools_and_that_is_said"),
    ),
    row(
        "G2",
        "The SSH connection is lost during a command: its result is unknown and is read from the host.",
        (SSH, "test_a_connection_lost_in_mid_command_leaves_its_effect_unknown"),
    ),
    row(
        "G3",
        "A node does not start again: it stays out of the backends.",
        (NODES, "test_a_server_that_does_not_start_again_stays_out_of_the_pools_and_that_is_said"),
    ),
    row(
        "G4",
        "A node comes back with another host key or data: no command is sent to it, and it does not join by itself.",
        ("tests/plugins/ssh/test_first_contact.py", "test_a_changed_key_is_told_and_never_replaced"),
        (
            "tests/live/test_members.py",
            "test_a_member_of_another_set_is_refused_whatever_its_name",
        ),
    ),
    row(
        "G5",
        "The Primary, or a member that the majority needs, is to be stopped: a step-down comes first, or a refusal.",
        ("tests/change/nodes/test_node_actions.py", "test_the_primary_steps_down_before_it_is_stopped"),
        ("tests/change/nodes/test_node_actions.py", "test_a_member_is_stopped_only_if_the_set_can_do_without_it"),
    ),
    row(
        "G6",
        "A command prints without end, or control characters: the output is cut while it is read, and cleaned.",
        (SSH, "test_output_is_cut_and_what_is_not_text_is_replaced"),
        ("tests/plugins/shared/test_local.py", "test_a_long_output_is_truncated_while_it_is_read"),
        (
            "tests/plugins/nodes/test_command.py",
            "test_a_command_that_fails_refuses_in_its_own_words_without_control_characters",
        ),
    ),
    row(
        "G7",
        "A command does not end: it is killed at its deadline, also on the host, and its result is unknown.",
        (SSH, "test_the_host_ends_a_command_whose_time_is_up"),
        ("tests/plugins/shared/test_local.py", "test_a_command_is_killed_at_its_deadline"),
        ("tests/plugins/nodes/test_command.py", "test_a_command_whose_end_is_not_known_is_unclear"),
    ),
    row(
        "G8",
        "A value contains quotes, an option or a shell command: it reaches the program as one argument, or is refused.",
        (SSH, "test_no_argument_reaches_a_shell_as_anything_but_itself"),
        ("tests/plugins/nodes/test_containers.py", "test_a_name_that_is_an_option_is_no_container"),
    ),
    row(
        "G9",
        "The key of a host is unknown: no login, and its fingerprint is shown with the command that trusts it.",
        ("tests/plugins/ssh/test_trust.py", "test_an_unknown_host_key_is_refused_with_its_fingerprint_and_the_mend"),
    ),
)
