"""Simulated hosts with their services, sizes, disks and virtual address."""

import asyncio
from asyncio import StreamReader, StreamWriter
from collections.abc import Sequence
from datetime import UTC, datetime

from msgspec.structs import replace

from console import api
lazy from plugins._logs.reader import LogReader

from .election import VIRTUAL_ADDRESS
from .member_files import GIB
from .reboot import MemoryBoot
from .world import MemoryPort


class MemoryService(MemoryPort):
    """The service of one node; a stopped node refuses connections."""

    async def look(self) -> api.ServiceView:
        if self.name in self.world.silent_hosts:
            return api.ServiceView(node=self.name, state=api.ServiceState.UNKNOWN, reason=api.describe_timeout(5))
        if self.name in self.world.restarting_nodes:
            return api.ServiceView(node=self.name, state=api.ServiceState.UNKNOWN, restarting=True)
        stopped = self.name in self.world.stopped_nodes
        return api.ServiceView(node=self.name, state=api.ServiceState.STOPPED if stopped else api.ServiceState.RUNNING)

    async def turn(self, verb: api.Verb) -> None:
        self.world.command_log.append(f"{self.name}: {self.command(verb)}")
        await asyncio.sleep(self.world.service_start_stop_delay_s)
        if verb == "start" and self.name in self.world.unstartable_nodes:
            raise api.Refused(f"{self.name}: job failed, see its log")
        self.world.restarting_nodes.discard(self.name)
        if verb == "start" and self.name in self.world.damaged_members:
            if not self.world.files[self.name].is_data_directory_empty:
                return
            self.world.damaged_members.remove(self.name)
        if verb == "stop" and self.name not in self.world.stopped_nodes:
            await asyncio.sleep(self.world.shutdown_wait_s.pop(self.name, 0.0))
            self.world.stopped_nodes.add(self.name)
            self.world.kill(self._node)
        elif verb == "start" and self.name in self.world.stopped_nodes:
            self.world.stopped_nodes.discard(self.name)
            files = self.world.files[self.name]
            if files.cache and files.cache.configured_bytes:
                files.cache = replace(files.cache, size_bytes=files.cache.configured_bytes)
            self.world.revive(self._node)
            if self.name in self.world.balancers:
                self.world.reload(self.name)

    async def verify_process(self, process: api.NodeProcess) -> api.Verification:
        if not self.world.can_verify_services:
            raise api.Refused("Permission denied")
        return api.Verification(self._node == process.node, f"its service runs {self._node}")

    def make_service_boot(self) -> MemoryBoot:
        return MemoryBoot(self.world, self.name)

    async def require_reload_permission(self) -> None:
        """Do nothing, because a reload is always allowed."""

    async def reload(self) -> None:
        self.world.command_log.append(f"{self.name}: {self.reload_command()}")
        self.world.reload(self.name)

    def reload_command(self) -> str:
        return f"systemctl reload {self.name}"

    async def log(self, lines: int) -> str:
        """One line for each command run on the node."""
        return "\n".join(line for line in self.world.command_log if line.startswith(f"{self.name}: "))

    def log_command(self, lines: int) -> str:
        return f"log {lines} {self.name}"

    def command(self, verb: api.Verb) -> str:
        return f"systemctl {verb} {self.name}"

    @property
    def _node(self) -> str:
        return self.world.node_by_service.get(self.name, self.name)


class MemoryNodeResizer(MemoryPort):
    """The size of one node."""

    async def look(self) -> api.SizeView:
        return api.SizeView(
            node=self.name,
            size=self._size,
            in_use_bytes=self.world.used_memory_bytes,
            live=self.world.supports_live_resize,
        )

    async def resize(self, size: api.Size) -> None:
        self.world.command_log.append(f"{self.name}: {self.resize_command(size)}")
        if self.name not in self.world.nodes_ignoring_resize:
            self.world.sizes[self.name] = replace(self._size, **size.known)

    def resize_command(self, size: api.Size) -> str:
        return "resize " + " ".join(f"{name}={value}" for name, value in size.known.items())

    @property
    def _size(self) -> api.Size:
        cache_bytes = None if self.world.files[self.name].cache else GIB
        base = api.Size(cache_bytes=cache_bytes) if self.name.startswith("db") else api.Size(workers=8)
        return self.world.sizes.get(self.name, replace(base, cpus=2.0, memory_bytes=4 * GIB))


class MemoryDisk(MemoryPort):
    """A disk with one partition and a file system; each layer can only fill the one below."""

    async def read_layers(self) -> api.DiskFacts:
        return self.world.files[self.name].disk

    async def grow(self, layer: api.Layer, size_bytes: int) -> None:
        self.world.command_log.append(self.grow_command(layer, size_bytes))
        files = self.world.files[self.name]
        if (found := files.disk.find_layer(layer)) is None:
            raise api.Refused(f"{files.disk.path} is no longer on {layer}")
        layers = list(files.disk.layers)
        position = layers.index(found)
        room_bytes = layers[position - 1].size_bytes - found.offset_bytes if position else size_bytes
        layers[position] = replace(found, size_bytes=max(found.size_bytes, room_bytes))
        files.disk = replace(files.disk, layers=tuple(layers), usable_bytes=layers[-1].size_bytes)

    def grow_command(self, layer: api.Layer, size_bytes: int) -> str:
        return f"{self.name}: grow {layer}"


class MemoryFailover(MemoryPort):
    """One host's part in the election."""

    async def look(self, *, thorough: bool = False) -> api.FailoverStatus:
        if self.name in self.world.silent_hosts:
            return api.FailoverStatus(node=self.name, addresses=(VIRTUAL_ADDRESS,), reason=api.describe_timeout(5))
        election = self.world.vrrp_election
        runs = self.name not in election.stopped_hosts
        return api.FailoverStatus(
            node=self.name,
            state=api.ServiceState.RUNNING if runs else api.ServiceState.STOPPED,
            starts_at_boot=runs,
            addresses=(VIRTUAL_ADDRESS,),
            held_addresses=(VIRTUAL_ADDRESS,) if self.name in election.elect_master_hosts() else (),
            routers=(election.routers[self.name],) if runs else (),
        )

    async def turn(self, verb: api.Verb) -> None:
        election = self.world.vrrp_election
        self.world.command_log.append(f"{self.name}: {self.command(verb)}")
        (election.stopped_hosts.add if verb == "stop" else election.stopped_hosts.discard)(self.name)
        election.elect_master_hosts()

    def command(self, verb: api.Verb) -> str:
        return f"{verb} failover"

    async def list_listeners(self, port: int) -> tuple[str, ...]:
        return self.world.vrrp_election.listeners.get(self.name, ("0.0.0.0",))


class MemoryProbe(MemoryPort):
    """A client of the virtual address."""

    async def look(self) -> api.ProbeReply:
        return await self.look_at(VIRTUAL_ADDRESS)

    async def look_at(self, address: str) -> api.ProbeReply:
        election = self.world.vrrp_election
        hosts = election.elect_master_hosts() if address == VIRTUAL_ADDRESS else [address]
        if not hosts or not self.world.is_up(hosts[0]):
            return api.ProbeReply(
                failure=api.ProbeFailure.UNREACHED,
                reason=api.Reason("connection refused", api.ReasonCode.CONNECTION_REFUSED),
            )
        return election.replies.get((hosts[0], address), api.ProbeReply(status=200, latency_ms=1.0))

    def get_port(self) -> int:
        return 443


class MemoryShell:
    """A host on which every command succeeds without effect."""

    async def run(self, argv: Sequence[str], *, timeout_s: float = 10.0, stdin: bytes = b"") -> api.Completed:
        return api.Completed(status=0, stdout="", stderr="")

    async def open_unix(self, path: str) -> tuple[StreamReader, StreamWriter]:
        raise api.ShellError(f"there is no socket {path} in memory")


class MemoryShells(MemoryPort):
    """Provides a simulated shell for every host."""

    def on(self, host: str) -> api.Shell:
        return MemoryShell()


class MemoryHostFacts(MemoryPort):
    """Reports CPUs, memory, load, logs and clues of simulated hosts."""

    def __init__(self, settings: MemoryPort.Settings, context: api.Context) -> None:
        super().__init__(settings, context)
        self._hosts = context.hosts

    async def look(self, node: str, shell: api.Shell) -> api.HostView:
        if node in self.world.silent_hosts:
            return api.HostView(node=node, health=api.Health.UNKNOWN, reason=api.describe_timeout(5))
        return api.HostView(
            node=node,
            health=api.Health.UP,
            cpus=4,
            memory_bytes=8 * GIB,
            memory_used_bytes=2 * GIB,
            disk_bytes=100 * GIB,
            disk_used_bytes=20 * GIB,
            data_disk=self._measure_spare_disk(node),
            load1=0.2,
            boot_id=self.world.boot_ids.get(node, "first"),
            instance_id=self._hosts.get(node, node),
        )

    def _measure_spare_disk(self, node: str) -> api.DataDiskUsage | None:
        """Return the data disk of a spare, or None for any other node: members report their disks themselves."""
        if node not in self.world.spares:
            return None
        disk = self.world.files[node].disk
        free_bytes = disk.usable_bytes - disk.used_bytes
        return api.DataDiskUsage(path=disk.path, used_bytes=disk.used_bytes, free_bytes=free_bytes)

    def make_host_boot(self, node: str) -> MemoryBoot:
        return MemoryBoot(self.world, node)

    async def raw(self, node: str) -> tuple[api.RawDocument, ...]:
        return self.to_raw_documents(await self.look(node, MemoryShell()))

    async def read_logs(self, request: api.LogRequest) -> list[api.LogExcerpt]:
        """Return the one log that each node has. Its last lines also include those of its service."""
        excerpt = self._read_own_log(request)
        if not request.line_count or excerpt.problem:
            return [excerpt]
        services = await LogReader(api.Context(name=self.name)).read_logs(request)
        return [excerpt, *services] if excerpt.entries else services

    def _read_own_log(self, request: api.LogRequest) -> api.LogExcerpt:
        node = request.node
        self.world.log_reads.append(node)
        location = f"/var/log/{node}.log"
        position = request.positions.get(location, "")
        excerpt = api.LogExcerpt(node=node, source="service", location=location, position=position)
        if problem := self.world.log_problems.get(node):
            return replace(excerpt, problem=problem, fix="run `watchkeeper config roles`")
        written = self.world.log_entries.get(node, [])
        now = datetime.now(UTC)
        entries = tuple(
            entry
            for entry in written[int(position or 0) :]
            if (now - entry.at).total_seconds() <= request.period_s and (entry.is_problem or not request.problems_only)
        )
        return replace(excerpt, entries=entries, position=str(len(written)))

    async def read_clues(self, node: str, period_s: float, paths: Sequence[str] = ()) -> list[api.Clue]:
        now = datetime.now(UTC)
        clues = self.world.clues.get(node, [])
        return [clue for clue in clues if clue.at is None or (now - clue.at).total_seconds() <= period_s]
