"""Gives the cluster in memory a version on each server, and a certificate where TLS ends.

What an operator installs is a line in the command log, so every copy of the cluster has it too.
"""

import ssl
from collections.abc import Sequence
from contextlib import AbstractAsyncContextManager
from pathlib import Path
from typing import ClassVar

import pytest
from msgspec.structs import replace

from console import api
from console.base.system.tls import make_client_context
from console.change.runbook.execution import RunbookRun
from console.change.runbook.library import load_runbook
from console.change.runbook.operator import Operator, RunbookEvent, StageTask
from console.session import Session
from plugins._shared.http.chain_check import find_chain_defect
from tests.change.runbook.operator import Says, followed
from tests.change.sharing.colleagues import CLUSTER, NO_CONFIG, open_console
from tests.live.sites.certificates import Authority
from tests.memory import PROVIDES, MemoryBalancer, World, world
from tests.memory.nodes import MemoryProbe, MemoryService
from tests.memory.world import APP_SERVER_NAMES, BALANCERS, MemoryPort
from tests.plugins.support.site_certificates import offer, split_pem

UPDATE = "update-with-downtime"
RENEWAL = "renew-site-certificate"
SITE_NAME = "vault.corp.test"
NODES_BY_ROLE = {"balancer": BALANCERS, "app": APP_SERVER_NAMES}


def install(node: str, edition: str = "new") -> None:
    world(CLUSTER).command_log.append(f"{node}: install {edition}")


def do_manual_work(task: StageTask) -> bool:
    if task.stage.manual and task.target:
        install(task.target, "old" if task.key.startswith("back/") else "new")
    return True


def find_edition(cluster: World, node: str, *, loaded: bool = False) -> str:
    on_disk = in_use = "old"
    for line in cluster.command_log:
        if line.startswith(f"{node}: install "):
            on_disk = line.split()[-1]
        elif line in (f"{node}: systemctl reload {node}", f"{node}: systemctl start {node}"):
            in_use = on_disk
    return in_use if loaded else on_disk


class Application(MemoryPort):
    connection_files = ()

    async def look(self) -> api.Installation:
        edition = find_edition(self.world, self.name)
        if edition == "unreadable":
            return api.Installation(node=self.name, reason="connection refused")
        version = "7.1" if edition == "old" else "7.2"
        items = (
            api.ComparedItem(kind=api.ComparedItemKind.VERSION, path="/var/www/version", value=version),
            api.ComparedItem(kind=api.ComparedItemKind.KEY_FILE, path="/var/www/key", value=str(edition == "rekeyed")),
        )
        return api.Installation(node=self.name, items=items, runs_background_tasks=self.name == "app1")

    def list_paths(self) -> list[str]:
        return []


class Tls:
    """Set by `equip_plugins`."""

    role: ClassVar[str]
    certificates: ClassVar[dict[str, bytes]]
    context: ClassVar[ssl.SSLContext]
    key_problem: ClassVar[str]


class CertificateFiles(MemoryPort):
    async def read_certificates(self, names: Sequence[str]) -> list[api.OfferedCertificate]:
        edition = find_edition(self.world, self.name)
        if edition == "unreadable":
            raise api.Refused("this user cannot read /etc/site.pem")
        if edition == "rejected":
            raise api.Refused(api.Reason("the key does not fit the certificate", api.ReasonCode.CONFIGURATION))
        offered = offer(SITE_NAME, Tls.certificates[edition])
        if Tls.key_problem:
            offered = replace(offered, public_key=b"", key_problem=Tls.key_problem)
        return [offered] if self.name in NODES_BY_ROLE[Tls.role] else []


class TlsBalancer(MemoryBalancer, CertificateFiles):
    pass


class TlsService(MemoryService, CertificateFiles):
    pass


class TlsProbe(MemoryProbe):
    async def look_at(self, address: str) -> api.ProbeReply:
        if not any(api.Admin.READY in self.world.get_admin_states(name) for name in APP_SERVER_NAMES):
            return api.ProbeReply(failure=api.ProbeFailure.ERROR, reason="HTTP 503", status=503)
        return await super().look_at(address)

    def get_certificate_name(self) -> str:
        return SITE_NAME

    def find_chain_defect(self, chain: Sequence[bytes]) -> str:
        return find_chain_defect(Tls.context, SITE_NAME, chain)

    async def fetch_certificate(self, address: str, port: int) -> bytes:
        nodes = NODES_BY_ROLE[Tls.role]
        node = address or nodes[0]
        is_listening = node in nodes and self.world.is_up(node)
        return Tls.certificates[find_edition(self.world, node, loaded=True)] if is_listening else b""

    async def try_handshake(self, address: str, port: int) -> bool | None:
        certificate = await self.fetch_certificate(address, port)
        return not self.find_chain_defect([certificate]) if certificate else None


def equip_plugins(monkeypatch: pytest.MonkeyPatch, folder: Path, tls_role: str = "balancer") -> None:
    authority = Authority(folder)
    Tls.role = tls_role
    Tls.key_problem = ""
    Tls.context = make_client_context(authority.ca_file)
    Tls.certificates = {
        edition: ssl.PEM_cert_to_DER_cert(split_pem(authority.server("site", name).read_text())[1])
        for edition, name in {"old": SITE_NAME, "new": SITE_NAME, "wrong": "wiki.corp.test"}.items()
    }
    plugins = {"application": Application, "balancer": TlsBalancer, "probe": TlsProbe, "service": TlsService}
    for port, plugin in plugins.items():
        monkeypatch.setitem(PROVIDES, port, plugin)


def open_site(folder: Path, user: str = "ann", *, has_probe: bool = True) -> AbstractAsyncContextManager[Session]:
    settings = f'plugin = "memory"\nworld = "{CLUSTER}"\n'
    probe = f'[[probes]]\nname = "site"\n{settings}' if has_probe else ""
    tables = f"{probe}[application]\n{settings}"
    return open_console(folder, user, lambda text: text + tables, failover=True)


async def start_runbook(session: Session, operator: Operator, name: str) -> RunbookRun:
    runbook = load_runbook(name, NO_CONFIG)
    return await RunbookRun.start(session, operator, runbook, runbook.resolve_values({}), "version 7.2")


async def run_until(session: Session, label: str) -> tuple[RunbookRun, list[RunbookEvent]]:
    operator = Says(lambda task: task.label != label and do_manual_work(task))
    return await followed(await start_runbook(session, operator, UPDATE))


async def roll_back(session: Session, run: RunbookRun, operator: Says) -> list[RunbookEvent]:
    resumed = await RunbookRun.resume(session, operator, run.progress.id)
    resumed.roll_back("ann")
    return (await followed(resumed))[1]


def is_asked_for_restore(operator: Says) -> bool:
    return any("restore the application's database" in question for question in operator.asked)


def list_ready_servers() -> list[str]:
    return [name for name in APP_SERVER_NAMES if world(CLUSTER).get_admin_states(name) != {api.Admin.MAINT}]
