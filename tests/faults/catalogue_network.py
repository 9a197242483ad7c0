"""Faults of health checks, network and name resolution."""

from tests.faults.catalogue_row import row

HTTP = "tests/plugins/health/test_http.py"
PASSWORK = "tests/plugins/health/test_passwork.py"

ROWS = (
    row(
        "F1",
        "A server answers one byte at a time: the check ends at its deadline.",
        (PASSWORK, "test_one_byte_at_a_time_does_not_outlast_the_deadline"),
    ),
    row(
        "F2",
        "A health check returns a huge or compressed answer: only a limited part is read.",
        (PASSWORK, "test_whoever_does_not_say_so_is_down"),
        (PASSWORK, "test_a_compressed_answer_is_not_expanded"),
    ),
    row(
        "F3",
        "A health check returns invalid JSON or another protocol: the server is down with the reason.",
        (PASSWORK, "test_whoever_does_not_say_so_is_down"),
        (PASSWORK, "test_another_protocol_is_down"),
        (PASSWORK, "test_a_page_is_known_by_its_type_too"),
    ),
    row(
        "F4",
        "A health check redirects to another host: it is not followed.",
        (PASSWORK, "test_a_redirect_is_not_followed"),
    ),
    row(
        "F5",
        "A certificate is expired, self-signed or for another name: the reason is shown, and no token is sent.",
        (HTTP, "test_tls_that_does_not_hold_is_unknown_and_nothing_is_sent"),
        (HTTP, "test_tls_that_is_none_is_unknown"),
    ),
    row(
        "F6",
        "Packets are dropped, rejected or have no route: each has its own reason, and only a refusal counts as down.",
        (
            "tests/plugins/test_unreachable.py",
            "test_a_refused_a_dropped_and_an_unroutable_connection_have_different_reasons",
        ),
        ("tests/ports/system/test_resolver.py", "test_one_refused_address_of_several_is_a_refusal"),
    ),
    row(
        "F7",
        "An open connection delivers nothing any more: the request ends at its deadline, and the next one works.",
        ("tests/plugins/test_half_open.py", "test_a_dead_connection_ends_at_the_deadline_and_is_not_used_again"),
        ("tests/plugins/ssh/test_ssh.py", "test_a_host_that_says_nothing_holds_us_no_longer_than_the_deadline"),
        ("tests/plugins/ssh/test_ssh.py", "test_a_lost_connection_is_made_anew"),
    ),
    row(
        "F8",
        "No name server answers: the deadlines hold, and lookups delay neither other work nor the end.",
        ("tests/ports/system/test_resolver.py", "test_hanging_lookups_delay_neither_others_nor_the_end"),
        ("tests/plugins/health/test_http.py", "test_what_cannot_be_found_is_unknown"),
    ),
    row(
        "F9",
        "Addresses are IPv6 or written in several ways: they are compared in one form and sent in brackets.",
        ("tests/cluster/test_identity.py", "test_a_host_has_one_canonical_form"),
        ("tests/plugins/haproxy/test_joining.py", "test_an_ipv6_address_is_sent_in_brackets"),
        ("tests/ports/system/test_resolver.py", "test_one_refused_address_of_several_is_a_refusal"),
    ),
    row(
        "F10",
        "A hundred servers do not answer: the others are read without a delay.",
        (HTTP, "test_a_hundred_silent_servers_keep_no_other_waiting"),
    ),
    row(
        "F11",
        "The process may open few files: changes work, or a message shows how to raise the limit.",
        ("tests/cli/test_resource_limits.py", "test_a_change_needs_few_open_files"),
        ("tests/cli/test_resource_limits.py", "test_too_few_open_files_are_an_error_message_with_the_fix"),
    ),
    row(
        "F12",
        "A server fails and recovers again and again: it stays down until it was healthy for a minute.",
        ("tests/cluster/merging/test_stability.py", "test_a_flapping_server_stays_down_and_causes_few_events"),
        ("tests/cluster/merging/test_stability.py", "test_it_is_up_again_after_a_healthy_minute"),
    ),
)
