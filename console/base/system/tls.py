"""How the certificate of a server is verified, and whether a port uses TLS."""

import hashlib
import re
import ssl
from pathlib import Path

from console.base.system.proxy_protocol import ProxyProtocol, open_proxied_connection
from console.base.system.resolver import OpensSockets

APPLICATION_PROTOCOLS = ["http/1.1", "\r\n\r\n"]
"""The protocols that the handshake offers (ALPN).

The empty line makes an HTTP server without TLS reject the handshake at once, and not wait for more headers.
"""
TLS_ALERT_PATTERN = "^(TLSV1|SSLV3)"
"""OpenSSL's names for the alerts of the other side, such as TLSV1_UNRECOGNIZED_NAME."""


def make_client_context(ca_file: Path | str = "", ca_text: str = "") -> ssl.SSLContext:
    """Return a TLS context that verifies chain and name as curl does. Raises OSError.

    It trusts the given authorities, or else those of this system.
    """
    context = ssl.create_default_context(cafile=ca_file or None, cadata=ca_text or None)
    # By default, Python rejects the authority that `openssl req -x509` makes, because it has no key usage.
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    return context


def format_fingerprint(certificate: bytes) -> str:
    """The fingerprint of a certificate in DER format, as `openssl x509 -fingerprint -sha256` prints it."""
    return hashlib.sha256(certificate).digest().hex(":").upper()


async def fetch_certificate(
    host: str, port: int, name: str, tunnel: OpensSockets | None, proxy_protocol: ProxyProtocol = ""
) -> bytes | None:
    """Return the certificate that a server presents for this name, without verifying it.

    The result is empty if the server rejects the handshake, and None if the port does not use TLS. Raises OSError if
    there is no connection.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.set_alpn_protocols(APPLICATION_PROTOCOLS)
    try:
        _, writer = await open_proxied_connection(
            host, port, proxy_protocol, tunnel=tunnel, ssl=context, server_hostname=name
        )
    except ssl.SSLError as error:
        return b"" if re.search(TLS_ALERT_PATTERN, error.reason or "") else None
    except ConnectionResetError:
        return None
    certificate: bytes = writer.get_extra_info("ssl_object").getpeercert(binary_form=True)
    writer.transport.abort()
    return certificate
