"""The load balancers for the contract tests: real programs, replayed APIs, and the cluster in memory."""

import asyncio
import re
import subprocess
import tomllib
from asyncio import StreamReader, StreamWriter
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, ExitStack, asynccontextmanager, suppress
from copy import replace
from functools import partial
from pathlib import Path

import pytest

from console import lab as labs
from console.base.secrets import Secret
from console.cli.contract.balancer_subject import BalancerFixture
from console.cli.contract.behaviour import poll_until
from console.cluster.snapshot import Health
from console.config.clusterfile import ClusterFile
from console.ports.plugins import Context, PluginLoader, find_bundled_dir
from console.ports.protocols import AddsServers, BalancerPort, EndsSessions, Persists, TellsRaw
from console.watch.instances.plugin_instances import PluginInstances
from plugins.haproxy import HAProxy
from plugins.haproxy.options import parse_version, supports_cookie
from plugins.haproxy_dataplane import DataPlane
from plugins.nginx import Nginx
from plugins.nginx_plus import NginxPlus
from tests.conftest import RunningLab
from tests.contract.fake_vendors import dataplane as replayed_dataplane
from tests.contract.fake_vendors import nginx_plus as replayed_plus
from tests.contract.fake_vendors.server import replaying
from tests.contract.nginx_process import installed, nginx_process, nodes_at
from tests.contract.subject import Held, case, of
from tests.live.haproxy import run_haproxy
from tests.live.scheduling import ON_LAB
from tests.live.sites.processes import short_folder
from tests.memory import cluster_file, world

SERVERS = ("app1", "app2", "app3")
UNFINISHED_REQUEST = b"POST /unfinished HTTP/1.1\r\nHost: test\r\nContent-Length: 9\r\n\r\n"


@asynccontextmanager
async def memory(request: pytest.FixtureRequest) -> AsyncIterator[Held[BalancerFixture]]:
    """A load balancer in memory."""
    port = _reach(cluster_file("balancers"), "memory.toml").get_balancer("lb1")
    subject = replace(_like_the_lab(port, "app2:8080"), open_session=_open_memory_session)
    yield Held("memory", "memory", "a world in memory", subject)


@asynccontextmanager
async def lab_haproxy(request: pytest.FixtureRequest) -> AsyncIterator[Held[BalancerFixture]]:
    """The HAProxy of the lab."""
    lab: RunningLab = request.getfixturevalue("lab")
    labs.wait_until_healthy(lab.name, lab.state_dir)
    text = await asyncio.to_thread(Path(lab.status.cluster_file).read_text)
    reach = _reach(text, str(lab.status.cluster_file))
    port = reach.get_balancer("lb1")
    [address] = {s.address for s in (await port.look()).servers if s.server == "app2"}
    version = (await port.look()).version
    config = await asyncio.to_thread(Path(tomllib.loads(text)["balancers"][0]["config"]).read_text)
    [frontend] = re.findall(r"frontend app-front\s+bind (\S+):(\d+)", config)
    open_session = partial(_open_session, partial(asyncio.open_connection, *frontend))
    subject = replace(
        _like_the_lab(port, address), are_added_servers_sticky=supports_cookie(version), open_session=open_session
    )
    yield Held("haproxy", "real", f"HAProxy {version}", subject)
    await reach.close()


@asynccontextmanager
async def other_haproxy(request: pytest.FixtureRequest) -> AsyncIterator[Held[BalancerFixture]]:
    """The HAProxy of the system with a small configuration, also if `WATCHKEEPER_HAPROXY` gives the lab another one."""
    binary = installed("haproxy")
    async with AsyncExitStack() as stack:
        addresses = [await stack.enter_async_context(answering()) for _ in range(4)]
        folder = stack.enter_context(short_folder())
        servers = "".join(f"    server {name} {address}\n" for name, address in zip(SERVERS, addresses, strict=False))
        check = "    balance roundrobin\n    default-server check inter 100ms fall 1 rise 1 weight 100\n"
        sticky = re.sub(r"(server (\S+) \S+)", r"\1 cookie \2", servers)
        config = folder / "haproxy.cfg"
        config.write_text(f"""\
global
    stats socket {folder}/admin level admin
defaults
    mode http
    timeout connect 1s
    timeout client 60s
    timeout server 60s
frontend front
    bind {folder}/front
    default_backend app
backend app
{check}{servers}
backend web
    cookie SRV insert indirect nocache
{check}{sticky}""")
        stack.enter_context(run_haproxy(config, program=binary))
        checker = (binary, "-c", "-f", "{config}")
        settings = HAProxy.Settings(socket=f"unix://{folder}/admin", config=str(config), checker=checker)
        port = HAProxy(settings, Context(name="lb1"))
        await _up(port)
        version = (await port.look()).version
        open_session = partial(_open_session, partial(asyncio.open_unix_connection, folder / "front"))
        subject = replace(
            _like_the_lab(port, addresses[3]),
            are_added_servers_sticky=supports_cookie(version),
            open_session=open_session,
        )
        lacks = frozenset({AddsServers} if parse_version(version) < (2, 5, 0) else ())
        yield Held("haproxy", "real", f"HAProxy {version}", subject, lacks)


@asynccontextmanager
async def nginx(request: pytest.FixtureRequest) -> AsyncIterator[Held[BalancerFixture]]:
    """The nginx of the system, in a separate directory."""
    binary = installed("nginx")
    async with AsyncExitStack() as stack:
        addresses = [await stack.enter_async_context(answering()) for _ in range(4)]
        running = stack.enter_context(nginx_process(binary, addresses[:3]))
        port = Nginx(running.settings, Context(name="lb1", lines=nodes_at(addresses)))
        await poll_until(port.look, lambda view: view.health is Health.UP, "nginx is up")
        subject = replace(_like_the_lab(port, addresses[3]), counts_sessions=False, min_weight=1)
        version = (await port.look()).version
        yield Held("nginx", "real", f"nginx {version}", subject, frozenset({EndsSessions, Persists, TellsRaw}))


@asynccontextmanager
async def nginx_plus(request: pytest.FixtureRequest) -> AsyncIterator[Held[BalancerFixture]]:
    """NGINX Plus, replayed from its documentation."""
    addresses = [f"127.0.0.1:{port}" for port in (8001, 8002, 8003, 8009)]
    replay = replayed_plus.NginxPlus({"app": addresses[:3], "web": addresses[:3]})
    async with replaying(replay.handle, replay.prefix) as url:
        settings = NginxPlus.Settings(url=url, state_file=True)
        port = NginxPlus(settings, Context(name="lb1", lines=nodes_at(addresses)))
        subject = replace(_like_the_lab(port, addresses[3]), sticky_backends=frozenset(), min_weight=1)
        lacks = frozenset({EndsSessions, Persists, TellsRaw})
        yield Held("nginx-plus", "replayed", "the API reference of NGINX Plus", subject, lacks)


@asynccontextmanager
async def haproxy_dataplane(request: pytest.FixtureRequest) -> AsyncIterator[Held[BalancerFixture]]:
    """HAProxy's Data Plane API, replayed from its documentation."""
    addresses = [f"127.0.0.1:{port}" for port in (8001, 8002, 8003, 8009)]
    replay = replayed_dataplane.DataPlane({"app": addresses[:3], "web": addresses[:3]}, cookie=("web",))
    user, password = replayed_dataplane.USER, replayed_dataplane.PASSWORD
    async with replaying(replay.handle, replay.prefix, user=user, password=password) as url:
        settings = DataPlane.Settings(url=url, username=user, password=Secret(password))
        subject = _like_the_lab(DataPlane(settings, Context(name="lb1")), addresses[3])
        lacks = frozenset({EndsSessions, Persists, TellsRaw})
        yield Held("haproxy-dataplane", "replayed", "the specification of the Data Plane API 3", subject, lacks)


SUBJECTS = [
    case(memory, "memory"),
    case(lab_haproxy, "haproxy-lab", pytest.mark.live, ON_LAB),
    case(other_haproxy, "haproxy-other", pytest.mark.live),
    case(nginx, "nginx", pytest.mark.live),
    case(nginx_plus, "nginx-plus"),
    case(haproxy_dataplane, "haproxy-dataplane"),
]
"""All load balancers."""


@asynccontextmanager
async def as_it_was(held: Held[BalancerFixture]) -> AsyncIterator[Held[BalancerFixture]]:
    """The subject with the current servers; restored and closed after the test."""
    servers = await held.subject.read_servers()
    assert servers
    known = replace(held.subject, initial_servers=servers)
    yield of(held, known)
    await known.restore()
    await known.tested_plugin.close()


@asynccontextmanager
async def answering() -> AsyncIterator[str]:
    """`host:port` of a web server on loopback that is always healthy, and answers with its own address."""

    async def answer(reader: StreamReader, writer: StreamWriter) -> None:
        with suppress(asyncio.IncompleteReadError, ConnectionError):  # a health check that only connects
            if (await reader.readuntil(b"\r\n\r\n")).startswith(b"POST /unfinished"):
                await reader.read()
        head = f"HTTP/1.1 200 OK\r\nContent-Length: {len(name)}\r\nConnection: close\r\n\r\n"
        writer.write(f"{head}{name}".encode())
        writer.close()

    server = await asyncio.start_server(answer, "127.0.0.1", 0)
    host, port = server.sockets[0].getsockname()
    name = f"{host}:{port}"
    try:
        yield name
    finally:
        server.close()


@asynccontextmanager
async def _open_memory_session(subject: BalancerFixture) -> AsyncIterator[None]:
    world("balancers").set_sessions(subject.server, 1)
    try:
        yield
    finally:
        world("balancers").set_sessions(subject.server, 0)


@asynccontextmanager
async def _open_session(
    connect: Callable[[], Awaitable[tuple[StreamReader, StreamWriter]]], subject: BalancerFixture
) -> AsyncIterator[None]:
    """Start requests that never end, until the server has more than the lab's own traffic explains."""
    with ExitStack() as connections:

        async def start_request() -> int:
            _, writer = await connect()
            connections.callback(writer.close)
            writer.write(UNFINISHED_REQUEST)
            return (await subject.read_server()).sessions or 0

        await poll_until(start_request, lambda sessions: sessions >= 3, "open sessions")
        yield

    async def count_sessions() -> int:
        return sum(server.sessions or 0 for server in (await subject.read_view()).servers)

    await poll_until(count_sessions, lambda sessions: sessions == 0, "the end of the other sessions")


def _like_the_lab(port: BalancerPort, new_address: str) -> BalancerFixture:
    return BalancerFixture(
        tested_plugin=port,
        name="lb1",
        backend="app",
        other_backend="web",
        server="app2",
        new_server="app9",
        new_address=new_address,
        sticky_backends=frozenset({"web"}),
    )


def _version(haproxy: str) -> str:
    said = subprocess.run([haproxy, "-v"], capture_output=True, text=True, check=True).stdout
    found = re.search(r"version (\S+)", said)
    return found[1] if found else said


async def _up(port: BalancerPort) -> None:
    async def checks() -> set[Health]:
        return {server.check for server in (await port.look()).servers}

    await poll_until(checks, lambda found: found == {Health.UP}, "every server is up")


def _reach(text: str, path: str) -> PluginInstances:
    return PluginInstances.from_file(ClusterFile.decode(text, Path(path), PluginLoader((find_bundled_dir("plugins"),))))
