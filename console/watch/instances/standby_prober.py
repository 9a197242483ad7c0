"""Sends the probes to the own address of each load balancer, to find one that would fail clients of a virtual address.

Invariant: a load balancer has a fault only if the same test has a better result. What all share has another cause,
such as failing servers, or a probe whose name and certificate belong to a CDN in front of them.

1. It has a fault if it does not listen on a virtual address and port on which a peer listens.
2. It has a fault if its answer, including its certificate, is worse than that of a peer. If no peer answers at its own
   address, the answer at the virtual address is compared instead.
3. It has a fault if it is silent at its own address, while a peer serves the same request at its own, and no other
   probe succeeds there. Any other missing answer proves nothing: it may listen only on the virtual address, a firewall
   may keep this console from all load balancers, or this console may be too busy.
4. A request without a quick answer is repeated, unless that host is known to be silent. Otherwise one slow answer
   would hide a fault, or count as silence.
5. Any other new fault must show in CONFIRMING_ROUNDS rounds in a row.
6. While no peer answers, a standby that fails TLS is compared with its own last success.

Example: lb1 answers under the site's name, and the certificate of lb2 has expired. lb2 has a fault by rule 2. If both
refuse connections to their own addresses and listen on the virtual one, both are not checked by rule 3.
"""

import asyncio
import time
from collections.abc import Callable, Mapping, Sequence
from enum import IntEnum, auto
from ipaddress import ip_address

from console.base.secrets import hide_secrets
from console.base.system.tasks import TaskOwner, run_together
from console.base.values.freshness import get_reason
from console.base.values.immutable import Immutable
from console.base.values.reason import Reason, ReasonCode
from console.base.values.text import join_names
from console.cluster.snapshot.failover import FailoverStatus, StandbyResult
from console.ports.capabilities import supports
from console.ports.protocols import ListsListeners, ProbeReply, ProbesOtherAddress
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.instances.prober import (
    LOCAL_TIMEOUT_REASON,
    RETRIES_ON_TIMEOUT,
    SLOW_REPLY_THRESHOLD_S,
    Prober,
    is_conclusive_failure,
    is_timeout,
)

CONFIRMING_ROUNDS = 3


class _Quality(IntEnum):
    """The quality of an answer; higher is better."""

    MISSING = auto()
    UNTRUSTED = auto()
    """TLS fails, so clients would fail here also after the servers have recovered."""
    WRONG = auto()
    REFUSED = auto()
    """A refusal such as 401, which may be normal."""
    GOOD = auto()


class _Sample(Immutable):
    """What one probe has found on one host."""

    host: FailoverStatus
    reply: ProbeReply
    port: int | None = None
    listeners: tuple[str, ...] | None = None
    """The addresses on which it listens at that port; None if they are unknown."""

    def listens_on(self, address: str) -> bool:
        wildcard = "::" if ip_address(address).version == 6 else "0.0.0.0"
        return bool({address, wildcard} & set(self.listeners or ()))

    @property
    def is_bound_to_virtual_address(self) -> bool:
        """Whether it listens on a virtual address itself. Another program may then answer at its own address."""
        return bool(set(self.host.addresses) & set(self.listeners or ()))


class StandbyProber:
    """Probes each load balancer at its own address.

    It tests the holders too, because they are the peers, and the standbys after the next move.
    """

    def __init__(
        self,
        plugins: PluginInstances,
        address_by_node: Mapping[str, str],
        count_reply: Callable[[str, ProbeReply], None],
        explains_timeout: Callable[[float], bool],
    ) -> None:
        """Prepare the tests.

        `count_reply` gets each reply with its load balancer, so that it is not counted as a client's.
        """
        self._failover_plugins = plugins.failover_plugins
        self._address_by_node = address_by_node
        self._count_reply = count_reply
        self._explains_timeout = explains_timeout
        self._last_successes: dict[tuple[Prober, str], ProbeReply] = {}
        self._site_probers = [p for p in plugins.probers if not p.balancer and supports(p.port, ProbesOtherAddress)]
        self._own_probers = {p.balancer: p for p in plugins.probers if p.balancer in plugins.failover_plugins}
        self.faulty_nodes: set[str] = set()
        self._silent_nodes: set[str] = set()

    @property
    def has_work(self) -> bool:
        return len(self._failover_plugins) > 1 and bool(self._site_probers or self._own_probers)

    async def probe(self, hosts: Sequence[FailoverStatus]) -> list[StandbyResult]:
        """One result for each host. Of several rounds, the first in which it has no new fault counts."""
        results: dict[str, StandbyResult] = {}
        suspects = {host.node for host in hosts}
        for _ in range(CONFIRMING_ROUNDS):
            if suspects:
                results |= {result.node: result for result in await self._run_round(hosts) if result.node in suspects}
                suspects = {node for node in suspects if results[node].fault and not results[node].is_silent}
                suspects -= self.faulty_nodes
        self.faulty_nodes = {node for node, result in results.items() if result.fault}
        self._silent_nodes = {node for node, result in results.items() if result.is_silent}
        return list(results.values())

    async def _run_round(self, hosts: Sequence[FailoverStatus]) -> list[StandbyResult]:
        start_s = time.monotonic()
        groups = await run_together(
            *(self._run_site_probe(prober, hosts) for prober in self._site_probers), self._run_own_probes(hosts)
        )
        results = [result for group in groups for result in group]
        return [self._doubt_new_silence(_choose_result(host.node, results), start_s) for host in hosts]

    def _doubt_new_silence(self, result: StandbyResult, start_s: float) -> StandbyResult:
        """The result, or no result if a busy console can explain the new silence (rule 3)."""
        if result.is_silent and result.node not in self._silent_nodes and self._explains_timeout(start_s):
            return StandbyResult(node=result.node, reason=LOCAL_TIMEOUT_REASON)
        return result

    async def _run_site_probe(self, prober: Prober, hosts: Sequence[FailoverStatus]) -> list[StandbyResult]:
        samples = await run_together(*(self._take_sample(prober, host) for host in hosts))
        results = []
        for sample in samples:
            peers = _list_peers(sample, samples)
            references = [
                peer.reply
                for peer in peers
                if peer.is_bound_to_virtual_address or not sample.is_bound_to_virtual_address
            ]
            is_doubtful = _rate(sample.reply) in (_Quality.UNTRUSTED, _Quality.WRONG, _Quality.REFUSED)
            are_peers_silent = all(_rate(reply) is _Quality.MISSING for reply in references)
            if is_doubtful and are_peers_silent and not sample.is_bound_to_virtual_address:
                held = ((peer.host.node, address) for peer in peers for address in peer.host.held_addresses)
                references = [await self._send(node, prober, address) for node, address in held]
            results.append(_judge(sample, peers, self._add_own_past(prober, sample, references)))
        return results

    def _add_own_past(self, prober: Prober, sample: _Sample, references: list[ProbeReply]) -> list[ProbeReply]:
        """The replies to compare with: the standby's own last success, if it fails TLS and no peer answers (rule 6)."""
        if sample.is_bound_to_virtual_address:
            return references
        key = prober, sample.host.node
        if _rate(sample.reply) is _Quality.GOOD:
            self._last_successes[key] = sample.reply
        is_untrusted_standby = _rate(sample.reply) is _Quality.UNTRUSTED and not sample.host.held_addresses
        are_peers_silent = all(_rate(reply) is _Quality.MISSING for reply in references)
        if is_untrusted_standby and are_peers_silent and key in self._last_successes:
            return [self._last_successes[key]]
        return references

    async def _run_own_probes(self, hosts: Sequence[FailoverStatus]) -> list[StandbyResult]:
        """Send the probes that the cluster file gives to single load balancers, and compare their replies."""
        hosts = [host for host in hosts if host.node in self._own_probers]
        replies = await run_together(*(self._send(h.node, self._own_probers[h.node]) for h in hosts))
        samples = [_Sample(host, reply) for host, reply in zip(hosts, replies, strict=True)]
        return [_judge(sample, (), [peer.reply for peer in _list_peers(sample, samples)]) for sample in samples]

    async def _take_sample(self, prober: Prober, host: FailoverStatus) -> _Sample:
        request = self._send(host.node, prober, self._address_by_node[host.node])
        plugin = self._failover_plugins[host.node]
        if not (supports(plugin, ListsListeners) and supports(prober.port, ProbesOtherAddress)):
            return _Sample(host, await request)
        port = prober.port.get_port()
        reply, listeners = await run_together(request, plugin.list_listeners(port))
        return _Sample(host, reply, port, listeners)

    async def _send(self, node: str, prober: Prober, address: str = "") -> ProbeReply:
        """Send a request, and repeat it if no answer comes quickly (rule 4).

        The requests overlap, because a plan waits for the result.
        """
        if node in self._silent_nodes:
            return await self._send_once(node, prober, address)
        async with TaskOwner() as tasks:
            first = tasks.start(f"testing {node}", self._send_once(node, prober, address))
            await asyncio.wait([first], timeout=SLOW_REPLY_THRESHOLD_S)
            if first.done() and not is_timeout(first.result()):
                return first.result()
            retries = (self._send_once(node, prober, address) for _ in range(RETRIES_ON_TIMEOUT))
            return min(await run_together(first, *retries), key=is_timeout)

    async def _send_once(self, node: str, prober: Prober, address: str) -> ProbeReply:
        """Send one request to an address, or without one to that of the probe."""
        reply = await (prober.send_to(address) if address else prober.port.look())
        self._count_reply(node, reply)
        return reply


def _list_peers(sample: _Sample, samples: Sequence[_Sample]) -> list[_Sample]:
    return [peer for peer in samples if peer is not sample and set(peer.host.addresses) & set(sample.host.addresses)]


def _judge(sample: _Sample, peers: Sequence[_Sample], references: Sequence[ProbeReply]) -> StandbyResult:
    """The result of one standby, compared with its peers (rules 1 to 3)."""
    node = sample.host.node
    served = {address for peer in peers for address in peer.host.addresses if peer.listens_on(address)}
    closed = [address for address in sample.host.addresses if address in served and not sample.listens_on(address)]
    if closed and sample.listeners is not None:
        return StandbyResult(node=node, fault=Reason(f"nothing listens on port {sample.port} of {join_names(closed)}"))
    quality = _rate(sample.reply)
    reason = get_reason(sample.reply).convert_words(hide_secrets)
    if quality is not _Quality.MISSING and any(_rate(reply) > quality for reply in references):
        return StandbyResult(node=node, fault=reason)
    if quality > _Quality.WRONG:
        return StandbyResult(node=node)
    if sample.is_bound_to_virtual_address:
        return StandbyResult(
            node=node, reason=Reason(f"it listens on port {sample.port}, but only on the virtual address")
        )
    if is_timeout(sample.reply) and any(_rate(reply) > _Quality.WRONG for reply in references):
        return StandbyResult(node=node, fault=reason, is_silent=True)
    if quality is _Quality.MISSING:
        return StandbyResult(node=node, reason=Reason(f"this console cannot reach its own address ({reason})"))
    return StandbyResult(node=node, reason=Reason(f"it fails ({reason}), but no other load balancer does better"))


def _rate(reply: ProbeReply) -> _Quality:
    if is_conclusive_failure(reply):
        return _Quality.UNTRUSTED if reply.reason.code is ReasonCode.TLS else _Quality.WRONG
    if reply.failure:
        return _Quality.MISSING
    return _Quality.REFUSED if reply.is_inconclusive else _Quality.GOOD


def _choose_result(node: str, results: Sequence[StandbyResult]) -> StandbyResult:
    """Return the result that counts for a node.

    A wrong answer to any probe counts; otherwise a success, because not every probe leads to every load balancer.
    """

    def rank(result: StandbyResult) -> tuple[bool, ...]:
        return bool(result.fault) and not result.is_silent, result.has_passed, result.is_silent

    own = (result for result in results if result.node == node)
    return max(own, key=rank, default=StandbyResult(node=node, reason=Reason("the cluster file has no probe for it")))
