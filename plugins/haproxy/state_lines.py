"""The text of HAProxy's state file. Pure."""

from collections.abc import Mapping

from console.api import Admin, Immutable, parse_digits

from .servers import AdminFlag, parse_forced_state

FORMAT_VERSION = "1"
MIN_FIELDS = 20
OWNER_MARK = "# Written by Watchkeeper"
"""A file without this line belongs to the site, and is never written."""
RUNNING = 2

ServerKey = tuple[str, str]
"""The names of a backend and of a server."""


class StateLine(Immutable):
    """What the file has for one server."""

    admin: Admin
    port: int
    is_stopped: bool = False
    """HAProxy warns when it loads such a line. Watchkeeper 0.4.0 wrote it for maintenance."""


def parse_state_lines(text: str) -> dict[ServerKey, StateLine] | None:
    """By position, as HAProxy reads the file; None if it ignores the whole file, as it does for one short line."""
    version, *lines = text.split("\n")
    rows = [row for row in map(str.split, lines) if row and not row[0].startswith("#")]
    if version != FORMAT_VERSION or any(len(row) < MIN_FIELDS for row in rows):
        return None
    return {(row[1], row[3]): _parse_row(row) for row in rows}


def format_state_lines(lines: Mapping[ServerKey, StateLine]) -> str:
    rows = (_format_line(backend, server, line.admin, line.port) for (backend, server), line in lines.items())
    return "\n".join([FORMAT_VERSION, OWNER_MARK, *rows, ""])


def _parse_row(row: list[str]) -> StateLine:
    admin = parse_forced_state(parse_digits(row[6]) or 0)
    return StateLine(admin, port=parse_digits(row[18]) or 0, is_stopped=parse_digits(row[5]) != RUNNING)


def _format_line(backend: str, server: str, admin: Admin, port: int) -> str:
    """The shortest line that HAProxy accepts.

    A line of `show servers state` would override later edits of haproxy.cfg with the old resolved address, check port
    and use of TLS. Only the port cannot be left out. The weight applies only if it equals the configured one.
    """
    fields = {
        "be_id": 0,
        "be_name": backend,
        "srv_id": 0,
        "srv_name": server,
        "srv_addr": "-",
        "srv_op_state": RUNNING,  # also for maintenance, which stops it without a warning
        "srv_admin_state": int(AdminFlag.FORCED_DRAIN if admin is Admin.DRAIN else AdminFlag.FORCED_MAINT),
        "srv_uweight": 1,
        "srv_iweight": 1,
        "srv_time_since_last_change": 0,
        "srv_check_status": 1,  # not checked yet
        "srv_check_result": 0,
        "srv_check_health": 0,
        "srv_check_state": 0,
        "srv_agent_state": 2,  # off, if there is an agent: it could end the state
        "bk_f_forced_id": 0,
        "srv_f_forced_id": 0,
        "srv_fqdn": "-",
        "srv_port": port,
        "srvrecord": "-",
    }
    return " ".join(map(str, fields.values()))
