"""Converts backends and servers of the Data Plane API."""

from collections.abc import Mapping
from typing import Any

from console.api import Admin, Backend, BalancerFacts, Health, Immutable, PoolMember, parse_digits
from plugins.haproxy.answers import BACKEND, FRONTEND, SERVER, Row
from plugins.haproxy.joining import DYNAMIC, HASHED
from plugins.haproxy.runtime import safe_words
from plugins.haproxy.servers import check_of
from plugins.haproxy.traffic import read_counters, read_facts

Document = Mapping[str, Any]
"""An object of the API."""

OWN = frozenset({"name", "address", "port", "weight", "maintenance", "id", "backup", "metadata"})
"""Settings that belong to one server and are not copied to another."""
RELOADS = (
    "the Data Plane API reloads HAProxy when a server is deleted or one with a health check is added: servers "
    "that are drained in other backends become ready again."
)


class Section(Immutable):
    """One backend: its configuration, its servers in it, at run time and in the statistics, each by name."""

    conf: Document
    written: Mapping[str, Document]
    running: Mapping[str, Document]
    stats: Mapping[str, Document]

    @property
    def cookie(self) -> bool:
        """Clients stick to a server through a cookie."""
        return bool(self.conf.get("cookie"))

    @property
    def checks(self) -> bool:
        """Its servers are health-checked."""
        default = self.conf.get("default_server") or {}
        return any(one.get("check") == "enabled" for one in (default, *self.written.values()))

    @property
    def fixed(self) -> str:
        """Why servers and weights cannot be changed at run time; empty: they can."""
        algorithm = str((self.conf.get("balance") or {}).get("algorithm", "roundrobin"))
        consistent = (self.conf.get("hash_type") or {}).get("method") == "consistent"
        if algorithm in DYNAMIC or (algorithm in HASHED and consistent):
            return ""
        return f"`balance {algorithm}` does not allow this; roundrobin, leastconn and random do"


def backend_of(name: str, section: Section) -> Backend:
    """How a server is added: with the options of the first regular server."""
    like = next((one for one in section.written.values() if one.get("backup") != "enabled"), {})
    words = [word for word in options_of(like).split() if not word.startswith("cookie=")]
    if section.cookie:
        words.append("cookie={server}")
    return Backend(
        name=name,
        refuses_servers=section.fixed,
        refuses_weights=section.fixed,
        options=" ".join(words),
        notes=(RELOADS,),
        checks=section.checks,
        lasts=True,
        missing=tuple(server for server in section.written if server not in section.running),
    )


def pool_member(balancer: str, backend: str, name: str, section: Section) -> PoolMember:
    """One server."""
    running, stats = section.running[name], section.stats.get(name, {})
    written = section.written.get(name)
    status = str(stats.get("status", "")).upper()
    admin = Admin(running["admin_state"])
    checked = status != "NO CHECK" and section.checks
    check = check_of(status, str(stats.get("check_status", ""))) if checked else Health.UNKNOWN
    return PoolMember(
        balancer=balancer,
        backend=backend,
        server=name,
        admin=admin,
        check=check,
        check_says=str(stats.get("check_status", "")),
        weight=_weight(running, written, stats),
        sessions=_number(stats, "scur"),
        queue=_number(stats, "qcur") or 0,
        address=f"{running['address']}:{running['port']}",
        sticky=section.cookie and bool((written or {}).get("cookie")),
        checked=checked,
        stopping=status.startswith("NOLB"),
        limit=_number(stats, "slim"),
        **read_counters(_convert_stats(SERVER, backend, stats)),
        dynamic=written is None,
        written_weight=None if written is None else int(written.get("weight", 1)),
        options=options_of(written or {}),
        backup=(written or {}).get("backup") == "enabled",
        changed_s=_number(stats, "lastchg"),
    )


def facts_of(proxies: list[Document], managed: list[str], info: Document) -> BalancerFacts:
    """Frontends and backends, from the statistics."""
    types = {"frontend": FRONTEND, "backend": BACKEND, "server": SERVER}
    rows = [
        _convert_stats(types[proxy["type"]], str(proxy.get("backend_name") or proxy["name"]), proxy["stats"])
        for proxy in proxies
        if proxy["type"] in types
    ]
    limit, used = _number(info, "max_conn"), _number(info, "curr_conns")
    return read_facts(rows, managed, {}, max(0, limit - used) if limit and used is not None else None)


def _convert_stats(kind: str, proxy: str, stats: Document) -> Row:
    """The row of `show stat` that the API made these statistics from."""
    numbers = {column: str(value) for column, value in stats.items() if type(value) is int and value.bit_length() < 60}
    return {**numbers, "type": kind, "pxname": proxy, "status": str(stats.get("status", ""))}


def _weight(running: Document, written: Document | None, stats: Document) -> int:
    """The weight of a server; before 3.3.1 the API reports none at run time, the statistics only for a ready server.

    A weight is always written to the configuration first.
    """
    if "weight" in running:
        return int(running["weight"])
    if written is not None and running["admin_state"] != "ready":
        return int(written.get("weight", 1))
    return int(stats.get("weight", 1))


def options_of(written: Document) -> str:
    """The other settings of a server, as words in a fixed order."""
    simple = sorted((key, value) for key, value in written.items() if key not in OWN and isinstance(value, str | int))
    return " ".join(f"{key}={value}" for key, value in simple if " " not in str(value))


def server_of(name: str, address: str, weight: int, options: str) -> dict[str, object]:
    """A server in maintenance, as the configuration has it. Raises Refused for invalid options.

    The health check is left out: the API would write it, but HAProxy would not start it for a server added at run time.
    """
    host, _, port = address.rpartition(":")
    values: dict[str, object] = {}
    for key, _, value in (word.partition("=") for word in safe_words(options)):
        values[key] = value if (number := parse_digits(value)) is None else number
    values.pop("check", None)
    own: dict[str, object] = {"name": name, "address": host.strip("[]"), "port": int(port), "weight": weight}
    return {**own, **values, "maintenance": "enabled"}


def _number(document: Document, column: str) -> int | None:
    value = document.get(column)
    return value if isinstance(value, int) else None
