"""HAProxy through its Runtime API."""

import asyncio
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress

import msgspec
from msgspec.structs import replace

from console import api
from plugins._shared.host.certificates import CertificateReader
from plugins._shared.host.local import LocalShell
from plugins.haproxy.config_file import DEFAULT_CHECKER, ConfigurationFile
from plugins.haproxy.stop_detection import ConnectFailureDiagnoser

from . import answers
from .answers import ParseError, ProcessInfo, ServerStates, StatsRow
from .bypasses import select_managed_entries
from .checker import CHECK_TIMEOUT_S, list_config_paths
from .commands import ServerCommands
from .config import parse_backends, read_config
from .configuration_check import verify_configuration
from .discovery import ConfigReader
from .grant import add_script_step
from .loaded_files import NextStart
from .master_process import MasterProcess
from .pool_reader import PoolReader
from .proxies import ProxyConfig
from .raw import fetch_documents
from .runtime import CommandNotSentError, NoAnswerError, RuntimeApi
from .sections import SourceFile, list_variable_names, parse_files
from .servers import list_disabled_at_start
from .sockets import make_socket_permission
from .state_access import StateFileAccess
from .state_file import StateFiles
from .state_lines import name_own_file
from .state_rules import RunningProcess
from .state_setup import list_setup_steps
from .traffic import read_balancer_traffic
from .workers import NO_SHELL_REASON, PROCESS_PATTERN, read_current_worker, read_old_workers
lazy from .certificates import list_certificate_permissions, read_offered_certificates
lazy from .new_host import compare_hosts

CONFIG_POLL_INTERVAL_S = 30.0
CONFIG_RETRY_INTERVAL_S = 5.0
"""The pause after a read of haproxy.cfg that was not answered in time. Plans wait for the next read."""
SHOW_STATE_COMMAND = "show info; show servers state; show stat -1 7 -1"
"""Reads the whole state over one connection.

Of the statistics, it asks for frontends (1), backends (2) and servers (4).
"""
PERSIST_NOTE = (
    "Weights, added and removed servers last only if this user may write haproxy.cfg. Otherwise set `sudo = true` in "
    "[[balancers]], and repeat this command: it then prints the sudo rules."
)
READ_ONLY_REASON = api.Reason(
    "the stats socket does not have admin level", fix="add `level admin` to the `stats socket` line", separator=": "
)


class HAProxy(ServerCommands):
    """One HAProxy process, controlled through its stats socket."""

    has_own_counters = True
    """One read has its totals, so a command may take that before it has loaded the rest (watch/head_start.py)."""

    class Settings(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
        """One `[[balancers]]` table."""

        socket: str
        """`unix:///path`, `tcp://host:port` or `ssh://node/path`."""
        backends: list[str] = []
        """The backends to manage; empty: all with servers."""
        config: str | tuple[str, ...] = ""
        """Path of haproxy.cfg on the host of the socket, or all files and folders of HAProxy's `-f` options.

        They are read for details, and written so that changes last.
        """
        checker: tuple[str, ...] = DEFAULT_CHECKER
        """The command that checks a new haproxy.cfg before it replaces the old one, and before a stop."""
        sudo: bool = False
        """Use sudo to write and check haproxy.cfg, and for a socket or file that is closed to this user."""
        deadline_s: float = 2.0

        def __post_init__(self) -> None:
            if self.deadline_s <= 0:
                raise ValueError("deadline_s must be more than 0")

    def __init__(self, settings: Settings, context: api.Context) -> None:
        runtime = RuntimeApi(settings.socket, context.shells, settings.deadline_s, context.tunnel, sudo=settings.sudo)
        shell = runtime.file_shell
        access = StateFileAccess(context.name, shell, settings.deadline_s, sudo=settings.sudo) if shell else None
        paths = list_config_paths(settings)
        self._main_path = paths[0] if paths else ""
        self._next_start = NextStart(runtime, paths, settings.deadline_s)
        super().__init__(context.name, runtime, StateFiles(access, self._main_path))
        self._settings = settings
        self._units = next((node.service_units for node in context.lines if node.name == context.name), ())
        self.shell_name = self._runtime.shell_name
        self._level: tuple[int, bool] | None = None
        self._config: Mapping[str, ProxyConfig] = {}
        self._pool_reader = PoolReader(context.name)
        self._is_silent = False
        self._config_problem = api.NO_REASON
        self._config_due_s = float("-inf")
        self._file = ConfigurationFile(
            context.name, shell, settings, self._list_edited_files, self._next_start.read_process_facts
        )
        self._master = MasterProcess(context.name, shell, self._next_start, sudo=settings.sudo)
        self._stop_detector = ConnectFailureDiagnoser(self._runtime, self._main_path, settings.deadline_s)
        self._host_shell = LocalShell() if self._runtime.is_local else self._runtime.shell
        if self._host_shell is None and context.shells and context.name in context.hosts:
            self._host_shell = context.shells.on(context.hosts[context.name])

    async def look_at_configuration(self) -> api.BalancerView:
        """Return the view, after reading haproxy.cfg again and checking whether it can be written.

        That takes a login and several programs, so only a host that is silent gets the deadline of one answer.
        """
        deadline_s = self._settings.deadline_s
        if self._main_path and not self._next_start.has_process:  # its command line names the files
            with suppress(api.Refused):
                await self._read_info()
        async with asyncio.TaskGroup() as tasks:
            if not self._is_silent:
                deadline_s = max(deadline_s, CHECK_TIMEOUT_S)
                tasks.create_task(self._read_config(deadline_s))
            await self._file.read(deadline_s, waits_for_check=True)
        return await self.look()

    async def look(self) -> api.BalancerView:
        view = await read_current_worker(self._read_view)
        self._is_silent = view.health is not api.Health.UP
        return view

    async def _read_view(self) -> api.BalancerView:
        began_s = time.monotonic()
        try:
            process, rows, states = await self._read()
            self._stop_detector.record_response()
            writable = self._level[1] if self._level else None
            self._version = process.version
            await self._refresh_config()
            servers = self._pool_reader.read_servers(rows, states, self._config, process.version)
            self._servers = {(server.backend, server.server): server for server in servers}
            self._pools = {name: pool.backend for name, pool in self._pool_reader.pools.items()}
            present = tuple(self._pools)
            managed = tuple(self._settings.backends) or present
            found = tuple(name for name in managed if name in self._pools)
            missing = [name for name in managed if name not in self._pools]
            managed_pools = [self._pool_reader.pools[name] for name in found]
            facts = read_balancer_traffic(rows, managed, self._config, process.free_connections)
            running = RunningProcess(
                pid=process.process_id, version=process.version, servers=servers, states=states, managed_backends=found
            )
            self._state_files.record_process(running, began_s)
            await self._state_files.refresh()
            servers = self._state_files.add_saved_states(select_managed_entries(servers, rows, self._config, managed))
            return api.BalancerView(
                balancer=self._name,
                health=api.Health.UP,
                reason=_describe_missing(missing, present),
                version=process.version,
                uptime_s=process.uptime_s,
                process_id=process.process_id,
                writable=writable,
                writable_reason="" if writable is not False else READ_ONLY_REASON,
                facts=replace(facts, config_problem=self._config_problem),
                endpoint=self._settings.socket,
                backends=found,
                pools=tuple(self._add_files(pool.backend_with_slots, pool.states) for pool in managed_pools),
                servers=servers,
            )
        except CommandNotSentError as problem:
            cause = await self._stop_detector.explain_failure(problem)
            reason = cause.reason
            pools: tuple[api.Backend, ...] = ()
            if cause.health is api.Health.DOWN:
                await self._refresh_files()
                if hint := self._state_files.explain_failed_start():
                    reason = api.Reason(f"{reason}; {hint}", reason.code)
                pools = tuple(map(self._describe_stopped_backend, self._list_configured_backends()))
            return api.BalancerView(balancer=self._name, health=cause.health, reason=reason, pools=pools)
        except NoAnswerError as problem:
            reason = problem.reason
        except ParseError as problem:
            reason = problem.reason.add_context("cannot read the answer of HAProxy")
        return api.BalancerView(balancer=self._name, health=api.Health.UNKNOWN, reason=reason)

    def _add_files(self, backend: api.Backend, states: ServerStates) -> api.Backend:
        """The backend with what the next start reads for it."""
        backend = self._file.with_config_lines(backend, list_disabled_at_start(backend.name, states))
        can_reload = bool(self._units) or self._next_start.known_files.has_master
        overrides = self._state_files.list_overrides(backend.name)
        return replace(backend, overrides=overrides, prefers_reload=backend.prefers_reload and can_reload)

    def _list_configured_backends(self) -> list[str]:
        names = [name for name, backend in self._config.items() if backend.addresses]
        return [name for name in self._settings.backends or names if name in names]

    def _describe_stopped_backend(self, name: str) -> api.Backend:
        """Return a backend of a stopped HAProxy, with the lines and the saved states that the next start loads."""
        backend = self._add_files(self._pools.get(name, api.Backend(name=name)), {})
        saved = self._state_files.list_closed_servers(name)
        written = (replace(line, is_saved_out_of_service=line.server in saved) for line in backend.written)
        return replace(backend, written=tuple(written))

    async def check_configuration(self) -> None:
        self._mark_files_outdated()
        await self._file.check()

    async def require_reload_permission(self) -> None:
        await self._read_info()
        await self._master.require_permission()

    async def reload(self) -> None:
        await self._read_info()
        await self._master.reload()

    def reload_command(self) -> str:
        return self._master.format_command()

    async def find_saved_servers(self, entries: Sequence[api.PoolMember]) -> Sequence[tuple[str, str]]:
        self._mark_files_outdated()
        await self._refresh_files()
        if problem := await self._state_files.explain_unknown_file():
            raise api.Refused(problem)
        return self._state_files.find_saved_servers(entries)

    async def remove_saved_states(self, servers: Sequence[tuple[str, str]]) -> None:
        if problem := await self._state_files.remove_lines(servers):
            raise api.Unclear(problem)

    async def describe_process(self, node: str) -> api.NodeProcess:
        return api.NodeProcess(node=node, pid=(await self._read_info()).process_id, program_pattern=PROCESS_PATTERN)

    async def verify_configuration(self, node: str) -> api.Verification:
        if self._host_shell is None:
            raise api.Refused(NO_SHELL_REASON)
        return await verify_configuration(self._host_shell, self._settings, await self._find_process_id())

    async def read_certificates(self, names: Sequence[str]) -> Sequence[api.OfferedCertificate]:
        reader = self._make_certificate_reader()
        return await read_offered_certificates(reader, self._main_path, await self._find_process_id(), names)

    async def compare_new_balancer(self, new: api.NewBalancer) -> api.Preparation:
        paths = await self._list_loaded_files()
        return await compare_hosts(self._name, new, self._settings, paths, self._units)

    async def read_program_name(self) -> str:
        """Return `haproxy`, or no name if the site has chosen a `checker`.

        Such a checker is run in addition to the test of the service.
        """
        return "haproxy" if self._settings.checker == DEFAULT_CHECKER else ""

    async def find_old_workers(self, addresses: Sequence[str]) -> api.OldWorkers:
        try:
            current = await self._read_info()
        except api.Refused as problem:
            return api.OldWorkers(problem=str(problem))
        return await read_old_workers(self._host_shell, current, addresses, self._settings.deadline_s)

    async def raw(self, node: str) -> tuple[api.RawDocument, ...]:
        return await fetch_documents(self._runtime)

    async def write_lines(self, changes: Sequence[api.LineChange]) -> None:
        try:
            await self._file.write(changes)
        finally:
            self._config_due_s = float("-inf")
            self._file.outdated = True

    def write_lines_command(self, changes: Sequence[api.LineChange]) -> str:
        return self._file.describe_changes(changes)

    async def permissions(self, use: api.Use) -> tuple[api.Permission, ...]:
        """The level of the stats socket; for changes also sudo rules, and the set-up of the state file."""
        socket = make_socket_permission(self._name, self._runtime, use)
        config = self._main_path
        if use is api.Use.READ_ONLY or not (config and self._runtime.file_shell):
            return await add_script_step([socket], config, self._runtime, use)
        paths = await self._list_loaded_files()
        sudo_rules = list(await self._file.list_permissions(use))
        with suppress(api.Refused):
            reader = self._make_certificate_reader()
            further = await list_certificate_permissions(reader, config, await self._find_process_id())
            sudo_rules += [rule for rule in further if rule not in sudo_rules]
        if not self._settings.sudo:
            socket = replace(socket, note=f"{socket.note} {PERSIST_NOTE}")
        setup = await list_setup_steps(self._name, paths, self._runtime, self._state_files)
        return await add_script_step([socket, *sudo_rules, *setup], config, self._runtime, use)

    async def close(self) -> None:
        await self._runtime.close()

    async def _list_loaded_files(self) -> Sequence[str]:
        """The files and folders of the running process, or else the last known ones."""
        with suppress(api.Refused):
            await self._read_info()
            await self._next_start.find_files(CHECK_TIMEOUT_S)
        return self._next_start.known_files.paths

    async def _list_edited_files(self) -> Sequence[str]:
        """Return the files and folders that HAProxy loads. Raises Refused if it would not see an edit of them."""
        loaded = await self._next_start.find_files(CHECK_TIMEOUT_S)
        if loaded.obstacle:
            raise api.Refused(loaded.obstacle)
        return loaded.paths

    def _make_certificate_reader(self) -> CertificateReader:
        """Return the reader for the certificates on HAProxy's host. Raises Refused without a shell.

        It uses sudo if HAProxy has a unit, which is reloaded with sudo even where the socket and haproxy.cfg need none.
        """
        if self._host_shell is None:
            raise api.Refused(NO_SHELL_REASON)
        return CertificateReader(self._host_shell, self._name, sudo=self._settings.sudo or bool(self._units))

    async def _find_process_id(self) -> int | None:
        with suppress(api.Refused):
            return (await self._read_info()).process_id
        return None

    async def _read_info(self) -> ProcessInfo:
        """Return the answer to `show info`, and record the process for the next start. Raises Refused."""
        try:
            process = answers.parse_info(await self._runtime.send("show info"))
        except (CommandNotSentError, NoAnswerError, ParseError) as problem:
            raise api.Refused(str(problem)) from None
        self._next_start.record_process(process)
        return process

    async def _read(self) -> tuple[ProcessInfo, list[StatsRow], ServerStates]:
        await self._runtime.wait_for_tunnel()
        deadline = self._runtime.make_deadline()
        # An empty line ends each answer; only the last one can also contain some, in the results of health checks.
        info, states, stat = answers.split_responses(await self._runtime.send(SHOW_STATE_COMMAND, deadline), 3)
        process = answers.parse_info(info)
        self._next_start.record_process(process)
        if self._level is None or self._level[0] != process.process_id:
            level = answers.require_complete_response(await self._runtime.send("show cli level", deadline))
            if self._state_files.is_used:  # whoever has reloaded HAProxy may have changed both files
                self._mark_files_outdated()
            self._level = process.process_id, level.strip() == "admin"
        return process, answers.parse_stat(answers.require_complete_response(stat)), answers.parse_server_states(states)

    async def _read_again(self) -> str:
        self._mark_files_outdated()
        view = await self.look()
        return "" if view.health is api.Health.UP else f"the running states could not be read: {view.reason}"

    async def _refresh_files(self) -> None:
        await self._refresh_config()
        await self._state_files.refresh()

    def _mark_files_outdated(self) -> None:
        self._config_due_s = float("-inf")
        self._state_files.mark_outdated()

    async def _refresh_config(self) -> None:
        if time.monotonic() >= self._config_due_s:
            await self._read_config(self._settings.deadline_s)
        if self._file.outdated:
            await self._file.read(self._settings.deadline_s)

    async def _read_config(self, deadline_s: float) -> None:
        if not self._main_path:
            return
        try:
            files = await self._read_loaded_files(deadline_s)
            if files and all(file.path != self._main_path for file in files):  # `config` begins with a folder
                self._main_path = files[0].path
                self._state_files.standard_path = name_own_file(self._main_path)
            process = await self._next_start.read_process_facts(list_variable_names(files))
            self._config = parse_backends(parse_files(files, process))
            self._state_files.use_host_paths(self._config, self._next_start.known_files)
            self._config_problem = api.NO_REASON
        except api.Refused as problem:  # outdated settings are better than none
            self._config_problem = problem.reason
        self._state_files.config = self._config
        self._state_files.config_problem = self._config_problem
        is_late = self._config_problem.code is api.ReasonCode.NO_ANSWER
        self._config_due_s = time.monotonic() + (CONFIG_RETRY_INTERVAL_S if is_late else CONFIG_POLL_INTERVAL_S)

    async def _read_loaded_files(self, deadline_s: float) -> list[SourceFile]:
        """Return the files that HAProxy loads. Raises Refused.

        The known files are read while the process is asked for its own, because they are nearly always the same.
        """
        expected = self._next_start.known_files.paths

        async def find_paths() -> tuple[str, ...]:
            with suppress(api.Refused, TimeoutError):
                async with asyncio.timeout(deadline_s):
                    await self._next_start.find_files(deadline_s)
            return self._next_start.known_files.paths

        async def read(paths: Sequence[str]) -> list[SourceFile] | api.Refused:
            try:
                return await read_config(paths, self._runtime, deadline_s)
            except api.Refused as refusal:
                return refusal

        result, paths = await api.run_together(read(expected), find_paths())
        if paths != expected:
            result = await read(paths)
        configured = list_config_paths(self._settings)
        if isinstance(result, api.Refused) and paths != configured and not self._config:
            result = await read(configured)  # the sudo rules may not cover the further files yet
        if isinstance(result, api.Refused):
            raise result
        return result


def _describe_missing(backends: Sequence[str], present: Sequence[str]) -> api.Reason:
    hint = f"; there are: {', '.join(present)}" if present else ""
    return api.Reason(f"no backend {', '.join(backends)} with servers{hint}") if backends else api.NO_REASON


PROVIDES = {"balancer": HAProxy, "config": ConfigReader}
