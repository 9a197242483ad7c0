"""HAProxy through its Data Plane API, version 3, which changes the configuration and, if possible without a reload, the
running process."""

import asyncio
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from console.api import (
    MALFORMED,
    Admin,
    BalancerView,
    Context,
    Health,
    OldWorkers,
    Permission,
    Refused,
    Unclear,
    Use,
    classify,
)
from plugins._shared.http.api import Api, Where, said
from plugins._shared.http.settings import Unfit
from plugins.haproxy.runtime import safe_address, safe_name

from .model import Document, Section, backend_of, facts_of, pool_member, server_of

HAPROXY = ("services", "haproxy")
SETTLES_S = 20.0
"""Seconds for a reload, and for the last connection of a server that is deleted."""
SETTLES_EVERY_S = 0.25
WEIGHT_MOST = 256
ACCEPTED = 202
"""The HTTP status of a change that needs a reload, which follows after a delay."""


class DataPlane:
    """One HAProxy, controlled through its Data Plane API."""

    class Settings(Where, kw_only=True, forbid_unknown_fields=True):
        """One `[[balancers]]` table; `url` is the base of the API, such as `https://lb1:5555/v3`."""

        backends: tuple[str, ...] = ()
        """The backends to manage; empty: all with servers."""

    def __init__(self, settings: Settings, context: Context) -> None:
        self._settings = settings
        self._name = context.name
        self._api = Api(settings, login=settings.login)
        self._changing = asyncio.Lock()

    async def look(self) -> BalancerView:
        try:
            itself = _info(await self._get("runtime", "info"))
            answer = await self._get("stats", "native")
            proxies = (answer[0] if isinstance(answer, list) else answer)[
                "stats"
            ]  # older versions return a list of one
            stats = _stats(proxies)
            wanted = self._settings.backends or tuple(name for name, servers in stats.items() if servers)
            there = [name for name in wanted if name in stats]
            sections = {name: await self._section(name, stats[name]) for name in there}
            missing = [name for name in wanted if name not in stats]
            return BalancerView(
                balancer=self._name,
                health=Health.UP,
                endpoint=self._settings.url,
                reason=f"no backend {', '.join(missing)} with servers" if missing else "",
                version=str(itself.get("version", "")),
                uptime_s=int(itself.get("uptime", 0)),
                process_id=int(itself["pid"]),
                writable=True,  # every user of this API may also write
                backends=tuple(there),
                facts=facts_of(proxies, there, itself),
                pools=tuple(backend_of(name, section) for name, section in sections.items()),
                servers=tuple(
                    pool_member(self._name, backend, name, section)
                    for backend, section in sections.items()
                    for name in section.running
                ),
            )
        except Unfit as problem:
            # HAProxy itself may still run without its API.
            reason: str = classify(str(problem)).add_context("cannot read the Data Plane API")
        except MALFORMED as problem:
            reason = f"unexpected answer from the Data Plane API: a value is missing or invalid ({problem})"
        return BalancerView(balancer=self._name, health=Health.UNKNOWN, reason=reason)

    async def find_old_workers(self, addresses: Sequence[str]) -> OldWorkers:
        """The API reports only the age of the current worker."""
        return OldWorkers(problem="the API does not report old workers", reloaded_s=(await self.look()).uptime_s or 0)

    async def set_admin(self, backend: str, server: str, admin: Admin) -> None:
        """Set the state; maintenance is also written to the configuration, which has no drain."""
        async with self._changing:
            written = await self._written(backend, server)
            if written is not None and admin is not Admin.DRAIN:
                rest = {key: value for key, value in written.items() if key != "maintenance"}
                down = {"maintenance": "enabled"} if admin is Admin.MAINT else {}
                await self._write(backend, server, written, {**rest, **down})
            await self._run(backend, server, {"admin_state": admin.value}, wrote=written is not None)

    def admin_command(self, backend: str, server: str, admin: Admin) -> str:
        """The request for the running process; the configuration is changed before it."""
        return self._command("PUT", "runtime", backend, server, {"admin_state": admin.value})

    async def set_weight(self, backend: str, server: str, weight: int) -> None:
        """Set a weight from 0 to 256, also in the configuration; idempotent. Raises Refused or Unclear."""
        _safe_weight(weight)
        async with self._changing:
            written = await self._written(backend, server)
            if written is not None:
                await self._write(backend, server, written, {**written, "weight": weight})
            await self._run(backend, server, {"weight": weight}, wrote=written is not None)
            entry = await self._entry(backend, server)
            if written is None and entry and entry.weight != weight:
                raise Refused(
                    f"{self._name}: the Data Plane API ignored the weight of {server}, which is not in the "
                    "configuration: install version 3.3.1 or newer, or add the server to the configuration"
                )

    def weight_command(self, backend: str, server: str, weight: int) -> str:
        """The request for the running process; the configuration is changed before it."""
        return self._command("PUT", "runtime", backend, server, {"weight": _safe_weight(weight)})

    async def add_server(self, backend: str, server: str, *, address: str, weight: int, options: str) -> None:
        """Add a server in maintenance and without a health check; HAProxy is reloaded if necessary."""
        body = server_of(safe_name(server), safe_address(address), _safe_weight(weight), options)
        async with self._changing:
            await self._configure("POST", "backends", safe_name(backend), "servers", body=body)
            await self._until(lambda view: (backend, server) in _places(view), f"{server} was not added")

    def add_server_command(self, backend: str, server: str, *, address: str, weight: int, options: str) -> str:
        body = server_of(safe_name(server), safe_address(address), _safe_weight(weight), options)
        path = (*HAPROXY, "configuration", "backends", safe_name(backend), "servers")
        return self._api.command("POST", *path, body=body)

    async def enable_check(self, backend: str, server: str) -> None:
        """Enable the health check in the configuration and reload HAProxy: the API cannot start the check of a server
        that was added at run time. Idempotent. Raises Refused or Unclear."""
        async with self._changing:
            written, entry = await self._written(backend, server), await self._entry(backend, server)
            if written is None:
                raise Refused(f"{self._name}: {server} is not in the configuration of {backend}")
            # A check in the configuration that was never started: disable it, so that enabling it is a change.
            if entry and not entry.checked and written.get("check") == "enabled":
                unchecked = {key: value for key, value in written.items() if key != "check"}
                await self._write(backend, server, written, unchecked)
                written = unchecked
            await self._write(backend, server, written, {**written, "check": "enabled"})

    def enable_check_command(self, backend: str, server: str) -> str:
        """The request, after which HAProxy is reloaded."""
        return self._command("PUT", "configuration", backend, server, {"check": "enabled"})

    async def delete_server(self, backend: str, server: str) -> None:
        async with self._changing:
            until_s = time.monotonic() + SETTLES_S
            while (entry := await self._entry(backend, safe_name(server))) is not None:
                if entry.admin is not Admin.MAINT:
                    raise Refused(
                        f"{self._name}: {server} is not in maintenance: run `maint {server}` before it is deleted"
                    )
                if not entry.sessions:
                    break
                if time.monotonic() >= until_s:
                    raise Refused(f"{self._name}: {server} still has {entry.sessions} sessions")
                await asyncio.sleep(SETTLES_EVERY_S)
            if await self._written(backend, server, strict=False) is not None:
                await self._configure("DELETE", "backends", backend, "servers", server)
            await self._api.ask("DELETE", *HAPROXY, "runtime", "backends", backend, "servers", server)
            await self._until(lambda view: (backend, server) not in _places(view), f"{server} was not deleted")

    def delete_server_command(self, backend: str, server: str) -> str:
        """The request for the configuration; the server is then also deleted from the running process."""
        return self._command("DELETE", "configuration", backend, server, None)

    async def permissions(self, use: Use) -> tuple[Permission, ...]:
        note = "Needs a user of the Data Plane API. Each of them may change everything: there are no read-only users."
        return (Permission(where=f"dataplaneapi.yml of {self._name}", note=note),)

    async def close(self) -> None:
        await self._api.close()

    async def _section(self, name: str, stats: Mapping[str, Document]) -> Section:
        written = await self._get("configuration", "backends", name, "servers")
        running = await self._get("runtime", "backends", name, "servers")
        conf = await self._get("configuration", "backends", name)
        return Section(conf, {one["name"]: one for one in written}, {one["name"]: one for one in running}, stats)

    async def _entry(self, backend: str, server: str) -> Any:
        """The server as it is now, or None. Raises Refused."""
        view = await self.look()
        if view.health is not Health.UP:
            raise Refused(f"{self._name}: {view.reason}; nothing was changed")
        return next((one for one in view.servers if (one.backend, one.server) == (backend, server)), None)

    async def _written(self, backend: str, server: str, *, strict: bool = True) -> dict[str, Any] | None:
        """The configuration of a server; None if it exists only at run time. Raises Refused if it does not exist."""
        path = ("configuration", "backends", safe_name(backend), "servers", safe_name(server))
        answer = await self._api.ask("GET", *HAPROXY, *path)
        if answer.ok and isinstance(answer.body, dict):
            return answer.body
        if answer.status != 404:
            raise Refused(f"{self._name}: {said(answer)}; nothing was changed")
        if strict and await self._entry(backend, server) is None:
            raise Refused(f"{self._name}: no server {server} in backend {backend}")
        return None

    async def _write(self, backend: str, server: str, before: Document, after: Document) -> None:
        """Change the configuration, and return when HAProxy has loaded it. Raises Refused or Unclear."""
        if after == before:
            return
        process_id = (await self.look()).process_id
        if await self._configure("PUT", "backends", backend, "servers", server, body=after):
            await self._until(lambda view: view.process_id != process_id, "HAProxy was not reloaded")

    async def _configure(self, method: str, *path: str, body: object = None) -> bool:
        """Change the configuration if its version is unchanged; returns whether a reload follows. Raises Refused."""
        try:
            version = await self._get("configuration", "version")
        except Unfit as problem:
            raise Refused(f"{self._name}: {problem}; nothing was changed") from None
        answer = await self._api.ask(method, *HAPROXY, "configuration", *path, body=body, version=str(version))
        if not answer.ok:
            raise Refused(f"{self._name}: {said(answer)}; nothing was changed")
        return answer.status == ACCEPTED

    async def _run(self, backend: str, server: str, body: Document, *, wrote: bool) -> None:
        answer = await self._api.ask("PUT", *HAPROXY, "runtime", "backends", backend, "servers", server, body=body)
        if not answer.ok and wrote:
            raise Unclear(f"{self._name}: the configuration was changed, but not the running process: {said(answer)}")
        if not answer.ok:
            raise Refused(f"{self._name}: {said(answer)}; nothing was changed")

    async def _until(self, wanted: Callable[[BalancerView], bool], otherwise: str) -> None:
        """Wait until the running process matches the configuration, which may need a reload. Raises Unclear."""
        until_s = time.monotonic() + SETTLES_S
        while time.monotonic() < until_s:
            view = await self.look()
            if view.health is Health.UP and wanted(view):
                return
            await asyncio.sleep(SETTLES_EVERY_S)
        raise Unclear(f"{self._name}: the configuration was changed, but {otherwise} within {SETTLES_S:g} s")

    async def _get(self, *path: str, **query: str) -> Any:
        return await self._api.get(*HAPROXY, *path, **query)

    def _command(self, method: str, where: str, backend: str, server: str, body: object) -> str:
        path = (*HAPROXY, where, "backends", safe_name(backend), "servers", safe_name(server))
        return self._api.command(method, *path, body=body)


def _places(view: BalancerView) -> set[tuple[str, str]]:
    return {(one.backend, one.server) for one in view.servers}


def _safe_weight(weight: int) -> int:
    if not 0 <= weight <= WEIGHT_MOST:
        raise Refused(f"expected a weight from 0 to {WEIGHT_MOST}, got {weight}")
    return weight


def _info(answer: Any) -> Document:
    """The process information; older versions return a list of one."""
    first: Document = (answer[0] if isinstance(answer, list) else answer)["info"]
    return first


def _stats(proxies: list[Document]) -> dict[str, dict[str, Document]]:
    """The statistics of servers, by backend and name."""
    found: dict[str, dict[str, Document]] = {}
    for proxy in proxies:
        if proxy["type"] == "server":
            found.setdefault(proxy["backend_name"], {})[proxy["name"]] = proxy["stats"]
    return found


PROVIDES = {"balancer": DataPlane}
