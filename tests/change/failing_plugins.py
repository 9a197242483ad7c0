"""A cluster in memory with every port, in which all reads of one port can fail, hang or raise."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from console import api
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.session import Session
from plugins._shared.host.service_processes import LIST_CGROUP_SCRIPT
from plugins.linux import LinuxInstallation
from plugins.probe import URLProbe
from tests import memory
from tests.change.action_cases import read_all
from tests.change.memory_session import memory_session
from tests.contract.fake_vendors.host import said
from tests.contract.fake_vendors.systemd import UNIT, Systemd
from tests.memory.lease import MemoryLease
from tests.memory.members import MEMBERS, to_member_address

REASON = "no answer within 1 s"
UNKNOWN = {"health": api.Health.UNKNOWN, "reason": REASON}
MORE_TABLES = """
[roles.member]
data_path = "/var/lib/mongodb"
[application]
key_files = ["/etc/key"]
[[probes]]
url = "http://shop.invalid/"
"""
HOST_METRICS = """4
MemTotal: 8000000 kB
MemAvailable: 6000000 kB
0.42 0.30 0.10 3/312 24153
Filesystem 1024-blocks Used Available Capacity Mounted on
/dev/sda1 1000000 250000 700000 27% /
"""


def refuse(*_: object, **__: object) -> None:
    raise api.Refused(REASON)


def _fail_members(_: object) -> tuple[api.MemberView, ...]:
    addresses = map(to_member_address, MEMBERS)
    return tuple(api.MemberView(address=at, itself=api.Member(name="", address=at, **UNKNOWN)) for at in addresses)


def _make_installation(reader: LinuxInstallation, **key_fields: str) -> api.Installation:
    key = api.ComparedItem(kind=api.ComparedItemKind.KEY_FILE, path="/etc/key", **key_fields)
    return api.Installation(node=reader._commands.node, items=(key,))


Read = tuple[type, str, Callable[..., object]]
"""The class of a plugin, one of its methods, and how the protocol says that this reports a failure."""

READS_BY_PORT: dict[str, list[Read]] = {
    "balancer": [
        (memory.MemoryBalancer, "look", lambda self: api.BalancerView(balancer=self.name, **UNKNOWN)),
        (memory.MemoryBalancer, "check_configuration", refuse),
    ],
    "replica_set": [
        (memory.MemoryReplicaSet, "look", _fail_members),
        (memory.MemoryReplicaSet, "list_old_data", refuse),
        (
            memory.MemoryReplicaSet,
            "look_at_spare",
            lambda _, name: api.SpareView(itself=api.SpareMember(name=name, address="", **UNKNOWN)),
        ),
    ],
    "inspections": [(memory.MemoryReplicaSet, "inspect", refuse)],
    "tests before a stop": [
        (memory.MemoryBalancer, "verify_configuration", refuse),
        (memory.MemoryReplicaSet, "verify_configuration", refuse),
        (memory.MemoryService, "verify_configuration", refuse),
        (memory.MemoryService, "verify_process", refuse),
    ],
    "lease": [(MemoryLease, "look", lambda _: api.LeaseView(**UNKNOWN))],
    "documents": [(MemoryLease, "list_documents", refuse), (MemoryLease, "read_document", refuse)],
    "health": [(memory.MemoryHealth, "look", lambda _, server, *__: api.HealthView(server=server, **UNKNOWN))],
    "facts": [(memory.MemoryHostFacts, "look", lambda _, node, __: api.HostView(node=node, **UNKNOWN))],
    "service": [
        (
            memory.MemoryService,
            "look",
            lambda self: api.ServiceView(node=self.name, state=api.ServiceState.UNKNOWN, reason=REASON),
        ),
        (memory.MemoryService, "require_reload_permission", refuse),
    ],
    "size": [(memory.MemoryNodeResizer, "look", lambda self: api.SizeView(node=self.name, size=None, reason=REASON))],
    "disk": [(memory.MemoryDisk, "read_layers", refuse)],
    "failover": [(memory.MemoryFailover, "look", lambda self, **_: api.FailoverStatus(node=self.name, reason=REASON))],
    "probe": [(URLProbe, "look", lambda _: api.ProbeReply(failure=api.ProbeFailure.UNREACHED, reason=REASON))],
    "application": [(LinuxInstallation, "look", lambda self: _make_installation(self, read_error=REASON))],
}
WAYS = ("fails", "hangs", "raises")


@dataclass
class Site:
    """What the cluster in memory lacks, and the present fault."""

    key_by_server: dict[str, str] = field(default_factory=dict)
    probe_reply: api.ProbeReply = field(default_factory=lambda: api.ProbeReply(latency_ms=3.0))
    disturbed_reads: int = 0
    _fault: tuple[str, str, asyncio.Event] | None = None

    @contextmanager
    def disturb(self, port: str, way: str) -> Iterator[None]:
        """A read that hangs fails at the end of this block."""
        ended = asyncio.Event()
        self._fault = port, way, ended
        self.disturbed_reads = 0
        try:
            yield
        finally:
            self._fault = None
            ended.set()

    def wrap(self, port: str, read: Callable[..., Awaitable[object]], fail: Callable[..., object]) -> Any:
        async def read_or_fail(*arguments: object, **options: object) -> object:
            if self._fault is None or self._fault[0] != port:
                return await read(*arguments, **options)
            _, way, ended = self._fault
            self.disturbed_reads += 1
            if way == "raises":
                raise KeyError("a mistake of the plugin")
            if way == "hangs":
                await ended.wait()
            return fail(*arguments, **options)

        return read_or_fail


@asynccontextmanager
async def open_site(
    state_dir: Path, arrange: Callable[[memory.World, Site], object]
) -> AsyncIterator[tuple[Session, Site]]:
    """A session that has read everything."""
    site = Site()

    async def read_key(reader: LinuxInstallation) -> api.Installation:
        return _make_installation(reader, value=site.key_by_server.get(reader._commands.node, "the key"))

    async def probe(_: URLProbe) -> api.ProbeReply:
        return site.probe_reply

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(LinuxInstallation, "look", read_key)
        patch.setattr(URLProbe, "look", probe)
        for port, reads in READS_BY_PORT.items():
            for plugin, method, fail in reads:
                patch.setattr(plugin, method, site.wrap(port, getattr(plugin, method), fail))
        async with memory_session(state_dir, more=MORE_TABLES, failover=True) as (session, world):
            arrange(world, site)
            await asyncio.sleep(1)
            await read_all(session)
            yield session, site


class Host(Systemd):
    """Also answers for its size, and for a key file that is different on app1."""

    def __init__(self, name: str) -> None:
        super().__init__()
        self._digest = ("b" if name == "app1" else "a") * 64

    async def run(self, argv: Sequence[str], *, timeout_s: float = 10.0, stdin: bytes = b"") -> api.Completed:
        if "sha256sum" in argv:
            return said(f"{self._digest}  {argv[-1]}\n")
        if LIST_CGROUP_SCRIPT in argv:
            return said("4711\n" if self.state == "active" else "")
        if "/proc/loadavg" in argv[-1]:
            return said(HOST_METRICS)
        return await super().run(argv)


def make_file_with_shell(cluster: str, kinds: Sequence[str] = ("service",)) -> ClusterFile:
    text = memory.cluster_file(cluster) + '[application]\nkey_files = ["/etc/key"]\n'
    text = text.replace(f'[facts]\nplugin = "memory"\nworld = "{cluster}"', '[facts]\nplugin = "linux"')
    for kind in kinds:
        text = text.replace(
            f'{kind} = {{ plugin = "memory", world = "{cluster}" }}',
            f'{kind} = {{ plugin = "systemd", unit = "{UNIT}", sudo = false }}',
        )
    return ClusterFile.decode(text, Path("shell.toml"), PluginLoader((find_bundled_dir("plugins"),)))


def _fail_shell(*_: object, **__: object) -> None:
    raise api.ShellError(REASON)


@asynccontextmanager
async def open_site_with_shell(state_dir: Path, cluster: str) -> AsyncIterator[tuple[Session, Site]]:
    """The port `shell` is read only through other plugins: these are the real ones for hosts, services and files."""
    site = Site()
    file = make_file_with_shell(cluster)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(memory.MemoryShells, "on", lambda _, name: Host(name))
        patch.setattr(Host, "run", site.wrap("shell", Host.run, _fail_shell))
        async with Session.open(file, state_dir) as session:
            yield session, site
