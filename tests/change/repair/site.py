"""An open console on the simulated cluster, with clients, and with faults that outlast or end with a restart."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path

from console.api import Admin, Clue, ClueKind, Health, LogEntry, ProbeFailure, ProbeReply
from console.base.system.tasks import TaskOwner, list_recent_failures
from console.base.values.reason import Reason, ReasonCode
from console.cluster.verdict.verdict import Condition, assess_cluster
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.session import Session
from tests.memory import World, cluster_file, world
from tests.memory.election import VIRTUAL_ADDRESS

SERVERS = ("app1", "app2", "app3")
CACHE_ERROR = "file_put_contents(/var/www/var/cache/prod/permissions.meta): Failed to open stream: Permission denied"


@dataclass
class Site:
    name: str
    failures: dict[str, int] = field(default_factory=dict)
    """How many of ten requests each server fails."""
    ends_with_restart: bool = False
    corrections: dict[str, Callable[[], object]] = field(default_factory=dict)
    """What a person can do on each host."""
    do_clients_succeed: bool = True

    @property
    def world(self) -> World:
        return world(self.name)

    @property
    def file_text(self) -> str:
        probe = f'[[probes]]\nname = "site"\nplugin = "memory"\nworld = "{self.name}"\n'
        return cluster_file(self.name, failover=True) + probe

    @asynccontextmanager
    async def open_console(self, folder: Path) -> AsyncIterator[Session]:
        file = ClusterFile.decode(self.file_text, Path("shop.toml"), PluginLoader((find_bundled_dir("plugins"),)))
        async with TaskOwner() as tasks, Session.open(file, folder, record=True) as session:
            tasks.repeat("sending requests", self._send_requests, 0.5)
            await session.refresh()
            await asyncio.sleep(8)
            yield session
        assert "planning the next step" not in list_recent_failures()

    def is_healthy(self, session: Session) -> bool:
        return self.do_clients_succeed and assess_cluster(session.snapshot).condition is Condition.HEALTHY

    async def work_on(self, host: str) -> None:
        self.corrections.pop(host, lambda: None)()

    def stop(self, *names: str) -> None:
        for name in names:
            self.world.stopped_nodes.add(name)
            self.world.kill(name)

    def cut_power(self, *names: str) -> None:
        for name in names:
            self.world.silent_hosts.add(name)
            self.world.pause(name)
            self.world.vrrp_election.stopped_hosts.add(name)
            self.corrections[name] = lambda name=name: self._restore_power(name)

    def _restore_power(self, name: str) -> None:
        self.world.silent_hosts.discard(name)
        self.world.vrrp_election.stopped_hosts.discard(name)
        self.world.revive(name)

    def break_servers(self, *names: str, failures: int = 10, ends_with_restart: bool = False) -> None:
        self.ends_with_restart = ends_with_restart
        if ends_with_restart:
            self.deploy(*names)
        self.failures |= dict.fromkeys(names, failures)
        self.corrections |= {name: lambda name=name: self.failures.pop(name, None) for name in names}

    def deploy(self, *names: str) -> None:
        for name in names:
            clue = Clue(
                kind=ClueKind.CHANGE,
                source="file",
                subject="index.php",
                text="index.php was changed",
                at=datetime.now(UTC),
                change="files",
            )
            self.world.clues[name] = [clue]

    def break_configuration(self, *names: str) -> None:
        errors = self.world.config_error_by_node
        errors |= dict.fromkeys(names, "the folder /run/mongodb does not exist")
        self.corrections |= {name: lambda name=name: errors.pop(name) for name in names}
        self.stop(*names)

    def break_certificate(self, name: str) -> None:
        replies = self.world.vrrp_election.replies
        reason = Reason("TLS: unable to get local issuer certificate", ReasonCode.TLS)
        reply = ProbeReply(failure=ProbeFailure.UNREACHED, reason=reason)
        replies |= {(name, name): reply, (name, VIRTUAL_ADDRESS): reply}
        self.corrections[name] = replies.clear

    def ban(self, name: str) -> None:
        balancer = self.world.balancers[name]
        replies = self.world.vrrp_election.replies
        reply = ProbeReply(failure=ProbeFailure.ERROR, reason="HTTP 503", status=503)
        replies |= {(name, name): reply, (name, VIRTUAL_ADDRESS): reply}
        balancer.pool_member_overrides |= {entry: {"check": Health.DOWN} for entry in balancer.admin_states}
        self.corrections["app3"] = lambda: (replies.clear(), balancer.pool_member_overrides.clear())

    def take_servers_out(self, balancer: str) -> None:
        states = self.world.balancers[balancer].admin_states
        states |= dict.fromkeys(states, Admin.MAINT)

    def lose_address_to_stranger(self) -> None:
        replies = self.world.vrrp_election.replies
        reason = Reason("connection refused", ReasonCode.CONNECTION_REFUSED)
        reply = ProbeReply(failure=ProbeFailure.UNREACHED, reason=reason)
        replies |= {(name, VIRTUAL_ADDRESS): reply for name in ("lb1", "lb2")}
        self.corrections["lb2"] = replies.clear

    def cause_two_faults(self) -> None:
        self.world.damaged_members.add("db3")
        self.stop("db3")
        self.break_servers("app2")

    async def _send_requests(self) -> None:
        cluster = self.world
        for name in SERVERS if self.ends_with_restart else ():
            if f"{name}: systemctl start {name}" in cluster.command_log:
                self.failures.pop(name, None)
        holder = next(iter(cluster.vrrp_election.elect_master_hosts()), "")
        is_reached = holder and cluster.is_up(holder) and (holder, VIRTUAL_ADDRESS) not in cluster.vrrp_election.replies
        states = cluster.balancers[holder].admin_states if holder else {}
        ready = (name for name in SERVERS if states.get(("app", name)) is Admin.READY)
        servers = [name for name in ready if is_reached and cluster.is_up(name)]
        for name in servers:
            cluster.add_requests(name, 10, self.failures.get(name, 0))
            if name in self.failures:
                entry = LogEntry(at=datetime.now(UTC), level="error", source="PHP", message=CACHE_ERROR)
                cluster.log_entries.setdefault(name, []).append(entry)
        self.do_clients_succeed = bool(servers and cluster.primary) and self.failures.keys().isdisjoint(servers)
