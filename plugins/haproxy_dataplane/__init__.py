"""HAProxy through its Data Plane API, version 3, which changes the configuration and, if possible without a reload, the
running process.

The API does not report who has set a state, so a maintenance counts as an operator's only if the configuration has it.
If the configuration and the process differed before a change, its rollback gives both the value of the process.
"""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any

from console import api
from plugins._shared.http.api import ApiClient, ApiSettings, describe_error
from plugins._shared.http.settings import RequestError
from plugins.haproxy.runtime import require_valid_address, require_valid_name
from plugins.haproxy.workers import read_current_worker

from . import model
from .model import ApiObject, BackendSection

BASE_PATH = ("services", "haproxy")
APPLY_TIMEOUT_S = 20.0
"""Seconds for a reload, and for the last connection of a server that is deleted."""
POLL_INTERVAL_S = 0.25
MAX_WEIGHT = 256
HTTP_ACCEPTED = 202
"""The HTTP status of a change that needs a reload, which follows after a delay."""


class DataPlane:
    """One HAProxy, controlled through its Data Plane API."""

    class Settings(ApiSettings, kw_only=True, forbid_unknown_fields=True):
        """One `[[balancers]]` table; `url` is the base of the API, such as `https://lb1:5555/v3`."""

        backends: tuple[str, ...] = ()
        """The backends to manage; empty: all with servers."""

    def __init__(self, settings: Settings, context: api.Context) -> None:
        self._settings = settings
        self._name = context.name
        self._api = ApiClient(settings, credentials=settings.credentials, tunnel=context.tunnel)
        self._change_lock = asyncio.Lock()

    async def look(self) -> api.BalancerView:
        return await read_current_worker(self._read_view)

    async def _read_view(self) -> api.BalancerView:
        try:
            info = _unwrap(await self._get("runtime", "info"))["info"]
            proxies = _unwrap(await self._get("stats", "native"))["stats"]
            stats = _group_stats(proxies)
            configs = model.apply_defaults(
                await self._get("configuration", "backends"), await self._get("configuration", "defaults")
            )
            managed = self._settings.backends or tuple(stats)
            present = [name for name in managed if name in stats and name in configs]
            sections = {name: await self._read_section(name, configs[name], stats[name]) for name in present}
            foreign_drain = model.describe_foreign_drain(stats, present)
            return api.BalancerView(
                balancer=self._name,
                health=api.Health.UP,
                endpoint=self._settings.url,
                reason=_describe_omissions([name for name in managed if name not in present], stats),
                version=str(info.get("version", "")),
                uptime_s=int(info.get("uptime", 0)),
                process_id=int(info["pid"]),
                writable=True,  # every user of this API may also write
                backends=tuple(present),
                facts=model.make_balancer_traffic(proxies, present, info),
                pools=tuple(model.make_backend(name, section, foreign_drain) for name, section in sections.items()),
                servers=tuple(
                    model.make_pool_member(self._name, backend, name, section)
                    for backend, section in sections.items()
                    for name in section.runtime_servers
                ),
            )
        except RequestError as problem:
            # HAProxy itself may still run without its API.
            reason = problem.reason.add_context("cannot read the Data Plane API")
        except api.MALFORMED as problem:
            reason = api.Reason(f"unexpected answer from the Data Plane API: a value is missing or invalid ({problem})")
        return api.BalancerView(balancer=self._name, health=api.Health.UNKNOWN, reason=reason)

    async def find_old_workers(self, addresses: Sequence[str]) -> api.OldWorkers:
        """Return that the old workers are unknown, with the age of the current one: the API reports only that."""
        uptime_s = (await self.look()).uptime_s or 0
        return api.OldWorkers(problem="the API does not report old workers", reload_age_s=uptime_s)

    async def set_admin(self, backend: str, server: str, admin: api.Admin) -> None:
        """Set the state; maintenance is also written to the configuration, which has no drain."""
        async with self._change_lock:
            config = await self._read_config(backend, server)
            if config is not None and admin is not api.Admin.DRAIN:
                rest = {key: value for key, value in config.items() if key != "maintenance"}
                down = {"maintenance": "enabled"} if admin is api.Admin.MAINT else {}
                await self._write_config(backend, server, config, {**rest, **down})
            await self._update_runtime(backend, server, {"admin_state": admin.value}, wrote=config is not None)

    def admin_command(self, backend: str, server: str, admin: api.Admin) -> str:
        """The request for the running process; the configuration is changed before it."""
        return self._format_request("PUT", "runtime", backend, server, {"admin_state": admin.value})

    async def set_weight(self, backend: str, server: str, weight: int) -> None:
        """Set a weight from 0 to 256, also in the configuration; idempotent. Raises Refused or Unclear."""
        _check_weight(weight)
        async with self._change_lock:
            config = await self._read_config(backend, server)
            if config is not None:
                await self._write_config(backend, server, config, {**config, "weight": weight})
            await self._update_runtime(backend, server, {"weight": weight}, wrote=config is not None)
            entry = await self._read_entry(backend, server)
            if config is None and entry and entry.weight != weight:
                raise api.Refused(
                    f"{self._name}: the Data Plane API ignored the weight of {server}, which is not in the "
                    "configuration: install version 3.3.1 or newer, or add the server to the configuration"
                )

    def weight_command(self, backend: str, server: str, weight: int) -> str:
        """The request for the running process; the configuration is changed before it."""
        return self._format_request("PUT", "runtime", backend, server, {"weight": _check_weight(weight)})

    async def add_server(self, backend: str, server: str, *, address: str, weight: int, options: str) -> None:
        """Add a server in maintenance and without a health check; HAProxy is reloaded if necessary."""
        body = _make_server_body(server, address, weight, options)
        async with self._change_lock:
            await self._configure("POST", "backends", require_valid_name(backend), "servers", body=body)
            await self._wait_until(lambda view: bool(_find_entry(view, backend, server)), f"{server} was not added")

    def add_server_command(self, backend: str, server: str, *, address: str, weight: int, options: str) -> str:
        body = _make_server_body(server, address, weight, options)
        path = (*BASE_PATH, "configuration", "backends", require_valid_name(backend), "servers")
        return self._api.format_request("POST", *path, body=body)

    async def enable_check(self, backend: str, server: str) -> None:
        """Enable the health check in the configuration, and reload HAProxy.

        The API cannot start the check of a server that was added at run time. It is idempotent, and raises Refused or
        Unclear.
        """
        async with self._change_lock:
            config = await self._read_config(backend, server)
            entry = await self._read_entry(backend, server)
            if config is None:
                raise api.Refused(f"{self._name}: {server} is not in the configuration of {backend}")
            # A check in the configuration that was never started: disable it, so that enabling it is a change.
            if entry and not entry.checked and config.get("check") == "enabled":
                unchecked = {key: value for key, value in config.items() if key != "check"}
                await self._write_config(backend, server, config, unchecked)
                config = unchecked
            await self._write_config(backend, server, config, {**config, "check": "enabled"})

    def enable_check_command(self, backend: str, server: str) -> str:
        """The request, after which HAProxy is reloaded."""
        return self._format_request("PUT", "configuration", backend, server, {"check": "enabled"})

    async def delete_server(self, backend: str, server: str) -> None:
        async with self._change_lock:
            entry = await api.wait_until(
                partial(self._read_entry, backend, require_valid_name(server)),
                APPLY_TIMEOUT_S,
                holds=lambda entry: not (entry and entry.admin is api.Admin.MAINT and entry.sessions),
                interval_s=POLL_INTERVAL_S,
            )
            if entry and entry.admin is not api.Admin.MAINT:
                fix = f"run `maint {server}` before it is deleted"
                raise api.Refused(f"{self._name}: {server} is not in maintenance: {fix}")
            if entry and entry.sessions:
                raise api.Refused(f"{self._name}: {server} still has {entry.sessions} sessions")
            if await self._read_config(backend, server, strict=False) is not None:
                await self._configure("DELETE", "backends", backend, "servers", server)
            await self._api.send("DELETE", *BASE_PATH, "runtime", "backends", backend, "servers", server)
            await self._wait_until(lambda view: not _find_entry(view, backend, server), f"{server} was not deleted")

    def delete_server_command(self, backend: str, server: str) -> str:
        """The request for the configuration; the server is then also deleted from the running process."""
        return self._format_request("DELETE", "configuration", backend, server, None)

    async def permissions(self, use: api.Use) -> tuple[api.Permission, ...]:
        note = "Needs a user of the Data Plane API. Each of them may change everything: there are no read-only users."
        return (api.Permission(where=f"dataplaneapi.yml of {self._name}", note=note, host=self._name),)

    async def read_program_name(self) -> str:
        return "haproxy"

    async def close(self) -> None:
        await self._api.close()

    async def _read_section(self, name: str, config: ApiObject, stats: Mapping[str, ApiObject]) -> BackendSection:
        configured = await self._get("configuration", "backends", name, "servers")
        running = await self._get("runtime", "backends", name, "servers")
        return BackendSection(config, {s["name"]: s for s in configured}, {s["name"]: s for s in running}, stats)

    async def _read_entry(self, backend: str, server: str) -> api.PoolMember | None:
        """The server as it is now, or None. Raises Refused."""
        view = await self.look()
        if view.health is not api.Health.UP:
            raise api.Refused(f"{self._name}: {view.reason}; nothing was changed")
        return _find_entry(view, backend, server)

    async def _read_config(self, backend: str, server: str, *, strict: bool = True) -> dict[str, Any] | None:
        """The configuration of a server; None if it exists only at run time. Raises Refused if it does not exist."""
        path = ("configuration", "backends", require_valid_name(backend), "servers", require_valid_name(server))
        answer = await self._api.send("GET", *BASE_PATH, *path)
        if answer.ok and isinstance(answer.body, dict):
            return answer.body
        if answer.status != 404:
            raise api.Refused(f"{self._name}: {describe_error(answer)}; nothing was changed")
        if strict and await self._read_entry(backend, server) is None:
            raise api.Refused(f"{self._name}: no server {server} in backend {backend}")
        return None

    async def _write_config(self, backend: str, server: str, before: ApiObject, after: ApiObject) -> None:
        """Change the configuration, and return when HAProxy has loaded it. Raises Refused or Unclear."""
        if after == before:
            return
        process_id = (await self.look()).process_id
        if await self._configure("PUT", "backends", backend, "servers", server, body=after):
            await self._wait_until(lambda view: view.process_id != process_id, "HAProxy was not reloaded")

    async def _configure(self, method: str, *path: str, body: object = None) -> bool:
        """Change the configuration if its version is unchanged; returns whether a reload follows. Raises Refused."""
        try:
            version = await self._get("configuration", "version")
        except RequestError as problem:
            raise api.Refused(f"{self._name}: {problem}; nothing was changed") from None
        answer = await self._api.send(method, *BASE_PATH, "configuration", *path, body=body, version=str(version))
        if not answer.ok:
            raise api.Refused(f"{self._name}: {describe_error(answer)}; nothing was changed")
        return answer.status == HTTP_ACCEPTED

    async def _update_runtime(self, backend: str, server: str, body: ApiObject, *, wrote: bool) -> None:
        answer = await self._api.send("PUT", *BASE_PATH, "runtime", "backends", backend, "servers", server, body=body)
        if not answer.ok and wrote:
            error = describe_error(answer)
            raise api.Unclear(f"{self._name}: the configuration was changed, but not the running process: {error}")
        if not answer.ok:
            raise api.Refused(f"{self._name}: {describe_error(answer)}; nothing was changed")

    async def _wait_until(self, condition: Callable[[api.BalancerView], bool], failure: str) -> None:
        """Wait until the running process matches the configuration, which may need a reload. Raises Unclear."""

        def is_applied(view: api.BalancerView) -> bool:
            return view.health is api.Health.UP and condition(view)

        if not is_applied(
            await api.wait_until(self.look, APPLY_TIMEOUT_S, holds=is_applied, interval_s=POLL_INTERVAL_S)
        ):
            problem = f"the configuration was changed, but {failure} within {APPLY_TIMEOUT_S:g} s"
            raise api.Unclear(f"{self._name}: {problem}")

    async def _get(self, *path: str, **query: str) -> Any:
        return await self._api.get(*BASE_PATH, *path, **query)

    def _format_request(self, method: str, scope: str, backend: str, server: str, body: object) -> str:
        path = (*BASE_PATH, scope, "backends", require_valid_name(backend), "servers", require_valid_name(server))
        return self._api.format_request(method, *path, body=body)


def _find_entry(view: api.BalancerView, backend: str, server: str) -> api.PoolMember | None:
    return next((entry for entry in view.servers if (entry.backend, entry.server) == (backend, server)), None)


def _make_server_body(server: str, address: str, weight: int, options: str) -> ApiObject:
    name = require_valid_name(server)
    return model.make_server_request_body(name, require_valid_address(address), _check_weight(weight), options)


def _check_weight(weight: int) -> int:
    if not 0 <= weight <= MAX_WEIGHT:
        raise api.Refused(f"expected a weight from 0 to {MAX_WEIGHT}, got {weight}")
    return weight


def _describe_omissions(names: Sequence[str], stats: Mapping[str, object]) -> api.Reason:
    """Why these backends are left out. A `listen` section has statistics, but is no backend for the API."""
    clauses = []
    if missing := [name for name in names if name not in stats]:
        clauses.append(f"no backend {', '.join(missing)} with servers")
    if listening := [name for name in names if name in stats]:
        problem = f"the servers of `listen {', '.join(listening)}` are not shown or changed"
        clauses.append(f"{problem}: the Data Plane API needs a `frontend` and a `backend` instead")
    return api.Reason("; ".join(clauses))


def _unwrap(answer: Any) -> Any:
    """The object in an answer; older versions return a list of one."""
    return answer[0] if isinstance(answer, list) else answer


def _group_stats(proxies: list[ApiObject]) -> dict[str, dict[str, ApiObject]]:
    """The statistics of servers, by backend and name. The rows of `option socket-stats` have no type."""
    stats: dict[str, dict[str, ApiObject]] = {}
    for proxy in proxies:
        if proxy.get("type") == "server":
            stats.setdefault(proxy["backend_name"], {})[proxy["name"]] = proxy["stats"]
    return stats


PROVIDES = {"balancer": DataPlane}
