"""The way of a request: virtual address, load balancer and server."""

import asyncio
import ssl
from collections.abc import Sequence
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from console import api
from tests.live.sites.certificates import Authority
from tests.memory.balancer import MemoryBalancer
from tests.memory.election import VIRTUAL_ADDRESS
from tests.memory.nodes import MemoryFailover, MemoryProbe
from tests.memory.views import make_line_variants
from tests.memory.world import DISABLED_MARK, SERVER_OPTIONS, parse_weight
from tests.plugins.support.site_certificates import offer, split_pem
from tests.simulation.ports import link
from tests.simulation.ports.link import SimulatedPort, send_to_host, send_to_program
from tests.simulation.world import balancers
from tests.simulation.world.balancers import Counters, Entry, Key, Line

SITE_NAME = "vault.corp.test"
SERVER_PORT = 8080
LINE_TEMPLATE = f"server {{server}} {{address}} {SERVER_OPTIONS} weight {{weight}}"
FAILED_CHECK_BY_ANSWER = {"answer": "L7STS/503 in 3 ms", "refusal": "L4CON in 0 ms", "silence": "L4TOUT in 2001 ms"}


@cache
def issue_certificate(number: int) -> bytes:
    with TemporaryDirectory() as folder:
        return ssl.PEM_cert_to_DER_cert(split_pem(Authority(Path(folder)).server("site", SITE_NAME).read_text())[1])


class Health(SimulatedPort):
    async def look(self, server: str, address: str, port: int | None) -> api.HealthView:
        node = self.truth.nodes[server]
        health, problem = await link.connect(node)
        if problem:
            return api.HealthView(server=server, health=health, reason=problem)
        if not self.truth.is_healthy(node):
            return api.HealthView(server=server, health=api.Health.DOWN, reason="HTTP 503")
        return api.HealthView(server=server, health=health, latency_ms=3.0)


class Probe(SimulatedPort, MemoryProbe):
    def get_certificate_name(self) -> str:
        return SITE_NAME

    def find_chain_defect(self, chain: Sequence[bytes]) -> str:
        return ""

    async def try_handshake(self, address: str, port: int) -> bool | None:
        return True if await self.fetch_certificate(address, port) else None

    async def fetch_certificate(self, address: str, port: int) -> bytes:
        for balancer in self.truth.balancers.values():
            node = balancer.node
            if node.address == address and node.answer_to_console == "answer" and self.truth.accepts_clients(balancer):
                return issue_certificate(node.process.loaded_certificate_number)
        return b""

    async def send_counted_request(self) -> api.ProbeReply:
        return await self.look_at(VIRTUAL_ADDRESS, is_logged=True)

    async def send_series(self, count: int) -> None:
        await api.run_together(*(self.send_counted_request() for _ in range(count)))

    async def look_at(self, address: str, *, is_logged: bool = False) -> api.ProbeReply:
        """A firewall in front of a host does not cover the address that clients use."""
        balancer = self.truth.front
        answer = balancer.node.process.answer if balancer else "silence"
        if address != VIRTUAL_ADDRESS:
            balancer = next(each for each in self.truth.balancers.values() if each.node.address == address)
            answer = balancer.node.answer_to_console
        if answer == "refusal":
            return api.ProbeReply(failure=api.ProbeFailure.UNREACHED, reason=link.REFUSAL)
        if answer == "answer" and not self.truth.accepts_clients(balancer):
            reason = api.Reason("TLS: SSLV3_ALERT_HANDSHAKE_FAILURE", api.ReasonCode.TLS)
            return api.ProbeReply(failure=api.ProbeFailure.UNREACHED, reason=reason)
        status = 504
        if answer != "silence":
            status = self.truth.send_request(balancer, "app", is_test=True, is_logged=is_logged)
        if status == 504:
            await asyncio.sleep(link.TIMEOUT_S)
            return api.ProbeReply(failure=api.ProbeFailure.UNREACHED, reason=link.SILENCE)
        if status != 200:
            return api.ProbeReply(
                failure=api.ProbeFailure.ERROR, reason=f"HTTP {status}", status=status, latency_ms=3.0
            )
        return api.ProbeReply(status=status, latency_ms=3.0)


class Failover(SimulatedPort, MemoryFailover):
    async def look(self, *, thorough: bool = False) -> api.FailoverStatus:
        addresses = (VIRTUAL_ADDRESS,)
        if not await link.reach_host(self.node):
            return api.FailoverStatus(node=self.name, addresses=addresses, reason=link.SILENCE)
        balancer = self.truth.balancers[self.name]
        router = api.VirtualRouter(
            name="front",
            addresses=addresses,
            router_id=51,
            priority=balancer.priority,
            can_become_master=balancer.is_eligible,
            preempts=self.truth.site.preempts,
            check_weights=(0,),
        )
        return api.FailoverStatus(
            node=self.name,
            state=api.ServiceState.RUNNING if balancer.runs_failover else api.ServiceState.STOPPED,
            starts_at_boot=balancer.runs_failover,
            addresses=addresses,
            held_addresses=addresses if self.truth.front is balancer else (),
            routers=(router,) if balancer.runs_failover else (),
        )

    async def turn(self, verb: api.Verb) -> None:
        async with send_to_host(self.node):
            self.truth.balancers[self.name].runs_failover = verb == "start"


class Balancer(SimulatedPort, MemoryBalancer):
    async def read_certificates(self, names: Sequence[str]) -> list[api.OfferedCertificate]:
        """Only a site with a probe has TLS."""
        if SITE_NAME not in names:
            return []
        if not await link.reach_host(self.node):
            raise api.Refused(link.SILENCE)
        return [offer(SITE_NAME, issue_certificate(self.node.process.certificate_number))]

    async def look(self) -> api.BalancerView:
        health, problem = await link.connect(self.node)
        backends = self.truth.backends
        if problem:
            can_read_file = health is api.Health.DOWN and self.node.machine.is_on
            pools = tuple(map(self._present_backend, backends if can_read_file else ()))
            return api.BalancerView(balancer=self.name, health=health, reason=problem, pools=pools)
        counters = self._balancer.counters_by_backend
        routes = tuple(api.BalancerRoute(name=name, **_present(counters.get(name, Counters()))) for name in backends)
        return api.BalancerView(
            balancer=self.name,
            health=health,
            process_id=self.node.process.id,
            uptime_s=int(self.node.process.uptime_s),
            writable=True,
            backends=backends,
            pools=tuple(map(self._present_backend, backends)),
            servers=tuple(self._present_entry(key, entry) for key, entry in self._balancer.entries.items()),
            facts=api.BalancerFacts(backends=routes),
        )

    async def check_configuration(self) -> None:
        await link.require_host(self.node)
        if self.node.process.has_broken_file:
            raise api.Refused("syntax error in line 7")

    def admin_command(self, backend: str, server: str, admin: api.Admin) -> str:
        return f"set server {backend}/{server} state {admin}"

    async def set_admin(self, backend: str, server: str, admin: api.Admin) -> None:
        async with send_to_program(self.node):
            self._require_entry(backend, server).admin = admin.value

    async def set_weight(self, backend: str, server: str, weight: int) -> None:
        async with send_to_program(self.node):
            self._require_entry(backend, server).weight = weight

    async def end_sessions(self, backend: str, server: str) -> None:
        async with send_to_program(self.node):
            self._require_entry(backend, server).idle_s = 60.0

    async def enable_check(self, backend: str, server: str) -> None:
        async with send_to_program(self.node):
            self._require_entry(backend, server).is_checked = True

    async def add_server(self, backend: str, server: str, *, address: str, weight: int, options: str) -> None:
        async with send_to_program(self.node):
            if (backend, server) in self._balancer.entries:
                raise api.Refused("Already exists a server with the same name in backend.")
            self._balancer.entries[backend, server] = Entry(self.truth.nodes[server], weight, "maint", is_checked=False)

    async def delete_server(self, backend: str, server: str) -> None:
        async with send_to_program(self.node):
            if (entry := self._balancer.entries.get((backend, server))) and entry.admin != "maint":
                raise api.Refused("Only servers in maintenance mode can be deleted.")
            self._balancer.entries.pop((backend, server), None)

    async def write_lines(self, changes: Sequence[api.LineChange]) -> None:
        async with send_to_host(self.node):
            await self.check_configuration()
            for change in changes:
                key = change.backend, change.server
                if change.after is None:
                    self._balancer.lines.pop(key, None)
                else:
                    self._balancer.lines[key] = Line(parse_weight(change.after), " disabled" in change.after)

    @property
    def _balancer(self) -> balancers.Balancer:
        return self.truth.balancers[self.name]

    def _require_entry(self, backend: str, server: str) -> Entry:
        if entry := self._balancer.entries.get((backend, server)):
            return entry
        raise api.Refused("No such server.")

    def _present_backend(self, backend: str) -> api.Backend:
        lines = {server: line for (name, server), line in self._balancer.lines.items() if name == backend}
        return api.Backend(
            name=backend,
            options=SERVER_OPTIONS,
            line=LINE_TEMPLATE,
            refuses_lines="syntax error in line 7" if self.node.process.has_broken_file else "",
            written=tuple(self._present_line(server, line) for server, line in lines.items()),
            missing=tuple(server for server in lines if (backend, server) not in self._balancer.entries),
        )

    def _present_line(self, server: str, line: Line) -> api.WrittenLine:
        address = f"{self.truth.nodes[server].address}:{SERVER_PORT}"
        text = LINE_TEMPLATE.format(server=server, address=address, weight=line.weight)
        return make_line_variants(server, f"{text} disabled{DISABLED_MARK}" if line.is_disabled else text)

    def _present_entry(self, key: Key, entry: Entry) -> api.PoolMember:
        line = self._balancer.lines.get(key)
        check = api.Health.UP if entry.passes_check else api.Health.DOWN
        is_busy = self.truth.site.requests_per_s > 1 and entry.idle_s < 1
        return api.PoolMember(
            balancer=self.name,
            backend=key[0],
            server=key[1],
            address=f"{entry.node.address}:{SERVER_PORT}",
            admin=api.Admin(entry.admin),
            check=check if entry.is_checked and entry.admin != "maint" else api.Health.UNKNOWN,
            check_says="L7OK/200 in 3 ms" if entry.passes_check else FAILED_CHECK_BY_ANSWER[entry.node.process.answer],
            checked=entry.is_checked,
            check_reads_body=True,
            weight=entry.weight,
            backup=entry.node.name in self._balancer.backup_servers,
            sessions=int(is_busy),
            queue=0,
            dynamic=line is None,
            written_weight=line.weight if line else None,
            options=SERVER_OPTIONS,
            **_present(entry.counters),
        )


def _present(counters: Counters) -> dict[str, Any]:
    answers = api.AnswerCounters(
        breaks=counters.breaks, retries=counters.retries, redirects=counters.redirects, refusals=counters.refusals
    )
    return {"requests": counters.requests, "arrivals": counters.requests, "errors": counters.errors, "answers": answers}
