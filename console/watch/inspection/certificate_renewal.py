"""Finds where the TLS of clients ends, and which certificates a node has on its disk and in use.

The first probe with TLS stands for the clients.

1. TLS ends on the load balancers if their files have a certificate for the port of that probe.
2. If they have none, and a server presents the certificate that the probe gets, it ends on the servers.
3. Otherwise it ends on the load balancers if they have a certificate for another port, as behind NAT.

Files that cannot be read prove nothing, because load balancers and servers often have the same certificate.
"""

from collections.abc import Sequence
from typing import Protocol, runtime_checkable

lazy from cryptography import x509

from console.base.secrets import hide_secrets
from console.base.system.tasks import run_together
from console.base.system.tls import format_fingerprint
from console.base.values.address import split
from console.base.values.reason import ReasonCode, classify
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.inspection import Verification
from console.cluster.snapshot.questions import CertificateTest, Question
from console.ports.capabilities import supports
from console.ports.protocols import JudgesCertificates, OfferedCertificate, ReadsCertificates, Refused
from console.ports.protocols.declaration import UNSUPPORTED_REASON
from console.watch.inspection.configuration_checks import run_test
from console.watch.inspection.site_certificates import DEFECT_FIX, NO_PROBE, group_by_listener, judge_listener
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.instances.service_group import ServiceGroup

PROBE_ADDRESS = ""


@runtime_checkable
class FetchesCertificates(JudgesCertificates, Protocol):
    """A probe that can fetch the certificate at an address. Only the bundled one offers this."""

    async def fetch_certificate(self, address: str, port: int) -> bytes:
        """Return the unverified certificate at this address (empty: its own), or nothing. Never raises."""


class RenewalInspector:
    """Answers the questions about certificates, for the present state of the cluster.

    Creating one, and each method, raises Refused.
    """

    def __init__(self, plugins: PluginInstances, snapshot: Snapshot) -> None:
        ports = (prober.port for prober in plugins.probers)
        probes = [port for port in ports if supports(port, FetchesCertificates) and port.get_certificate_name()]
        if not probes:
            raise Refused(f"{NO_PROBE.detail}; {NO_PROBE.fix}")
        self._probe = probes[0]
        self._plugins = plugins
        self._snapshot = snapshot

    async def inspect_tls_end(self, question: Question) -> str:
        balancers = self._snapshot.managed_balancers
        groups = await run_together(*(self._read_files(balancer.name) for balancer in balancers))
        files = [file for group in groups for file in group]
        if not any(map(self._has_port_of_probe, files)) and await self._is_passed_through():
            return "app"
        if not files:
            fix = ": ask the owner of the load balancer to renew it" if self._snapshot.unmanaged_balancer else ""
            raise Refused(f"no load balancer or server has the certificate that the probe gets{fix}")
        return "balancer"

    async def inspect_files(self, question: Question) -> CertificateTest:
        """Test the certificates in the files of a node.

        Files that their program rejects have failed, and are not unknown.
        """
        try:
            return await self._judge_files(question)
        except Refused as refusal:
            reason = refusal.reason
            if reason.code is not ReasonCode.CONFIGURATION:
                raise
            return CertificateTest(verification=Verification(False, hide_secrets(reason.problem)))

    async def _judge_files(self, question: Question) -> CertificateTest:
        read = self._read_files if question.node in self._plugins.balancers else self._read_server_files
        files = await read(question.node)
        ports = {port for _, port in self._list_addresses(question.node)} or {self._probe.get_port()}
        files = [file for file in files if any(port in ports for _, port in file.listeners)] or files
        judged = [(judge_listener(self._probe, group), group) for group in group_by_listener(files).values()]
        if not judged:
            raise Refused("its configuration names no certificate")
        # Another listener on the same port may be for another site. The plan of the reload judges that.
        suitable = [(result, group) for result, group in judged if result.is_passed is not False]
        result, certificates = (suitable or judged)[0]
        preferred = (file for _, group in suitable for file in group if not file.is_fallback)
        fingerprints = tuple(format_fingerprint(file.chain[0]) for file in preferred)
        paths = tuple(dict.fromkeys(path for file in certificates for path in (file.path, file.key_path) if path))
        return CertificateTest(verification=result, fingerprints=fingerprints, paths=paths)

    async def find_server_defect(self, question: Question) -> Verification | None:
        """Return a failure if clients get this server's certificate and accept it, but not the one in its files."""
        addresses = self._list_addresses(question.node)
        if not any(await run_together(*(self._probe.try_handshake(*each) for each in addresses))):
            return None
        result = (await self._judge_files(question)).verification
        if result.is_passed is not False:
            return None
        if await self.inspect_tls_end(question) != "app":
            return None
        return Verification(False, result.detail, DEFECT_FIX)

    async def inspect_served(self, question: Question) -> CertificateTest:
        for address, port in self._list_addresses(question.node):
            certificate = await self._probe.fetch_certificate(address, port)
            if certificate and (is_accepted := await self._probe.try_handshake(address, port)) is not None:
                result = self._describe_handshake(certificate, is_accepted=is_accepted)
                fingerprints = (format_fingerprint(certificate),)
                return CertificateTest(verification=result, fingerprints=fingerprints)
        raise Refused(f"this console gets no TLS connection to {question.node}")

    def _describe_handshake(self, certificate: bytes, *, is_accepted: bool) -> Verification:
        parsed = x509.load_der_x509_certificate(certificate)
        name = self._probe.get_certificate_name()
        period = f"{parsed.not_valid_before_utc:%Y-%m-%d} to {parsed.not_valid_after_utc:%Y-%m-%d}"
        if is_accepted:
            return Verification(True, f"valid for {name} from {period}")
        return Verification(False, f"clients of {name} reject its names, its chain or its dates ({period})")

    async def _is_passed_through(self) -> bool:
        addresses = (each for server in self._snapshot.app_servers for each in self._list_addresses(server.name))
        site = PROBE_ADDRESS, self._probe.get_port()
        own, *others = await run_together(*(self._probe.fetch_certificate(*each) for each in (site, *addresses)))
        return bool(own) and own in others

    def _list_addresses(self, name: str) -> list[tuple[str, int]]:
        """Return the hosts and ports at which a node offers its certificate.

        A load balancer with the clients may listen only on their address.
        """
        node = self._snapshot.find_node(name)
        if balancer := self._snapshot.find_balancer(name):
            hosts = [node.address] if node else []
            if len(self._snapshot.balancers) == 1 or (balancer.failover and balancer.failover.held_addresses):
                hosts.append(PROBE_ADDRESS)
            return [(host, self._probe.get_port()) for host in hosts]
        server = self._snapshot.find_app_server(name)
        used = (split(entry.address) for entry in server.entries) if server else ()
        return sorted({(node.address if node else host, port or self._probe.get_port()) for host, port in used})

    async def _read_files(self, name: str) -> Sequence[OfferedCertificate]:
        plugin = self._plugins.balancers.get(name)
        if not supports(plugin, ReadsCertificates):
            raise Refused(f"the files of {name} cannot be read: {UNSUPPORTED_REASON}")
        return await plugin.read_certificates([self._probe.get_certificate_name()])

    async def _read_server_files(self, name: str) -> Sequence[OfferedCertificate]:
        """Return the certificates in the files of a server's services.

        A service that cannot be read, such as that of PHP, matters only if no other has a certificate.
        """
        service = self._plugins.get_service(name)
        problems = []
        files: list[OfferedCertificate] = []
        for member in service.members if isinstance(service, ServiceGroup) else [service]:
            if supports(member, ReadsCertificates):
                try:
                    files += await member.read_certificates([self._probe.get_certificate_name()])
                except Refused as refusal:
                    problems.append(str(refusal))
        if not files:
            rejections = (problem for problem in problems if classify(problem).code is ReasonCode.CONFIGURATION)
            nothing = f"no certificate was found for the `service` of {name}"
            raise Refused(next(rejections, "") or "; ".join(problems) or nothing)
        return files

    def _has_port_of_probe(self, file: OfferedCertificate) -> bool:
        return any(port == self._probe.get_port() for _, port in file.listeners)


async def verify_server_certificate(
    plugins: PluginInstances, snapshot: Snapshot, question: Question
) -> Verification | None:
    """Test the certificate in the files of a server, for a plan. Never raises.

    Clients never see the certificate of most servers, so only a proved defect is reported. So is a test without an
    answer, because that must not remove an earlier refusal.
    """

    async def find_defect_of_server() -> Verification | None:
        return await RenewalInspector(plugins, snapshot).find_server_defect(question)

    result = await run_test(find_defect_of_server())
    return result if result and (result.is_passed is False or result.is_unanswered) else None
