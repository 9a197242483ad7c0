"""The text of HAProxy's state file. Pure."""

from collections.abc import Mapping
from posixpath import dirname

from console.api import Admin, Immutable, parse_digits

from .servers import DISABLED_IN_CONFIG_BIT, AdminFlag, parse_forced_state

FORMAT_VERSION = "1"
MIN_FIELDS = 20
OWNER_MARK = "# Written by Watchkeeper"
"""A file without this line belongs to the site, and is never written."""
OWN_FILE_SUFFIX = "/watchkeeper/servers.state"
RUNNING = 2

ServerKey = tuple[str, str]
"""The names of a backend and of a server."""


class StateLine(Immutable):
    """What the file has for one server."""

    admin: Admin
    port: int
    is_stopped: bool = False
    """Whether the line marks the server as stopped, of which HAProxy warns.

    Watchkeeper 0.4.0 did so for maintenance.
    """
    was_disabled: bool = False
    """Whether the configuration disabled the server when the line was saved.

    If that has changed since, the configuration decides its state.
    """
    is_drained: bool = False
    """Whether the server is drained, which it can also be during maintenance."""
    weight: int = 1
    configured_weight: int = 1
    """The weight that the configuration had. `weight` applies only while it still has this one."""

    def predict_admin(self, *, is_disabled: bool) -> Admin:
        """The state with which HAProxy starts a server whose line is disabled, or is not."""
        is_closed = self.admin is Admin.MAINT if is_disabled is self.was_disabled else is_disabled
        if is_closed:
            return Admin.MAINT
        return Admin.DRAIN if self.is_drained else Admin.READY


def name_own_file(config_path: str) -> str:
    """The path that the set-up proposes for the state file."""
    return dirname(config_path) + OWN_FILE_SUFFIX


def parse_state_lines(text: str) -> dict[ServerKey, StateLine] | None:
    """Return the lines by server, or None if HAProxy ignores the whole file, as it does for one short line.

    The fields are read by position, as HAProxy reads them.
    """
    version, *lines = text.split("\n")
    rows = [row for row in map(str.split, lines) if row and not row[0].startswith("#")]
    if version != FORMAT_VERSION or any(len(row) < MIN_FIELDS for row in rows):
        return None
    return {(row[1], row[3]): _parse_row(row) for row in rows}


def format_state_lines(lines: Mapping[ServerKey, StateLine]) -> str:
    rows = (_format_line(backend, server, line.admin, line.port) for (backend, server), line in lines.items())
    return "\n".join([FORMAT_VERSION, OWNER_MARK, *rows, ""])


def _parse_row(row: list[str]) -> StateLine:
    operational, flags, weight, configured_weight = (parse_digits(word) or 0 for word in row[5:9])
    return StateLine(
        parse_forced_state(flags),
        port=parse_digits(row[18]) or 0,
        is_stopped=operational != RUNNING,
        was_disabled=bool(flags & DISABLED_IN_CONFIG_BIT),
        is_drained=bool(flags & AdminFlag.FORCED_DRAIN),
        weight=weight,
        configured_weight=configured_weight,
    )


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
