"""The HTTP client for APIs: no redirects, no proxies, and limits on the time and size of a whole answer."""

import asyncio
import logging
from collections.abc import Mapping
from contextlib import aclosing
from typing import Any

import httpx

from console.api import Health, Tunnel, describe_timeout

from .settings import (
    MAX_BODY_BYTES,
    ClientSettings,
    RequestError,
    Response,
    fail_request_on_tunnel_loss,
    make_tls_context,
    to_request_error,
)
from .transport import TunnelTransport

NO_HEADERS: Mapping[str, str] = {}

for _name in ("httpx", "httpcore"):
    # They log every URL, and a URL may contain a token.
    logging.getLogger(_name).setLevel(logging.WARNING)


class Client:
    """Sends requests to http or https URLs."""

    def __init__(
        self,
        settings: ClientSettings,
        scheme: str,
        *,
        headers: Mapping[str, str] = NO_HEADERS,
        credentials: tuple[str, str] | None = None,
        limit_bytes: int = MAX_BODY_BYTES,
        tunnel: Tunnel | None = None,
    ) -> None:
        """Prepare the client. Raises ValueError for an invalid ca_file."""
        self._deadline_s = settings.deadline_s
        self._limit_bytes = limit_bytes
        # No compression: a small answer could expand to a very large one.
        self._headers = {"Accept-Encoding": "identity", "User-Agent": "watchkeeper", **headers}
        self._tunnel = tunnel
        tls = make_tls_context(scheme, settings.ca_file)
        self._client = httpx.AsyncClient(
            auth=credentials,
            verify=tls,
            transport=TunnelTransport(tunnel, tls) if tunnel else None,
            trust_env=False,
            timeout=None,  # one total deadline instead: httpx restarts its timeouts with every byte
            # As many connections as servers, so that one without an answer does not delay the others.
            limits=httpx.Limits(max_connections=None),
        )

    async def request(
        self, method: str, url: str, *, headers: Mapping[str, str] = NO_HEADERS, read_body: bool = True, **content: Any
    ) -> Response:
        """The answer with any status; `content` is passed to `httpx.Request`. Raises RequestError."""
        try:
            request = httpx.Request(method, url, headers={**self._headers, **headers}, **content)
        except httpx.InvalidURL, ValueError:
            raise RequestError(f"invalid URL {url.partition('?')[0]}", Health.UNKNOWN, sent=False) from None
        port = request.url.port or (443 if request.url.scheme == "https" else 80)
        async with fail_request_on_tunnel_loss(self._tunnel, request.url.host, port):
            return await self._send(request, read_body)

    async def _send(self, request: httpx.Request, read_body: bool) -> Response:
        try:
            async with (
                asyncio.timeout(self._deadline_s),
                aclosing(await self._client.send(request, stream=True)) as response,
            ):
                raw = await self._read_body(response) if read_body else b""
        except TimeoutError:
            raise RequestError(describe_timeout(self._deadline_s), Health.UNKNOWN) from None
        except (httpx.HTTPError, OSError) as error:
            problem = to_request_error(error, request.url.host)
            if isinstance(error, httpx.RemoteProtocolError):
                is_empty = "without sending a response" in str(error)
                problem = RequestError("empty answer" if is_empty else "not an HTTP answer")
            problem.sent = not isinstance(error, httpx.ConnectError)
            raise problem from None
        return Response(response.status_code, response.reason_phrase, response.headers, raw, self._limit_bytes)

    async def close(self) -> None:
        await self._client.aclose()

    async def _read_body(self, response: httpx.Response) -> bytes:
        body = bytearray()
        async for chunk in response.aiter_raw():
            body += chunk
            if len(body) > self._limit_bytes:
                break
        return bytes(body)
