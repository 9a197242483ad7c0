"""NGINX Plus through its API, which changes servers without a reload."""

import asyncio
import time
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any
from urllib.parse import urlsplit

from console import api
from plugins._shared.http.api import Answer, Api, Where, said
from plugins._shared.http.settings import Unfit
from plugins._shared.text import named
from plugins.nginx.edits import safe_name, safe_weight, statement
from plugins.nginx.pools import ROUTE_NOTE, without_route

from .peers import Peer, pool_member

TRIED_EVERY_S = 30.0
"""Seconds between checks whether the API allows changes."""
NO_SUCH_ID = "4294967295"
"""An unused server ID: changing it returns 404 if the API allows changes, and otherwise the reason."""
DELETE_PATIENCE_S = 20.0
"""Seconds to wait for the last connection of a server before deleting it."""
DELETE_EVERY_S = 0.25
STATES: Mapping[api.Admin, Mapping[str, bool]] = {
    api.Admin.READY: {"down": False, "drain": False},
    api.Admin.DRAIN: {"down": False, "drain": True},
    api.Admin.MAINT: {"down": True, "drain": False},
}


class NginxPlus:
    """One NGINX Plus, controlled through its API."""

    class Settings(Where, kw_only=True, forbid_unknown_fields=True):
        """One `[[balancers]]` table; `url` is the base of the API, such as `http://lb1:8080/api/9`."""

        upstreams: tuple[str, ...] = ()
        """The upstreams to manage; empty: all with servers."""
        state_file: bool = False
        """The upstreams have a `state` file, which keeps changes after a reload; the API does not report this."""

    def __init__(self, settings: Settings, context: api.Context) -> None:
        self._settings = settings
        self._name = context.name
        self._lines = context.lines
        self._api = Api(settings, login=settings.login)
        self._refuses = ""
        self._tried_at_s = float("-inf")

    async def look(self) -> api.BalancerView:
        try:
            itself, seen = await self._api.get("nginx"), await self._api.get("http", "upstreams")
            wanted = self._settings.upstreams or [name for name, one in seen.items() if one.get("peers")]
            there = [name for name in wanted if name in seen]
            peers = {name: await self._peers(name, seen[name]) for name in there}
            missing = [name for name in wanted if name not in seen]
            refuses = await self._refusal(there)
            return api.BalancerView(
                balancer=self._name,
                health=api.Health.UP,
                endpoint=self._settings.url,
                reason=f"no upstream {', '.join(missing)} with a zone" if missing else "",
                version=str(itself.get("version", "")),
                process_id=int(itself.get("ppid") or itself["pid"]),
                writable=not refuses,
                writable_reason=refuses,
                backends=tuple(there),
                pools=tuple(self._backend(name, found) for name, found in peers.items()),
                servers=tuple(
                    pool_member(self._name, upstream, name, peer, lasts=self._settings.state_file)
                    for upstream, found in peers.items()
                    for name, peer in self._named(found).items()
                ),
            )
        except Unfit as problem:
            return api.BalancerView(balancer=self._name, health=problem.health, reason=str(problem))
        except api.MALFORMED as problem:
            reason = f"unexpected answer from the API: a value is missing or invalid ({problem})"
            return api.BalancerView(balancer=self._name, health=api.Health.UNKNOWN, reason=reason)

    async def find_old_workers(self, addresses: Sequence[str]) -> api.OldWorkers:
        """The API reports only the time of the last reload."""
        try:
            status = await self._api.get("nginx")
            now, loaded = (datetime.fromisoformat(status[key]) for key in ("timestamp", "load_timestamp"))
            reloaded_s = (now - loaded).total_seconds()
        except (Unfit, *api.MALFORMED):
            reloaded_s = 0.0
        return api.OldWorkers(problem="the API does not report old workers", reloaded_s=reloaded_s)

    async def set_admin(self, backend: str, server: str, admin: api.Admin) -> None:
        await self._patch(backend, server, STATES[admin])

    def admin_command(self, backend: str, server: str, admin: api.Admin) -> str:
        """The request; the server's id is looked up when it is sent."""
        return self._command("PATCH", backend, server, STATES[admin])

    async def set_weight(self, backend: str, server: str, weight: int) -> None:
        await self._patch(backend, server, {"weight": safe_weight(weight)})

    def weight_command(self, backend: str, server: str, weight: int) -> str:
        return self._command("PATCH", backend, server, {"weight": safe_weight(weight)})

    async def add_server(self, backend: str, server: str, *, address: str, weight: int, options: str) -> None:
        safe_name(server)
        body = _body(address, weight, options)
        there = await self._find(backend)
        if server in there or address in {peer.address for peer in there.values()}:
            raise api.Refused(f"{self._name}: {server} is already in upstream {backend}")
        if server not in named(self._lines, [*(peer.address for peer in there.values()), address]):
            raise api.Refused(f"{self._name}: the cluster file has another address for {server} than {address}")
        await self._change("POST", "http", "upstreams", backend, "servers", body=body)

    def add_server_command(self, backend: str, server: str, *, address: str, weight: int, options: str) -> str:
        safe_name(server)
        path = ("http", "upstreams", safe_name(backend), "servers")
        return self._api.command("POST", *path, body=_body(address, weight, options))

    async def enable_check(self, backend: str, server: str) -> None:
        """Nothing to do: nginx checks every server of an upstream with `health_check`. Raises Refused."""
        if server not in await self._find(backend):
            raise api.Refused(f"{self._name}: no server {server} in upstream {backend}")

    def enable_check_command(self, backend: str, server: str) -> str:
        return f"upstream {safe_name(backend)} checks server {safe_name(server)} automatically"

    async def delete_server(self, backend: str, server: str) -> None:
        safe_name(server)
        until_s = time.monotonic() + DELETE_PATIENCE_S
        while (peer := (await self._find(backend)).get(server)) and peer.seen.get("active"):
            if time.monotonic() >= until_s:
                raise api.Refused(f"{self._name}: {server} still has {peer.seen['active']} connections")
            await asyncio.sleep(DELETE_EVERY_S)
        if peer is None:
            return
        if peer.admin is not api.Admin.MAINT:
            raise api.Refused(
                f"{self._name}: {server} is not in maintenance: run `maint {server}` before it is deleted"
            )
        await self._change("DELETE", "http", "upstreams", backend, "servers", str(peer.conf["id"]))

    def delete_server_command(self, backend: str, server: str) -> str:
        """The request; the server's id is looked up when it is sent."""
        return self._command("DELETE", backend, server, None)

    async def permissions(self, use: api.Use) -> tuple[api.Permission, ...]:
        place = urlsplit(self._settings.url).path.partition("/api")[0] + "/api"
        write = "" if use is api.Use.READ_ONLY else " write=on"
        return (
            api.Permission(
                where=f"nginx.conf of {self._name}, in its server block",
                text=f"location {place} {{ api{write}; }}",
                note="Allow only this machine and its user there, with `allow`, `deny` and `auth_basic`.",
            ),
        )

    async def close(self) -> None:
        await self._api.close()

    async def _peers(self, upstream: str, seen: Mapping[str, Any]) -> list[Peer]:
        conf = await self._api.get("http", "upstreams", upstream, "servers")
        by_id = {peer["id"]: peer for peer in seen["peers"]}
        return [Peer(one, by_id.get(one["id"], {})) for one in conf if "parent" not in one or one["id"] in by_id]

    async def _find(self, backend: str) -> dict[str, Peer]:
        """The servers of an upstream by name. Raises Refused."""
        try:
            seen = await self._api.get("http", "upstreams", safe_name(backend))
            return self._named(await self._peers(backend, seen))
        except Unfit as problem:
            raise api.Refused(f"{self._name}: {problem}; nothing was changed") from None

    async def _patch(self, backend: str, server: str, body: Mapping[str, object]) -> None:
        safe_name(server)
        peer = (await self._find(backend)).get(server)
        if peer is None:
            raise api.Refused(f"{self._name}: no server {server} in upstream {backend}")
        await self._change("PATCH", "http", "upstreams", backend, "servers", str(peer.conf["id"]), body=body)

    async def _change(self, method: str, *path: str, body: object = None) -> None:
        answer = await self._api.ask(method, *path, body=body)
        if not answer.ok:
            raise api.Refused(f"{self._name}: {_mended(answer)}")

    async def _refusal(self, upstreams: list[str]) -> str:
        """Why the API cannot write, checked with a server that does not exist."""
        if upstreams and time.monotonic() >= self._tried_at_s + TRIED_EVERY_S:
            try:
                path = ("http", "upstreams", upstreams[0], "servers", NO_SUCH_ID)
                answer = await self._api.ask("PATCH", *path, body={})
                self._refuses = "" if answer.status == 404 else _mended(answer)
            except Exception as problem:  # noqa: BLE001 - any error of the dry run means that changes are not possible
                self._refuses = str(problem)
            self._tried_at_s = time.monotonic()
        return self._refuses

    def _named(self, peers: list[Peer]) -> dict[str, Peer]:
        by_address = {peer.address: peer for peer in peers}
        return {name: by_address[address] for name, address in named(self._lines, by_address).items()}

    def _backend(self, name: str, peers: list[Peer]) -> api.Backend:
        like = next((peer.options for peer in peers if not peer.conf.get("backup")), "")
        options = without_route(like)
        return api.Backend(
            name=name,
            options=options,
            notes=() if options == like else (ROUTE_NOTE,),
            line="server {address} weight={weight};",
            checks=any(peer.checked for peer in peers),
            lasts=self._settings.state_file,
            all_backups=True,
        )

    def _command(self, method: str, backend: str, server: str, body: object) -> str:
        path = ("http", "upstreams", safe_name(backend), "servers")
        return self._api.command(method, *path, safe_name(server), body=body)


def _body(address: str, weight: int, options: str) -> dict[str, object]:
    statement(address, weight, options)  # rejects values that could contain more than an address
    values: dict[str, object] = {}
    for key, _, value in (word.partition("=") for word in options.split()):
        values[key] = value if (number := api.parse_digits(value)) is None else number
    return {"server": address, "weight": weight, **values, "down": True}


MENDS: Mapping[str, str] = {
    "MethodDisabled": "add `api write=on;` to the location of the API",
    "UpstreamStatic": "the upstream has no `zone` in the nginx configuration, so its servers cannot be changed",
}


def _mended(answer: Answer) -> str:
    """The error, with its fix if that is known."""
    error = answer.body.get("error", {}) if isinstance(answer.body, dict) else {}
    mend = MENDS.get(str(error.get("code")), "")
    return api.Reason(said(answer), fix=mend, separator=": ")


PROVIDES = {"balancer": NginxPlus}
