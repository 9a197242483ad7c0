"""Health checks for Passwork: sends its token, and reads its answer as plain JSON or in base64."""

import base64
import json
from collections.abc import Collection, Mapping
from contextlib import suppress
from functools import partial
from typing import Any, Literal
from urllib.parse import quote

from msgspec.structs import replace

from console import api
from plugins._shared.http.error_text import find_error_text, list_error_texts
from plugins._shared.http.settings import RequestError, Response
from plugins.http import CheckSettings, HttpHealthCheck, describe_failed_answer, make_failed_health_view

JSON_CONTENT_TYPE = "application/json"
AUTH_FAILURE_STATUSES = (401, 403)
FORBIDDEN_FIX = 'if TRUSTED_PROXIES admits only the load balancers, name one in [shell], such as `tunnel = "lb1"`'
DATABASE_STATE_KEY = "mongodb"
KEY_FILE = "init/encryption_key"
CONFIG_FILE = "init/config.env"
VERSION_FILE = ".passwork_component"
APPLICATION_DEFAULTS = {
    "directory": "/var/www",
    "key_files": [KEY_FILE],
    "equal_files": [CONFIG_FILE],
    "version_file": VERSION_FILE,
    "optional_files": [KEY_FILE, CONFIG_FILE, VERSION_FILE],
    "cron_command": "tasks:run",
    "tasks_directory": "files/logs/tasks",
}


def _make_need(cpus: int, min_gb: int, max_gb: int, disk_gb: int) -> api.Need:
    return api.Need(
        cpus=cpus, memory_bytes=min_gb * api.GB, memory_most_bytes=max_gb * api.GB, disk_bytes=disk_gb * api.GB
    )


SIZING_GUIDE = api.Sizing(
    source="passwork.pro/tech-guides/technical-requirements",
    rows=(
        api.SizingRow(users=50, app=_make_need(4, 4, 4, 100), member=_make_need(4, 2, 4, 100)),
        api.SizingRow(users=100, app=_make_need(8, 6, 6, 100), member=_make_need(4, 4, 4, 150)),
        api.SizingRow(users=500, app=_make_need(8, 12, 12, 100), member=_make_need(8, 8, 16, 200)),
        api.SizingRow(users=1000, app=_make_need(8, 16, 16, 100), member=_make_need(8, 16, 16, 200)),
        api.SizingRow(users=10000, app=_make_need(16, 32, 32, 100), member=_make_need(16, 16, 32, 200)),
    ),
)


class Passwork(HttpHealthCheck):
    """A server is healthy if its answer has only states that are ok, and no errors."""

    class Settings(CheckSettings, kw_only=True, forbid_unknown_fields=True):
        """The `[health]` table."""

        token: api.Secret
        """The value of HEALTH_CHECK_TOKEN in config.env on the servers."""
        path: str = "/api/v1/app/health-check"
        method: Literal["POST", "GET"] = "POST"
        """The HTTP method; with GET, the token appears in the access logs of the servers."""

    def __init__(self, settings: Settings, context: api.Context) -> None:
        self._method = settings.method
        self._token = settings.token.reveal()
        super().__init__(settings, context, settings.method, (self._token, quote(self._token, safe="")))

    async def look(self, server: str, address: str, port: int | None) -> api.HealthView:
        database = None
        response = None
        try:
            response = await self._request(address, port)
            database = get_database_health(response)
            require_healthy(response, self._secrets)
        except RequestError as problem:
            error = "; ".join(_list_errors(response, self._secrets)) if response else ""
            is_own_report = response is not None and not 300 <= response.status < 500
            view = make_failed_health_view(
                server, problem, hide=self._secrets, error=error, is_own_report=is_own_report
            )
            return replace(view, database=database)
        return api.HealthView(server=server, health=api.Health.UP, latency_ms=response.latency_ms, database=database)

    def get_application_defaults(self) -> Mapping[str, object]:
        return APPLICATION_DEFAULTS

    def get_step_down_advice(self) -> str:
        return "Passwork's requests can fail unless its MongoDB connection string has `serverSelectionTryOnce=false`."

    def sizing(self) -> api.Sizing:
        return SIZING_GUIDE

    async def _request(self, address: str, port: int | None) -> Response:
        send = partial(self._client.request, self._method, address, port, accept=JSON_CONTENT_TYPE)
        if self._method == "POST":
            return await send(json={"token": self._token})
        return await send(query=f"token={quote(self._token, safe='')}")


def require_healthy(response: Response, secrets: Collection[str] = ()) -> None:
    """Raise RequestError if the answer reports a problem."""
    if response.status in AUTH_FAILURE_STATUSES:
        text = f"the token was refused, or access is denied (HTTP {response.status})"
        reason = api.Reason(text, api.ReasonCode.TOKEN_REFUSED, fix=FORBIDDEN_FIX if response.status == 403 else "")
        raise RequestError(reason, api.Health.UNKNOWN)
    if response.status != 200:
        try:  # the body may still contain the failed states
            failures = list_failures(response, secrets)
        except RequestError:
            failures = [f"error: {error}" for error in _list_errors(response, secrets)]
        raise RequestError(describe_failed_answer(response, failures))
    if failures := list_failures(response, secrets):
        raise RequestError("; ".join(failures))


def get_database_health(response: Response) -> api.Health | None:
    """Whether the database state is ok; None if the answer has none."""
    try:
        state = _parse_payload(response)["states"][DATABASE_STATE_KEY]
    except RequestError, KeyError:
        return None
    return api.Health.UP if state == "ok" else api.Health.DOWN


def list_failures(response: Response, secrets: Collection[str]) -> list[str]:
    """All states that are not ok, and all errors. Raises RequestError for any other kind of answer."""
    payload = _parse_payload(response)
    failed_states = {name: _format_value(state) for name, state in payload["states"].items() if state != "ok"}
    failures = [f"{name}: {api.mask_log_text(state, secrets)}" for name, state in failed_states.items()]
    if errors := payload.get("errors"):
        failures += [f"error: {error}" for error in list_error_texts(errors, secrets) or [_format_value(errors)]]
    return failures


def _list_errors(response: Response, secrets: Collection[str]) -> list[str]:
    """The server's own error texts, masked; also from an answer without states."""
    with suppress(RequestError):
        return list_error_texts(_parse_payload(response).get("errors"), secrets)
    error = find_error_text(response, secrets)
    return [error] if error else []


def _parse_payload(response: Response) -> dict[str, Any]:
    """The parsed answer with its states. Raises RequestError for any other kind of answer."""
    body = response.get_body()
    if not body.strip():
        raise RequestError("empty answer")
    if "html" in response.headers.get("content-type", "").lower() or body.lstrip().startswith(b"<"):
        raise RequestError("HTML page instead of JSON")
    payload = _decode_json(body)
    if isinstance(payload, dict) and payload.get("format") == "base64":
        payload = _decode_json(_from_base64(payload.get("content")))
    if not isinstance(payload, dict) or not isinstance(states := payload.get("states"), dict) or not states:
        raise RequestError("JSON without states")
    return payload


def _decode_json(body: bytes) -> object:
    try:
        return json.loads(body.decode("utf-8"), object_pairs_hook=_reject_duplicates, parse_constant=_reject_constant)
    except ValueError, RecursionError:
        raise RequestError("not JSON") from None


def _reject_duplicates(pairs: list[tuple[str, object]]) -> dict[str, object]:
    """Reject duplicate names, because either value could be the right one."""
    if len(fields := dict(pairs)) != len(pairs):
        raise ValueError("duplicate name")
    return fields


def _reject_constant(constant: str) -> object:
    raise ValueError(f"{constant} is not JSON")


def _from_base64(content: object) -> bytes:
    try:
        return base64.b64decode(content if isinstance(content, str) else "?", validate=True)
    except ValueError:
        raise RequestError("the content is not base64") from None


def _format_value(value: object) -> str:
    return str(value) if isinstance(value, str | int | float) else "not ok"


PROVIDES = {"health": Passwork}
