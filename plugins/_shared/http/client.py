"""The HTTP client for APIs: no redirects, no proxies, and limits on the time and size of a whole answer."""

import asyncio
import logging
from collections.abc import Mapping
from contextlib import aclosing
from typing import Any

import httpx

from console.api import Health, describe_timeout
from plugins._shared.http.settings import BODY_LIMIT_BYTES, Answer, Connection, Unfit, transport_problem, trust

NOTHING: Mapping[str, str] = {}

for _name in ("httpx", "httpcore"):
    # They log every URL, and a URL may contain a token.
    logging.getLogger(_name).setLevel(logging.WARNING)


class Client:
    """Sends requests to http or https URLs."""

    def __init__(
        self,
        settings: Connection,
        scheme: str,
        *,
        headers: Mapping[str, str] = NOTHING,
        login: tuple[str, str] | None = None,
        limit_bytes: int = BODY_LIMIT_BYTES,
    ) -> None:
        """Raises ValueError for an invalid ca_file."""
        self._deadline_s = settings.deadline_s
        self._limit_bytes = limit_bytes
        # No compression: a small answer could expand to a very large one.
        self._headers = {"Accept-Encoding": "identity", "User-Agent": "watchkeeper", **headers}
        self._client = httpx.AsyncClient(
            auth=login,
            verify=trust(scheme, settings.ca_file),
            trust_env=False,
            timeout=None,  # one total deadline instead: httpx restarts its timeouts with every byte
            # As many connections as servers, so that one without an answer does not delay the others.
            limits=httpx.Limits(max_connections=None),
        )

    async def answer(
        self, method: str, url: str, *, headers: Mapping[str, str] = NOTHING, read: bool = True, **content: Any
    ) -> Answer:
        """The answer with any status; `content` is passed to `httpx.Request`. Raises Unfit."""
        try:
            request = httpx.Request(method, url, headers={**self._headers, **headers}, **content)
        except (httpx.InvalidURL, ValueError):
            raise Unfit(f"invalid URL {url.partition('?')[0]}", Health.UNKNOWN, sent=False) from None
        try:
            async with (
                asyncio.timeout(self._deadline_s),
                aclosing(await self._client.send(request, stream=True)) as found,
            ):
                raw = await self._bounded(found) if read else b""
        except TimeoutError:
            raise Unfit(describe_timeout(self._deadline_s), Health.UNKNOWN) from None
        except (httpx.HTTPError, OSError) as error:
            problem = transport_problem(error, request.url.host)
            if isinstance(error, httpx.RemoteProtocolError):
                nothing = "without sending a response" in str(error)
                problem = Unfit("empty answer" if nothing else "not an HTTP answer")
            problem.sent = not isinstance(error, httpx.ConnectError)
            raise problem from None
        return Answer(found.status_code, found.reason_phrase, found.headers, raw, self._limit_bytes)

    async def close(self) -> None:
        await self._client.aclose()

    async def _bounded(self, response: httpx.Response) -> bytes:
        body = bytearray()
        async for chunk in response.aiter_raw():
            body += chunk
            if len(body) > self._limit_bytes:
                break
        return bytes(body)
