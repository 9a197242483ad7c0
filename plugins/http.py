"""A health check by HTTP status and text, and what other health checks over HTTP need."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Collection, Iterable, Sequence
from typing import Literal
from urllib.parse import quote

import msgspec

from console import api
from plugins._shared.http.settings import BODY_LIMIT_BYTES, Answer, Connection, Unfit, transport_problem, trust
from plugins._shared.http.stream import Request, answer_to
from plugins._shared.text import asked, http_text

__all__ = ["HTTP", "Answer", "Requests", "Unfit", "Where", "raw_answer", "transport_problem", "trust", "unfit_view"]

STATUS_END = 1000
SHORTEST_TOKEN = 4
"""To hide a shorter one in every answer would also hide status codes."""
URL_CHARACTERS = "/?&=%:;,@!$'()*+~[]"
"""Characters that stay as they are in the path of a request; `%` begins one that is encoded already."""


class Where(Connection, kw_only=True, forbid_unknown_fields=True):
    """The settings of every HTTP health check."""

    port: int | None = None
    scheme: Literal["http", "https"] = "http"
    path: str = "/"
    host: str = ""
    """The host name for the request and the certificate, if it differs from the node's address."""
    deadline_s: float = 2.0

    def __post_init__(self) -> None:
        super().__post_init__()
        if self.port and not 0 < self.port < 65536:
            raise ValueError("port: expected a number from 1 to 65535")
        if not self.path.startswith("/"):
            raise ValueError(f"path {api.mask_query(self.path)!r} must begin with '/'")


class Requests:
    """Sends the requests of a health check to the address of any server."""

    def __init__(self, where: Where) -> None:
        """Raises ValueError for an invalid ca_file."""
        self._where = where
        self._tls = trust(where.scheme, where.ca_file) if where.scheme == "https" else None

    async def answer(
        self,
        method: str,
        address: str,
        port: int | None,
        *,
        accept: str,
        query: str = "",
        json: object = None,
        read: bool = True,
    ) -> Answer:
        """Any answer of the server; its body only with `read`. Raises Unfit."""
        where = self._where
        usual_port = 443 if self._tls else 80
        port = port or where.port or usual_port
        place = f"[{address}]" if ":" in address else address
        path = f"{where.path}{'&' if '?' in where.path else '?'}{query}" if query else where.path
        body = b"" if json is None else msgspec.json.encode(json)
        headers = {
            "Host": where.host or (place if port == usual_port else f"{place}:{port}"),
            "Accept": accept,
            "Accept-Encoding": "identity",  # a small compressed answer could expand to a very large one
            "User-Agent": "watchkeeper",
            **({} if json is None else {"Content-Type": "application/json"}),
            **({"Content-Length": str(len(body))} if body or method == "POST" else {}),
        }
        request = Request(method=method, target=quote(path, safe=URL_CHARACTERS), headers=headers, body=body)
        try:
            async with asyncio.timeout(where.deadline_s):
                return await answer_to(
                    request,
                    address,
                    port,
                    tls=self._tls,
                    name=where.host or address,
                    read=read,
                    limit_bytes=BODY_LIMIT_BYTES,
                )
        except TimeoutError:
            raise Unfit(api.describe_timeout(where.deadline_s), api.Health.UNKNOWN) from None
        except OSError as error:
            raise transport_problem(error, address) from None
        except ValueError:  # of the resolver, for an address that is no host name
            raise Unfit(f"invalid address {api.clean(address)}", api.Health.UNKNOWN, sent=False) from None

    async def close(self) -> None:
        """Nothing to close: every check has its own connection."""


class HTTP:
    """A server is healthy if it answers with an expected status and, if configured, an expected text."""

    class Settings(Where, kw_only=True, forbid_unknown_fields=True):
        """The `[health]` table."""

        expect_status: list[int | str] = msgspec.field(default_factory=lambda: [200])
        """Status codes, and ranges such as `200-399`."""
        expect: str = ""
        """A text that the body must contain; empty: the body is not read."""
        secret_query: dict[str, api.Secret] = msgspec.field(default_factory=dict)
        """Parameters that are added to the query of `path`, with their values as they are written in a URL."""

        def __post_init__(self) -> None:
            super().__post_init__()
            accepted(self.expect_status)

    def __init__(self, settings: Settings, context: api.Context) -> None:
        self._settings = settings
        self._accepted = accepted(settings.expect_status)
        self._lines = context.lines
        self._requests = Requests(settings)
        secrets = {name: secret.reveal() for name, secret in settings.secret_query.items()}
        self._query = "&".join(f"{name}={value}" for name, value in secrets.items())
        self._hidden = (*api.find_query_secrets(f"{settings.path}&{self._query}", SHORTEST_TOKEN), *secrets.values())

    async def raw(self, node: str) -> tuple[api.RawDocument, ...]:
        async def ask(address: str, port: int | None) -> Answer:
            return await self._requests.answer("GET", address, port, accept="*/*", query=self._query)

        return (await raw_answer(self._lines, node, f"GET {self._settings.path}", ask, self._hidden),)

    async def look(self, server: str, address: str, port: int | None) -> api.HealthView:
        wanted = self._settings.expect
        began_s = time.monotonic()
        try:
            answer = await self._requests.answer(
                "GET", address, port, accept="*/*", query=self._query, read=bool(wanted)
            )
            if answer.status not in self._accepted:
                raise Unfit(answer.unexpected())
            if wanted and wanted.encode() not in (body := answer.body()):
                raise Unfit(f"the answer does not contain '{wanted}'" if body else "empty answer")
        except Unfit as problem:
            return unfit_view(server, problem, hide=self._hidden)
        return api.HealthView(server=server, health=api.Health.UP, latency_ms=(time.monotonic() - began_s) * 1000)

    async def close(self) -> None:
        await self._requests.close()


def accepted(statuses: Iterable[int | str]) -> frozenset[int]:
    """The single status codes. Raises ValueError for a text that is not a range."""
    found: set[int] = set()
    for status in statuses:
        first, _, last = str(status).partition("-")
        begin, end = api.parse_digits(first.strip()), api.parse_digits((last or first).strip())
        if begin is None or end is None or not begin <= end < STATUS_END:
            raise ValueError(
                f"expect_status {status!r}: expected a status code such as 200, or a range such as '200-399'"
            )
        found.update(range(begin, end + 1))
    return frozenset(found)


async def raw_answer(
    lines: Sequence[api.NodeLine],
    node: str,
    request: str,
    ask: Callable[[str, int | None], Awaitable[Answer]],
    hide: Collection[str] = (),
) -> api.RawDocument:
    """The raw answer of a node; `request` is the method and path, whose query is not shown."""
    request = request.partition("?")[0]
    line = next((line for line in lines if line.name == node), None)
    if line is None:
        return api.RawDocument(title=f"{request} on {node}", problem="not a node of the cluster file")

    async def answered() -> str:
        answer = await ask(line.address, line.check_port)
        text = http_text(answer.status, answer.headers, answer.raw, BODY_LIMIT_BYTES)
        for secret in hide:
            text = text.replace(secret, "***")
        return text

    return await asked(f"{request} on {node} ({line.address})", answered, (Unfit,))


def unfit_view(server: str, problem: Unfit, *, hide: Collection[str] = ()) -> api.HealthView:
    """The observation for a problem, with a short, printable message and without an echoed secret."""
    reason = str(problem)
    for secret in hide:
        reason = reason.replace(secret, "***")
    reason = api.Reason(api.clean(reason), api.classify(str(problem)).code)
    return api.HealthView(server=server, health=problem.health, reason=reason)


PROVIDES = {"health": HTTP}
