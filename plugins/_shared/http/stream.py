"""One HTTP request over a connection of its own: a reused one would hide that a server refuses new clients.

h11 is not used, because it rejects imprecise answers, such as chunks with LF alone or a repeated Transfer-Encoding,
and such a server would be reported as down. The tests list these answers.
"""

import re
import ssl
import time
from asyncio import IncompleteReadError, StreamReader, timeout
from collections.abc import Collection, Mapping
from datetime import UTC, datetime

from msgspec.structs import replace

from console.api import Health, Immutable, Reason, ReasonCode, Tunnel, format_fingerprint, open_connection
from plugins._shared.http.settings import MAX_BODY_BYTES, RequestError, Response

STATUS_LINE_PATTERN = re.compile(rb"HTTP/1\.[01] ([1-9]\d\d)(?: (.*))?")
HEADER_PATTERN = re.compile(rb"([!#$%&'*+.^_`|~0-9A-Za-z-]+):(.*)")
CHUNK_SIZE_PATTERN = re.compile(rb"([0-9A-Fa-f]{1,8})(?:[;\s].*)?")
MAX_HEADERS = 200
BODYLESS_STATUSES = (204, 304)
ERROR_BODY_TIMEOUT_S = 0.1


class Request(Immutable, kw_only=True):
    """One request; its texts are sent as they are."""

    method: str
    target: str
    headers: Mapping[str, str]
    body: bytes = b""

    def encode(self) -> bytes:
        """Raises RequestError if a text contains a line break or another character that HTTP does not allow."""
        lines = [f"{self.method} {self.target} HTTP/1.1", *(f"{name}: {value}" for name, value in self.headers.items())]
        if not all(line.isascii() and line.isprintable() for line in lines):
            raise RequestError("the request contains characters that HTTP does not allow", Health.UNKNOWN, sent=False)
        return "\r\n".join([*lines, "Connection: close", "", ""]).encode("ascii") + self.body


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
) -> Response:
    """The final answer; `name` is the one in the certificate. Raises RequestError, OSError or ValueError."""
    data = request.encode()
    started_s = time.monotonic()
    options = {"ssl": tls, "server_hostname": name, "ssl_shutdown_timeout": 1.0} if tls else {}
    reader, writer = await open_connection(host, port, tunnel=tunnel, **options)
    try:
        if pinned_fingerprints:
            _require_pinned(writer.get_extra_info("ssl_object"), pinned_fingerprints)
        not_after = (writer.get_extra_info("peercert") or {}).get("notAfter")
        expires_at = datetime.fromtimestamp(ssl.cert_time_to_seconds(not_after), UTC) if not_after else None
        writer.write(data)
        response = await _read_response(reader, read)
        return replace(response, certificate_expires_at=expires_at, latency_ms=(time.monotonic() - started_s) * 1000)
    except IncompleteReadError, ValueError:
        raise RequestError("not an HTTP answer") from None
    finally:
        writer.close()


def _require_pinned(connection: ssl.SSLObject, fingerprints: Collection[str]) -> None:
    fingerprint = format_fingerprint(connection.getpeercert(binary_form=True) or b"")
    if fingerprint not in fingerprints:
        problem = f"TLS: the certificate is not pinned: {fingerprint}"  # first, because a long reason is cut off
        fix = "verify it, then add it to `certificate_sha256`"
        raise RequestError(Reason(problem, ReasonCode.TLS, fix=fix), Health.UNKNOWN, sent=False)


async def _read_response(reader: StreamReader, read: bool) -> Response:
    """Informational answers precede the final one."""
    while True:
        if not (first := await reader.readline()):
            raise RequestError("empty answer")
        if (status_line := STATUS_LINE_PATTERN.fullmatch(first.rstrip(b"\r\n"))) is None:
            raise ValueError
        status = int(status_line[1])
        phrase = (status_line[2] or b"").decode("latin-1")
        headers = await _read_headers(reader)
        if status >= 200:
            raw = await _read_body(reader, headers) if read and status not in BODYLESS_STATUSES else b""
            if not read and status >= 500:
                raw = await _read_error_body(reader, headers)
            return Response(status, phrase, headers, raw, MAX_BODY_BYTES)


async def _read_error_body(reader: StreamReader, headers: Mapping[str, str]) -> bytes:
    """It may name the cause. The status is known already, so a slow or broken body is no further error."""
    try:
        async with timeout(ERROR_BODY_TIMEOUT_S):
            return await _read_body(reader, headers)
    except OSError, IncompleteReadError, ValueError:
        return b""


async def _read_headers(reader: StreamReader) -> dict[str, str]:
    """By lower-case name; different values of a repeated one are joined. Raises ValueError."""
    headers: dict[str, str] = {}
    name = ""
    for _ in range(MAX_HEADERS):
        if not (line := await _read_line(reader)):
            return headers
        if name and line.startswith((b" ", b"\t")):  # continues the previous line
            headers[name] += f" {line.strip().decode('latin-1')}"
            continue
        if (match := HEADER_PATTERN.fullmatch(line)) is None:
            raise ValueError
        name = match[1].decode("ascii").lower()
        value = match[2].strip().decode("latin-1")
        headers[name] = f"{headers[name]}, {value}" if headers.get(name, value) != value else value
    raise ValueError


async def _read_body(reader: StreamReader, headers: Mapping[str, str]) -> bytes:
    """The body, or its beginning if it exceeds the limit. Raises IncompleteReadError or ValueError."""
    if headers.get("transfer-encoding", "").lower().endswith("chunked"):
        return await _read_chunks(reader)
    if (length := headers.get("content-length")) is not None:
        if not (length.isascii() and length.isdigit()):
            raise ValueError
        return await reader.readexactly(min(int(length), MAX_BODY_BYTES + 1))
    body = bytearray()
    while len(body) <= MAX_BODY_BYTES and (chunk := await reader.read(MAX_BODY_BYTES)):
        body += chunk
    return bytes(body)


async def _read_chunks(reader: StreamReader) -> bytes:
    body = bytearray()
    while len(body) <= MAX_BODY_BYTES:
        if (size := CHUNK_SIZE_PATTERN.fullmatch(await _read_line(reader))) is None:
            raise ValueError
        if not (length := int(size[1], 16)):
            break
        body += await reader.readexactly(min(length, MAX_BODY_BYTES + 1))
        if len(body) <= MAX_BODY_BYTES:
            await _read_line(reader)
    return bytes(body)


async def _read_line(reader: StreamReader) -> bytes:
    """A line without its end. Raises ValueError if it is incomplete or too long."""
    line = await reader.readline()
    if not line.endswith(b"\n"):
        raise ValueError
    return line.rstrip(b"\r\n")
