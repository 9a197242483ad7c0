"""The servers and backends of one HAProxy, from read to read: usually only their counters change."""

from collections.abc import Mapping, Sequence
from itertools import chain
from typing import NamedTuple

from msgspec.structs import replace

from console.api import Backend, PoolMember

from .answers import SERVER_TYPE, ServerState, ServerStates, StatsRow
from .dynamic_servers import make_backend
from .proxies import ProxyConfig
from .servers import add_free_slots, parse_pool_members, read_activity
from .traffic import find_backends_with_open_upgrades

SETTING_COLUMNS = (
    "pxname", "svname", "type", "iid", "status", "addr", "weight", "uweight", "slim", "bck", "cookie", "tracked", "algo"
)  # fmt: skip
CHECK_COLUMNS = ("check_status", "agent_status")
"""They begin with `* ` while a check runs. Of all other columns of `show stat`, only `read_activity` gets any."""


class _Input(NamedTuple):
    """What HAProxy has said about one backend, and about a frontend of the same name, apart from numbers."""

    settings: list[list[str | None]]
    states: ServerStates


class Pool(NamedTuple):
    """One backend that has servers, without their counters."""

    backend: Backend
    backend_with_slots: Backend
    servers: list[PoolMember]
    states: ServerStates


class PoolReader:
    """Interprets a backend only if its settings or states differ from those of the read before."""

    def __init__(self, balancer: str) -> None:
        self._balancer = balancer
        self._config: Mapping[str, ProxyConfig] = {}
        self._common_input: object = None
        self._inputs: dict[str, _Input] = {}
        self.pools: dict[str, Pool] = {}
        """Those of the last read, by name."""

    def read_servers(
        self, rows: Sequence[StatsRow], states: ServerStates, config: Mapping[str, ProxyConfig], version: str
    ) -> tuple[PoolMember, ...]:
        """Every server of every backend, in HAProxy's order. Raises ParseError."""
        row_by_server = {(row["pxname"], row["svname"]): row for row in rows if row["type"] == SERVER_TYPE}
        inputs = _group_inputs(rows, states)
        tracked = {key: row["tracked"] for key, row in row_by_server.items() if row.get("tracked")}
        known = self._inputs if config is self._config and (version, tracked) == self._common_input else {}
        changed = {name for name, each in inputs.items() if known.get(name) != each}
        if changed:  # a server is described together with those that track it
            changed.update(backend for backend, _ in tracked)
        new = self._interpret({name: each for name, each in inputs.items() if name in changed}, config, version)
        pools = {name: pool for name, pool in self.pools.items() if name not in changed} | new
        self.pools = {name: pools[name] for name, _ in row_by_server if name in pools}
        self._config = config
        self._common_input = version, tracked
        self._inputs = inputs
        upgraded = find_backends_with_open_upgrades(rows)
        return tuple(
            replace(server, **read_activity(row_by_server[name, server.server], upgraded))
            for name, pool in self.pools.items()
            for server in pool.servers
        )

    def _interpret(
        self, inputs: Mapping[str, _Input], config: Mapping[str, ProxyConfig], version: str
    ) -> dict[str, Pool]:
        rows = {name: list(map(_make_row, each.settings)) for name, each in inputs.items()}
        states = {key: state for each in inputs.values() for key, state in each.states.items()}
        servers: dict[str, list[PoolMember]] = {}
        for server in parse_pool_members(self._balancer, list(chain(*rows.values())), states, config, version):
            servers.setdefault(server.backend, []).append(server)
        pools = {}
        for name, own in servers.items():
            backend = make_backend(name, rows[name], config, version)
            pools[name] = Pool(backend, add_free_slots(backend, inputs[name].states, own), own, inputs[name].states)
        return pools


def _group_inputs(rows: Sequence[StatsRow], states: ServerStates) -> dict[str, _Input]:
    settings: dict[str, list[list[str | None]]] = {}
    for row in rows:
        settings.setdefault(row["pxname"], []).append(_list_settings(row))
    own_states: dict[str, dict[tuple[str, str], ServerState]] = {}
    for key, state in states.items():
        own_states.setdefault(key[0], {})[key] = state
    return {name: _Input(own, own_states.get(name, {})) for name, own in settings.items()}


def _list_settings(row: StatsRow) -> list[str | None]:
    return [*map(row.get, SETTING_COLUMNS), *(row.get(column, "").removeprefix("* ") for column in CHECK_COLUMNS)]


def _make_row(settings: Sequence[str | None]) -> StatsRow:
    pairs = zip((*SETTING_COLUMNS, *CHECK_COLUMNS), settings, strict=True)
    return {column: value for column, value in pairs if value is not None}
