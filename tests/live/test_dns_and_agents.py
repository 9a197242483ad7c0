"""`start` and `ready` with a real HAProxy whose servers come from DNS, or whose agents set states and weights."""

import asyncio
import socket
from collections.abc import AsyncIterator, Iterable
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial
from pathlib import Path

import pytest

from console import api
from console.base.values.outcome import Outcome
from console.change.values.plan import Plan
from console.cli.contract.behaviour import poll_until
from console.cluster.snapshot import Admin, Health, PoolMember, Snapshot
from console.session import Session
from tests import memory
from tests.change.engine.runs import finish, reach, start_as_person
from tests.change.memory_session import open_cluster_file
from tests.live.persisting import Balancer
from tests.live.sites.processes import short_folder
from tests.memory import world
from tests.plugins.support.dns_server import dns_server

pytestmark = pytest.mark.live

ADDRESSES = {f"app{number}": f"127.0.0.{number}" for number in (1, 2, 3)}
RECORD = ("app.shop.test", "A")
SLOTS = """
resolvers dns
    nameserver one 127.0.0.1:{dns_port}
    timeout resolve 100ms
    hold valid 100ms
    hold nx 100ms
    hold other 100ms
    hold obsolete 100ms
backend app
    server-template web 5 app.shop.test:{port} check inter 100ms resolvers dns resolve-prefer ipv4 init-addr none
"""
STATIC = """
backend admin
    server app1 127.0.0.1:{port} check inter 100ms
    server app2 127.0.0.2:{port} check inter 100ms
"""
SECOND_INSTANCES = {"app4": "127.0.0.2", "app5": "127.0.0.1"}
"""Further servers on the machines of app2 and app1, with another port."""
API_RECORD = ("api.shop.test", "A")
API_SLOTS = """
backend api
    server-template api 3 api.shop.test:{second_port} check inter 100ms resolvers dns resolve-prefer ipv4 init-addr none
"""
AGENTS = """
backend app
    default-server check inter 100ms weight 100 agent-check agent-port {port} agent-inter 2s
    server app1 127.0.0.1:{port}
    server app2 127.0.0.2:{port}
    server app3 127.0.0.3:{port}
"""


def find_slot(snapshot: Snapshot, name: str) -> PoolMember | None:
    return next((entry for entry in snapshot.find_app_server(name).entries if entry.is_slot), None)


class Site:
    """HAProxy is real; the services of its servers are in memory."""

    session: Session

    def __init__(self) -> None:
        self.records = {RECORD: list(ADDRESSES.values()), API_RECORD: list(SECOND_INSTANCES.values())}
        self.agent_answers = dict.fromkeys(ADDRESSES | SECOND_INSTANCES, "up 75%")

    async def answer(self, name: str, _: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(f"{self.agent_answers[name]}\n".encode())
        writer.close()

    async def wait_for_serving(self, *names: str) -> Snapshot:
        def is_reached(snapshot: Snapshot) -> bool:
            return {server.name for server in snapshot.app_servers if server.is_serving} == set(names)

        return await poll_until(self.session.refresh, is_reached, f"{names} serve")

    async def list_in_dns(self, *names: str) -> Snapshot:
        self.records[RECORD] = [ADDRESSES[name] for name in names]

        def is_reached(snapshot: Snapshot) -> bool:
            return {name for name in ADDRESSES if find_slot(snapshot, name)} == set(names)

        return await poll_until(self.session.refresh, is_reached, f"{names} have slots")

    async def list_in_api_dns(self, *names: str) -> Snapshot:
        self.records[API_RECORD] = [SECOND_INSTANCES[name] for name in names]

        def is_reached(snapshot: Snapshot) -> bool:
            return {name for name in SECOND_INSTANCES if find_slot(snapshot, name)} == set(names)

        return await poll_until(self.session.refresh, is_reached, f"{names} have slots")


@asynccontextmanager
async def open_site(folder: Path, backend: str, listed: Iterable[str] = ADDRESSES) -> AsyncIterator[Site]:
    site = Site()
    site.records[RECORD] = [ADDRESSES[name] for name in listed]
    with socket.create_server(("127.0.0.1", 0)) as first, socket.create_server(("127.0.0.1", 0)) as second:
        port, second_port = (taken.getsockname()[1] for taken in (first, second))
    servers = {name: (address, port) for name, address in ADDRESSES.items()}
    if API_SLOTS in backend:
        servers |= {name: (address, second_port) for name, address in SECOND_INSTANCES.items()}
    async with AsyncExitStack() as stack:
        for name, location in servers.items():
            await stack.enter_async_context(await asyncio.start_server(partial(site.answer, name), *location))
        balancer = Balancer(stack.enter_context(short_folder()), [])
        dns_port = stack.enter_context(dns_server(site.records))
        backend = backend.format(port=port, second_port=second_port, dns_port=dns_port)
        balancer.config.write_text(balancer.text().partition("backend app\n    balance")[0] + backend)
        stack.enter_context(balancer.running())
        in_memory = f'{{ plugin = "memory", world = "{folder.name}" }}'
        text = f"""
            name = "shop"
            replica_set = {in_memory}
            health = {in_memory}
            safety = {{ persist = false }}
            [[balancers]]
            name = "lb1"
            plugin = "haproxy"
            socket = "unix://{balancer.folder}/admin"
            config = "{balancer.config}"
        """
        for name, (address, own_port) in servers.items():
            text += f'[[nodes]]\nname = "{name}"\naddress = "{address}"\nport = {own_port}\nroles = ["app"]\n'
            text += f"service = {in_memory}\n"
        site.session = await stack.enter_async_context(open_cluster_file(folder, text))
        await site.wait_for_serving(*servers)
        yield site


@pytest.mark.parametrize("backends", [SLOTS, SLOTS + STATIC], ids=["only slots", "also static"])
async def test_start_returns_a_server_that_has_left_dns_while_it_was_stopped(tmp_path: Path, backends: str) -> None:
    async with open_site(tmp_path, backends) as site:
        await finish(await start_as_person(site.session, "stop", "app2"))
        snapshot = await site.list_in_dns("app1", "app3")
        assert len(snapshot.find_backend("lb1", "app").closed_slots) == 1
        assert not [finding for finding in snapshot.findings if finding.code == "server-not-in-pool"]
        run = await start_as_person(site.session, "start", "app2")
        await reach(run, len(run.plan.steps))
        assert not run.plan.steps[-1].proof.evaluate(await site.session.refresh(), 60.0).is_satisfied
        await site.list_in_dns(*ADDRESSES)
        await finish(run)
        snapshot = await site.session.refresh()
        assert {entry.serving for entry in snapshot.find_app_server("app2").entries} == {True}
        assert (snapshot.find_hold("app2"), snapshot.find_backend("lb1", "app").closed_slots) == (None, ())


class SharedService(memory.MemoryService):
    """Each service is a virtual machine, and one of them runs app2 and app4."""

    hypervisor = "kvm"

    def __init__(self, settings: memory.MemoryService.Settings, context: api.Context) -> None:
        super().__init__(settings, context)
        names = ["app2", "app4"] if self.name in ("app2", "app4") else [self.name]
        self.parts = [memory.MemoryService(settings, api.Context(name=name)) for name in names]
        self.service_name = names[0]

    async def turn(self, verb: api.Verb) -> None:
        for part in self.parts:
            await part.turn(verb)


async def test_start_returns_each_server_of_the_service_to_its_own_backend(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(memory.PROVIDES, "service", SharedService)
    async with open_site(tmp_path, SLOTS + API_SLOTS) as site:
        await finish(await start_as_person(site.session, "stop", "app2"))
        await site.list_in_dns("app1", "app3")
        snapshot = await site.list_in_api_dns("app5")
        assert len(snapshot.find_backend("lb1", "api").closed_slots) == 1
        run = await start_as_person(site.session, "start", "app2")
        assert list_awaited_slots(run.plan) == [("app2", "app"), ("app4", "api")]
        await reach(run, 1)
        await site.list_in_dns(*ADDRESSES)
        await reach(run, len(run.plan.steps))
        assert not run.plan.steps[-1].proof.evaluate(await site.session.refresh(), 60.0).is_satisfied
        await site.list_in_api_dns(*SECOND_INSTANCES)
        await finish(run)
        snapshot = await site.session.refresh()
        assert all(server.is_serving for server in snapshot.app_servers)


def list_awaited_slots(plan: Plan) -> list[tuple[str, str]]:
    proofs = (step.proof for step in plan.steps if "DNS" in step.description)
    return [(proof.server, slot.backend) for proof in proofs for slot in proof.slots]


def crash(folder: Path, name: str) -> None:
    world(folder.name).stopped_nodes.add(name)
    world(folder.name).kill(name)


@pytest.mark.parametrize("static", [STATIC, STATIC.replace("server app1", "# app1")], ids=["with a peer", "alone"])
async def test_start_after_a_crash_waits_for_the_slot_of_a_static_server(tmp_path: Path, static: str) -> None:
    async with open_site(tmp_path, SLOTS + static) as site:
        await poll_until(site.session.refresh, lambda now: find_slot(now, "app2").check is Health.UP, "it is checked")
        crash(tmp_path, "app2")
        await site.list_in_dns("app1", "app3")
        run = await start_as_person(site.session, "start", "app2")
        assert list_awaited_slots(run.plan) == [("app2", "app")]
        await reach(run, len(run.plan.steps))
        assert not run.plan.steps[-1].proof.evaluate(await site.session.refresh(), 60.0).is_satisfied
        await site.list_in_dns(*ADDRESSES)
        await finish(run)


@pytest.mark.parametrize("is_alone", [False, True])
async def test_start_after_a_crash_does_not_wait_for_a_server_that_is_only_static(
    tmp_path: Path, is_alone: bool
) -> None:
    static = STATIC.replace("server app1", "# app1") if is_alone else STATIC
    listed = ("app1", "app3") if is_alone else ("app3",)
    async with open_site(tmp_path, SLOTS + static, listed) as site:
        crash(tmp_path, "app2")
        run = await start_as_person(site.session, "start", "app2")
        assert list_awaited_slots(run.plan) == []
        await finish(run)


async def test_ready_waits_for_the_slot_that_a_static_server_has_lost(tmp_path: Path) -> None:
    async with open_site(tmp_path, SLOTS + STATIC) as site:
        await finish(await start_as_person(site.session, "maint", "app2"))
        await site.list_in_dns("app1", "app3")
        run = await start_as_person(site.session, "ready", "app2")
        assert list_awaited_slots(run.plan) == [("app2", "app")]
        await reach(run, len(run.plan.steps))
        await site.list_in_dns(*ADDRESSES)
        await finish(run)
        assert find_slot(await site.session.refresh(), "app2").serving


async def test_a_server_can_be_started_when_dns_lists_none(tmp_path: Path) -> None:
    async with open_site(tmp_path, SLOTS) as site:
        for name in ADDRESSES:
            crash(tmp_path, name)
        await site.list_in_dns()
        run = await start_as_person(site.session, "start", "app2")
        await reach(run, len(run.plan.steps))
        await site.list_in_dns("app2")
        await finish(run)


async def test_start_does_not_wait_for_a_server_that_may_never_have_had_a_slot(tmp_path: Path) -> None:
    async with open_site(tmp_path, SLOTS + STATIC) as site:
        crash(tmp_path, "app3")
        await site.list_in_dns("app1", "app2")
        run = await start_as_person(site.session, "start", "app3")
        assert not any("DNS" in step.description for step in run.plan.steps)
        await finish(run)


async def test_a_server_that_dns_does_not_list_keeps_running(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("console.change.actions.pools.slots.DNS_TIMEOUT_S", 1.0)
    async with open_site(tmp_path, SLOTS + STATIC) as site:
        await finish(await start_as_person(site.session, "stop", "app2"))
        await site.list_in_dns("app1", "app3")
        run = await start_as_person(site.session, "start", "app2")
        assert "in effect, but DNS does not list app2 for lb1" in await finish(run, Outcome.PARTIAL)
        assert "app2" not in world(tmp_path.name).stopped_nodes
        snapshot = await site.list_in_dns(*ADDRESSES)
        assert (snapshot.find_hold("app2"), find_slot(snapshot, "app2").admin) == (None, Admin.READY)


async def test_states_and_weights_from_an_agent_are_attributed_to_it(tmp_path: Path) -> None:
    async with open_site(tmp_path, AGENTS) as site:
        site.agent_answers["app3"] = "drain 75%"
        snapshot = await site.wait_for_serving("app1", "app2")
        findings = [(f.code, f.fix_action) for f in snapshot.findings if f.subject in ADDRESSES]
        assert findings == [("server-held-by-agent", "")]
        site.agent_answers["app3"] = "ready"
        await site.wait_for_serving(*ADDRESSES)


async def test_ready_is_not_done_if_the_agent_takes_the_server_out_again(tmp_path: Path) -> None:
    async with open_site(tmp_path, AGENTS.replace("2s", "8s") + "global\n    max-spread-checks 10ms\n") as site:
        await finish(await start_as_person(site.session, "drain", "app3"))
        site.agent_answers["app3"] = "drain"
        run = await start_as_person(site.session, "ready", "app3")
        assert await run.wait() is not Outcome.DONE
        assert "its agent requests" in run.events[-1].message
