"""Parses the answers of HAProxy by column name: `show info`, `show stat`, `show servers state`."""

import csv
import io
from collections.abc import Mapping
from functools import lru_cache

from console.api import Immutable, parse_digits
from console.internal_api import ReasonError

StatsRow = Mapping[str, str]
"""One line of `show stat`, by column."""
ServerStates = Mapping[tuple[str, str], "ServerState"]
"""The state of each server, by backend and server name."""

FRONTEND_TYPE = "0"
BACKEND_TYPE = "1"
SERVER_TYPE = "2"
LISTENER_TYPE = "3"
STATS_ROW_TYPES = frozenset({FRONTEND_TYPE, BACKEND_TYPE, SERVER_TYPE, LISTENER_TYPE})
CHECK_CONFIGURED_BIT = 0x02
CHECK_ENABLED_BIT = 0x04
"""Bits of srv_check_state and srv_agent_state: the check is configured and enabled."""
FIRST_CHECK_RESULT = 3
"""Lower values of `srv_check_status` mean that no check has ended yet."""
NUMBER_CACHE_SIZE = 1024
"""Most numbers of an answer are the same for many servers."""


class ParseError(ReasonError):
    """An invalid or incomplete answer."""


class ProcessInfo(Immutable):
    """The process, from `show info`."""

    version: str
    process_id: int
    uptime_s: int
    free_connections: int | None = None
    """How many more clients the global `maxconn` allows."""


class ServerState(Immutable):
    """Values that only `show servers state` contains."""

    admin_state_flags: int
    check_enabled: bool
    agent_enabled: bool | None = None
    """Whether the agent check is enabled; None: there is none."""
    address: str = ""
    """The IP address that HAProxy connects to; empty for a Unix socket or an unresolved name."""
    hostname: str = ""
    """The host name that the address was resolved from."""
    port: int = 0
    """The port; 0: the client's destination port."""
    was_checked: bool = False
    """Whether it has the result of a health check, which a slot keeps when it loses its address."""


def require_complete_response(answer: str) -> str:
    """The answer itself. Raises ParseError if the empty line at its end is missing."""
    if not answer.endswith("\n\n"):
        raise ParseError(f"it is incomplete or not valid: {_shorten(answer)!r}")
    return answer


def split_responses(text: str, count: int) -> list[str]:
    """The answers to several commands in one line. Raises ParseError if one is missing."""
    answers = text.split("\n\n", count - 1)
    if len(answers) < count:
        raise ParseError(f"it is incomplete or not valid: {_shorten(text)!r}")
    return answers


def get_int(row: StatsRow, column: str) -> int | None:
    """The number in a column; None if it is empty or missing. Raises ParseError."""
    text = row.get(column, "")
    return _parse_number(column, text) if text else None


@lru_cache(maxsize=NUMBER_CACHE_SIZE)
def _parse_number(column: str, text: str) -> int:
    value = parse_digits(text.removeprefix("-"))
    if value is None:
        raise ParseError(f"{column} is {_shorten(text)!r}, not a number")
    return -value if text.startswith("-") else value


def parse_info(answer: str) -> ProcessInfo:
    fields = {key: value.strip() for key, _, value in (line.partition(":") for line in answer.splitlines())}
    process_id = get_int(fields, "Pid")
    uptime_s = get_int(fields, "Uptime_sec")
    if process_id is None or uptime_s is None:
        raise ParseError(f"show info has no Pid: {_shorten(answer)!r}")
    limit = get_int(fields, "Maxconn")
    used = get_int(fields, "CurrConns")
    free_connections = max(0, limit - used) if limit and used is not None else None
    return ProcessInfo(fields.get("Version", ""), process_id, uptime_s, free_connections)


def parse_stat(answer: str) -> list[StatsRow]:
    if not answer.startswith("# "):
        raise ParseError(f"show stat has no header: {_shorten(answer)!r}")
    try:
        lines = [line for line in csv.reader(io.StringIO(answer[2:], newline=""), strict=True) if line]
    except csv.Error as error:
        raise ParseError(f"show stat is not CSV: {error}") from None
    header = lines.pop(0) if lines else []
    if missing := {"pxname", "svname", "status", "type"} - set(header):
        raise ParseError(f"show stat has no column {', '.join(sorted(missing))}")
    for line in lines:
        if len(line) != len(header):
            raise ParseError(f"show stat has {len(line)} columns instead of {len(header)} in {','.join(line[:2])!r}")
    rows: list[StatsRow] = [dict(zip(header, line, strict=True)) for line in lines]
    for row in rows:
        if row["type"] not in STATS_ROW_TYPES:
            detail = f"the type {_shorten(row['type'])!r}" if row["type"] else "no type"
            raise ParseError(f"the row {row['pxname']}/{row['svname']} has {detail}")
    return rows


def parse_server_states(answer: str) -> ServerStates:
    """The states by backend and server; none from HAProxy 1.5 and older. Raises ParseError."""
    if answer.startswith("Unknown command"):
        return {}
    version, _, rest = answer.strip("\n").partition("\n")
    header, *lines = rest.splitlines() or [""]
    if version != "1" or not header.startswith("# "):
        raise ParseError(f"show servers state has an unknown format: {_shorten(answer)!r}")
    columns = header[2:].split()
    states = {}
    for line in lines:
        row = dict(zip(columns, line.split(), strict=False))
        bits = get_int(row, "srv_admin_state")
        if bits is None or "be_name" not in row or "srv_name" not in row:
            raise ParseError(f"show servers state cannot be read: {_shorten(line)!r}")
        check = get_int(row, "srv_check_state") or 0
        agent = get_int(row, "srv_agent_state") or 0
        states[row["be_name"], row["srv_name"]] = ServerState(
            admin_state_flags=bits,
            check_enabled=bool(check & CHECK_ENABLED_BIT),
            agent_enabled=bool(agent & CHECK_ENABLED_BIT) if agent & CHECK_CONFIGURED_BIT else None,
            address=row.get("srv_addr", "-").removeprefix("-"),
            hostname=row.get("srv_fqdn", "-").removeprefix("-"),
            port=get_int(row, "srv_port") or 0,
            was_checked=(get_int(row, "srv_check_status") or 0) >= FIRST_CHECK_RESULT,
        )
    return states


def _shorten(text: str) -> str:
    return text if len(text) <= 60 else f"{text[:60]}…"
