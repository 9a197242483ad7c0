"""The quote for an application that fails at each start, from its journal and its unit to the card.

The journal has two starts of a Flask application in gunicorn 27, with a syntax error in its configuration. gunicorn
reports that it is ready before its workers load the application. In the first start, the second worker logs the
exception after the first one has exited, and gunicorn then ends with a traceback of its own.
"""

import json
from datetime import UTC, datetime
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.api import Clue, ClueKind, LogExcerpt, NodeLine
from console.cluster.evidence.masking import mask_entry
from console.presentation.card import present_card
from plugins._logs.formats import parse_journal
from plugins._shared.host.event_times import Clock
from plugins.linux.clues.host import list_clues
from plugins.linux.clues.report import Report
from tests.cluster.evidence.situations import AGE_S, SERVERS, Situation, all_servers_fail, one_server_fails

type Row = dict[str, str]

JOURNAL = (Path(__file__).with_name("captured") / "failed-starts.jsonl").read_text("utf-8")
JOURNAL_DURATION_S = 9.0
MAX_READ_ROWS = 1300
"""About as many fit into one read."""
TIME = "__REALTIME_TIMESTAMP"
EXCEPTION = "SyntaxError: '[' was never closed (shop.conf, line 7)"
MISSING_SOCKET = "connect() to unix:/run/shop/shop.sock failed (2: No such file or directory)"


def get_time(row: Row) -> datetime:
    return datetime.fromtimestamp(int(row[TIME]) / 1e6, UTC)


def repeat_journal(duration_s: float, now: datetime) -> list[Row]:
    """The rows of a crash loop that has lasted this long."""
    rows = list(map(json.loads, JOURNAL.splitlines()))
    shift_s = now.timestamp() - duration_s - get_time(rows[0]).timestamp()
    repeated = (
        row | {TIME: f"{int(row[TIME]) + (shift_s + number * JOURNAL_DURATION_S) * 1e6:.0f}"}
        for number in range(int(duration_s / JOURNAL_DURATION_S) + 1)
        for row in rows
    )
    return [row for row in repeated if get_time(row) <= now]


def read_journal(node: str, rows: list[Row]) -> LogExcerpt:
    entries = parse_journal("\n".join(map(json.dumps, rows[-MAX_READ_ROWS:])), source="shop")
    return LogExcerpt(
        node=node,
        source="shop",
        location="shop.service",
        entries=tuple(mask_entry(entry) for entry in entries if entry.is_problem),
        complete_since=get_time(rows[-MAX_READ_ROWS]) if len(rows) > MAX_READ_ROWS else None,
    )


def read_unit(node: str, rows: list[Row], now: datetime) -> list[Clue]:
    """For a user who reads the journal only with sudo. Each start resets the result and the exit status."""
    unit: dict[str, object] = {}
    exited_at = ""
    restart_count = -1
    for row in rows:
        if "Scheduled restart" in row["MESSAGE"]:
            restart_count += 1
            unit = {"ActiveState": "activating", "Result": "success"}
        elif row["MESSAGE"].startswith("Started"):
            unit["ActiveState"] = "active"
        elif "Main process exited" in row["MESSAGE"]:
            exited_at = f"{get_time(row):%a %F %T} UTC"
            unit = {"ActiveState": "activating", "Result": "exit-code", "StateChangeTimestamp": exited_at}
            unit |= {"ExecMainCode": 1, "ExecMainStatus": 3, "ExecMainExitTimestamp": exited_at}
    unit |= {"Id": "shop.service", "NRestarts": restart_count, "ActiveExitTimestamp": exited_at}
    report = Report(
        sections={"units": "\n".join(f"{name}={value}" for name, value in unit.items())},
        clock=Clock(now_s=now.timestamp(), ahead_s=0, period_s=86400),
        node=NodeLine(name=node, address=node, roles=("app",), service_units=("shop.service",)),
        names_by_address={},
    )
    return list_clues(report)


def add_crash_loop(situation: Situation, nodes: str, rows: list[Row]) -> None:
    now = situation.snapshot.at
    began_s = AGE_S - int((now - get_time(rows[0])).total_seconds())
    situation.log(nodes, MISSING_SOCKET, range(began_s, AGE_S, 3), request="GET /health")
    for node in nodes.split():
        situation.other_logs[node].append(read_journal(node, rows))
        situation.clues[node] += read_unit(node, rows, now)


@pytest.mark.parametrize("moment_s", [0.1, 0.7, 2.5, 3.9, 4.05, 4.6, 5.6, 6.2, 8.9])
@pytest.mark.parametrize("repetitions", [1, 4, 30])
@pytest.mark.parametrize("nodes", ["app2", SERVERS])
def test_the_card_quotes_the_exception_at_each_moment(nodes: str, repetitions: int, moment_s: float) -> None:
    situation = all_servers_fail() if nodes == SERVERS else one_server_fails()
    rows = repeat_journal(repetitions * JOURNAL_DURATION_S + moment_s, situation.snapshot.at)
    add_crash_loop(situation, nodes, rows)
    for evidence in (situation.select(is_time_known=False), situation.select_again(is_time_known=True)):
        texts = present_card(replace(situation.snapshot, evidence=(evidence,))).texts
        assert EXCEPTION in texts["Error"]
        assert not evidence.quotes[0].is_doubtful


@pytest.mark.parametrize("age_of_end_s", [1, 4, 8])
def test_the_log_of_a_process_manager_is_quoted_whenever_an_end_was_last_seen(age_of_end_s: int) -> None:
    line = "PM2 log: App [parse:0] exited with code [0] via signal [SIGINT]"
    situation = one_server_fails()
    situation.entries["app2"].clear()
    situation.log("app2", line, range(-300, AGE_S, 3), source="pm2-parse", level="warning")
    end = Clue(
        kind=ClueKind.EXIT,
        source="kernel",
        subject="pm2-parse",
        text="pm2-parse is active, but its processes keep ending and restarting",
        at=situation.get_time(AGE_S - age_of_end_s),
        is_own_failure=True,
        is_hidden_crash_loop=True,
        restart_count=1,
    )
    situation.clues["app2"].append(end)
    assert [quote.text for quote in situation.select().quotes] == [line]
