"""Decides which lines a state file gets, so that it can do no harm. Pure.

1. The file is made from the running states, so it lists no server that is in service.
2. In each backend, one server that haproxy.cfg puts into service has no line.
3. A line at which HAProxy warns is added only if warnings are known not to prevent its start.

For example, app3 was drained and then made ready by hand. The drains of app1 and app2 remove its line. Another drain
of app3 is then set, but not saved.
"""

from collections.abc import Mapping, Sequence

from msgspec import field

from console.api import Admin, Health, Immutable, PoolMember

from .answers import ServerStates
from .options import parse_version
from .proxies import ProxyConfig
from .servers import MAX_PORT
from .state_lines import ServerKey, StateLine
from .zero_warning import WarningPolicy

FIRST_VERSION_WITH_SILENT_DRAIN = (2, 8, 0)
"""The first version that loads a drain silently. HAProxy 2.6 warns "remains in forced drain mode"."""


class RunningProcess(Immutable, kw_only=True):
    """HAProxy as last read; empty before that."""

    pid: int | None = None
    version: str = ""
    servers: Sequence[PoolMember] = ()
    """The servers of all backends."""
    states: ServerStates = field(default_factory=dict)
    managed_backends: Sequence[str] = ()


class StateRules(Immutable, kw_only=True):
    """The rules for one file."""

    backends: Mapping[str, ProxyConfig]
    """The backends that load this file."""
    process: RunningProcess
    lines: Mapping[ServerKey, StateLine]
    """The lines that the file has now."""
    warnings: WarningPolicy

    def list_servers(self) -> dict[ServerKey, PoolMember]:
        """Return the servers whose state the file can keep."""
        return {(e.backend, e.server): e for e in self.process.servers if self.applies_to(e.backend, e.server)}

    def applies_to(self, backend: str, server: str) -> bool:
        """Whether the file can keep the state of this server.

        It cannot for a slot of `server-template`, which may stand for another machine after a reload.
        """
        config = self.backends.get(backend)
        running = self.process.states.get((backend, server))
        if running is None or not 0 <= running.port <= MAX_PORT:  # HAProxy does not load a negative offset of the port
            return False
        return config is not None and server not in config.template_servers and not config.is_server_disabled(server)

    def make_lines(self, changed: ServerKey, admin: Admin) -> dict[ServerKey, StateLine]:
        """The whole file after one server has got this state."""
        servers = self.list_servers()
        states = {key: entry.admin for key, entry in servers.items() if self._is_kept(entry)} | {changed: admin}
        spared = {self._choose_spared_server(backend, {changed: admin}) for backend in self.backends}
        return {
            key: StateLine(state, self.process.states[key].port)
            for key, state in states.items()
            if key in servers and state is not Admin.READY and key not in spared and not self.explain_risk(key, state)
        }

    def find_last_servers(self) -> set[ServerKey]:
        """Return the servers that get no line even if they are out of service, as the last one of their backend."""
        spared = filter(None, (self._choose_spared_server(backend, {}) for backend in self.backends))
        return {key for key in spared if self._choose_spared_server(key[0], {key: Admin.DRAIN}) == key}

    def explain_risk(self, key: ServerKey, admin: Admin) -> str | None:
        """Why a line with this state could prevent a start; None if it cannot. A mere doubt removes no line."""
        is_present = key in self.lines and self.lines[key].admin is admin
        if self.warnings.is_fatal is False or (self.warnings.is_fatal is None and is_present):
            return None
        if self.backends[key[0]].state_file_scope == "local":  # it warns of a server that has left haproxy.cfg
            return f"a local state file could keep HAProxy from starting, as {self.warnings.reason}; use a global one"
        if self._warns_of_state(admin):
            return f"a saved drain could keep this HAProxy from starting, as {self.warnings.reason}; `maint` is saved"
        return None

    @property
    def has_warning_line(self) -> bool:
        return any(self._warns_of_line(*key, line) for key, line in self.lines.items() if key[0] in self.backends)

    def _warns_of_line(self, backend: str, server: str, line: StateLine) -> bool:
        config = self.backends[backend]
        if server not in config.addresses:
            return config.state_file_scope == "local"
        return not config.is_server_disabled(server) and (line.is_stopped or self._warns_of_state(line.admin))

    def _warns_of_state(self, admin: Admin) -> bool:
        return admin is Admin.DRAIN and parse_version(self.process.version) < FIRST_VERSION_WITH_SILENT_DRAIN

    def _is_kept(self, entry: PoolMember) -> bool:
        """Whether the running state of a server is written to the file.

        It is not if an agent repeats its own request, and the backends of other teams get no new lines.
        """
        is_listed = (entry.backend, entry.server) in self.lines
        return not entry.agent and (is_listed or entry.backend in self.process.managed_backends)

    def _choose_spared_server(self, backend: str, changes: Mapping[ServerKey, Admin]) -> ServerKey | None:
        """Return the server of a backend that gets no line: the one that is most likely to serve.

        A state that is saved already ends only if there is no other way.
        """

        def rank(entry: PoolMember) -> tuple[bool, ...]:
            is_out = changes.get((backend, entry.server), entry.admin) is not Admin.READY
            is_saved = is_out and (backend, entry.server) in self.lines
            return is_saved, entry.check is Health.DOWN, is_out, entry.admin is Admin.MAINT, entry.admin is Admin.DRAIN

        config = self.backends[backend]
        servers = [
            entry
            for entry in self.process.servers
            if entry.backend == backend and entry.written_weight and not config.is_server_disabled(entry.server)
        ]
        return (backend, min(servers, key=rank).server) if servers else None
