"""Two real HAProxy processes with state files, three HTTP servers, and a console whose replica set is simulated."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, closing, suppress
from pathlib import Path

from console.base.system.waiting import wait_until
from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation, Run
from console.change.values.plan import Plan
from console.cluster.snapshot import Finding
from console.config.clusterfile import ClusterFile
from console.lab import programs
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.session import Session
from tests.live.haproxy import make_haproxy_command
from tests.live.sites.processes import short_folder
from tests.memory import MEMBERS
from tests.plugins.support.http_server import answer

SERVERS = ("app1", "app2", "app3")
CONFIG = """\
global
    {setting}
    maxconn 100
    stats socket {folder}/admin level admin
    server-state-file {folder}/watchkeeper/servers.state
defaults
    load-server-state-from-file global
    mode http
    timeout connect 30s
    timeout check 30s
    timeout client 30s
    timeout server 30s
listen app
    bind {folder}/clients
    balance roundrobin
    option httpchk
    default-server check inter 300ms rise 1 fall 1
"""


class WebServer:
    """It answers with its name, or with 503 while it is off."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.port = 0
        self.is_on = True

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError, EOFError):
            await answer(self.name.encode(), "200 OK" if self.is_on else "503 Off")(reader, writer)


class LoadBalancer:
    """What other programs and clients do with one HAProxy. It uses no code of the plugin."""

    def __init__(self, folder: Path, servers: list[WebServer], strictness: str) -> None:
        self.name = folder.name
        self.folder = folder
        self.state_file = folder / "watchkeeper/servers.state"
        self.state_file.parent.mkdir(parents=True)
        self.state_file.write_text("1\n# Written by Watchkeeper\n")
        self.config = folder / "haproxy.cfg"
        head = CONFIG.format(folder=folder, setting=strictness if strictness == "zero-warning" else "")
        self.config.write_text(head + "".join(f"    server {s.name} 127.0.0.1:{s.port}\n" for s in servers))
        self._options = [strictness] if strictness == "-dW" else []
        self._process: asyncio.subprocess.Process | None = None

    @property
    def is_running(self) -> bool:
        return self._process is not None and self._process.returncode is None

    async def reload(self) -> None:
        """Start a new process, which ends the old one if there is any."""
        old = self._process if self.is_running else None
        argv = make_haproxy_command(self.config, *self._options)
        new = await asyncio.create_subprocess_exec(*argv, *(["-sf", str(old.pid)] if old else []))

        async def has_started_or_failed() -> bool:
            return new.returncode is not None or f"\nPid: {new.pid}\n" in await self.send("show info")

        assert await wait_until(has_started_or_failed, 60, interval_s=0.05)
        assert new.returncode is None, f"{self.name} does not start with:\n{self.state_file.read_text()}"
        self._process = new
        if old:
            await old.wait()

    async def stop(self) -> None:
        if self._process and self.is_running:
            self._process.kill()
            await self._process.wait()

    async def send(self, command: str) -> str:
        return await _exchange(self.folder / "admin", f"{command}\n")

    async def find_answering_servers(self) -> set[str]:
        """Those from which a client gets a page."""
        answers = [await _exchange(self.folder / "clients", "GET / HTTP/1.0\r\n\r\n") for _ in SERVERS * 2]
        return {text.partition("\r\n\r\n")[2] for text in answers if text.startswith("HTTP/1.1 200")}


class Pair:
    """The load balancers as an operator uses them."""

    def __init__(self, session: Session, balancers: list[LoadBalancer], servers: list[WebServer]) -> None:
        self.session = session
        self.balancers = balancers
        self.servers = {server.name: server for server in servers}

    async def plan(self, action: str, target: str) -> Plan:
        await self.session.refresh_for_plan(action, target)
        return await self.session.wait_for_plan(action, target, {})

    async def attempt(self, action: str, target: str) -> Run:
        plan = await self.plan(action, target)
        name = self.session.cluster if plan.impact.grade == "unsafe" else target
        run = self.session.start(plan, Confirmation("a test", typed_text=name))
        await run.wait()
        return run

    async def complete(self, action: str, target: str) -> str:
        """Return the message of the result."""
        run = await self.attempt(action, target)
        assert run.outcome is Outcome.DONE, run.events[-1].message
        return run.events[-1].message

    async def set_by_hand(self, server: str, state: str) -> None:
        for balancer in self.balancers:
            await balancer.send(f"set server app/{server} state {state}")

    async def list_findings(self, code: str) -> list[Finding]:
        return [finding for finding in (await self.session.refresh()).findings if finding.code == code]


@asynccontextmanager
async def open_pair(strictness: str = "") -> AsyncIterator[Pair]:
    """`strictness` can be `zero-warning` or `-dW`."""
    async with AsyncExitStack() as stack:
        folder = stack.enter_context(short_folder())
        servers = [WebServer(name) for name in SERVERS]
        for server in servers:
            listener = await stack.enter_async_context(await asyncio.start_server(server.serve, "127.0.0.1", 0))
            server.port = listener.sockets[0].getsockname()[1]
        balancers = [LoadBalancer(folder / name, servers, strictness) for name in ("lb1", "lb2")]
        for balancer in balancers:
            stack.push_async_callback(balancer.stop)
            await balancer.reload()
        text = _make_cluster_file(folder.name, balancers, servers)
        file = ClusterFile.decode(text, folder / "cluster.toml", PluginLoader((find_bundled_dir("plugins"),)))
        session = await stack.enter_async_context(Session.open(file, folder / "state"))
        for balancer in balancers:
            session.plugins.services[balancer.name].reload = balancer.reload  # in the place of systemd
        await session.refresh()
        yield Pair(session, balancers, servers)


def _make_cluster_file(world: str, balancers: list[LoadBalancer], servers: list[WebServer]) -> str:
    memory = f'{{ plugin = "memory", world = "{world}" }}'
    tables = [f'name = "pair"\nenvironment = "test"\nreplica_set = {memory}\n[health]\nplugin = "http"\ndeadline_s = 9']
    tables += [f'[[nodes]]\nname = "{name}"\naddress = "{name}"\nroles = ["member"]' for name in MEMBERS]
    tables += [
        f'[[nodes]]\nname = "{s.name}"\naddress = "127.0.0.1"\nport = {s.port}\nroles = ["app"]' for s in servers
    ]
    for balancer in balancers:
        tables.append(f"""
            [[nodes]]
            name = "{balancer.name}"
            address = "127.0.0.1"
            roles = ["balancer"]
            service = {memory}
            [[balancers]]
            name = "{balancer.name}"
            plugin = "haproxy"
            socket = "unix://{balancer.folder}/admin"
            config = "{balancer.config}"
            checker = ["{programs.find_haproxy()}", "-c", "-f", "{{config}}"]
            deadline_s = 9
        """)
    return "\n".join(tables)


async def _exchange(socket: Path, request: str) -> str:
    """The answer; empty if the connection fails."""
    with suppress(OSError):
        reader, writer = await asyncio.open_unix_connection(socket)
        with closing(writer):
            writer.write(request.encode())
            return (await reader.read()).decode()
    return ""
