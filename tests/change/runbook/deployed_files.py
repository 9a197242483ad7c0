"""The files and applications of the servers in memory, for the example of the guide."""

import hashlib
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from console.api import Health, HealthView, NeededFile, Refused, Verb
from console.change.runbook import Runbook
from console.cluster.snapshot.file_comparison import FileRights
from console.ports.host_preparation import FilePlace, FileState
from console.watch.instances.plugin_instances import PluginFactory
from tests.change.runbook.commands import SimulatedHosts, simulate_hosts
from tests.memory.nodes import MemoryService, MemoryShells

GUIDE = Path(__file__).parents[3] / "docs" / "how-to" / "write-a-runbook.md"
[EXAMPLE] = re.findall(r"```toml\n(.*?)```", GUIDE.read_text("utf-8"), re.DOTALL)
SERVERS = ("app1", "app2", "app3")
OLD = b'{\n  "appId": "shop",\n  "masterKey": "former-master",\n  "maxUploadSize": "20mb"\n}\n'
NEW = OLD.replace(b"20mb", b"50mb").replace(b"former-master", b"second-master")


@dataclass
class DeployedFiles:
    """A server loads its file when its service starts."""

    commands: SimulatedHosts
    files: dict[str, bytes] = field(default_factory=lambda: dict.fromkeys(SERVERS, OLD))
    loaded: dict[str, bytes] = field(default_factory=lambda: dict.fromkeys(SERVERS, OLD))
    backups: dict[tuple[str, int], bytes] = field(default_factory=dict)
    failing: set[tuple[str, bytes]] = field(default_factory=set)
    """The servers whose URL fails with this content."""
    log: list[str] = field(default_factory=list)

    async def request_url(self, url: str, node: str, expectations: Mapping[str, Any]) -> HealthView:
        assert url == f"http://{node}:1337/parse/classes/Order"
        is_failing = (node, self.loaded[node]) in self.failing
        return HealthView(server=node, health=Health.DOWN if is_failing else Health.UP, reason="HTTP 403")


@dataclass
class _HostFiles:
    site: DeployedFiles
    host: str

    async def examine(self, path: str, owner: str) -> FilePlace:
        digest = hashlib.sha256(self.site.files[self.host]).hexdigest()
        return FilePlace(wanted_owner=owner, rights=FileRights("root:parse", "640"), digest=digest)

    async def describe(self, path: str) -> FileState:
        return FileState(exists=True, is_public=False, is_copyable=True, free_backup_number=1)

    async def has_backup(self, file: NeededFile) -> bool:
        return (self.host, file.backup_number) in self.site.backups

    async def read(self, path: str) -> bytes:
        return self.site.files[self.host]

    async def place(self, file: NeededFile, content: bytes) -> None:
        self.site.backups.setdefault((self.host, file.backup_number), self.site.files[self.host])
        self.site.files[self.host] = content
        self.site.log.append(f"copy {self.host}")

    async def restore(self, file: NeededFile) -> None:
        if not await self.has_backup(file):
            raise Refused("no backup")
        self.site.files[self.host] = self.site.backups.pop((self.host, file.backup_number))
        self.site.log.append(f"restore {self.host}")


def simulate_files(monkeypatch: pytest.MonkeyPatch) -> DeployedFiles:
    site = DeployedFiles(simulate_hosts(monkeypatch))
    turn = MemoryService.turn

    async def turn_and_load(service: MemoryService, verb: Verb) -> None:
        await turn(service, verb)
        if verb == "start":
            site.loaded[service.name] = site.files[service.name]
            site.log.append(f"start {service.name}")

    monkeypatch.setattr(MemoryService, "turn", turn_and_load)
    monkeypatch.setattr(MemoryShells, "open_files", lambda _, host: _HostFiles(site, host), raising=False)
    monkeypatch.setattr(PluginFactory, "request_url", site.request_url)
    return site


def write_example(folder: Path, text: str = EXAMPLE) -> Runbook:
    """The runbook, beside a config.json with the content NEW."""
    (folder / "config.json").write_bytes(NEW)
    (folder / "settings.toml").write_text(text, encoding="utf-8")
    return Runbook.read(folder / "settings.toml")
