"""What the console reads and does through SSH."""

import asyncio
from collections.abc import Collection, Sequence
from datetime import UTC, datetime, timedelta

from msgspec.structs import replace

from console import api
from tests.memory.nodes import MemoryHostFacts, MemoryNodeResizer, MemoryService, MemoryShells
from tests.simulation.ports.link import SILENCE, TIMEOUT_S, SimulatedPort, reach_host, require_host, send_to_host
from tests.simulation.world.machines import Machine


def _identify(machine: Machine) -> str:
    return f"{machine.name} {machine.boot_count}"


def _make_change_clue(source: str, subject: str, participle: str, age_s: float) -> api.Clue:
    at = datetime.now(UTC) - timedelta(seconds=age_s)
    return api.Clue(kind=api.ClueKind.CHANGE, source=source, subject=subject, text=f"{subject} was {participle}", at=at)


class Shells(SimulatedPort, MemoryShells):
    async def read_machine(self, host: str, names: Collection[str], *, with_containers: bool = False) -> api.Machine:
        machine = self.truth.find_machine(host)
        if not machine.answers_console:
            await asyncio.sleep(TIMEOUT_S)
            raise api.ShellError(SILENCE)
        ips = {name: frozenset([found.ip]) for name in names if (found := self.truth.find_machine(name))}
        return api.Machine(
            hostname=machine.name, instance_id=_identify(machine), ips=frozenset([machine.ip]), ips_by_name=ips
        )


class HostFacts(SimulatedPort, MemoryHostFacts):
    async def look(self, node: str, shell: api.Shell) -> api.HostView:
        if not await reach_host(self.truth.nodes[node]):
            return api.HostView(node=node, health=api.Health.UNKNOWN, reason=SILENCE)
        identity = _identify(self.truth.nodes[node].machine)
        return replace(await super().look(node, shell), boot_id=identity, instance_id=identity)

    async def read_clues(self, node: str, period_s: float, paths: Sequence[str] = ()) -> list[api.Clue]:
        """Only the last start, and the last change of a load balancer's file; the programs write no logs."""
        process = self.truth.nodes[node].process
        if not await reach_host(self.truth.nodes[node]):
            return []
        clues = []
        if process.is_running and process.uptime_s <= period_s:
            clues.append(_make_change_clue("systemd", process.unit, "started", process.uptime_s))
        file_age_s = self.truth.now_s - process.file_changed_s
        if node in self.truth.balancers and file_age_s <= period_s:
            clues.append(replace(_make_change_clue("files", "/etc/site.cfg", "changed", file_age_s), change="files"))
        return clues


class Application(SimulatedPort):
    connection_files = ()

    async def look(self) -> api.Installation:
        if not await reach_host(self.node):
            return api.Installation(node=self.name, reason=SILENCE)
        version = api.ComparedItem(kind=api.ComparedItemKind.VERSION, path="/srv/version", value=f"{self.node.version}")
        key = api.ComparedItem(kind=api.ComparedItemKind.KEY_FILE, path="/srv/key", value="the same")
        return api.Installation(node=self.name, items=(version, key))


class Service(SimulatedPort, MemoryService):
    async def look(self) -> api.ServiceView:
        if not await reach_host(self.node):
            return api.ServiceView(node=self.name, state=api.ServiceState.UNKNOWN, reason=SILENCE)
        state = api.ServiceState.RUNNING if self.node.process.is_running else api.ServiceState.STOPPED
        return api.ServiceView(node=self.name, state=state)

    async def turn(self, verb: api.Verb) -> None:
        process = self.node.process
        async with send_to_host(self.node):
            if verb == "stop":
                self.truth.stop(process)
                return
            process.start()
            if not process.is_running:
                raise api.Refused(f"{self.name}: job failed, see its log")
            self.world.files[self.name].is_data_directory_empty = False

    async def reload(self) -> None:
        async with send_to_host(self.node):
            if self.node.process.has_broken_file or not self.node.is_up:
                raise api.Refused(f"{self.name}: job failed, see its log")
            self.node.process.load_files()
            self.truth.balancers[self.name].follow_process(self.truth.nodes)

    async def verify_process(self, process: api.NodeProcess) -> api.Verification:
        await require_host(self.node)
        is_own = self.truth.nodes[process.node].process is self.node.process
        return api.Verification(is_own, f"its service runs {self.name}")

    def command(self, verb: api.Verb) -> str:
        return f"systemctl {verb} {self.node.process.unit}"


class Resizer(SimulatedPort, MemoryNodeResizer):
    async def resize(self, size: api.Size) -> None:
        async with send_to_host(self.node):
            await super().resize(size)
