"""nginx without an API: upstream blocks are read from its files, changed there, and loaded by a reload.

It has no active health checks and no counters, so the servers' access logs and its own error log count.
Drain needs 1.29.6 or newer.
"""

import asyncio
import time
from collections.abc import Sequence
from contextlib import suppress
from functools import partial

import msgspec

from console import api
from plugins._logs.clients.access_log import AccessLog
from plugins._logs.clients.client_counter import ClientCounter
from plugins._logs.clients.settings import require_valid_log_settings
from plugins._shared.host.certificates import CertificateReader
from plugins._shared.host.configuration_check import NGINX_ERROR_PATTERN, find_error, run_configuration_test
from plugins._shared.host.facts import ReadError
from plugins._shared.host.local import LocalShell
from plugins._shared.host.node_commands import make_node_runner
from plugins._shared.host.node_paths import fill_in_node
from plugins.nginx.stop_detection import explain_missing_master

from . import edits, pools
from .certificates import list_certificate_permissions, read_offered_certificates
from .configuration import ConfigManager, ConfigOnDisk, LineEditor, LineSelector, describe_files_pending_reload
from .discovery import ConfigReader
from .edits import format_server_line, require_valid_name, require_valid_weight
from .error_log import ErrorLog
from .process import PROCESS_PATTERN, NginxProcesses, NotRunningError, read_old_workers
from .routing import BypassIndex
from .upstreams import ServerLine, Upstream

LOCAL_HOST_KEYWORD = "local"
WRITE_ACCESS_CHECK_INTERVAL_S = 30.0


class Nginx:
    """One nginx, controlled through the shell of its host."""

    class Settings(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
        """One `[[balancers]]` table."""

        host: str = ""
        """The node whose shell runs its commands; empty: the balancer's own name; `local`: this machine."""
        upstreams: list[str] = []
        """The upstreams to manage; empty: all with servers."""
        program: tuple[str, ...] = ("/usr/sbin/nginx",)
        """The command that runs nginx, with `-c` and `-p` if it was started with them."""
        pid_file: str = "/run/nginx.pid"
        sudo: bool = False
        """Read and change its files and run nginx with `sudo -n`."""
        access_log: str = ""
        """The log of requests on each application server, also with `{node}`; empty: clients are not measured."""
        ignore: tuple[str, ...] = ()
        """Lines of that log with one of these texts are no clients."""
        deadline_s: float = 5.0
        reload_s: float = 10.0
        """Seconds for new worker processes to start after a reload."""

        def __post_init__(self) -> None:
            if self.deadline_s <= 0 or self.reload_s <= 0:
                raise ValueError("deadline_s and reload_s must be more than 0")
            require_valid_log_settings(self.access_log, self.ignore)

    def __init__(self, settings: Settings, context: api.Context) -> None:
        self._settings = settings
        self._name = context.name
        self._nodes = context.lines
        host = settings.host or context.name
        self.shell_name = "" if host == LOCAL_HOST_KEYWORD else host
        shell = _get_shell(host, context)
        self._configuration = ConfigManager(
            host, shell, settings.program, settings.pid_file, sudo=settings.sudo, deadline_s=settings.deadline_s
        )
        self._commands = self._configuration.commands
        units = next((node.service_units for node in context.lines if node.name == context.name), ())
        self._error_log = ErrorLog(self._commands, units)
        self._clients = ClientCounter(_make_access_logs(settings, context), self._error_log.errors)
        self._version: tuple[int, str] = (0, "")
        """The master process, and what `nginx -v` printed while it ran."""
        self._drain_refusals: dict[str, str] = {}
        """Why servers cannot be drained, by upstream, as last read; empty: they can."""
        self._refusal = ""
        self._checked_at_s = float("-inf")

    async def look(self) -> api.BalancerView:
        """The upstreams in its files, if its workers have loaded them; otherwise the reason."""
        try:
            async with asyncio.timeout(self._settings.deadline_s):
                process = await self._configuration.read_processes()
                config = await self._configuration.poll()
                if self._version[0] != process.master_pid:
                    self._version = process.master_pid, await self._configuration.read_version()
                view = await self._make_view(process, config)
            if self._settings.access_log:  # failures say little without the successes
                self._error_log.start_read(view, config.routing)
            uneven = [name for name, block in config.upstreams.items() if block.sticky or block.hash_directive]
            return await self._clients.add_counters(view, uneven)
        except NotRunningError as problem:
            program = self._settings.program
            deadline_s = self._settings.deadline_s
            health, reason = await explain_missing_master(self._commands, program, problem.reason, deadline_s)
        except ReadError as problem:
            health = api.Health.UNKNOWN
            reason = problem.reason
        except TimeoutError:
            health = api.Health.UNKNOWN
            reason = api.describe_timeout(self._settings.deadline_s)
        return api.BalancerView(balancer=self._name, health=health, reason=reason)

    async def check_configuration(self) -> None:
        await self._configuration.check()

    async def describe_process(self, node: str) -> api.NodeProcess:
        master = (await self._configuration.read_processes()).master_pid
        return api.NodeProcess(node=node, pid=master, program_pattern=PROCESS_PATTERN)

    async def verify_configuration(self, node: str) -> api.Verification:
        argv = (*self._settings.program, "-t")
        verdict, result = await run_configuration_test(self._commands, "nginx", argv, NGINX_ERROR_PATTERN)
        if verdict.is_passed is False and not find_error(result, NGINX_ERROR_PATTERN):
            return api.Verification(None, verdict.detail)  # such as `docker exec` while the container is stopped
        return verdict

    async def read_certificates(self, names: Sequence[str]) -> Sequence[api.OfferedCertificate]:
        config = await self._configuration.read_again()
        return await read_offered_certificates(self._make_certificate_reader(), config.files, names)

    async def read_program_name(self) -> str:
        return "nginx"

    async def find_old_workers(self, addresses: Sequence[str]) -> api.OldWorkers:
        try:
            master = (await self._configuration.read_processes()).master_pid
            return await read_old_workers(self._commands, master, addresses)
        except ReadError as problem:
            return api.OldWorkers(problem=str(problem))

    async def set_admin(self, backend: str, server: str, admin: api.Admin) -> None:
        select = self._make_selector(server)
        if admin is api.Admin.DRAIN:
            await self.look()
        self._require_support(backend, admin)
        await self._edit(backend, select, partial(edits.set_admin_state, admin=admin))

    def admin_command(self, backend: str, server: str, admin: api.Admin) -> str:
        self._require_support(backend, admin)
        parameter = edits.PARAMETER_BY_ADMIN_STATE[admin]
        description = f"marked {parameter}" if parameter else "no longer marked down or drain"
        return self._describe_edit(backend, server, description)

    async def set_weight(self, backend: str, server: str, weight: int) -> None:
        require_valid_weight(weight)
        await self._edit(backend, self._make_selector(server), partial(edits.set_server_weight, weight=weight))

    def weight_command(self, backend: str, server: str, weight: int) -> str:
        return self._describe_edit(backend, server, f"given weight={require_valid_weight(weight)}")

    async def add_server(self, backend: str, server: str, *, address: str, weight: int, options: str) -> None:
        require_valid_name(server)
        added = format_server_line(address, weight, options)

        def select_last(upstream: Upstream) -> ServerLine | None:
            if upstream.shares_lines_with and any(line.text == added for line in upstream.servers):
                return None  # it was added for the other upstream
            used = [line.address for line in upstream.servers]
            if reason := pools.find_new_server_problem(self._nodes, upstream.name, used, server, address):
                raise api.Refused(f"{self._name}: {reason}")
            return upstream.servers[-1]

        await self._edit(backend, select_last, lambda text, line: edits.add_server_line(text, line, added))

    def add_server_command(self, backend: str, server: str, *, address: str, weight: int, options: str) -> str:
        require_valid_name(server)
        return self._describe_edit(backend, "", f"`{format_server_line(address, weight, options)}` added")

    async def enable_check(self, backend: str, server: str) -> None:
        raise api.Refused(f"{self._name}: nginx has no active health checks")

    def enable_check_command(self, backend: str, server: str) -> str:
        raise api.Refused(f"{self._name}: nginx has no active health checks")

    async def delete_server(self, backend: str, server: str) -> None:
        """Delete a server in maintenance; the old workers finish its requests. Raises Refused or Unclear."""
        require_valid_name(server)

        def delete(text: str, line: ServerLine) -> str:
            if not line.is_down:
                fix = f"run `maint {server}` before it is deleted"
                raise api.Refused(f"{self._name}: {server} is not in maintenance: {fix}")
            return edits.remove_server_line(text, line)

        await self._edit(backend, lambda upstream: self._name_servers(upstream).get(server), delete)

    def delete_server_command(self, backend: str, server: str) -> str:
        return self._describe_edit(backend, server, "deleted")

    async def permissions(self, use: api.Use) -> tuple[api.Permission, ...]:
        rules = await self._configuration.list_permissions(use, self._settings.upstreams)
        if use is not api.Use.READ_ONLY and self._settings.sudo:
            with suppress(ReadError):  # the other rules then ask to repeat the command
                config = await self._configuration.poll()
                further = await list_certificate_permissions(self._make_certificate_reader(), config.files)
                rules += tuple(rule for rule in further if rule not in rules)
        return (*rules, *await self._clients.list_permissions())

    async def close(self) -> None:
        await self._error_log.close()
        await self._clients.close()

    def _make_certificate_reader(self) -> CertificateReader:
        return CertificateReader(self._commands.shell, self._commands.host, sudo=self._settings.sudo)

    async def _make_view(self, process: NginxProcesses, config: ConfigOnDisk) -> api.BalancerView:
        unloaded = self._configuration.list_files_pending_reload(process, config)
        managed = self._settings.upstreams or [name for name, block in config.upstreams.items() if block.servers]
        upstreams = [config.upstreams[name] for name in managed if name in config.upstreams]
        affected = [file for upstream in upstreams for file in upstream.files if file in unloaded]
        if affected:
            raise ReadError(describe_files_pending_reload(list(dict.fromkeys(affected))))
        refusal = describe_files_pending_reload(unloaded) if unloaded else await self._check_writable(config, upstreams)
        missing = [name for name in managed if name not in config.upstreams]
        version = self._version[1]
        routing = config.routing
        bypasses = BypassIndex(api.Layout(cluster="", nodes=self._nodes), config.upstreams, routing, managed)
        self._drain_refusals = {
            upstream.name: pools.explain_drain_unsupported(upstream, routing, version) for upstream in upstreams
        }
        return api.BalancerView(
            balancer=self._name,
            health=api.Health.UP,
            reason=api.Reason(f"no upstream {', '.join(missing)}") if missing else api.NO_REASON,
            version=version.partition("/")[2].partition(" ")[0],
            uptime_s=process.uptime_s,
            process_id=process.master_pid,
            facts=api.BalancerFacts(
                worker_id=min(process.worker_pids),
                worker_uptime_s=process.worker_uptime_s,
                reload_limit=routing.reload_limit,
                reloads_for_changes=True,
            ),
            writable=not refusal,
            writable_reason=refusal,
            backends=tuple(upstream.name for upstream in upstreams),
            pools=tuple(pools.make_backend(upstream, routing, version) for upstream in upstreams),
            servers=tuple(
                pools.make_pool_member(
                    self._name, upstream, name, line, routing=routing, bypasses=bypasses.find(line.address)
                )
                for upstream in upstreams
                for name, line in self._name_servers(upstream).items()
            ),
        )

    async def _check_writable(self, config: ConfigOnDisk, upstreams: list[Upstream]) -> str:
        """Why its files cannot be changed. The permissions are checked every WRITE_ACCESS_CHECK_INTERVAL_S."""
        if managed := next(filter(None, (config.refusal_by_upstream[each.name] for each in upstreams)), None):
            return managed
        if time.monotonic() >= self._checked_at_s + WRITE_ACCESS_CHECK_INTERVAL_S:
            self._refusal = await self._configuration.find_write_problem(upstreams) or ""
            self._checked_at_s = time.monotonic()
        return self._refusal

    def _name_servers(self, upstream: Upstream) -> dict[str, ServerLine]:
        return pools.assign_server_names(self._nodes, {line.address: line for line in upstream.servers})

    def _make_selector(self, server: str) -> LineSelector:
        require_valid_name(server)

        def select(upstream: Upstream) -> ServerLine:
            existing = self._name_servers(upstream)
            if server not in existing:
                raise api.Refused(f"{self._name}: no server {server} in upstream {upstream.name}")
            return existing[server]

        return select

    async def _edit(self, backend: str, select: LineSelector, change: LineEditor) -> None:
        await self._configuration.edit(require_valid_name(backend), select, change, self._settings.reload_s)

    def _require_support(self, backend: str, admin: api.Admin) -> None:
        unknown = "" if pools.supports_drain(self._version[1]) else pools.DRAIN_UNSUPPORTED_REASON
        if admin is api.Admin.DRAIN and (reason := self._drain_refusals.get(backend, unknown)):
            raise api.Refused(f"{self._name}: {reason}; `maint` sends no new client and lets requests in flight finish")

    def _describe_edit(self, backend: str, server: str, description: str) -> str:
        subject = f"server {require_valid_name(server)} " if server else ""
        return f"upstream {require_valid_name(backend)}: {subject}{description}; {self._configuration.reload_command}"


def _make_access_logs(settings: Nginx.Settings, context: api.Context) -> dict[str, AccessLog]:
    """Return the access log of each server by its name. Raises ValueError if two would be counted in one file."""
    logs = {}
    owner_by_file: dict[tuple[str, str], str] = {}
    for node in (node for node in context.lines if settings.access_log and "app" in node.roles and node.shell):
        path = fill_in_node(settings.access_log, node.name)
        if (owner := owner_by_file.setdefault((node.machine_name, path), node.name)) != node.name:
            raise ValueError(f"access_log: {owner} and {node.name} would share one file; put {{node}} into its name")
        node_context = api.Context(name=node.name, shells=context.shells, hosts=context.hosts)
        commands = make_node_runner(node_context, settings.deadline_s, sudo=settings.sudo)
        logs[node.name] = AccessLog(commands, path, "", settings.ignore, context.site_names)
    return logs


def _get_shell(host: str, context: api.Context) -> api.Shell:
    if host == LOCAL_HOST_KEYWORD:
        return LocalShell()
    if context.shells is None:
        raise ValueError(
            f'commands need a [shell] table, or host = "{LOCAL_HOST_KEYWORD}" if nginx runs on this machine'
        )
    return context.shells.on(host)


PROVIDES = {"balancer": Nginx, "config": ConfigReader}
