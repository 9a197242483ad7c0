"""A health check by HTTP status and text, and what other health checks over HTTP need."""

import asyncio
import re
import ssl
from abc import ABC, abstractmethod
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Literal
from urllib.parse import quote

import msgspec

from console import api
from console.internal_api import ProxyProtocol
from plugins._shared.closing import CLOSED_REASON
from plugins._shared.http.error_text import find_error_text
from plugins._shared.http.settings import (
    MAX_BODY_BYTES,
    ClientSettings,
    RequestError,
    Response,
    fail_request_on_tunnel_loss,
    make_tls_context,
    to_request_error,
)
from plugins._shared.http.stream import Request, send_request
from plugins._shared.text import fetch_raw_document, format_response

USER_AGENT = "watchkeeper"
HEADERS_WITHOUT_SECRETS = ("host", "accept", "accept-encoding", "user-agent")
STATUS_CODE_UPPER_BOUND = 1000
MIN_MASKED_SECRET_LENGTH = 4
"""The length from which a value in the query is masked. Masking shorter ones would also mask status codes."""
URL_SAFE_CHARACTERS = "/?&=%:;,@!$'()*+~[]"
"""Characters that stay as they are in the path of a request; `%` begins one that is encoded already."""
FINGERPRINT_PATTERN = re.compile(r"[0-9A-Fa-f]{2}(:?[0-9A-Fa-f]{2}){31}")
TLS_PORT_REASON = api.Reason(
    "the port uses TLS, so the token was not sent", api.ReasonCode.TLS, fix='set scheme = "https" in [health]'
)


class CheckSettings(ClientSettings, kw_only=True, forbid_unknown_fields=True):
    """The settings of every HTTP health check."""

    port: int | None = None
    scheme: Literal["http", "https"] = "http"
    path: str = "/"
    host: str = ""
    """The host name for the request and the certificate, if it differs from the node's address."""
    certificate_sha256: tuple[str, ...] = ()
    """The fingerprints of the only certificates that are accepted, whatever their authority, name and dates."""
    proxy_protocol: ProxyProtocol = ""
    """The version of the PROXY protocol, if the servers expect it."""
    deadline_s: float = 2.0

    def __post_init__(self) -> None:
        super().__post_init__()
        if self.port and not 0 < self.port < 65536:
            raise ValueError("port: expected a number from 1 to 65535")
        if not self.path.startswith("/"):
            raise ValueError(f"path {api.mask_query(self.path)!r} must begin with '/'")
        if not all(map(FINGERPRINT_PATTERN.fullmatch, self.certificate_sha256)):
            raise ValueError(
                "certificate_sha256: expected the 64 digits that `openssl x509 -fingerprint -sha256` prints"
            )
        if self.certificate_sha256 and self.scheme != "https":
            raise ValueError('certificate_sha256 needs scheme = "https"')


class HealthCheckClient:
    """Sends the requests of a health check to the address of any server."""

    def __init__(self, settings: CheckSettings, tunnel: api.Tunnel | None = None, *, has_secrets: bool = False) -> None:
        """Prepare the client. Raises ValueError for an invalid ca_file."""
        self._settings = settings
        self._tunnel = tunnel
        self._tls = make_tls_context(settings.scheme, settings.ca_file) if settings.scheme == "https" else None
        self._fingerprints = {
            bytes.fromhex(text.replace(":", "")).hex(":").upper() for text in settings.certificate_sha256
        }
        if self._tls and self._fingerprints:
            self._tls.check_hostname = False
            self._tls.verify_mode = ssl.CERT_NONE
        self.is_closed = False
        self._sends_plain_secrets = has_secrets and not self._tls
        self._plain_ports: set[tuple[str, int]] = set()
        """The addresses and ports that are known to have no TLS."""

    @property
    def tls_context(self) -> ssl.SSLContext | None:
        return self._tls

    async def request(
        self,
        method: str,
        address: str,
        port: int | None,
        *,
        accept: str = "*/*",
        query: str = "",
        json: object = None,
        body: bytes = b"",
        headers: Mapping[str, str] | None = None,
        read: bool = True,
        connect_to: str = "",
        user_agent: str = USER_AGENT,
        count: int = 1,
    ) -> Response:
        """Any answer of the server; its body only with `read`, or after a status 5xx. Raises RequestError.

        With `connect_to`, that host gets the request, and must have a certificate for the same name. `headers` replace
        the default ones.
        """
        if self.is_closed:
            raise RequestError(CLOSED_REASON, api.Health.UNKNOWN, sent=False)
        settings = self._settings
        default_port = 443 if self._tls else 80
        port = port or settings.port or default_port
        host = f"[{address}]" if ":" in address else address
        path = f"{settings.path}{'&' if '?' in settings.path else '?'}{query}" if query else settings.path
        body = body if json is None else msgspec.json.encode(json)
        defaults = {
            "Host": settings.host or (host if port == default_port else f"{host}:{port}"),
            "Accept": accept,
            "Accept-Encoding": "identity",  # a small compressed answer could expand to a very large one
            "User-Agent": user_agent,
            **({} if json is None else {"Content-Type": "application/json"}),
            **({"Content-Length": str(len(body))} if body or method == "POST" else {}),
        }
        given = headers or {}
        replaced = {name.lower() for name in given}
        headers = {**{name: value for name, value in defaults.items() if name.lower() not in replaced}, **given}
        target = quote(path, safe=URL_SAFE_CHARACTERS)
        request = Request(method=method, target=target, headers=headers, body=body, count=count)
        name = address
        address = connect_to or address
        async with fail_request_on_tunnel_loss(self._tunnel, address, port):
            with convert_connection_errors(address, settings.deadline_s):
                async with asyncio.timeout(settings.deadline_s) as timeout:
                    if self._sends_plain_secrets:
                        return await self._send_unless_port_uses_tls(request, address, port, read, timeout)
                    return await self._send(request, address, port, read, name)

    async def _send_unless_port_uses_tls(
        self, request: Request, address: str, port: int, read: bool, timeout: asyncio.Timeout
    ) -> Response:
        """Send a request with secrets without TLS, but refuse if the port turns out to use TLS.

        The port is examined before the first request, and after each one that may have reached TLS.
        """
        if (address, port) not in self._plain_ports:
            if await self._uses_tls(request, address, port):
                raise RequestError(TLS_PORT_REASON, api.Health.UNKNOWN, sent=False)
            timeout.reschedule(asyncio.get_running_loop().time() + self._settings.deadline_s)
        self._plain_ports.discard((address, port))
        response = await self._send(request, address, port, read)
        if not _may_require_tls(response):
            self._plain_ports.add((address, port))
        return response

    async def _uses_tls(self, request: Request, address: str, port: int) -> bool:
        """Whether a port uses TLS.

        A request without secrets comes first, because servers without TLS log a handshake as an attack.
        """
        headers = {name: value for name, value in request.headers.items() if name.lower() in HEADERS_WITHOUT_SECRETS}
        without_secrets = Request(method="HEAD", target=request.target.partition("?")[0], headers=headers)
        with suppress(RequestError, ConnectionResetError):
            if not _may_require_tls(await self._send(without_secrets, address, port, read=False)):
                return False
        name = self._settings.host or address
        return await api.fetch_certificate(address, port, name, self._tunnel, self._settings.proxy_protocol) is not None

    async def _send(self, request: Request, address: str, port: int, read: bool, name: str = "") -> Response:
        return await send_request(
            request,
            address,
            port,
            tls=self._tls,
            name=self._settings.host or name or address,
            read=read,
            tunnel=self._tunnel,
            pinned_fingerprints=self._fingerprints,
            proxy_protocol=self._settings.proxy_protocol,
        )


def _may_require_tls(response: Response) -> bool:
    """Whether an answer may mean that the port uses TLS.

    To a plain request on a TLS port, nginx and Apache answer with 400, or with a redirect if so configured.
    """
    return response.status == 400 or response.headers.get("location", "").lower().startswith("https:")


class HttpHealthCheck(ABC):
    """A health check with one request; its secrets are masked in everything that a server answers."""

    def __init__(self, settings: CheckSettings, context: api.Context, method: str, secrets: Collection[str]) -> None:
        self._client = HealthCheckClient(settings, context.tunnel, has_secrets=any(secrets))
        self._nodes = context.lines
        self._shown_request = f"{method} {settings.path.partition('?')[0]}"
        self._secrets = secrets

    @abstractmethod
    async def _request(self, address: str, port: int | None) -> Response:
        """The answer with its body. Raises RequestError."""

    async def raw(self, node: str) -> tuple[api.RawDocument, ...]:
        title = f"{self._shown_request} on {node}"
        entry = next((entry for entry in self._nodes if entry.name == node), None)
        if entry is None:
            return (api.RawDocument(title=title, problem="not a node of the cluster file"),)

        async def fetch_text() -> str:
            response = await self._request(entry.address, entry.check_port)
            text = format_response(response.status, response.headers, response.raw_body, MAX_BODY_BYTES)
            return mask_secrets(text, self._secrets)

        return (await fetch_raw_document(f"{title} ({entry.address})", fetch_text, (RequestError,)),)

    async def close(self) -> None:
        self._client.is_closed = True


class HTTP(HttpHealthCheck):
    """A server is healthy if it answers with an expected status and, if configured, an expected text."""

    class Settings(CheckSettings, kw_only=True, forbid_unknown_fields=True):
        """The `[health]` table."""

        expect_status: list[int | str] = msgspec.field(default_factory=lambda: [200])
        """Status codes, and ranges such as `200-399`."""
        expect: str = ""
        """A text that the body must contain; empty: only the status counts."""
        secret_query: dict[str, api.Secret] = msgspec.field(default_factory=dict)
        """Parameters that are added to the query of `path`, with their values as they are written in a URL."""
        headers: dict[str, str] = msgspec.field(default_factory=dict)
        secret_headers: dict[str, api.Secret] = msgspec.field(default_factory=dict)

        def __post_init__(self) -> None:
            super().__post_init__()
            parse_statuses(self.expect_status)

    def __init__(self, settings: Settings, context: api.Context) -> None:
        self._settings = settings
        self._ok_statuses = parse_statuses(settings.expect_status)
        secrets = {name: secret.reveal() for name, secret in settings.secret_query.items()}
        self._query = "&".join(f"{name}={value}" for name, value in secrets.items())
        query_secrets = api.find_query_secrets(f"{settings.path}&{self._query}", MIN_MASKED_SECRET_LENGTH)
        secret_headers = {name: secret.reveal() for name, secret in settings.secret_headers.items()}
        self._headers = settings.headers | secret_headers
        for name, value in self._headers.items():
            if not (name + value).isascii() or not (name + value).isprintable():
                raise ValueError(f"the header {api.clean(name)} must be one line of printable ASCII characters")
        super().__init__(settings, context, "GET", (*query_secrets, *secrets.values(), *secret_headers.values()))

    async def look(self, server: str, address: str, port: int | None) -> api.HealthView:
        expected = self._settings.expect
        error = ""
        response = None
        try:
            response = await self._request(address, port, read=bool(expected))
            if response.status not in self._ok_statuses:
                error = find_error_text(response, self._secrets)
                raise RequestError(describe_failed_answer(response, [f"error: {error}"] if error else []))
            if expected and expected.encode() not in (body := response.get_body()):
                lack = f"the answer does not contain '{expected}'" if body else "empty answer"
                error = find_error_text(response, self._secrets)
                failures = [lack, f"error: {error}"] if error else [lack]
                raise RequestError(describe_failed_answer(response, failures) if response.status >= 300 else lack)
        except RequestError as problem:
            return make_failed_health_view(
                server, problem, hide=self._secrets, error=error, is_own_report=is_server_error(response)
            )
        return api.HealthView(server=server, health=api.Health.UP, latency_ms=response.latency_ms)

    async def _request(self, address: str, port: int | None, *, read: bool = True) -> Response:
        return await self._client.request("GET", address, port, query=self._query, headers=self._headers, read=read)


def parse_statuses(statuses: Iterable[int | str]) -> frozenset[int]:
    """The single status codes. Raises ValueError for a text that is not a range."""
    codes: set[int] = set()
    for status in statuses:
        first, _, last = str(status).partition("-")
        begin = api.parse_digits(first.strip())
        end = api.parse_digits((last or first).strip())
        if begin is None or end is None or not begin <= end < STATUS_CODE_UPPER_BOUND:
            expected = "a status code such as 200, or a range such as '200-399'"
            raise ValueError(f"expect_status {status!r}: expected {expected}")
        codes.update(range(begin, end + 1))
    return frozenset(codes)


@contextmanager
def convert_connection_errors(address: str, deadline_s: float) -> Iterator[None]:
    """Turn a failed connection in the block into a RequestError with the health that follows from it."""
    try:
        yield
    except TimeoutError:
        raise RequestError(api.describe_timeout(deadline_s), api.Health.UNKNOWN) from None
    except OSError as error:
        raise to_request_error(error, address) from None
    except ValueError:  # of the resolver, for an address that is no host name
        raise RequestError(f"invalid address {api.clean(address)}", api.Health.UNKNOWN, sent=False) from None


def describe_failed_answer(response: Response, failures: Iterable[str]) -> api.Reason:
    """The status, and what the server reports. Only the status decides the code."""
    status = response.describe_status()
    return api.Reason("; ".join([status, *failures]), status.code)


def is_server_error(response: Response | None) -> bool:
    return response is not None and response.status >= 500


def make_failed_health_view(
    server: str, problem: RequestError, *, hide: Collection[str] = (), error: str = "", is_own_report: bool = False
) -> api.HealthView:
    """The observation for a problem, with a short, printable message and without an echoed secret.

    `is_own_report`: the server has answered that it has a fault.
    """
    cause = problem.reason
    reason = api.Reason(api.clean(mask_secrets(cause.problem, hide)), cause.code, fix=cause.fix)
    return api.HealthView(
        server=server,
        health=problem.health,
        reason=reason,
        error=api.clean(error),
        may_be_fault_of_check=not is_own_report,
    )


def mask_secrets(text: str, secrets: Collection[str]) -> str:
    for secret in sorted(filter(None, secrets), key=len, reverse=True):  # one may contain another
        text = text.replace(secret, "***")
    return text


PROVIDES = {"health": HTTP}
