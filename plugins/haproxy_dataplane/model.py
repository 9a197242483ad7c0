"""Converts backends and servers of the Data Plane API."""

from collections.abc import Collection, Mapping, Sequence
from typing import Any

from console.api import Admin, Backend, BalancerFacts, Immutable, PoolMember, parse_digits
from plugins.haproxy.answers import BACKEND_TYPE, FRONTEND_TYPE, SERVER_TYPE, StatsRow
from plugins.haproxy.bypasses import MAINT_ENDING_RULE, describe_hash
from plugins.haproxy.dynamic_servers import DYNAMIC_BALANCE_ALGORITHMS, HASH_ALGORITHMS
from plugins.haproxy.runtime import split_options
from plugins.haproxy.server_names import find_own_values, make_host_pattern
from plugins.haproxy.servers import AdminFlag, infer_admin_flags, parse_health, parse_status
from plugins.haproxy.traffic import read_balancer_traffic, read_counters

ApiObject = Mapping[str, Any]
"""An object of the API."""

PER_SERVER_KEYS = frozenset({"name", "address", "port", "weight", "maintenance", "id", "backup", "metadata"})
"""Settings that belong to one server and are not copied to another."""
INHERITED_KEYS = ("allbackups", "balance", "cookie", "hash_type")
"""The settings of a backend that are read here, and that its `defaults` can have."""


class BackendSection(Immutable):
    """One backend: its configuration, its servers in it, at run time and in the statistics, each by name."""

    config: ApiObject
    """The configuration of the backend, with the settings that it inherits."""
    configured_servers: Mapping[str, ApiObject]
    runtime_servers: Mapping[str, ApiObject]
    stats: Mapping[str, ApiObject]

    @property
    def has_cookie(self) -> bool:
        """Whether clients stick to a server through a cookie."""
        return bool(self.config.get("cookie"))

    @property
    def has_checks(self) -> bool:
        configs = (self.default_server, *self.configured_servers.values())
        return any(config.get("check") == "enabled" for config in configs) or any(
            map(_shows_check, self.stats.values())
        )

    @property
    def default_server(self) -> ApiObject:
        return self.config.get("default_server") or {}

    @property
    def algorithm(self) -> str:
        return str((self.config.get("balance") or {}).get("algorithm", "roundrobin"))

    @property
    def has_consistent_hash(self) -> bool:
        return (self.config.get("hash_type") or {}).get("method") == "consistent"

    @property
    def side_effects(self) -> tuple[str, ...]:
        is_hashed = self.algorithm in HASH_ALGORITHMS
        return (describe_hash(self.algorithm, is_consistent=self.has_consistent_hash),) if is_hashed else ()

    @property
    def read_only_reason(self) -> str | None:
        """Why servers and weights cannot be changed at run time; None: they can."""
        algorithm = self.algorithm
        if algorithm in DYNAMIC_BALANCE_ALGORITHMS or (algorithm in HASH_ALGORITHMS and self.has_consistent_hash):
            return None
        return f"`balance {algorithm}` does not allow this; roundrobin, leastconn and random do"


def apply_defaults(backends: Sequence[ApiObject], defaults: Sequence[ApiObject]) -> dict[str, ApiObject]:
    """The backends by name, with the settings of their `defaults`, which the API leaves out."""
    by_name = {section.get("name", ""): section for section in defaults}
    last_name = next(reversed(by_name), "")

    def inherit(section: ApiObject, base: ApiObject) -> ApiObject:
        inherited = {key: base[key] for key in INHERITED_KEYS if key in base}
        default_server = {**(base.get("default_server") or {}), **(section.get("default_server") or {})}
        return {**inherited, **section, "default_server": default_server}

    def resolve(name: str, seen: frozenset[str] = frozenset()) -> ApiObject:
        section = by_name.get(name, {})
        parent = section.get("from")
        return inherit(section, resolve(parent, seen | {name})) if parent and name not in seen else section

    return {each["name"]: inherit(each, resolve(each.get("from") or last_name)) for each in backends}


def make_backend(name: str, section: BackendSection, foreign_drain: str = "") -> Backend:
    """The backend; a new server gets the options of the first regular server. See `describe_foreign_drain`."""
    template = next((server for server in section.configured_servers.values() if server.get("backup") != "enabled"), {})
    peer = next((server for server in section.configured_servers.values() if server is not template), None)
    server_name = str(template.get("name", ""))
    host = str(template.get("address", ""))
    values = {**template, **find_own_values(server_name, host, template, peer), "cookie": ""}
    options = format_options({key: value for key, value in values.items() if value != ""}).split()
    if section.has_cookie:
        options.append("cookie={server}")
    return Backend(
        name=name,
        refuses_servers=section.read_only_reason or foreign_drain,
        refuses_weights=section.read_only_reason or "",
        options=" ".join(options),
        host_pattern=make_host_pattern(server_name, host) or "{server}",
        checks=section.has_checks,
        all_backups=section.config.get("allbackups") == "enabled",
        lasts=True,
        forgets_drain=True,
        missing=tuple(server for server in section.configured_servers if server not in section.runtime_servers),
    )


def describe_foreign_drain(stats: Mapping[str, Mapping[str, ApiObject]], managed: Collection[str]) -> str:
    """Why no server may be added or deleted: that is a reload, which would end a drain that the console cannot see."""
    drained = (
        f"{backend}/{server}"
        for backend, servers in stats.items()
        for server, values in servers.items()
        if backend not in managed and str(values.get("status", "")).upper().startswith("DRAIN")
    )
    name = next(drained, "")
    return name and f"that needs a reload, which would end the drain of {name}: put it into maintenance first"


def make_pool_member(balancer: str, backend: str, name: str, section: BackendSection) -> PoolMember:
    running = section.runtime_servers[name]
    stats = section.stats.get(name, {})
    config = section.configured_servers.get(name)
    status = str(stats.get("status", "")).upper()
    own_settings = config or {}
    settings = {**section.default_server, **own_settings}
    checked = _shows_check(stats)
    if status.startswith("MAINT") and not checked:  # its check is paused, so the statistics have no result
        checked = settings.get("check") == "enabled" if config else section.has_checks
    check = parse_health(status, str(stats.get("check_status", "")), checked=checked)
    host = str(running["address"]).strip("[]")
    address = f"[{host}]:{running['port']}" if ":" in host else f"{host}:{running['port']}"
    is_sticky = section.has_cookie and bool(own_settings.get("cookie"))
    is_backup = settings.get("backup") == "enabled" or bool(stats.get("bck"))
    return PoolMember(
        balancer=balancer,
        backend=backend,
        server=name,
        **parse_status(status, _read_admin_flags(running, own_settings, status), check, str(stats.get("tracked", ""))),
        check_says=str(stats.get("check_status", "")),
        weight=_get_weight(running, config, stats),
        sessions=_get_int(stats, "scur"),
        queue=_get_int(stats, "qcur") or 0,
        address=address,
        sticky=is_sticky,
        side_effects=section.side_effects,
        maint_ending_rule=MAINT_ENDING_RULE if "on-marked-down" in settings else "",
        checked=checked,
        limit=_get_int(stats, "slim"),
        **read_counters(_convert_stats(SERVER_TYPE, backend, stats)),
        dynamic=config is None,
        written_weight=None if config is None else int(config.get("weight", 1)),
        options=format_options(own_settings),
        backup=is_backup,
        changed_s=_get_int(stats, "lastchg"),
    )


def make_balancer_traffic(proxies: list[ApiObject], managed: list[str], info: ApiObject) -> BalancerFacts:
    """Frontends and backends, from the statistics."""
    types = {"frontend": FRONTEND_TYPE, "backend": BACKEND_TYPE, "server": SERVER_TYPE}
    rows = [
        _convert_stats(types[proxy["type"]], str(proxy.get("backend_name") or proxy["name"]), proxy["stats"])
        for proxy in proxies
        if proxy.get("type") in types
    ]
    limit = _get_int(info, "max_conn")
    used = _get_int(info, "curr_conns")
    return read_balancer_traffic(rows, managed, {}, max(0, limit - used) if limit and used is not None else None)


def _shows_check(stats: ApiObject) -> bool:
    """Whether a health check decides on this server, wherever it is configured; HAProxy shows UP only then."""
    return bool(stats.get("check_status") or stats.get("tracked")) or str(stats.get("status", "")).startswith("UP")


def _read_admin_flags(running: ApiObject, config: ApiObject, status: str) -> int:
    """Return the flags of a server's state, as far as the API shows them.

    The API does not report who has set a state; maintenance that was set through it is in the configuration.

    The API reads HAProxy's decimal flags as hexadecimal. So it reports maintenance for the drain of a server that was
    loaded as `disabled` (12), whose status is then DRAIN, DOWN or NOLB.
    """
    flags = infer_admin_flags(status)
    if flags & (AdminFlag.UNRESOLVED | AdminFlag.INHERITED_MAINT):
        return flags | AdminFlag.FORCED_MAINT if config.get("maintenance") == "enabled" else flags
    admin = Admin(running["admin_state"])
    is_misread = admin is Admin.MAINT and status.startswith(("DRAIN", "DOWN", "NOLB"))
    return AdminFlag.FORCED_DRAIN if is_misread else infer_admin_flags(admin.upper())


def _convert_stats(kind: str, proxy: str, stats: ApiObject) -> StatsRow:
    """The row of `show stat` that the API made these statistics from."""
    numbers = {column: str(value) for column, value in stats.items() if type(value) is int and value.bit_length() < 60}
    return {**numbers, "type": kind, "pxname": proxy, "status": str(stats.get("status", ""))}


def _get_weight(running: ApiObject, config: ApiObject | None, stats: ApiObject) -> int:
    """The weight of a server; before 3.3.1 the API reports none at run time, the statistics only for a ready server.

    A weight is always written to the configuration first.
    """
    if "weight" in running:
        return int(running["weight"])
    if config is not None and running["admin_state"] != "ready":
        return int(config.get("weight", 1))
    return int(stats.get("weight", 1))


def format_options(config: ApiObject) -> str:
    """The other settings of a server, as sorted `key=value` pairs."""
    simple = sorted(
        (key, value) for key, value in config.items() if key not in PER_SERVER_KEYS and isinstance(value, str | int)
    )
    return " ".join(f"{key}={value}" for key, value in simple if " " not in str(value))


def make_server_request_body(name: str, address: str, weight: int, options: str) -> dict[str, object]:
    """A server in maintenance, as the configuration has it. Raises Refused for invalid options.

    The health check is left out: the API would write it, but HAProxy would not start it for a server added at run time.
    """
    host, _, port = address.rpartition(":")
    values: dict[str, object] = {}
    for key, _, value in (option.partition("=") for option in split_options(options)):
        values[key] = value if (number := parse_digits(value)) is None else number
    values.pop("check", None)
    own: dict[str, object] = {"name": name, "address": host.strip("[]"), "port": int(port), "weight": weight}
    return {**own, **values, "maintenance": "enabled"}


def _get_int(document: ApiObject, column: str) -> int | None:
    value = document.get(column)
    return value if isinstance(value, int) else None
