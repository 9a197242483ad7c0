"""What sends requests to a server despite its state, and which other clients a change of that state moves.

| rule | a drained server | a server in maintenance |
|---|---|---|
| cookie, stick table, `use-server` | gets the request | does not |
| one of these with `force-persist` or `option persist` | gets it | gets it |
| the same address in a backend that is not managed | gets it, unless it has `track` | the same |
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence

from msgspec.structs import replace

from console.api import Admin, Bypass, PoolMember, join_names, split
from console.internal_api import RECENT_REQUEST_S

from .answers import BACKEND_TYPE, FRONTEND_TYPE, SERVER_TYPE, StatsRow, get_int
from .dynamic_servers import HASH_ALGORITHMS
from .proxies import ProxyConfig

MAINT_ENDING_RULE = "on-marked-down shutdown-sessions"


def select_managed_entries(
    entries: Sequence[PoolMember], rows: Sequence[StatsRow], config: Mapping[str, ProxyConfig], managed: Collection[str]
) -> tuple[PoolMember, ...]:
    """The entries of the managed backends, each with its bypasses and side effects. Raises ParseError."""
    names = set(managed)
    routing = _Routing(entries, rows, config, names)
    return tuple(routing.annotate(entry) for entry in entries if entry.backend in names)


class _Routing:
    """Finds the bypasses and side effects of each entry in one read. It has indexes, as there may be thousands."""

    def __init__(
        self,
        entries: Sequence[PoolMember],
        rows: Sequence[StatsRow],
        config: Mapping[str, ProxyConfig],
        managed: Collection[str],
    ) -> None:
        self._config = config
        self._managed = managed
        self._rows = {(row["pxname"], row["svname"]): row for row in rows if row["type"] == SERVER_TYPE}
        self._algorithms = {row["pxname"]: row.get("algo", "") for row in rows if row["type"] == BACKEND_TYPE}
        self._listeners = {row["pxname"] for row in rows if row["type"] == FRONTEND_TYPE}
        """The names of the frontends. A `listen` section is its own frontend."""
        self._unmanaged: defaultdict[str, list[PoolMember]] = defaultdict(list)
        """The entries of the backends that are not managed, by address."""
        self._trackers: defaultdict[str, list[PoolMember]] = defaultdict(list)
        """The entries that have `track`, by the `backend/server` that they track."""
        for entry in entries:
            if entry.address and entry.backend not in managed:
                self._unmanaged[entry.address].append(entry)
            if tracked := self._rows[entry.backend, entry.server].get("tracked"):
                self._trackers[tracked].append(entry)

    def annotate(self, entry: PoolMember) -> PoolMember:
        facts = self._config.get(entry.backend)
        if facts and "shutdown-backup-sessions" in facts.get_effective_server_options(entry.server):
            entry = replace(entry, backup_ending_rule="on-marked-up shutdown-backup-sessions")
        if facts and "shutdown-sessions" in facts.get_effective_server_options(entry.server):
            entry = replace(entry, maint_ending_rule=MAINT_ENDING_RULE)
        bypasses = (*_list_rules(entry, facts), *self._list_other_backends(entry))
        effects = tuple(self._list_side_effects(entry))
        return replace(entry, bypasses=bypasses, side_effects=effects) if bypasses or effects else entry

    def _list_other_backends(self, entry: PoolMember) -> Iterator[Bypass]:
        """Yield the unmanaged backends that can send requests to the same address.

        One that no frontend uses only runs health checks. One that tracks a managed server follows its state.
        """
        for other in self._unmanaged.get(entry.address, ()):
            row = self._rows[other.backend, other.server]
            facts = self._config.get(other.backend)
            is_routed = bool(get_int(row, "stot") or (facts and facts.frontends)) or other.backend in self._listeners
            does_follow = row.get("tracked", "").partition("/")[0] in self._managed
            is_open = other.admin is Admin.READY and is_routed and not does_follow
            idle_s = get_int(row, "lastsess")
            has_recent_request = idle_s is not None and 0 <= idle_s <= RECENT_REQUEST_S
            if is_open or (other.sessions and (other.state_source or other.admin is not Admin.READY)):
                yield Bypass(
                    route=f"the unmanaged backend {other.backend}",
                    fix=f"add {other.backend} to `backends` in the cluster file, and repeat the change",
                    is_used=bool(other.sessions) or has_recent_request,
                    is_redispatched=facts is not None and facts.redispatches,
                )

    def _list_side_effects(self, entry: PoolMember) -> Iterator[str]:
        facts = self._config.get(entry.backend)
        if (algorithm := self._algorithms.get(entry.backend, "")) in HASH_ALGORITHMS:
            yield describe_hash(algorithm, is_consistent=facts.has_consistent_hash if facts else None)
        trackers = self._trackers.get(f"{entry.backend}/{entry.server}", ())
        if others := [f"{t.backend}/{t.server}" for t in trackers if split(t.address)[0] != split(entry.address)[0]]:
            yield f"`track` gives the state of {entry.server} to {join_names(others)} too, whose clients move as well"


def _list_rules(entry: PoolMember, facts: ProxyConfig | None) -> Iterator[Bypass]:
    if facts is None:
        return
    is_selected = any(name == entry.server or "%[" in name for name in facts.use_server_targets)
    if facts.persist_rule and (is_selected or entry.sticky):
        rules = f"`use-server` with `{facts.persist_rule}`" if is_selected else f"`{facts.persist_rule}`"
        yield Bypass(
            route=f"{rules} in {entry.backend}",
            fix=f"remove `{facts.persist_rule}` from haproxy.cfg, `reload {entry.balancer}`, and use maintenance",
            is_for_sticky_clients=entry.sticky,
            is_redispatched=facts.redispatches,
        )
    elif is_selected:
        yield Bypass(route=f"`use-server` in {entry.backend}", ends_with_maint=True)


def describe_hash(algorithm: str, *, is_consistent: bool | None) -> str:
    """The side effect of a hash. The default one is taken modulo the weight of the usable servers, which changes."""
    effect = f"the hash of `balance {algorithm}` moves clients at once when a server leaves or returns"
    if is_consistent is None:
        return f"{effect}: also those of the other servers, unless it has `hash-type consistent`"
    if is_consistent:
        return f"{effect}, but only those of that server"
    return f"{effect}, also those of the other servers. `hash-type consistent` would leave these in place"
