"""A client for JSON APIs over HTTP."""

import json
from collections.abc import Mapping
from typing import Any
from urllib.parse import quote, urlsplit

from console.api import Health, Immutable, Reason, ReasonCode, Refused, Secret, Unclear, clean
from plugins._shared.http.client import Client
from plugins._shared.http.settings import Endpoint, Unfit

ANSWER_LIMIT_BYTES = 8 * 1024 * 1024


class Where(Endpoint, kw_only=True, forbid_unknown_fields=True):
    """The settings of an API with a username and password; `url` is its base, including the version."""

    username: str = ""
    password: Secret | None = None

    @property
    def login(self) -> tuple[str, str] | None:
        """Username and password, if both are set."""
        return (self.username, self.password.reveal()) if self.username and self.password else None


class Answer(Immutable):
    """An answer of the API."""

    status: int
    body: Any
    """The decoded JSON; None if empty."""
    phrase: str = ""
    """The text next to the status, which some APIs use for the error."""

    @property
    def ok(self) -> bool:
        """Whether the request succeeded."""
        return 200 <= self.status < 300


class Api:
    """One HTTP API."""

    def __init__(
        self, place: Endpoint, *, login: tuple[str, str] | None = None, headers: Mapping[str, str] | None = None
    ) -> None:
        """Raises ValueError for an invalid ca_file, or a URL that is no base."""
        if urlsplit(place.url).query:
            raise ValueError("url: must not contain a query")
        self._base = place.url.rstrip("/")
        accept = {"Accept": "application/json", **(headers or {})}
        self._client = Client(place, place.scheme, limit_bytes=ANSWER_LIMIT_BYTES, login=login, headers=accept)

    async def get(self, *path: str, **query: str) -> Any:
        """Read one resource. Raises Unfit."""
        answer = await self._ask("GET", path, query)
        if answer.status in (401, 403):
            reason = Reason(f"{said(answer)}: check the credentials in the cluster file", ReasonCode.LOGIN_REFUSED)
            raise Unfit(reason, Health.UNKNOWN)
        if not answer.ok:
            raise Unfit(f"{'/'.join(path)}: {said(answer)}", Health.UNKNOWN)
        return answer.body

    async def ask(
        self, method: str, *path: str, body: object = None, form: Mapping[str, str] | None = None, **query: str
    ) -> Answer:
        """Send a change and return the answer, even an error. Raises Refused if nothing was sent, otherwise Unclear."""
        try:
            return await self._ask(method, path, query, json=body, data=form)
        except Unfit as problem:
            if problem.sent:
                raise Unclear(f"{method} {'/'.join(path)} was sent: {clean(str(problem))}") from None
            raise Refused(f"cannot send the request: {clean(str(problem))}") from None

    def command(self, method: str, *path: str, body: object = None) -> str:
        """The request as shown in the plan and the journal."""
        text = "" if body is None else f" {json.dumps(body)}"
        return f"{method} {self._base}/{_joined(path)}{text}"

    async def close(self) -> None:
        await self._client.close()

    async def _ask(self, method: str, path: tuple[str, ...], query: dict[str, str], **content: Any) -> Answer:
        url = f"{self._base}/{_joined(path)}"
        answer = await self._client.answer(method, url, params=query or None, **content)
        try:
            body = json.loads(answer.body()) if answer.raw.strip() else None
        except (Unfit, ValueError, RecursionError) as problem:
            raise Unfit(f"{answer.unexpected()} without valid JSON: {problem}", Health.UNKNOWN) from None
        return Answer(answer.status, body, answer.phrase)


def said(answer: Answer) -> str:
    """The error message in an answer, in any of the known formats."""
    body = answer.body if isinstance(answer.body, dict) else {}
    error = body.get("error")
    words = error.get("text") if isinstance(error, dict) else body.get("message")
    code = f" ({error['code']})" if isinstance(error, dict) and error.get("code") else ""
    return clean(f"{words}{code}" if words else f"HTTP {answer.status} {answer.phrase}".strip())


def _joined(path: tuple[str, ...]) -> str:
    return "/".join(quote(part, safe="") for part in path)
