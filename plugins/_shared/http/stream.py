"""One HTTP request over a connection of its own: a reused one would hide that a server refuses new clients."""

import ssl
import time
from asyncio import StreamReader, timeout
from collections.abc import Collection, Mapping
from datetime import UTC, datetime

import h11
from msgspec.structs import replace

from console.api import Health, Immutable, Reason, ReasonCode, Tunnel, format_fingerprint
from console.internal_api import ProxyProtocol, open_proxied_connection
from plugins._shared.http.settings import MAX_BODY_BYTES, RequestError, Response

MAX_HEADER_BYTES = 64 * 1024
CHUNK_BYTES = 16 * 1024
ERROR_BODY_TIMEOUT_S = 0.1


class Request(Immutable, kw_only=True):
    """One request; its texts are sent as they are."""

    method: str
    target: str
    headers: Mapping[str, str]
    body: bytes = b""
    count: int = 1
    """How often it is sent on its connection. Above 1 only for HEAD, because the earlier bodies are not read."""

    def encode(self, connection: h11.Connection, *, is_last: bool = True) -> bytes:
        """Return the bytes to send.

        Raises RequestError if a text has a character that HTTP forbids, such as a line break.
        """
        headers = [*self.headers.items(), ("Connection", "close" if is_last else "keep-alive")]
        try:
            head = h11.Request(method=self.method, target=self.target, headers=headers)
        except h11.LocalProtocolError, UnicodeError:
            problem = "the request contains characters that HTTP does not allow"
            raise RequestError(problem, Health.UNKNOWN, sent=False) from None
        return connection.send(head) + self.body


async def send_request(
    request: Request,
    host: str,
    port: int,
    *,
    tls: ssl.SSLContext | None,
    name: str,
    read: bool,
    tunnel: Tunnel | None = None,
    pinned_fingerprints: Collection[str] = (),
    proxy_protocol: ProxyProtocol = "",
) -> Response:
    """Send a request, and return the final answer.

    `name` is the one that the certificate must have. Raises RequestError, OSError or ValueError.
    """
    connection = h11.Connection(h11.CLIENT, MAX_HEADER_BYTES)
    data = request.encode(connection)
    started_s = time.monotonic()
    options = {"ssl": tls, "server_hostname": name, "ssl_shutdown_timeout": 1.0} if tls else {}
    reader, writer = await open_proxied_connection(host, port, proxy_protocol, tunnel=tunnel, **options)
    try:
        if pinned_fingerprints:
            _require_pinned(writer.get_extra_info("ssl_object"), pinned_fingerprints)
        not_after = (writer.get_extra_info("peercert") or {}).get("notAfter")
        expires_at = datetime.fromtimestamp(ssl.cert_time_to_seconds(not_after), UTC) if not_after else None
        for _ in range(request.count - 1):
            earlier = h11.Connection(h11.CLIENT, MAX_HEADER_BYTES)
            writer.write(request.encode(earlier, is_last=False))
            await _read_response(earlier, reader, read=False)
        writer.write(data)
        response = await _read_response(connection, reader, read)
        return replace(response, certificate_expires_at=expires_at, latency_ms=(time.monotonic() - started_s) * 1000)
    except h11.RemoteProtocolError:
        raise RequestError("not an HTTP answer") from None
    finally:
        writer.close()


def _require_pinned(connection: ssl.SSLObject, fingerprints: Collection[str]) -> None:
    fingerprint = format_fingerprint(connection.getpeercert(binary_form=True) or b"")
    if fingerprint not in fingerprints:
        problem = f"TLS: the certificate is not pinned: {fingerprint}"  # first, because a long reason is cut off
        fix = "verify it, then add it to `certificate_sha256`"
        raise RequestError(Reason(problem, ReasonCode.TLS, fix=fix), Health.UNKNOWN, sent=False)


async def _read_response(connection: h11.Connection, reader: StreamReader, read: bool) -> Response:
    """The final answer, after any informational ones. Raises RequestError or h11.RemoteProtocolError."""
    if not (start := await reader.read(CHUNK_BYTES)):
        raise RequestError("empty answer")
    connection.receive_data(start)
    while not isinstance(head := await _read_event(connection, reader), h11.Response):
        pass
    body = b""
    if read:
        body = await _read_body(connection, reader)
    elif head.status_code >= 500:
        body = await _read_error_body(connection, reader)
    return Response(head.status_code, head.reason.decode("latin-1"), _join_headers(head), body, MAX_BODY_BYTES)


def _join_headers(head: h11.Response) -> dict[str, str]:
    """The headers by lower-case name, with the different values of a repeated one joined."""
    values: dict[str, list[str]] = {}
    for name, value in dict.fromkeys(head.headers):
        values.setdefault(name.decode("ascii"), []).append(value.decode("latin-1"))
    return {name: ", ".join(texts) for name, texts in values.items()}


async def _read_error_body(connection: h11.Connection, reader: StreamReader) -> bytes:
    """The body, which may name the cause. The status is known already, so a slow or broken one is no further error."""
    try:
        async with timeout(ERROR_BODY_TIMEOUT_S):
            return await _read_body(connection, reader)
    except OSError, h11.RemoteProtocolError:
        return b""


async def _read_body(connection: h11.Connection, reader: StreamReader) -> bytes:
    """The body, or its beginning if it exceeds the limit. Raises h11.RemoteProtocolError."""
    body = bytearray()
    while len(body) <= MAX_BODY_BYTES and isinstance(part := await _read_event(connection, reader), h11.Data):
        body += part.data
    return bytes(body)


async def _read_event(connection: h11.Connection, reader: StreamReader) -> object:
    """The next part of the answer. Raises h11.RemoteProtocolError, also if the connection ends too early."""
    while (event := connection.next_event()) is h11.NEED_DATA:
        connection.receive_data(await reader.read(CHUNK_BYTES))
    return event
