"""Settings, answers and errors of all plugins that use HTTP."""

import socket
import ssl
from collections.abc import AsyncIterator, Iterator, Mapping
from contextlib import asynccontextmanager
from datetime import datetime
from urllib.parse import urlsplit

import msgspec

from console.api import (
    Health,
    Immutable,
    Reason,
    ReasonCode,
    Secret,
    Tunnel,
    TunnelError,
    expand_home,
    make_client_context,
)
from console.internal_api import ReasonError
from plugins._shared.tunnel import fail_on_tunnel_loss

MAX_BODY_BYTES = 64 * 1024
REASON_BY_HTTP_STATUS = {401: ReasonCode.HTTP_DENIED, 403: ReasonCode.HTTP_DENIED, 404: ReasonCode.HTTP_NOT_FOUND}
LOOPBACK_HOSTS = ("127.0.0.1", "::1", "localhost")


class RequestError(ReasonError):
    """There is no answer, or not the expected one; the message has the reason."""

    def __init__(self, reason: str, health: Health = Health.DOWN, *, sent: bool = True) -> None:
        super().__init__(reason)
        self.health = health
        self.sent = sent
        """Whether the request may have reached the server."""


class ClientSettings(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """The settings of every HTTP client."""

    ca_file: str = ""
    """A file with certificate authorities in PEM format; empty: those of this system."""
    deadline_s: float = 5.0

    def __post_init__(self) -> None:
        if self.deadline_s <= 0:
            raise ValueError("deadline_s must be more than 0")


class EndpointSettings(ClientSettings, kw_only=True, forbid_unknown_fields=True):
    """The settings of every plugin with one URL; their secrets are sent over https only."""

    url: str

    @property
    def scheme(self) -> str:
        return urlsplit(self.url).scheme

    def __post_init__(self) -> None:
        super().__post_init__()
        parts = urlsplit(self.url)
        if self.scheme not in ("http", "https") or not parts.hostname:
            raise ValueError("url: expected http:// or https:// and a host")
        if parts.username or parts.password:
            raise ValueError("url: must not contain credentials; use the separate settings for them")
        has_secrets = any(isinstance(getattr(self, name), Secret) for name in self.__struct_fields__)
        if has_secrets and self.scheme == "http" and parts.hostname not in LOOPBACK_HOSTS:
            raise ValueError(f"url: credentials are sent over https only; got http://{parts.hostname}")


class Response(Immutable):
    """An HTTP response, truncated soon after the size limit."""

    status: int
    reason_phrase: str
    """The text next to the status, which some APIs use for the error."""
    headers: Mapping[str, str]
    """The headers, by their names in lower case."""
    raw_body: bytes
    limit_bytes: int
    certificate_expires_at: datetime | None = None
    latency_ms: float | None = None

    def get_body(self) -> bytes:
        """The whole body. Raises RequestError if it exceeds the size limit."""
        if len(self.raw_body) > self.limit_bytes:
            raise RequestError(f"more than {self.limit_bytes // 1024} KiB")
        return self.raw_body

    def describe_status(self) -> Reason:
        location = self.headers.get("location", "")
        if 300 <= self.status < 400 and location:
            # Without the query, which may repeat a token.
            return Reason(f"redirect to {location.partition('?')[0]} (not followed)")
        code = ReasonCode.HTTP_CLIENT_ERROR if 400 <= self.status < 500 else ReasonCode.OTHER
        return Reason(f"HTTP {self.status}", REASON_BY_HTTP_STATUS.get(self.status, code))


def make_tls_context(scheme: str, ca_file: str) -> ssl.SSLContext:
    """TLS settings with the authorities in a file, or those of this system. Raises ValueError for an invalid file."""
    if scheme != "https":
        return ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # has no authorities, and is fast to create
    try:
        return make_client_context(ca_file and expand_home(ca_file))
    except OSError as error:
        reason = error.strerror or "no certificates in PEM format"
        raise ValueError(f"cannot use ca_file {ca_file}: {reason}") from None


@asynccontextmanager
async def fail_request_on_tunnel_loss(tunnel: Tunnel | None, host: str, port: int) -> AsyncIterator[None]:
    """Raise RequestError if the tunnel fails during the block. See `Tunnel.detect_tunnel_failure`."""
    has_started = False
    try:
        async with fail_on_tunnel_loss(tunnel, host, port):
            has_started = True
            yield
    except TunnelError as error:
        sent = error.__cause__.sent if isinstance(error.__cause__, RequestError) else has_started
        raise RequestError(str(error), Health.UNKNOWN, sent=sent) from None


def to_request_error(error: Exception, host: str) -> RequestError:
    """Why a request failed: down if the host refused or closed the connection, otherwise unknown."""
    for cause in _walk_causes(error):
        match cause:
            case TunnelError():
                return RequestError(str(cause), Health.UNKNOWN)
            case socket.gaierror():
                reason = Reason(f"name {host} cannot be resolved", ReasonCode.UNRESOLVED_NAME)
                return RequestError(reason, Health.UNKNOWN)
            case ssl.SSLCertVerificationError():
                return RequestError(Reason(f"TLS: {cause.verify_message}", ReasonCode.TLS), Health.UNKNOWN)
            case ssl.SSLError():
                return RequestError(Reason(f"TLS: {cause.reason or cause}", ReasonCode.TLS), Health.UNKNOWN)
            case ConnectionRefusedError():
                return RequestError(Reason("connection refused", ReasonCode.CONNECTION_REFUSED))
            case ConnectionError():
                return RequestError(Reason("connection closed", ReasonCode.CONNECTION_CLOSED))
            case OSError() if cause.strerror:
                return RequestError(Reason(f"cannot connect: {cause.strerror}", ReasonCode.NO_ANSWER), Health.UNKNOWN)
    return RequestError(f"request failed: {type(error).__name__}", Health.UNKNOWN)


def _walk_causes(error: BaseException | None) -> Iterator[BaseException]:
    while error is not None:
        yield error
        if isinstance(error, BaseExceptionGroup):
            yield from error.exceptions
        error = error.__cause__ or error.__context__
