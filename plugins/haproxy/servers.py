"""Converts the rows of `show stat` and `show servers state`, joined by name, to servers."""

from collections.abc import Iterable, Mapping, Set
from enum import IntFlag
from typing import Any, TypedDict

from msgspec.structs import replace

from console.api import Admin, Backend, Health, PoolMember
from plugins.haproxy.dynamic_servers import find_template_server, format_options

from .answers import FRONTEND_TYPE, SERVER_TYPE, ServerState, ServerStates, StatsRow, get_int
from .proxies import ProxyConfig
from .traffic import find_backends_with_open_upgrades, name_long_connections, read_counters

MAX_PORT = 65535
DEFAULT_AGENT_INTERVAL_S = 2.0
DISABLED_IN_CONFIG_BIT = 0x04


class AdminFlag(IntFlag):
    """The bits of srv_admin_state, except 0x04: "disabled in the configuration" stays set when a server is ready."""

    FORCED_MAINT = 0x01
    INHERITED_MAINT = 0x02
    FORCED_DRAIN = 0x08
    INHERITED_DRAIN = 0x10
    UNRESOLVED = 0x20


class ServerStatus(TypedDict):
    """The fields of a `PoolMember` that say whether it gets clients."""

    admin: Admin
    check: Health
    stopping: bool
    unresolved: bool
    state_source: str


def parse_pool_members(
    balancer: str, rows: list[StatsRow], states: ServerStates, config: Mapping[str, ProxyConfig], version: str
) -> tuple[PoolMember, ...]:
    """Every server of every backend, in HAProxy's order. Raises ParseError."""
    with_cookie = {row["pxname"] for row in rows if row["svname"] == "BACKEND" and row.get("cookie")}
    unpublished = _find_unpublished_backends(rows)
    upgraded = find_backends_with_open_upgrades(rows)
    free_slots = _find_free_slots(states)
    with_free_slots = {backend for backend, _ in free_slots}
    by_backend: dict[str, list[StatsRow]] = {}
    for row in rows:
        if row["type"] == SERVER_TYPE and (row["pxname"], row["svname"]) not in free_slots:
            by_backend.setdefault(row["pxname"], []).append(row)
    trackers = {row["tracked"]: f"{row['pxname']}/{row['svname']}" for row in rows if row.get("tracked")}
    templates = {backend: find_template_server(servers, config.get(backend)) for backend, servers in by_backend.items()}

    def make_member(position: int, row: StatsRow) -> PoolMember:
        backend = row["pxname"]
        server = row["svname"]
        state = states.get((backend, server))
        facts = config.get(backend)
        tracker = trackers.get(f"{backend}/{server}")
        check_backend, _, check_server = (row.get("tracked") or f"{backend}/{server}").partition("/")
        # Clients do not stick to a server without a cookie value, whatever the backend sets.
        by_cookie = backend in with_cookie and bool(row.get("cookie"))
        status = row["status"].upper()
        flags = state.admin_state_flags if state else infer_admin_flags(status)
        checked = _is_checked(row, state, status)
        check = parse_health(status, row.get("check_status", ""), checked=checked)
        check_config = config.get(check_backend) if checked else None
        is_template = server in facts.template_servers if facts else backend in with_free_slots
        agent = _find_agent_state(row, state)
        agent_interval_s = (facts and facts.get_time_s(server, "agent-inter")) or DEFAULT_AGENT_INTERVAL_S
        is_filled_by_dns = state is not None and bool(state.hostname or flags & AdminFlag.UNRESOLVED)
        has_stick_table = facts is not None and facts.has_stick_table
        has_resolved_line = facts is not None and facts.uses_resolver(server) and server in facts.addresses
        # The configured weight, because slow start lowers the effective one.
        weight_column = "uweight" if row.get("uweight") else "weight"
        written_address = facts.addresses.get(server, "") if facts else ""
        return PoolMember(
            balancer=balancer,
            backend=backend,
            server=server,
            **parse_status(status, flags, check, row.get("tracked", "")),
            is_slot=is_template and is_filled_by_dns,
            unpublished=backend in unpublished,
            weight=get_int(row, weight_column) or 0,
            address=format_address(row, state, written_address),
            host_name=state.hostname if state else "",
            sticky=by_cookie or has_stick_table,
            slow_start_s=facts.get_time_s(server, "slowstart") if facts else None,
            checked=checked,
            check_reads_body=check_config.is_body_checked_for_server(check_server) if check_config else None,
            limit=get_int(row, "slim"),
            dynamic=server not in facts.options_by_server if facts else None,
            written_weight=facts.get_configured_weight(server) if facts else None,
            options=format_options(row, facts, templates[backend], version),
            refuses_deletion=_explain_needed_line(server, facts, tracker),
            is_deleted_by_reload=has_resolved_line and not is_template,
            backup=(get_int(row, "bck") or 0) > 0,
            position=position,
            agent=agent,
            agent_interval_s=0.0 if agent is None else agent_interval_s,
            **read_activity(row, upgraded),
        )

    return tuple(make_member(n, row) for servers in by_backend.values() for n, row in enumerate(servers))


def _find_agent_state(row: StatsRow, state: ServerState | None) -> bool | None:
    """Return whether the server's agent check is enabled; None if it is not known to have one."""
    if state:
        return state.agent_enabled
    return True if row.get("agent_status") else None


def read_activity(row: StatsRow, upgraded_backends: Set[str]) -> dict[str, Any]:
    """The fields of a `PoolMember` that change with requests, checks and time. Raises ParseError."""
    return {
        "check_says": _describe_check(row),
        "sessions": get_int(row, "scur"),
        "queue": get_int(row, "qcur") or 0,
        "long_connections": name_long_connections(row, has_open_upgrades=row["pxname"] in upgraded_backends),
        "is_starting_slowly": bool(row.get("throttle")),
        "changed_s": get_int(row, "lastchg"),
        "failures": (get_int(row, "chkfail") and get_int(row, "chkdown")) or 0,  # maintenance raises only chkdown
        "downtime_s": get_int(row, "downtime") or 0,
        **read_counters(row),
    }


def _explain_needed_line(server: str, facts: ProxyConfig | None, tracker: str | None) -> str:
    """Why HAProxy deletes a server neither at run time nor with its line alone; empty: it does."""
    if tracker:
        return f"{tracker} tracks its health check (`track`)"
    return "a line `use-server` names it" if facts and server in facts.use_server_targets else ""


def add_free_slots(backend: Backend, states: ServerStates, servers: Iterable[PoolMember]) -> Backend:
    """Return the backend with those slots of a `server-template` that have no address.

    `servers` has all slots while their name has no address at all, and otherwise only those that are used.
    """
    no_slots = {entry.server for entry in servers if entry.backend == backend.name and not entry.is_slot}
    flags_by_slot = {
        name: state.admin_state_flags
        for (owner, name), state in states.items()
        if owner == backend.name and name not in no_slots and state.admin_state_flags & AdminFlag.UNRESOLVED
    }
    closed = (
        name
        for name, flags in flags_by_slot.items()
        if parse_forced_state(flags) is not Admin.READY and not flags & DISABLED_IN_CONFIG_BIT
    )
    return replace(
        backend,
        free_slots=tuple(flags_by_slot),
        closed_slots=tuple(closed),
        has_vacated_slot=any(states[backend.name, name].was_checked for name in flags_by_slot),
    )


def list_disabled_at_start(backend: str, states: ServerStates) -> dict[str, bool]:
    """The servers of a backend, and whether the configuration disabled them when the process started."""
    return {
        server: bool(state.admin_state_flags & DISABLED_IN_CONFIG_BIT)
        for (name, server), state in states.items()
        if name == backend
    }


def parse_status(status: str, flags: int, check: Health, tracked: str) -> ServerStatus:
    """Return the state of a server from its status and its flags.

    Only the flags show who has set a state, and that a server with a failed check is also drained.
    """
    admin = parse_forced_state(flags)
    is_disabled = admin is not Admin.MAINT and flags & (AdminFlag.INHERITED_MAINT | AdminFlag.UNRESOLVED)
    inherits_drain = admin is Admin.READY and bool(flags & AdminFlag.INHERITED_DRAIN)
    return ServerStatus(
        admin=admin,
        check=Health.DOWN if is_disabled else check,
        stopping=status.startswith("NOLB") or inherits_drain,
        unresolved=bool(flags & AdminFlag.UNRESOLVED),
        state_source=tracked if flags & (AdminFlag.INHERITED_MAINT | AdminFlag.INHERITED_DRAIN) else "",
    )


def parse_forced_state(flags: int) -> Admin:
    if flags & AdminFlag.FORCED_MAINT:
        return Admin.MAINT
    return Admin.DRAIN if flags & AdminFlag.FORCED_DRAIN else Admin.READY


def parse_health(status: str, check_status: str, *, checked: bool = True) -> Health:
    """The result of the health check; an agent can mark a server without a health check as down."""
    if status.startswith("DOWN"):
        return Health.DOWN
    if not checked or check_status.removeprefix("* ") == "INI":  # up by default; no check has come back yet
        return Health.UNKNOWN
    return Health.UP if status.startswith(("UP", "NOLB", "DRAIN")) else Health.UNKNOWN


def infer_admin_flags(status: str) -> int:
    """The flag that the status shows; a state that HAProxy has set itself hides a forced one."""
    flag_by_prefix = {
        "MAINT (RESOLUTION)": AdminFlag.UNRESOLVED,
        "MAINT (VIA": AdminFlag.INHERITED_MAINT,
        "MAINT": AdminFlag.FORCED_MAINT,
        "DRAIN": AdminFlag.FORCED_DRAIN,
    }
    return next((flag for prefix, flag in flag_by_prefix.items() if status.startswith(prefix)), 0)


def _find_unpublished_backends(rows: list[StatsRow]) -> set[str]:
    """Return the backends that are unpublished, which is possible since HAProxy 3.4.

    A `listen` section does not count: it still serves its own clients. Its frontend has the same name and ID.
    """
    frontends = {(row["pxname"], row.get("iid")) for row in rows if row["type"] == FRONTEND_TYPE}
    unpublished = {(row["pxname"], row.get("iid")) for row in rows if row["status"].endswith("(UNPUB)")}
    return {name for name, _ in unpublished - frontends}


def _find_free_slots(states: ServerStates) -> set[tuple[str, str]]:
    """The slots of a `server-template` that are left over: its name is resolved, to fewer addresses."""
    unresolved = {key: state for key, state in states.items() if state.admin_state_flags & AdminFlag.UNRESOLVED}
    if not unresolved:
        return set()
    resolved = {(key[0], state.hostname) for key, state in states.items() if state.hostname and key not in unresolved}
    resolved |= {(backend, "") for backend, _ in resolved}  # a free slot for SRV records has no name
    return {key for key, state in unresolved.items() if not state.address and (key[0], state.hostname) in resolved}


def _is_checked(row: StatsRow, state: ServerState | None, status: str) -> bool:
    if row.get("tracked"):
        return True
    return state.check_enabled if state else status != "NO CHECK"


def _describe_check(row: StatsRow) -> str:
    """The last check result with details from the status: `UP 1/3`, `DOWN (agent)`, `MAINT (via app/app1)`."""
    text = row.get("check_status", "").removeprefix("* ")
    if text:
        text += f"/{row['check_code']}" if row.get("check_code") else ""
        text += f" in {row['check_duration']} ms" if row.get("check_duration") else ""
    elif row.get("tracked"):
        text = f"as {row['tracked']}"
    status = row["status"] if " " in row["status"] and row["status"].lower() != "no check" else ""
    return ", ".join(filter(None, (text, status)))


def format_address(row: StatsRow, state: ServerState | None, configured: str) -> str:
    """`host:port`, IPv6 in brackets, as HAProxy uses it now; `configured` is the address in haproxy.cfg, if known.

    There is no port if HAProxy uses the client's destination port, or one relative to it (`:+10`). An unresolved host
    name is returned as it is. A Unix socket is returned as written, `unix@/path` or `abns@name`, or empty if unknown.
    """
    if state is None or not (host := state.address or state.hostname):
        address = row.get("addr", "")
        return configured if address in ("", "unix") else address.removesuffix(":0")
    port = 0 if configured.rpartition(":")[2][:1] in ("+", "-") else state.port
    host = f"[{host}]" if ":" in host else host
    return f"{host}:{port}" if 0 < port <= MAX_PORT else host
