"""Finds out how the certificate of a server can be verified: by this system, by an authority, or only by a pin."""

import asyncio
import re
import ssl
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path

from cryptography import x509

from console.base.system.proxy_protocol import ProxyProtocol, open_proxied_connection
from console.base.system.tls import fetch_certificate, format_fingerprint, make_client_context
from console.base.values.immutable import Immutable
from console.cli.common.settings import UsageError
from console.ports.protocols.host import Tunnel

TIMEOUT_S = 10.0
CERTIFICATE_PATTERN = re.compile(r"-----BEGIN CERTIFICATE-----[A-Za-z0-9+/=\s]+-----END CERTIFICATE-----")


def extract_certificates(texts: Iterable[str]) -> str:
    """Each valid certificate once, and nothing else: such a file may also contain a private key."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    valid = []
    for certificate in dict.fromkeys(CERTIFICATE_PATTERN.findall("\n".join(texts))):
        with suppress(ssl.SSLError, TypeError):  # TypeError: white space that is not ASCII
            context.load_verify_locations(cadata=certificate)
            valid.append(f"{certificate}\n")
    return "".join(valid)


def read_ca_file(path: Path) -> str:
    """Return the certificates in the file of `--ca-file`. Raises UsageError."""
    try:
        certificates = extract_certificates([path.read_text("latin-1")])
    except OSError as error:
        raise UsageError(f"--ca-file: cannot read {path}: {error.strerror}") from None
    if not certificates:
        raise UsageError(f"--ca-file: {path} has no certificate in PEM format")
    return certificates


class CertificateResult(Immutable):
    """How to verify the certificate of one server."""

    settings: Mapping[str, str]
    """`host` and `ca_file`, where they are needed."""
    fingerprint: str = ""
    """The fingerprint to pin, if no authority confirms the certificate."""
    problem: str = ""
    """Why no authority confirms it."""


class CertificateTester:
    """Tests how the certificates of servers can be verified. It makes TLS handshakes, and sends no request."""

    def __init__(self, authorities: str, ca_file: str, tunnel: Tunnel | None) -> None:
        self._tunnel = tunnel
        self._contexts = {"": make_client_context()}
        """The TLS context for each value of `ca_file`."""
        if authorities:
            self._contexts[ca_file] = make_client_context(ca_text=authorities)

    async def test(self, address: str, port: int, host: str, proxy: ProxyProtocol = "") -> CertificateResult | None:
        """Return how to verify the certificate at an address, or None if the port has no TLS or does not answer.

        `host` is the name that the configuration has for the server.
        """
        try:
            async with asyncio.timeout(TIMEOUT_S):
                certificate = await fetch_certificate(address, port, host or address, self._tunnel, proxy)
                return await self._find_trust(address, port, host, certificate, proxy) if certificate else None
        except OSError, ValueError:  # ValueError: it is no host name
            return None

    async def _find_trust(
        self, address: str, port: int, host: str, certificate: bytes, proxy: ProxyProtocol
    ) -> CertificateResult:
        names = [host] if host else [address, *_list_names(certificate)[:1]]
        problem = ""
        for name in names:
            for ca_file, context in self._contexts.items():
                rejection = await self._verify(address, port, name, context, proxy)
                if rejection is None:
                    settings = {"host": "" if name == address else name, "ca_file": ca_file}
                    return CertificateResult({key: value for key, value in settings.items() if value})
                problem = rejection
        return CertificateResult({}, format_fingerprint(certificate), problem)

    async def _verify(
        self, address: str, port: int, name: str, context: ssl.SSLContext, proxy: ProxyProtocol
    ) -> str | None:
        """Why the certificate is rejected; None: it is valid. Raises OSError."""
        try:
            _, writer = await open_proxied_connection(
                address, port, proxy, tunnel=self._tunnel, ssl=context, server_hostname=name
            )
        except ssl.SSLCertVerificationError as error:
            return error.verify_message.removesuffix(".") or None
        writer.transport.abort()
        return None


def _list_names(certificate: bytes) -> list[str]:
    """Return the host names of a certificate, without those with a wildcard."""
    try:
        extension = x509.load_der_x509_certificate(certificate).extensions.get_extension_for_class(
            x509.SubjectAlternativeName
        )
    except x509.ExtensionNotFound, x509.DuplicateExtension, x509.InvalidVersion, ValueError:
        return []
    return [name for name in extension.value.get_values_for_type(x509.DNSName) if "*" not in name]
