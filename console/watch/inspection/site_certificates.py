"""Tests the certificates that a load balancer is about to load, with each probe as a client.

A defect refuses the plan, unless it is seen to make nothing worse. It is then a warning:

1. The probe already rejects what this listener offers. That is a repair, or clients get another certificate from a CDN.
   If another listener suits the probe, this one is for another site, and is not reported.
2. The listener does not answer, and the probe rejects what stands in for it: the other load balancers if this one is
   down, and otherwise the address of the probe.
3. The load balancer is down, and nothing answers the probe. Its start must stay possible.
4. The listener does not answer, and may not be the probe's: it has another port, or another listener suits the probe.

A load balancer that keeps the states of its servers in its files is reloaded by each change of a pool. Such a change is
routine, so it gets no warning, and is refused only if the probe accepts what that very listener offers now.

If the key could not be compared, a certificate without a defect is "not checked".

Example: lb1 serves vault.example.org, and its file now has a certificate for wiki.example.org. Its reload is refused.
"""

import asyncio
from collections.abc import Iterator, Sequence
from contextlib import suppress

lazy from cryptography import x509
lazy from cryptography.hazmat.primitives.serialization import load_der_public_key

from console.base.system.tasks import run_together
from console.base.values.address import is_loopback
from console.base.values.immutable import Immutable
from console.base.values.reason import classify
from console.base.values.text import clean
from console.cluster.snapshot import Health, Snapshot
from console.cluster.snapshot.inspection import Verification
from console.ports.capabilities import supports
from console.ports.protocols import JudgesCertificates, OfferedCertificate, ReadsCertificates, Refused
from console.watch.inspection.configuration_checks import UNANSWERED_CODES, run_test
from console.watch.instances.plugin_instances import PluginInstances

ANY_ADDRESSES = ("", "*", "0.0.0.0", "::")
DEFECT_FIX = "correct or restore the certificate first"
LIKELY_DEFECT_FIX = f"{DEFECT_FIX}; if clients get another one from a CDN, load it by hand"
WARNING_FIX = "correct it, unless clients get another certificate, such as that of a CDN"
FALLBACK_FIX = "correct or remove it: clients without the preferred type of key get it"
NO_PROBE = Verification(None, "no probe has an https URL", "add a [[probes]] table with the URL that clients use")
SHORT_TIMEOUT_S = 5.0
"""The time limit for a test that is not reported if it has no result."""


class _Listener(Immutable):
    address: str
    """Where this console can connect to it; empty if only its own host can."""
    port: int | None
    result: Verification


class SiteCertificateCheck:
    """Tests the certificates of one load balancer, in the present state of the cluster."""

    def __init__(
        self, plugins: PluginInstances, snapshot: Snapshot, name: str, *, is_pool_change: bool = False
    ) -> None:
        self._is_pool_change = is_pool_change
        self._plugin = plugins.balancers.get(name)
        probes = (prober.port for prober in plugins.probers if prober.balancer in ("", name))
        self._probes = [p for p in probes if supports(p, JudgesCertificates) and p.get_certificate_name()]
        addresses = {node.name: node.address for node in snapshot.nodes if "balancer" in node.roles}
        self._address = addresses.pop(name, "")
        self._peer_addresses = list(addresses.values())
        own = [balancer for balancer in snapshot.balancers if balancer.name == name]
        self._is_up = any(balancer.health is Health.UP for balancer in own)
        self._reloads_for_pools = any(pool.lasts for balancer in own for pool in balancer.pools)

    async def verify(self) -> Verification | None:
        """The worst result of all probes; None if the node offers no certificate. Never raises."""
        if not supports(self._plugin, ReadsCertificates):
            return None
        if self._is_pool_change:
            return await self._find_proved_defect(self._plugin)
        if not self._probes:
            return NO_PROBE if await _offers_certificate(self._plugin) else None
        return await run_test(self._verify_files(self._plugin))

    async def verify_for_boot(self) -> Verification | None:
        """Test like `verify`, except that a defect which is only a warning before a plan has not passed."""
        result = await self.verify()
        if result and result.is_passed and result.fix:
            return Verification(None, f"it is unknown whether clients get {result.detail}", result.fix)
        return result

    async def _find_proved_defect(self, plugin: ReadsCertificates) -> Verification | None:
        if not (self._probes and self._reloads_for_pools):
            return None
        result = await run_test(self._verify_files(plugin), SHORT_TIMEOUT_S)
        return result if result and result.is_passed is False else None

    async def _verify_files(self, plugin: ReadsCertificates) -> Verification | None:
        try:
            offered = await plugin.read_certificates(sorted({probe.get_certificate_name() for probe in self._probes}))
        except Refused as refusal:
            reason = refusal.reason
            return Verification(None, reason.problem, reason.fix, is_unanswered=reason.code in UNANSWERED_CODES)
        groups = await run_together(*(self._judge(probe, offered) for probe in self._probes))
        return max((result for group in groups for result in group), key=_rank_by_severity, default=None)

    async def _judge(self, probe: JudgesCertificates, offered: Sequence[OfferedCertificate]) -> list[Verification]:
        listeners = list(self._list_listeners(probe, offered))
        listeners = [each for each in listeners if each.port == probe.get_port()] or listeners
        suitable = [each.result for each in listeners if each.result.is_passed is not False]
        defective = (each for each in listeners if each.result.is_passed is False)
        tests = (self._judge_defect(probe, each, has_other=bool(suitable)) for each in defective)
        return [*suitable, *filter(None, await run_together(*tests))]

    def _list_listeners(self, probe: JudgesCertificates, offered: Sequence[OfferedCertificate]) -> Iterator[_Listener]:
        own = [each for each in offered if each.name == probe.get_certificate_name()]
        for (address, port), certificates in group_by_listener(own).items():
            yield _Listener(self._find_reachable_address(address), port, judge_listener(probe, certificates))

    def _find_reachable_address(self, address: str) -> str:
        if address in ANY_ADDRESSES:
            return self._address
        return "" if is_loopback(address) and not is_loopback(self._address) else address

    async def _judge_defect(
        self, probe: JudgesCertificates, listener: _Listener, *, has_other: bool
    ) -> Verification | None:
        is_accepted = None
        if listener.address and listener.port:
            is_accepted = await probe.try_handshake(listener.address, listener.port)
        if is_accepted is False and has_other:
            return None
        is_only_listener = listener.port == probe.get_port() and not has_other
        if (
            is_accepted is None
            and is_only_listener
            and not self._is_pool_change
            and await self._may_have_clients(probe)
        ):
            return Verification(False, listener.result.detail, LIKELY_DEFECT_FIX)
        if is_accepted:
            return Verification(False, listener.result.detail, DEFECT_FIX)
        return Verification(True, listener.result.detail, WARNING_FIX)

    async def _may_have_clients(self, probe: JudgesCertificates) -> bool:
        """Whether clients may depend on the certificate of a listener that does not answer (rules 2 and 3)."""
        addresses = ["", *(() if self._is_up else self._peer_addresses)]
        site, *peers = await run_together(*(probe.try_handshake(address, probe.get_port()) for address in addresses))
        if any(answer is not None for answer in peers):
            return any(peers)
        return self._is_up if site is None else site


async def _offers_certificate(plugin: ReadsCertificates) -> bool:
    """Whether the load balancer's files have a certificate.

    It is False after any error, because a site without a probe for TLS most likely has none.
    """
    with suppress(Exception):
        return bool(await asyncio.wait_for(plugin.read_certificates(["localhost"]), SHORT_TIMEOUT_S))
    return False


def group_by_listener(offered: Sequence[OfferedCertificate]) -> dict[tuple[str, int | None], list[OfferedCertificate]]:
    listeners = dict.fromkeys(listener for each in offered for listener in each.listeners)
    return {listener: [each for each in offered if listener in each.listeners] for listener in listeners}


def judge_listener(probe: JudgesCertificates, certificates: Sequence[OfferedCertificate]) -> Verification:
    """Return the worst result of a listener's certificates. It has several if it has several types of keys."""
    return max((_judge_certificate(probe, each) for each in certificates), key=_rank_by_severity)


def _rank_by_severity(result: Verification) -> tuple[bool, bool, bool]:
    """Return a sort key that is highest for a defect, then for a warning, then for what was not checked."""
    return result.is_passed is False, bool(result.is_passed and result.fix), result.is_passed is None


def _judge_certificate(probe: JudgesCertificates, offered: OfferedCertificate) -> Verification:
    if defect := find_defect(probe, offered):
        return Verification(True, defect, FALLBACK_FIX) if offered.is_fallback else Verification(False, defect)
    end = x509.load_der_x509_certificate(offered.chain[0]).not_valid_after_utc
    validity = f"{clean(offered.path)} is valid for {offered.name} until {end:%Y-%m-%d}"
    if offered.public_key:
        return Verification(True, validity)
    reason = classify(offered.key_problem or "the plugin does not read it")
    return Verification(None, f"the key, because {reason.problem}; {validity}", reason.fix)


def find_defect(probe: JudgesCertificates, offered: OfferedCertificate) -> str:
    if not offered.chain:
        return f"it has no certificate for {offered.name}"
    key = x509.load_der_x509_certificate(offered.chain[0]).public_key()
    if offered.public_key and load_der_public_key(offered.public_key) != key:
        return f"{clean(offered.path)}: the private key belongs to another certificate"
    defect = probe.find_chain_defect(offered.chain)
    return defect and f"{clean(offered.path)}: {defect}"
