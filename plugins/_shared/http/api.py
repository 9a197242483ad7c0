"""A client for JSON APIs over HTTP."""

import json
from collections.abc import Mapping
from typing import Any
from urllib.parse import quote, urlsplit

from console.api import Health, Immutable, Reason, ReasonCode, Refused, Secret, Tunnel, Unclear, clean
from plugins._shared.http.client import Client
from plugins._shared.http.settings import EndpointSettings, RequestError

MAX_RESPONSE_BYTES = 8 * 1024 * 1024


class ApiSettings(EndpointSettings, kw_only=True, forbid_unknown_fields=True):
    """The settings of an API with a username and password; `url` is its base, including the version."""

    username: str = ""
    password: Secret | None = None

    @property
    def credentials(self) -> tuple[str, str] | None:
        """Username and password, if both are set."""
        return (self.username, self.password.reveal()) if self.username and self.password else None


class ApiResponse(Immutable):
    """A response with a decoded body."""

    status: int
    body: Any
    """The decoded JSON; None if empty."""
    reason_phrase: str = ""
    """The text next to the status, which some APIs use for the error."""

    @property
    def ok(self) -> bool:
        return 200 <= self.status < 300


class ApiClient:
    """One HTTP API."""

    def __init__(
        self,
        endpoint: EndpointSettings,
        *,
        credentials: tuple[str, str] | None = None,
        headers: Mapping[str, str] | None = None,
        tunnel: Tunnel | None = None,
    ) -> None:
        """Prepare the client. Raises ValueError for an invalid ca_file, or a URL with a query."""
        if urlsplit(endpoint.url).query:
            raise ValueError("url: must not contain a query")
        self._base = endpoint.url.rstrip("/")
        accept = {"Accept": "application/json", **(headers or {})}
        self._client = Client(
            endpoint,
            endpoint.scheme,
            limit_bytes=MAX_RESPONSE_BYTES,
            credentials=credentials,
            headers=accept,
            tunnel=tunnel,
        )

    async def get(self, *path: str, **query: str) -> Any:
        response = await self._request("GET", path, query)
        if response.status in (401, 403):
            message = f"{describe_error(response)}: check the credentials in the cluster file"
            raise RequestError(Reason(message, ReasonCode.LOGIN_REFUSED), Health.UNKNOWN)
        if not response.ok:
            raise RequestError(f"{'/'.join(path)}: {describe_error(response)}", Health.UNKNOWN)
        return response.body

    async def send(
        self, method: str, *path: str, body: object = None, form: Mapping[str, str] | None = None, **query: str
    ) -> ApiResponse:
        """Send a change and return the answer, even an error. Raises Refused if nothing was sent, otherwise Unclear."""
        try:
            return await self._request(method, path, query, json=body, data=form)
        except RequestError as problem:
            if problem.sent:
                raise Unclear(f"{method} {'/'.join(path)} was sent: {clean(str(problem))}") from None
            raise Refused(f"cannot send the request: {clean(str(problem))}") from None

    def format_request(self, method: str, *path: str, body: object = None) -> str:
        """The request as shown in the plan and the journal."""
        text = "" if body is None else f" {json.dumps(body)}"
        return f"{method} {self._base}/{_join_path(path)}{text}"

    async def close(self) -> None:
        await self._client.close()

    async def _request(self, method: str, path: tuple[str, ...], query: dict[str, str], **content: Any) -> ApiResponse:
        url = f"{self._base}/{_join_path(path)}"
        response = await self._client.request(method, url, params=query or None, **content)
        try:
            body = json.loads(response.get_body()) if response.raw_body.strip() else None
        except (RequestError, ValueError, RecursionError) as problem:
            raise RequestError(f"{response.describe_status()} without valid JSON: {problem}", Health.UNKNOWN) from None
        return ApiResponse(response.status, body, response.reason_phrase)


def describe_error(response: ApiResponse) -> str:
    """The error message in an answer, in any of the known formats."""
    body = response.body if isinstance(response.body, dict) else {}
    error = body.get("error")
    message = error.get("text") if isinstance(error, dict) else body.get("message")
    code = f" ({error['code']})" if isinstance(error, dict) and error.get("code") else ""
    return clean(f"{message}{code}" if message else f"HTTP {response.status} {response.reason_phrase}".strip())


def _join_path(path: tuple[str, ...]) -> str:
    return "/".join(quote(part, safe="") for part in path)
