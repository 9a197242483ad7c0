"""nginx without an API: upstream blocks are read from its files, changed there, and loaded by a reload.

It has no active health checks, and no counters for sessions and requests per server. Drain needs 1.29.6 or newer.
"""

import asyncio
import time
from collections.abc import Callable, Sequence

import msgspec

from console.api import (
    Admin,
    BalancerView,
    Context,
    Health,
    OldWorkers,
    Permission,
    Refused,
    Shell,
    ShellError,
    Use,
    describe_timeout,
)
from plugins._shared.host.local import LocalShell
from plugins._shared.host.processes import ProcessesUnknown
from plugins._shared.text import named

from .configuration import Configuration, Written, said_not_loaded
from .discovery import WrittenConfig
from .edits import PARAMETERS, safe_name, safe_weight, statement, with_added, with_admin, with_weight, without
from .pools import NO_DRAIN, backend_of, drains, pool_member, refuses_drain
from .process import NotRunning, NotSeen, Running, read_old_workers
from .stopped import explain_missing_master
from .upstreams import ServerLine, Upstream

LOCAL = "local"
TRIED_EVERY_S = 30.0
"""Seconds between checks whether its files can be changed."""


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
        deadline_s: float = 5.0
        reload_s: float = 10.0
        """Seconds for new worker processes to start after a reload."""

        def __post_init__(self) -> None:
            if self.deadline_s <= 0 or self.reload_s <= 0:
                raise ValueError("deadline_s and reload_s must be more than 0")

    def __init__(self, settings: Settings, context: Context) -> None:
        self._settings = settings
        self._name = context.name
        self._lines = context.lines
        host = settings.host or context.name
        self._shell = _shell(host, context)
        self._configuration = Configuration(
            host,
            self._shell,
            settings.program,
            settings.pid_file,
            sudo=settings.sudo,
            deadline_s=settings.deadline_s,
        )
        self._version: tuple[int, str] = (0, "")
        """The master process, and what `nginx -v` printed while it ran."""
        self._refuses_drain: dict[str, str] = {}
        """Why servers cannot be drained, by upstream, as last read; empty: they can."""
        self._refuses: str | None = None
        self._tried_at_s = float("-inf")

    async def look(self) -> BalancerView:
        """The upstreams in its files, if its workers have loaded them; otherwise the reason."""
        try:
            async with asyncio.timeout(self._settings.deadline_s):
                process = await self._configuration.processes()
                written = await self._configuration.written()
                if self._version[0] != process.master:
                    self._version = process.master, await self._configuration.version()
                return await self._view(process, written)
        except NotRunning as problem:
            program, deadline_s = self._settings.program, self._settings.deadline_s
            health, reason = await explain_missing_master(self._shell, program, str(problem), deadline_s)
            return BalancerView(balancer=self._name, health=health, reason=reason)
        except (NotSeen, ShellError) as problem:
            return BalancerView(balancer=self._name, health=Health.UNKNOWN, reason=str(problem))
        except TimeoutError:
            reason = describe_timeout(self._settings.deadline_s)
            return BalancerView(balancer=self._name, health=Health.UNKNOWN, reason=reason)

    async def find_old_workers(self, addresses: Sequence[str]) -> OldWorkers:
        try:
            master = (await self._configuration.processes()).master
            return await read_old_workers(self._shell, master, addresses, self._settings.deadline_s)
        except (NotSeen, NotRunning, ProcessesUnknown, ShellError) as problem:
            return OldWorkers(problem=str(problem))

    async def set_admin(self, backend: str, server: str, admin: Admin) -> None:
        safe_name(server)
        if admin is Admin.DRAIN:
            await self.look()
        self._can(backend, admin)
        await self._edit(backend, self._line(server), lambda text, line: with_admin(text, line, admin))

    def admin_command(self, backend: str, server: str, admin: Admin) -> str:
        self._can(backend, admin)
        parameter = PARAMETERS[admin]
        return self._typed(backend, server, f"marked {parameter}" if parameter else "no longer marked down or drain")

    async def set_weight(self, backend: str, server: str, weight: int) -> None:
        safe_weight(weight)
        await self._edit(backend, self._line(server), lambda text, line: with_weight(text, line, weight))

    def weight_command(self, backend: str, server: str, weight: int) -> str:
        return self._typed(backend, server, f"given weight={safe_weight(weight)}")

    async def add_server(self, backend: str, server: str, *, address: str, weight: int, options: str) -> None:
        safe_name(server)
        added = statement(address, weight, options)

        def last(upstream: Upstream) -> ServerLine:
            there = self._named(upstream)
            if server in there or address in {line.address for line in there.values()}:
                raise Refused(f"{self._name}: {server} is already in upstream {upstream.name}")
            if server not in named(self._lines, [*(line.address for line in there.values()), address]):
                raise Refused(f"{self._name}: the cluster file has another address for {server} than {address}")
            return upstream.servers[-1]

        await self._edit(backend, last, lambda text, line: with_added(text, line, added))

    def add_server_command(self, backend: str, server: str, *, address: str, weight: int, options: str) -> str:
        safe_name(server)
        return self._typed(backend, "", f"`{statement(address, weight, options)}` added")

    async def enable_check(self, backend: str, server: str) -> None:
        raise Refused(f"{self._name}: nginx has no active health checks")

    def enable_check_command(self, backend: str, server: str) -> str:
        raise Refused(f"{self._name}: nginx has no active health checks")

    async def delete_server(self, backend: str, server: str) -> None:
        """Delete a server in maintenance; the old workers finish its requests. Raises Refused or Unclear."""
        safe_name(server)

        def delete(text: str, line: ServerLine) -> str:
            if not line.down:
                raise Refused(
                    f"{self._name}: {server} is not in maintenance: run `maint {server}` before it is deleted"
                )
            return without(text, line)

        view = await self.look()
        if view.health is Health.UP and (backend, server) not in {(s.backend, s.server) for s in view.servers}:
            return
        await self._edit(backend, self._line(server), delete)

    def delete_server_command(self, backend: str, server: str) -> str:
        return self._typed(backend, server, "deleted")

    async def permissions(self, use: Use) -> tuple[Permission, ...]:
        return await self._configuration.permissions(use, self._settings.upstreams)

    async def close(self) -> None:
        """Nothing to close: the shell belongs to the cluster."""

    async def _view(self, process: Running, written: Written) -> BalancerView:
        late = self._configuration.not_loaded(process, written)
        wanted = self._settings.upstreams or [name for name, found in written.upstreams.items() if found.servers]
        found = [written.upstreams[name] for name in wanted if name in written.upstreams]
        unseen = [file for upstream in found for file in upstream.files if file in late]
        if unseen:
            raise NotSeen(said_not_loaded(list(dict.fromkeys(unseen))))
        refuses = said_not_loaded(late) if late else await self._refusal(found)
        missing = [name for name in wanted if name not in written.upstreams]
        version = self._version[1]
        self._refuses_drain = {upstream.name: refuses_drain(upstream, version) for upstream in found}
        return BalancerView(
            balancer=self._name,
            health=Health.UP,
            reason=f"no upstream {', '.join(missing)}" if missing else "",
            version=version.partition("/")[2].partition(" ")[0],
            uptime_s=process.uptime_s,
            process_id=process.master,
            writable=not refuses,
            writable_reason=refuses,
            backends=tuple(upstream.name for upstream in found),
            pools=tuple(backend_of(upstream, version) for upstream in found),
            servers=tuple(
                pool_member(self._name, upstream, name, line)
                for upstream in found
                for name, line in self._named(upstream).items()
            ),
        )

    async def _refusal(self, found: list[Upstream]) -> str:
        """Why its files cannot be changed, checked every TRIED_EVERY_S."""
        if self._refuses is None or time.monotonic() >= self._tried_at_s + TRIED_EVERY_S:
            self._refuses, self._tried_at_s = await self._configuration.refuses_edits(found), time.monotonic()
        return self._refuses

    def _named(self, upstream: Upstream) -> dict[str, ServerLine]:
        by_address = {line.address: line for line in upstream.servers}
        names = named(self._lines, by_address)
        return {name: by_address[address] for name, address in names.items()}

    def _line(self, server: str) -> Callable[[Upstream], ServerLine]:
        safe_name(server)

        def pick(upstream: Upstream) -> ServerLine:
            there = self._named(upstream)
            if server not in there:
                raise Refused(f"{self._name}: no server {server} in upstream {upstream.name}")
            return there[server]

        return pick

    async def _edit(
        self, backend: str, pick: Callable[[Upstream], ServerLine], change: Callable[[str, ServerLine], str]
    ) -> None:
        await self._configuration.edit(safe_name(backend), pick, change, self._settings.reload_s)

    def _can(self, backend: str, admin: Admin) -> None:
        unknown = "" if drains(self._version[1]) else NO_DRAIN
        if admin is Admin.DRAIN and (why := self._refuses_drain.get(backend, unknown)):
            raise Refused(f"{self._name}: {why}; `maint` sends no new client and lets requests in flight finish")

    def _typed(self, backend: str, server: str, does: str) -> str:
        subject = f"server {safe_name(server)} " if server else ""
        return f"upstream {safe_name(backend)}: {subject}{does}; {self._configuration.reload_command}"


def _shell(host: str, context: Context) -> Shell:
    if host == LOCAL:
        return LocalShell()
    if context.shells is None:
        raise ValueError(f'commands need a [shell] table, or host = "{LOCAL}" if nginx runs on this machine')
    return context.shells.on(host)


PROVIDES = {"balancer": Nginx, "config": WrittenConfig}
