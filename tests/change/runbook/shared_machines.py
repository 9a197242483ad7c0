"""The cluster in memory on three machines, an operator who reboots them, and what clients would notice."""

import asyncio
import re
from collections.abc import Callable, Sequence
from contextlib import AbstractAsyncContextManager
from pathlib import Path

import pytest
from msgspec.structs import replace

from console import api
from console.change.runbook.execution import RunbookRun
from console.change.runbook.library import adapt_to_machines, load_runbook
from console.change.runbook.operator import Answer, Operator, RunbookEvent, StageQuestion, StageTask
from console.cluster.snapshot import Admin
from console.session import Session
from tests.change.runbook.operator import Says
from tests.change.sharing.colleagues import CLUSTER, NO_CONFIG, open_console
from tests.memory import PROVIDES, MemoryHostFacts, MemoryShells, world

NODES_BY_MACHINE = {"pw1": {"lb1", "app1", "db1"}, "pw2": {"lb2", "app2", "db2"}, "pw3": {"app3", "db3"}}
REBOOT_S = 6


def put_on_machines(text: str) -> str:
    """A cluster file in which lb1, app1 and db1 have the SSH host pw1, and so on."""
    text = re.sub(r'domain = "rack-."\n', "", text)
    return re.sub(r'address = "[a-z]+([123])"\n', r'\g<0>ssh = "pw\1"\n', text)


def open_site(folder: Path, user: str = "ann", *, failover: bool = True) -> AbstractAsyncContextManager[Session]:
    return open_console(folder, user, put_on_machines, failover=failover)


async def start_patch(session: Session, operator: Operator, **given: str) -> RunbookRun:
    runbook = adapt_to_machines(load_runbook("rolling-patch", NO_CONFIG), session.snapshot.nodes)
    return await RunbookRun.start(session, operator, runbook, runbook.resolve_values(given), "kernel")


def power_off(machine: str) -> None:
    for node in NODES_BY_MACHINE[machine]:
        world(CLUSTER).silent_hosts.add(node)
        world(CLUSTER).pause(node)


def power_on(machine: str) -> None:
    """Every service starts by itself, and a load balancer has all servers ready."""
    state = world(CLUSTER)
    for node in NODES_BY_MACHINE[machine]:
        state.boot_ids[node] = "second"
        start_next_kernel(node)
        state.silent_hosts.discard(node)
        state.stopped_nodes.discard(node)
        state.revive(node)
        if node in state.balancers:
            state.reload(node)


def start_next_kernel(node: str) -> None:
    if kernels := world(CLUSTER).kernels_by_node.get(node):
        world(CLUSTER).kernels_by_node[node] = replace(kernels, running=kernels.next)


def list_nodes_with_requests() -> set[str]:
    state = world(CLUSTER)
    [holder] = state.vrrp_election.elect_master_hosts()
    servers = (server for (_, server), admin in state.balancers[holder].admin_states.items() if admin is Admin.READY)
    return {holder, *servers}


def list_leftovers() -> set[str]:
    """The nodes that are not back in service, or still have a hold."""
    state = world(CLUSTER)
    closed = (name for name in ("app1", "app2", "app3") if state.get_admin_states(name) != {Admin.READY})
    return {*state.stopped_nodes, *state.vrrp_election.stopped_hosts, *state.lease_store.holds, *closed}


class Rebooter(Says):
    """Reboots each machine when the runbook asks for it, and fails if clients would notice."""

    def __init__(self, at: Callable[[StageTask], str | bool] = lambda task: True) -> None:
        super().__init__(at)
        self.rebooted: list[str] = []
        self.warnings: list[str] = []
        self.notices: list[str] = []

    async def answer(self, question: StageQuestion) -> Answer:
        self.warnings += filter(None, [question.warning])
        answer = await super().answer(question)
        if question.kind == "manual" and answer.confirmation:
            await self._reboot(question.task.target)
        return answer

    def show_notice(self, event: RunbookEvent) -> None:
        self.notices.append(event.message)

    async def _reboot(self, machine: str) -> None:
        nodes = NODES_BY_MACHINE[machine]
        if nodes.isdisjoint(world(CLUSTER).boot_ids):
            assert world(CLUSTER).stopped_nodes == nodes
            assert nodes.isdisjoint(list_nodes_with_requests())
            self.rebooted.append(machine)
            power_off(machine)
            await asyncio.sleep(REBOOT_S)
            power_on(machine)
            await asyncio.sleep(REBOOT_S)
        assert nodes.isdisjoint(list_nodes_with_requests())


def identify_machines(monkeypatch: pytest.MonkeyPatch, *, without: str = "") -> list[str]:
    """Let each shell report its machine, as the plugin `ssh` does. The result collects the hosts that are asked."""
    asked = []

    class Shells(MemoryShells):
        async def read_machine(self, host: str, names: Sequence[str], **_: object) -> api.Machine:
            asked.append(host)
            if host == without:
                raise api.ShellError("the host does not print its name")
            ips = {name: frozenset([f"192.0.2.{name[-1]}"]) for name in (host, *names)}
            return api.Machine(hostname=f"pw{host[-1]}", instance_id=host[-1], ips=ips[host], ips_by_name=ips)

    class Facts(MemoryHostFacts):
        async def look(self, node: str, shell: api.Shell) -> api.HostView:
            return replace(await super().look(node, shell), instance_id="")

    monkeypatch.setitem(PROVIDES, "shell", Shells)
    monkeypatch.setitem(PROVIDES, "facts", Facts)
    return asked
