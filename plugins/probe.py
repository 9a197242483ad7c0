"""Requests a URL as a client does: on a new connection, with TLS checked."""

import asyncio
import re
import ssl
from collections.abc import Sequence
from contextlib import suppress
from http import HTTPStatus
from typing import Literal
from urllib.parse import unquote, urljoin, urlsplit
lazy import html

import msgspec

from console.api import (
    NO_REASON,
    Context,
    ProbeFailure,
    ProbeReply,
    Reason,
    Secret,
    ShellError,
    fetch_certificate,
    open_connection,
)
from console.internal_api import COUNTED_PROBE_AGENT, SERIES_PROBE_AGENT
from plugins._shared.http.chain_check import find_chain_defect
from plugins._shared.http.settings import LOOPBACK_HOSTS, EndpointSettings, RequestError, Response
from plugins.http import USER_AGENT, CheckSettings, HealthCheckClient, mask_secrets, parse_statuses

REFERRER = {"Referer": COUNTED_PROBE_AGENT}
"""The header that tells a probe from the console's health check in an access log. Both have the same user agent."""
FINAL_STATUSES = range(200, 600)
SUCCESS_STATUSES = range(200, 300)
REDIRECT_STATUSES = range(300, 400)
DEFAULT_STATUSES = range(200, 400)
REFUSAL_STATUSES = range(400, 500)
PORT_BY_SCHEME = {"http": 80, "https": 443}
HANDSHAKE_TIMEOUT_S = 2.0
"""The time limit of one handshake. Two in a row must leave time for the reads of the same test."""
TITLE_PATTERN = re.compile(rb"<title>([^<]{1,300})</title>", re.IGNORECASE)
HEADER_NAME_PATTERN = re.compile(r"[!#$%&'*+.^_`|~0-9A-Za-z-]+")
OWN_HEADERS = ("accept-encoding", "connection", "content-length", "host", "transfer-encoding", "user-agent")
"""The headers that a probe cannot set.

They belong to the connection, and the user agent keeps probes from being counted as clients.
"""
CERTIFICATE_EXPIRED_CODE = 10
"""OpenSSL's X509_V_ERR_CERT_HAS_EXPIRED."""
UNKNOWN_AUTHORITY_CODES = (2, 18, 19, 20, 21)
"""OpenSSL's errors for a certificate that is self-signed, or whose issuer is not known."""
IP_ADDRESS_MISMATCH_CODE = 64
CA_FILE_FIX = "set `ca_file` of the probe to the site's CA"
HOST_FIX = "set `host` of the probe to the name in the certificate"


class URLProbe:
    """Compares the answer with the expected status and text; redirects are not followed."""

    class Settings(EndpointSettings, kw_only=True, forbid_unknown_fields=True):
        """One `[[probes]]` table."""

        host: str = ""
        """The host name for the request and the certificate, if it differs from that in the URL."""
        deadline_s: float = 3.0
        expect_status: list[int | str] | None = None
        """Status codes, and ranges such as `200-399`."""
        expect: str = ""
        """A text that the body must contain; empty: the body is not read."""
        method: Literal["GET", "POST"] = "GET"
        body: str = ""
        """The body of a POST request."""
        headers: dict[str, str] = msgspec.field(default_factory=dict)
        secret_headers: dict[str, Secret] = msgspec.field(default_factory=dict)

    def __init__(self, settings: Settings, context: Context) -> None:
        url = urlsplit(settings.url)
        try:
            self._host = url.hostname or ""
            self._port = url.port or PORT_BY_SCHEME[url.scheme]
            self._query = url.query
        except ValueError:
            raise ValueError("url: expected a port from 1 to 65535") from None
        check_settings = CheckSettings(
            scheme="https" if url.scheme == "https" else "http",
            path=url.path or "/",
            host=settings.host,
            ca_file=settings.ca_file,
            deadline_s=settings.deadline_s,
        )
        self._client = HealthCheckClient(check_settings, context.tunnel)
        self._url = url._replace(netloc=settings.host or url.netloc).geturl()
        """The URL as the server sees it."""
        self._tunnel = context.tunnel
        self._certificate_name = settings.host or self._host
        self._has_ca_file = bool(settings.ca_file)
        self._text = settings.expect
        self._statuses = _parse_expected_statuses(settings)
        if settings.body and settings.method != "POST":
            raise ValueError('body needs method = "POST"')
        self._method = settings.method
        self._body = settings.body.encode()
        self._headers = _collect_headers(settings)
        values = [secret.reveal() for secret in settings.secret_headers.values()]
        self._secrets = [*values, *(value.rpartition(" ")[2] for value in values)]
        """The texts to mask, also the last word of each: an error page may repeat only the token of `Bearer TOKEN`."""

    def get_port(self) -> int:
        return self._port

    def get_certificate_name(self) -> str:
        return self._certificate_name if self._client.tls_context else ""

    def find_chain_defect(self, chain: Sequence[bytes]) -> str:
        tls = self._client.tls_context
        return find_chain_defect(tls, self._certificate_name, chain) if tls else ""

    async def try_handshake(self, address: str, port: int) -> bool | None:
        tls = self._client.tls_context
        try:
            async with asyncio.timeout(HANDSHAKE_TIMEOUT_S):
                _, writer = await open_connection(
                    address or self._host, port, tunnel=self._tunnel, ssl=tls, server_hostname=self._certificate_name
                )
        except ssl.SSLError as error:
            is_rejected = isinstance(error, ssl.SSLCertVerificationError) or error.reason == "TLSV1_UNRECOGNIZED_NAME"
            return False if is_rejected else None
        except OSError, ValueError, ShellError:
            return None
        writer.transport.abort()
        return True

    async def fetch_certificate(self, address: str, port: int) -> bytes:
        try:
            async with asyncio.timeout(HANDSHAKE_TIMEOUT_S):
                return await fetch_certificate(address or self._host, port, self._certificate_name, self._tunnel) or b""
        except OSError, ValueError, ShellError:
            return b""

    async def look(self) -> ProbeReply:
        return await self.look_at(self._host)

    async def look_at(self, address: str) -> ProbeReply:
        return await self._request(address, USER_AGENT)

    async def send_counted_request(self) -> ProbeReply:
        return await self._request(self._host, COUNTED_PROBE_AGENT)

    async def send_series(self, count: int) -> None:
        with suppress(RequestError):
            await self._client.request(
                "HEAD",
                self._host,
                self._port,
                query=self._query,
                headers=self._headers,
                read=False,
                user_agent=SERIES_PROBE_AGENT,
                count=count,
            )

    async def _request(self, address: str, user_agent: str) -> ProbeReply:
        read = bool(self._text)
        try:
            response = await self._client.request(
                self._method,
                self._host,
                self._port,
                query=self._query,
                body=self._body,
                headers={**REFERRER, **self._headers},
                read=read,
                connect_to=address,
                user_agent=user_agent,
            )
        except RequestError as problem:
            cause = problem.__context__
            code = cause.verify_code if isinstance(cause, ssl.SSLCertVerificationError) else None
            failure = ProbeFailure.EXPIRED if code == CERTIFICATE_EXPIRED_CODE else ProbeFailure.UNREACHED
            return ProbeReply(failure=failure, reason=problem.reason, setup_fix=self._find_setup_fix(code))
        reason, is_inconclusive = self._find_problem(response)
        return ProbeReply(
            failure=ProbeFailure.ERROR if reason and not is_inconclusive else None,
            reason=reason.convert_words(self._hide_secrets),
            latency_ms=response.latency_ms,
            certificate_expires_at=response.certificate_expires_at,
            status=response.status,
            is_inconclusive=is_inconclusive,
            page_title=self._hide_secrets(_find_title(response)) if reason else "",
            retry_after=response.headers.get("retry-after", ""),
            is_static_file=_is_static_file(response),
        )

    def _find_setup_fix(self, verify_code: int | None) -> str:
        """The missing setting that would explain a rejected certificate. With `ca_file`, the site's CA is known."""
        if verify_code in UNKNOWN_AUTHORITY_CODES and not self._has_ca_file:
            return CA_FILE_FIX
        return HOST_FIX if verify_code == IP_ADDRESS_MISMATCH_CODE else ""

    def _hide_secrets(self, text: str) -> str:
        """Return the text with its secrets masked."""
        return mask_secrets(text, [secret for secret in self._secrets if secret in text])

    def _find_problem(self, response: Response) -> tuple[Reason, bool]:
        """Why the answer is no success, and whether that may be normal at this address."""
        status = response.status
        if status == HTTPStatus.TOO_MANY_REQUESTS:
            return response.describe_status(), False
        if status in REDIRECT_STATUSES and _is_same_page(self._url, response.headers.get("location", "")):
            # A site may set a cookie and redirect to the same page. A browser then gets the page; a probe does not.
            sets_cookie = "set-cookie" in response.headers
            if not (sets_cookie and status in self._statuses):
                return Reason(f"HTTP {status}, a redirect to itself"), sets_cookie and not self._statuses
        if status not in (self._statuses or DEFAULT_STATUSES):
            return response.describe_status(), status in REFUSAL_STATUSES and not self._statuses
        if self._text.encode() not in response.raw_body:
            is_cut = len(response.raw_body) > response.limit_bytes
            where = f" in its first {response.limit_bytes // 1024} KiB" if is_cut else ""
            return Reason(f"the answer does not contain '{self._text}'{where}"), False
        return NO_REASON, False


def _collect_headers(settings: URLProbe.Settings) -> dict[str, str]:
    """Return the plain and the secret headers of a probe. Raises ValueError for an invalid one, without its value."""
    host = urlsplit(settings.url).hostname
    if settings.secret_headers and settings.scheme == "http" and host not in LOOPBACK_HOSTS:
        raise ValueError(f"secret_headers are sent over https only; got http://{host}")
    headers = [*settings.headers.items(), *((name, each.reveal()) for name, each in settings.secret_headers.items())]
    names = [name.lower() for name, _ in headers]
    for name, value in headers:
        if not HEADER_NAME_PATTERN.fullmatch(name):
            raise ValueError("headers: expected names such as X-API-Key, without a colon or a space")
        if name.lower() in OWN_HEADERS:
            raise ValueError(f"header {name}: the probe sets it itself; for another host name, set `host`")
        if names.count(name.lower()) > 1:
            raise ValueError(f"header {name} is given twice")
        if not (value.isascii() and value.isprintable()):
            raise ValueError(f"header {name}: expected one line of ASCII text")
    return dict(headers)


def _is_static_file(response: Response) -> bool:
    """Whether an answer has the headers that web servers send for a file.

    An application rarely has both a time of modification and ranges.
    """
    headers = response.headers
    has_file_headers = "last-modified" in headers and headers.get("accept-ranges") == "bytes"
    return response.status == HTTPStatus.OK and has_file_headers


def _find_title(response: Response) -> str:
    """Return the title of an HTML page; empty for the default page of a web server, whose title is its status line."""
    match = TITLE_PATTERN.search(response.raw_body)
    title = " ".join(html.unescape(match[1].decode(errors="replace")).split()) if match else ""
    return "" if title == f"{response.status} {response.reason_phrase}" else title


def _parse_expected_statuses(settings: URLProbe.Settings) -> frozenset[int]:
    """Return the status codes that the probe accepts; none if its settings expect nothing. Raises ValueError."""
    if settings.expect_status is None:
        return frozenset(SUCCESS_STATUSES if settings.expect else ())
    statuses = parse_statuses(settings.expect_status)
    if statuses.isdisjoint(FINAL_STATUSES):
        raise ValueError("expect_status: expected at least one status code from 200 to 599")
    if statuses == {HTTPStatus.TOO_MANY_REQUESTS}:
        raise ValueError("expect_status: 429 is always a failure; exempt this machine from the rate limit")
    return statuses


def _is_same_page(url: str, location: str) -> bool:
    try:
        return bool(location) and _identify_page(url) == _identify_page(urljoin(url, location))
    except ValueError:  # the location is no URL
        return False


def _identify_page(url: str) -> tuple[object, ...]:
    parts = urlsplit(url)
    port = parts.port or PORT_BY_SCHEME.get(parts.scheme)
    return parts.scheme, parts.hostname, port, unquote(parts.path or "/"), unquote(parts.query)


PROVIDES = {"probe": URLProbe}
