"""Prefixes, times, the journal, tracebacks, and text that clients write."""

import json
import re
from datetime import UTC, datetime
from zoneinfo import ZoneInfo

import pytest

from plugins._logs.filters import HAPROXY_SUCCESS_PATTERN
from plugins._logs.formats import parse_journal
from tests.plugins.log_formats.reading import NOW, read

NGINX = "2026/12/28 16:00:00 [error] 1#1: *1 "
PYTHON = 'Traceback (most recent call last):\n  File "a.py", line 1, in f\n    g()\nOSError: disk full'


def make_journal(program: str, *messages: object, priority: int = 6) -> str:
    fields = {"__REALTIME_TIMESTAMP": f"{NOW.timestamp():.0f}000000", "SYSLOG_IDENTIFIER": program}
    return "\n".join(json.dumps(fields | {"PRIORITY": str(priority), "MESSAGE": message}) for message in messages)


@pytest.mark.parametrize(
    ("text", "level", "message"),
    [
        (PYTHON, "error", "OSError: disk full"),
        (f"2026-12-28T16:00:00.341Z ERROR OSError: disk full\n{PYTHON}", "error", "OSError: disk full"),
        (
            "2026-12-28 16:00:00,1 [main] WARN save\njava.lang.RuntimeException: a\n\tat b.C(C.java:1)\n"
            "Caused by: java.io.IOException: disk full\n\t... 3 more",
            "warning",
            "IOException: disk full (save)",
        ),
        (
            '[2026-12-28T16:00:00+00:00] request.CRITICAL: Uncaught "no session" {"exception":"[object] '
            '(App\\\\LoginException(code: 0): no session at /srv/a.php:3)"} []',
            "error",
            "LoginException: no session in a.php:3",
        ),
        ("Dec 28 16:00:00 db1 kernel: [ 1.5] Killed process 7 (a) total-vm:9kB", "warning", "Killed process 7 (a)"),
        (
            "2026-12-28T16:00:00: PM2 log: App [a:0] exited with code [0] via signal [SIGINT]",
            "warning",
            "PM2 log: App [a:0] exited with code [0] via signal [SIGINT]",
        ),
        ("opened /var/log/error.log, 0 failed", "info", "opened /var/log/error.log, 0 failed"),
        ('10.0.0.1 - ERROR [28/Dec/2026:16:00:00 +0100] "GET / HTTP/1.1" 200 5 "-" "fatal error"', "info", "HTTP 200"),
        (f"ter2')\n#1 {{main}}\n{NGINX}first", "error", "first"),
        (f'{NGINX}FastCGI sent in stderr: "ter2\')\n#1 {{main}}"', "info", "(the rest of a message)"),
    ],
)
def test_these_lines_are_one_entry(text: str, level: str, message: str) -> None:
    assert [(entry.level, entry.message) for entry in read(text)] == [(level, message)]


@pytest.mark.parametrize(
    "referrer", ['", upstream: "http://db1/', ", client: 1, server: ", "PHP message: PHP Warning: a"]
)
def test_a_referrer_forges_nothing(referrer: str) -> None:
    [nginx] = read(f'{NGINX}no, client: ::1, server: a, request: "GET / HTTP/1.1", host: "a", referrer: "{referrer}"')
    [apache] = read(f"[Mon Dec 28 16:00:00 2026] [proxy_fcgi:error] AH01071: Got error 'no', referer: {referrer}")
    assert (nginx.message, nginx.peer, apache.message) == ("no", "", "no")


@pytest.mark.parametrize(
    ("stamp", "now", "expected"),
    [
        ("Dec 31 23:59:00", "2027-01-01T00:10Z", "2026-12-31T22:59Z"),
        ("Jan  1 00:01:00", "2026-12-31T23:10Z", "2026-12-31T23:01Z"),
        ("2026-10-25 02:30:00", "2026-10-25T00:40Z", "2026-10-25T00:30Z"),
        ("2026-10-25 02:30:00", "2026-10-25T01:40Z", "2026-10-25T01:30Z"),
    ],
)
def test_a_time_gets_the_year_and_zone_of_its_host(stamp: str, now: str, expected: str) -> None:
    [entry] = read(f"{stamp} text", zone=ZoneInfo("Europe/Berlin"), now=datetime.fromisoformat(now))
    assert (entry.at, entry.at.tzinfo) == (datetime.fromisoformat(expected), UTC)


def test_the_journal_has_bytes_and_levels_in_the_text() -> None:
    [entry] = parse_journal("-- a hint\n" + make_journal("nginx", list(b"nginx: [emerg] \xff")), source="unit")
    assert (entry.at, entry.level, entry.message) == (NOW, "fatal", "\\xff")


def test_only_the_states_of_a_unit_are_routine() -> None:
    messages = ("a.service: Failed with result 'signal'.", "a.service: Failed to load environment files")
    entries = parse_journal(make_journal("systemd", *messages, priority=4), source="a")
    assert [entry.is_routine for entry in entries] == [True, False]


def test_a_dump_of_the_kernel_belongs_to_its_message() -> None:
    text = make_journal("kernel", "a invoked oom-killer", "CPU: 1 PID: 7", "Hardware name: b", priority=4)
    assert [entry.message for entry in parse_journal(text, source="kernel")] == ["a invoked oom-killer"]


@pytest.mark.parametrize(
    ("attributes", "level"),
    [
        ({"command": {"hello": 1, "maxAwaitTimeMS": 10000}}, "info"),
        ({"command": {"getMore": 1}, "ns": "local.oplog.rs"}, "info"),
        ({"command": {"getMore": 1}, "originatingCommand": {"pipeline": [{"$changeStream": {}}]}}, "info"),
        ({"command": {"getMore": 1}, "ns": "pw.items"}, "warning"),
    ],
)
def test_a_wait_on_purpose_is_no_slow_query(attributes: dict[str, object], level: str) -> None:
    head = {"t": {"$date": NOW.isoformat()}, "s": "I", "c": "COMMAND", "msg": "Slow query"}
    [entry] = read(json.dumps(head | {"attr": attributes | {"durationMillis": 5000}}))
    assert entry.level == level


@pytest.mark.parametrize(
    ("component", "thread", "title", "attributes", "level"),
    [
        ("INITSYNC", "ReplCoordExtern-0", "Initial sync status and statistics", {"status": "successful"}, "info"),
        ("INITSYNC", "ReplCoordExtern-0", "Initial sync status and statistics", {"status": "in_progress"}, "info"),
        ("INITSYNC", "ReplCoordExtern-0", "Initial sync status and statistics", {"status": "failed"}, "warning"),
        ("NETWORK", "conn1", "Ending", {"status": "HostUnreachable: no route"}, "warning"),
        ("REPL", "BackgroundSync", "Cannot select sync source which is not ahead of me", {}, "info"),
        ("REPL_HB", "ReplCoord-1", "Heartbeat failed", {"error": "HostUnreachable: no route"}, "warning"),
        ("NETWORK", "listener", "Connection refused because there are too many open connections", {}, "warning"),
        ("-", "monitoring-keys-for-HMAC", "Failed to refresh key cache", {"error": "KeyNotFound: none"}, "info"),
        ("FTDC", "ftdc", "Failed to write", {"error": "No space left on device"}, "warning"),
    ],
)
def test_information_of_mongod_is_a_warning_only_with_a_sign_of_failure(
    component: str, thread: str, title: str, attributes: dict[str, str], level: str
) -> None:
    head = {"t": {"$date": NOW.isoformat()}, "s": "I", "c": component, "ctx": thread, "msg": title}
    [entry] = read(json.dumps(head | {"attr": attributes}))
    assert entry.level == level


@pytest.mark.parametrize(("timers", "is_slow"), [("0/0/1/2004/2005", True), ("0/0/1/999/60000", False)])
def test_a_slow_answer_is_a_problem_but_a_long_download_is_not(timers: str, is_slow: bool) -> None:
    line = f'192.0.2.6:5 [28/Dec/2026:16:00:00.000] web app/a {timers} 200 9 - - ---- 1/1/0/0/0 0/0 "GET /a?b HTTP/1.1"'
    [entry] = read(line, "HAProxy")
    assert (entry.is_problem, entry.client, entry.request) == (is_slow, "192.0.2.6", "GET /a")
    assert (re.search(HAPROXY_SUCCESS_PATTERN, line) is None) is is_slow
