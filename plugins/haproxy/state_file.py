"""HAProxy's state file, from which a new process takes the servers that are out of service."""

import shlex
import time
from collections.abc import Collection, Iterator, Mapping
from math import inf

from msgspec.structs import replace

from console import api
from console.api import Admin

from .checks import split_address
from .loaded_files import LoadedFiles
from .proxies import ProxyConfig
from .state_access import StateFileAccess
from .state_lines import (
    OWN_FILE_SUFFIX,
    OWNER_MARK,
    ServerKey,
    StateLine,
    format_state_lines,
    name_own_file,
    parse_state_lines,
)
from .state_overrides import find_overruled_port, list_site_overrides
from .state_rules import RunningProcess, StateRules
from .zero_warning import WarningPolicy, WarningPolicyReader

POLL_INTERVAL_S = 30.0
RETRY_INTERVAL_S = 5.0
LAST_SERVER_REASON = "the state file never takes the last server of a backend out of service"


class FileContent(api.Immutable, kw_only=True):
    """One state file, as last read."""

    lines: Mapping[ServerKey, StateLine] | None = None
    """Its line for each server, or None if it could not be read."""
    is_foreign: bool = False
    is_damaged: bool = False
    problem: str = ""


class StateFiles:
    """The state files of one load balancer. Nothing is written unless haproxy.cfg names one."""

    def __init__(self, access: StateFileAccess | None, config_path: str) -> None:
        self.config: Mapping[str, ProxyConfig] = {}
        self.config_problem = api.NO_REASON
        """Why the last read of haproxy.cfg has failed; `config` is then outdated or empty."""
        self.standard_path = name_own_file(config_path)
        self._access = access
        self._process = RunningProcess()
        self._process_read_s = -inf
        self._warning_reader = WarningPolicyReader(access.commands, config_path) if access else None
        self._warnings = WarningPolicy.from_failed_read("not read yet")
        self._contents: dict[str, FileContent] = {}
        self._compared_states: list[Admin] = []
        self._due_s = -inf
        self._unwritable: dict[str, str] = {}
        """Why HAProxy would not see a new file, for each path where that is so."""

    @property
    def is_used(self) -> bool:
        return bool(self._contents)

    def mark_outdated(self) -> None:
        self._due_s = -inf

    def use_host_paths(self, config: Mapping[str, ProxyConfig], loaded: LoadedFiles) -> None:
        """Give the backends the paths that their state files have on the host, which differ for a container."""
        view = loaded.view
        if view is None:
            return
        for backend in (backend for backend in config.values() if backend.state_file.startswith("/")):
            seen = backend.state_file
            on_host = view.to_host_path(seen)
            backend.state_file = on_host or f"/proc/{loaded.master_pid}/root{seen}"
            self._unwritable.pop(backend.state_file, None)
            if on_host is None or view.is_mount_point(seen):
                self._unwritable[backend.state_file] = f"the folder of {seen} is not mounted from the host"

    def record_process(self, process: RunningProcess, began_s: float) -> None:
        """Keep the running states, unless a read that began later has been recorded.

        Reads overlap, and one that began before the last change must not decide what is saved next.
        """
        if began_s >= self._process_read_s:
            self._process = process
            self._process_read_s = began_s

    async def refresh(self) -> None:
        """Read the files again if that is due, or if a running state has changed: any console may have written them."""
        paths = {backend.state_file for backend in self.config.values()} - {""}
        states = [entry.admin for entry in self._process.servers] if paths else []
        if paths == self._contents.keys() and states == self._compared_states and time.monotonic() < self._due_s:
            return
        self._due_s = time.monotonic() + POLL_INTERVAL_S
        self._compared_states = []  # a read that overlaps this one must not use the old contents
        self._contents = {path: await self.read(path) for path in paths}
        if self._warning_reader and self._own_files:
            self._warnings = await self._warning_reader.read(self._process.pid)
        self._compared_states = states

    async def read(self, path: str) -> FileContent:
        """Return the content of a state file; a failure is its `problem`, and is not raised.

        Only the name of an unreadable file shows whose it is.
        """
        unread = FileContent(is_foreign=not path.endswith(OWN_FILE_SUFFIX))
        if self._access is None or not path.startswith("/"):
            return replace(unread, problem=f"the full path of {path} is unknown")
        try:
            text, problem = await self._access.read(path)
        except api.Refused as refusal:
            self._due_s = time.monotonic() + RETRY_INTERVAL_S
            return replace(self._contents.get(path, unread), lines=None, problem=f"cannot read {path}: {refusal}")
        is_missing = text is None and api.classify(problem).code is api.ReasonCode.NO_SUCH_FILE
        if is_missing and unread.is_foreign:
            return replace(unread, lines={})
        if text is None:
            return replace(unread, problem=f"{problem}. `watchkeeper config roles` prints the set-up")
        problem = self._unwritable.get(path, problem)
        lines = parse_state_lines(text)
        is_foreign = OWNER_MARK not in text.split("\n")
        return FileContent(lines=lines or {}, is_foreign=is_foreign, is_damaged=lines is None, problem=problem)

    def add_saved_states(self, servers: tuple[api.PoolMember, ...]) -> tuple[api.PoolMember, ...]:
        saved = {key: state for path in self._contents for key, state in self._list_saved_states(path)}
        return tuple(replace(e, saved=saved.get((e.backend, e.server))) for e in servers) if saved else servers

    async def save(self, backend: str, server: str, admin: Admin) -> str | None:
        """Write the running states with this change, as far as the rules allow; return why that has failed, or None."""
        if problem := await self.explain_unknown_file():
            return problem
        path = self.find_own_path(backend)
        return await self._write(path, self._make_rules(path).make_lines((backend, server), admin)) if path else None

    async def remove_lines(self, servers: Collection[ServerKey]) -> str | None:
        """Remove the lines of these servers, and return why that has failed, if it has. It needs no running process."""
        for path, content in self._own_files.items():
            kept = {key: line for key, line in (content.lines or {}).items() if key not in servers}
            if kept != content.lines and (problem := await self._write(path, kept)):
                return problem
        return None

    async def explain_unknown_file(self) -> str | None:
        """Why it is unknown whether there is a state file; None if that is known.

        An account that may never read haproxy.cfg is warned only if the file of the set-up is there.
        """
        if self.config or not self.config_problem:
            return None
        is_closed = self.config_problem.code is api.ReasonCode.PERMISSION_DENIED
        if is_closed and (await self.read(self.standard_path)).lines is None:
            return None
        return f"its state file is unknown, because haproxy.cfg cannot be read: {self.config_problem}"

    def find_saved_servers(self, entries: Collection[api.PoolMember]) -> list[ServerKey]:
        """Return the servers with a saved line that match these entries of other load balancers.

        Raises Refused if a file could not be read.
        """
        listed: list[ServerKey] = []
        for content in self._own_files.values():
            if content.lines is None:
                raise api.Refused(content.problem)
            listed += content.lines
        return [key for key in listed if any(self._is_same_server(*key, entry) for entry in entries)]

    def find_own_path(self, backend: str) -> str | None:
        """The file in which this console saves the states of a backend; None if there is none."""
        path = self.config[backend].state_file if backend in self.config else ""
        return path if path in self._own_files else None

    def find_saved_state(self, backend: str, server: str) -> api.SavedState | None:
        """Return what is saved for a server, or None unless a file of this console applies to it."""
        path = self.find_own_path(backend)
        return dict(self._list_saved_states(path)).get((backend, server)) if path else None

    def list_overrides(self, name: str) -> tuple[api.StateOverride, ...]:
        """What the file of a backend overrules in its lines. In its own file, a console changes all but the port."""
        backend = self.config.get(name)
        content = self._contents.get(backend.state_file) if backend else None
        if backend is None or content is None:
            return ()
        if content.is_foreign:
            return tuple(list_site_overrides(name, backend, content.lines, self._process.states))
        return tuple(
            api.StateOverride(server=server, path=backend.state_file, port=port)
            for (owner, server), line in (content.lines or {}).items()
            if owner == name and (port := find_overruled_port(backend, server, [line.port]))
        )

    def list_closed_servers(self, backend: str) -> set[str]:
        """Return the servers that a file of this console keeps out of service. It needs no running process."""
        path = self.find_own_path(backend)
        lines = (self._contents[path].lines or {}) if path else {}
        return {server for (name, server), line in lines.items() if name == backend and line.admin is not Admin.READY}

    def explain_failed_start(self) -> str | None:
        """Return what in a state file may keep a stopped HAProxy from starting, with the fix; None if nothing does.

        No action can save the file while HAProxy is stopped.
        """
        for path in self._own_files:
            if problem := self._find_start_problem(path):
                return f"{problem}: if it does not start, run `sed -i '3,$d' {shlex.quote(path)}` on its host"
        return None

    @property
    def _own_files(self) -> dict[str, FileContent]:
        return {path: content for path, content in self._contents.items() if not content.is_foreign}

    async def _write(self, path: str, lines: Mapping[ServerKey, StateLine]) -> str | None:
        content = self._contents[path]
        if self._access is None or content.problem:
            return None if lines == content.lines else content.problem
        try:
            return await self._access.write(path, format_state_lines(lines))
        finally:
            self.mark_outdated()

    def _is_same_server(self, backend: str, server: str, entry: api.PoolMember) -> bool:
        """Whether a line of the file is for the server of this entry.

        The address decides, or the name if no line of haproxy.cfg has that address.
        """
        if backend != entry.backend or backend not in self.config:
            return False
        host, port = api.split(entry.address)
        wanted = {(host, port), (entry.host_name, port)}
        names = [name for name, address in self.config[backend].addresses.items() if split_address(address) in wanted]
        return server in (names or [entry.server])

    def _make_rules(self, path: str) -> StateRules:
        backends = {name: backend for name, backend in self.config.items() if backend.state_file == path}
        warnings = self._warnings
        if any(backend.has_zero_warning for backend in backends.values()):
            warnings = WarningPolicy(is_fatal=True, reason="haproxy.cfg has `zero-warning`")
        elif self.config_problem and not warnings.is_fatal:
            warnings = WarningPolicy.from_failed_read(self.config_problem)
        lines = self._contents[path].lines or {}
        return StateRules(backends=backends, process=self._process, lines=lines, warnings=warnings)

    def _find_start_problem(self, path: str) -> str | None:
        rules = self._make_rules(path)
        if rules.warnings.is_fatal and (self._contents[path].is_damaged or rules.has_warning_line):
            return f"HAProxy warns of a line in {path}, and {rules.warnings.reason}"
        return None

    def _list_saved_states(self, path: str) -> Iterator[tuple[ServerKey, api.SavedState]]:
        """Yield what a file has saved for each server, except those that haproxy.cfg lacks or disables."""
        content = self._contents[path]
        rules = self._make_rules(path)
        last_servers = rules.find_last_servers()
        start_problem = self._find_start_problem(path)
        for key, entry in rules.list_servers().items():
            if entry.server not in self.config[entry.backend].addresses:
                continue
            admin = rules.lines[key].predict_admin(is_disabled=False) if key in rules.lines else Admin.READY
            saved = api.SavedState(
                path=path,
                admin=None if content.lines is None else admin,
                is_foreign=content.is_foreign,
                problem=content.problem,
            )
            if not content.is_foreign:
                refusal = LAST_SERVER_REASON if key in last_servers else ""
                saved = replace(
                    saved,
                    conflict=self._describe_old_port(entry, is_listed=key in rules.lines),
                    refuses_drain=refusal or rules.explain_risk(key, Admin.DRAIN) or "",
                    refuses_maint=refusal or rules.explain_risk(key, Admin.MAINT) or "",
                    start_problem=start_problem or "",
                )
            yield key, saved

    def _describe_old_port(self, entry: api.PoolMember, *, is_listed: bool) -> str:
        """Return the conflict if the process uses another port for a server than haproxy.cfg has, or an empty text.

        The process keeps the port that it has loaded, also after `ready` has removed the line.
        """
        running = self._process.states[entry.backend, entry.server]
        _, port = split_address(self.config[entry.backend].addresses[entry.server])
        if not running.address or port in (None, running.port):
            return ""
        command = f"set server {entry.backend}/{entry.server} addr {running.address} port {port}"
        old = f"port {running.port} for {entry.server}"
        new = f"haproxy.cfg has {port}: send `{command}` to its stats socket"
        if is_listed:
            return f"{entry.balancer} keeps {old} from its state file, but {new} before `ready`"
        return f"{entry.balancer} still uses {old}, but {new}, or reload it"
