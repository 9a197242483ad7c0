"""A real HAProxy with an agent check on each server: the agent must not override a state set by an operator."""

import asyncio
import time
from asyncio import StreamReader, StreamWriter
from collections.abc import AsyncIterator

import pytest

from console.cluster.snapshot import Admin, PoolMember
from plugins.haproxy import HAProxy
from tests.plugins.support.haproxy_process import running_haproxy

pytestmark = pytest.mark.live

HOLDS_S = 10.0


class Agent:
    """An agent that always returns the same answer."""

    def __init__(self) -> None:
        self.says = "up ready"
        self.asked: asyncio.Queue[None] = asyncio.Queue()

    async def talk(self, reader: StreamReader, writer: StreamWriter) -> None:
        self.asked.put_nowait(None)
        writer.write(f"{self.says}\n".encode())
        await writer.drain()
        writer.close()


@pytest.fixture
async def agent() -> Agent:
    return Agent()


@pytest.fixture
async def haproxy(agent: Agent) -> AsyncIterator[HAProxy]:
    async with await asyncio.start_server(agent.talk, "127.0.0.1", 0) as listener:
        port = listener.sockets[0].getsockname()[1]
        async with running_haproxy(f"""\
backend app
    balance roundrobin
    default-server check inter 100ms agent-check agent-port {port} agent-inter 100ms weight 50
    server app1 127.0.0.1:{port}
    server app2 127.0.0.1:{port}
backend plain
    server app1 127.0.0.1:{port}
""") as running:
            yield running


async def place(haproxy: HAProxy, server: str, backend: str = "app") -> PoolMember:
    [found] = [one for one in (await haproxy.look()).servers if (one.backend, one.server) == (backend, server)]
    return found


async def becomes(haproxy: HAProxy, server: str, admin: Admin, weight: int = 50) -> None:
    for _ in range(200):
        found = await place(haproxy, server)
        if (found.admin, found.weight) == (admin, weight):
            return
        await asyncio.sleep(0.05)
    raise AssertionError(await place(haproxy, server))


async def asked_again(agent: Agent) -> None:
    while not agent.asked.empty():
        agent.asked.get_nowait()
    for _ in range(3):
        await agent.asked.get()


@pytest.mark.parametrize("admin", [Admin.DRAIN, Admin.MAINT])
async def test_a_server_stays_out_of_service_against_its_agent(haproxy: HAProxy, agent: Agent, admin: Admin) -> None:
    assert (await place(haproxy, "app1")).agent is True
    assert (await place(haproxy, "app1", "plain")).agent is None
    words = f"disable agent app/app1; set server app/app1 state {admin}"
    assert haproxy.admin_command("app", "app1", admin) == words
    await haproxy.set_admin("app", "app1", admin)
    until_s = time.monotonic() + HOLDS_S
    while time.monotonic() < until_s:
        found = await place(haproxy, "app1")
        assert (found.admin, found.agent) == (admin, False)
        await asked_again(agent)  # of app2, which is checked equally often
    await haproxy.set_admin("app", "app1", Admin.READY)
    agent.says = "drain"
    await becomes(haproxy, "app1", Admin.DRAIN)  # by its agent, which is enabled again


async def test_without_pausing_it_an_agent_ends_a_drain(haproxy: HAProxy) -> None:
    await haproxy._change("set server app/app1 state drain")
    await becomes(haproxy, "app1", Admin.READY)


async def test_an_added_server_is_tried_without_its_agent_and_then_asked(haproxy: HAProxy, agent: Agent) -> None:
    [app, _] = (await haproxy.look()).pools
    assert app.agents
    assert haproxy.admin_command("app", "app3", Admin.READY) == (
        "set server app/app3 state ready; enable agent app/app3"
    ), "as it will be sent once the server is there"
    address = (await place(haproxy, "app1")).address
    await haproxy.add_server("app", "app3", address=address, weight=50, options=app.options_of("app3"))
    await haproxy.enable_check("app", "app3")
    await haproxy.set_admin("app", "app3", Admin.DRAIN)
    await asked_again(agent)
    found = await place(haproxy, "app3")
    assert (found.admin, found.agent) == (Admin.DRAIN, False)
    await haproxy.set_admin("app", "app3", Admin.READY)
    assert (await place(haproxy, "app3")).agent is True
    agent.says = "50%"
    await becomes(haproxy, "app3", Admin.READY, weight=25)
