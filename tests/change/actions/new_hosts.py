"""The cluster in memory, whose spare member and spare server have files, a service, and a start at boot."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from console import api
from console.cluster.snapshot.preparation import Corrections, NeededFile
from console.ports.host_preparation import FileState
from console.session import Session
from console.watch.instances.plugin_instances import PluginFactory
from tests.change.memory_session import open_cluster_file
from tests.memory import WORLDS_BY_NAME, World, cluster_file
from tests.memory.nodes import MemoryService, MemoryShells
from tests.memory.replica_set import MemoryReplicaSet

CLUSTER = "prepared"
KEY = b"the-key-of-the-peers"
KEY_PATH = "/etc/key"
CONFIG_PATH = "/etc/db.conf"
SERVERS = ("app1", "app2", "app3", "app4")
ORIGINAL_FILES = {
    **{(name, KEY_PATH): KEY for name in ("db1", *SERVERS)},
    ("app4", KEY_PATH): b"its own key",
    ("db4", CONFIG_PATH): b"alone\n",
}


@dataclass
class NewHosts:
    """It stands for the hosts, so it outlasts a session. Tests may change all fields."""

    world: World = field(default_factory=World)
    files: dict[tuple[str, str], bytes] = field(default_factory=ORIGINAL_FILES.copy)
    """By host and path."""
    disabled: set[str] = field(default_factory=lambda: {"db4", "app4"})
    config_line: str = "joined"
    hosts_without_rights: set[str] = field(default_factory=set)
    public_hosts: set[str] = field(default_factory=set)
    installed_version: str = ""
    manual: tuple[api.Instruction, ...] = ()

    def install(self, monkeypatch: pytest.MonkeyPatch) -> None:
        look = MemoryService.look

        async def look_with_boot(service: MemoryService) -> api.ServiceView:
            problem = f"{service.name}.service is not enabled" if service.name in self.disabled else ""
            return replace(await look(service), boot_problem=problem, boot_fix=problem and "run `enable it`")

        patch = partial(monkeypatch.setattr, raising=False)
        readers = {name: SimpleNamespace(look=partial(self._read_installation, name)) for name in SERVERS}
        patch(PluginFactory, "make_installation_readers", lambda *_: readers)
        patch(MemoryShells, "open_files", lambda _, host: _Files(self, host))
        patch(MemoryReplicaSet, "compare_new_member", self._compare)
        patch(MemoryService, "look", look_with_boot)
        patch(MemoryService, "unit", property(lambda service: f"{service.name}.service"))
        patch(MemoryService, "is_disabled_at_boot", lambda service: self._is_disabled(service.name))
        patch(MemoryService, "set_start_at_boot", lambda service, is_enabled: self._enable(service.name, is_enabled))
        patch(MemoryService, "start_at_boot_command", lambda _, is_enabled: "enable" if is_enabled else "disable")

    @asynccontextmanager
    async def open_session(self, folder: Path) -> AsyncIterator[Session]:
        WORLDS_BY_NAME[CLUSTER] = self.world
        folder.mkdir(parents=True, exist_ok=True)  # noqa: ASYNC240 - a temporary folder
        service = f'service = {{ plugin = "memory", world = "{CLUSTER}" }}'
        text = cluster_file(CLUSTER).replace("spare = true", f"spare = true\n{service}")
        async with open_cluster_file(folder, text) as session:
            await session.refresh("db4", "app4")
            yield session

    def require_rights(self, host: str) -> None:
        if host in self.hosts_without_rights:
            raise api.Refused(f"sudo does not let you run every command on {host}")

    async def _compare(self, member: str) -> api.Preparation:
        key = NeededFile(path=KEY_PATH, source="db1", source_path=KEY_PATH, owner="db", mode="400")
        config = NeededFile(path=CONFIG_PATH, lines=(self.config_line,))
        contents = {key: KEY, config: f"{self.config_line}\n".encode()}
        needed = tuple(file for file, content in contents.items() if self.files.get((member, file.path)) != content)
        lines = (api.Instruction("", (f"edit {file.path}",), member, has_correction=True) for file in needed)
        return api.Preparation(
            differences=tuple(f"{file.path} is wrong" for file in needed),
            instructions=(*lines, *self.manual),
            restart_line="restart it",
            installed_version=self.installed_version,
            corrections=Corrections(files=needed),
        )

    async def _read_installation(self, name: str) -> api.Installation:
        label = str(hash(self.files[name, KEY_PATH]))
        key = api.ComparedItem(kind=api.ComparedItemKind.KEY_FILE, path=KEY_PATH, value=label)
        return api.Installation(node=name, items=(key,))

    async def _is_disabled(self, name: str) -> bool:
        self.require_rights(name)
        return name in self.disabled

    async def _enable(self, name: str, is_enabled: bool) -> None:
        self.disabled = self.disabled - {name} if is_enabled else self.disabled | {name}


@dataclass
class _Files:
    hosts: NewHosts
    host: str

    async def describe(self, path: str) -> FileState:
        self.hosts.require_rights(self.host)
        exists = (self.host, path) in self.hosts.files
        is_public = self.host in self.hosts.public_hosts
        return FileState(exists=exists, is_public=is_public, is_copyable=exists, free_backup_number=1)

    async def read(self, path: str) -> bytes:
        return self.hosts.files[self.host, path]

    async def place(self, file: NeededFile, content: bytes) -> None:
        files = self.hosts.files
        files.setdefault((self.host, file.backup_path), files.get((self.host, file.path), b""))
        files[self.host, file.path] = content

    async def restore(self, file: NeededFile) -> None:
        files = self.hosts.files
        if previous := files.get((self.host, file.backup_path)):
            files[self.host, file.path] = previous
        elif previous is not None:
            del files[self.host, file.path]
        files.pop((self.host, file.backup_path), None)
