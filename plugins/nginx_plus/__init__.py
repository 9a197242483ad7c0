"""NGINX Plus through its API, which changes servers without a reload."""

import time
from collections.abc import Mapping, Sequence
from datetime import datetime
from functools import partial
from typing import Any
from urllib.parse import urlsplit

from console import api
from plugins._shared.http.api import ApiClient, ApiResponse, ApiSettings, describe_error
from plugins._shared.http.settings import RequestError
from plugins.nginx.edits import format_server_line, require_valid_name, require_valid_weight
from plugins.nginx.pools import STICKY_ROUTE_NOTE, assign_server_names, find_new_server_problem, remove_route_parameter

from .peers import Peer, make_pool_member

WRITE_ACCESS_CHECK_INTERVAL_S = 30.0
UNUSED_SERVER_ID = "4294967295"
"""An unused server ID: changing it returns 404 if the API allows changes, and otherwise the reason."""
DELETE_TIMEOUT_S = 20.0
"""Seconds to wait for the last connection of a server before deleting it."""
DELETE_RETRY_INTERVAL_S = 0.25
MALFORMED_RESPONSE_MESSAGE = "unexpected answer from the API: a value is missing or invalid"
FIX_BY_ERROR_CODE: Mapping[str, str] = {
    "MethodDisabled": "add `api write=on;` to the location of the API",
    "UpstreamStatic": "the upstream has no `zone` in the nginx configuration, so its servers cannot be changed",
}
FLAGS_BY_ADMIN_STATE: Mapping[api.Admin, Mapping[str, bool]] = {
    api.Admin.READY: {"down": False, "drain": False},
    api.Admin.DRAIN: {"down": False, "drain": True},
    api.Admin.MAINT: {"down": True, "drain": False},
}


class NginxPlus:
    """One NGINX Plus, controlled through its API."""

    class Settings(ApiSettings, kw_only=True, forbid_unknown_fields=True):
        """One `[[balancers]]` table; `url` is the base of the API, such as `http://lb1:8080/api/9`."""

        upstreams: tuple[str, ...] = ()
        """The upstreams to manage; empty: all with servers."""
        state_file: bool = False
        """The upstreams have a `state` file, which keeps changes after a reload; the API does not report this."""

    def __init__(self, settings: Settings, context: api.Context) -> None:
        self._settings = settings
        self._name = context.name
        self._nodes = context.lines
        self._api = ApiClient(settings, credentials=settings.credentials, tunnel=context.tunnel)
        self._refusal = ""
        self._checked_at_s = float("-inf")

    async def look(self) -> api.BalancerView:
        try:
            info = await self._api.get("nginx")
            status = await self._api.get("http", "upstreams")
            managed = self._settings.upstreams or [name for name, upstream in status.items() if upstream.get("peers")]
            existing = [name for name in managed if name in status]
            peers = {name: await self._read_peers(name, status[name]) for name in existing}
            missing = [name for name in managed if name not in status]
            refusal = await self._check_writable(existing)
            return api.BalancerView(
                balancer=self._name,
                health=api.Health.UP,
                endpoint=self._settings.url,
                reason=api.Reason(f"no upstream {', '.join(missing)} with a zone") if missing else api.NO_REASON,
                version=str(info.get("version", "")),
                process_id=int(info.get("ppid") or info["pid"]),
                writable=not refusal,
                writable_reason=refusal,
                backends=tuple(existing),
                pools=tuple(self._make_backend(name, servers) for name, servers in peers.items()),
                servers=tuple(
                    make_pool_member(self._name, upstream, name, peer, persistent=self._settings.state_file)
                    for upstream, servers in peers.items()
                    for name, peer in self._name_servers(servers).items()
                ),
            )
        except RequestError as problem:
            return api.BalancerView(balancer=self._name, health=problem.health, reason=problem.reason)
        except api.MALFORMED as problem:
            reason = api.Reason(f"{MALFORMED_RESPONSE_MESSAGE} ({problem})")
            return api.BalancerView(balancer=self._name, health=api.Health.UNKNOWN, reason=reason)

    async def find_old_workers(self, addresses: Sequence[str]) -> api.OldWorkers:
        """Return that the old workers are unknown, with the time since the last reload: the API reports only that."""
        try:
            status = await self._api.get("nginx")
            now, loaded = (datetime.fromisoformat(status[key]) for key in ("timestamp", "load_timestamp"))
            reloaded_s = (now - loaded).total_seconds()
        except (RequestError, *api.MALFORMED):
            reloaded_s = 0.0
        return api.OldWorkers(problem="the API does not report old workers", reload_age_s=reloaded_s)

    async def set_admin(self, backend: str, server: str, admin: api.Admin) -> None:
        await self._patch(backend, server, FLAGS_BY_ADMIN_STATE[admin])

    def admin_command(self, backend: str, server: str, admin: api.Admin) -> str:
        """The request; the server's id is looked up when it is sent."""
        return self._format_request("PATCH", backend, server, FLAGS_BY_ADMIN_STATE[admin])

    async def set_weight(self, backend: str, server: str, weight: int) -> None:
        await self._patch(backend, server, {"weight": require_valid_weight(weight)})

    def weight_command(self, backend: str, server: str, weight: int) -> str:
        return self._format_request("PATCH", backend, server, {"weight": require_valid_weight(weight)})

    async def add_server(self, backend: str, server: str, *, address: str, weight: int, options: str) -> None:
        require_valid_name(server)
        body = _make_server_body(address, weight, options)
        used = [peer.address for peer in (await self._read_servers(backend)).values()]
        if reason := find_new_server_problem(self._nodes, backend, used, server, address):
            raise api.Refused(f"{self._name}: {reason}")
        await self._change("POST", "http", "upstreams", backend, "servers", body=body)

    def add_server_command(self, backend: str, server: str, *, address: str, weight: int, options: str) -> str:
        require_valid_name(server)
        path = ("http", "upstreams", require_valid_name(backend), "servers")
        return self._api.format_request("POST", *path, body=_make_server_body(address, weight, options))

    async def enable_check(self, backend: str, server: str) -> None:
        """Nothing to do: nginx checks every server of an upstream with `health_check`. Raises Refused."""
        if server not in await self._read_servers(backend):
            raise api.Refused(f"{self._name}: no server {server} in upstream {backend}")

    def enable_check_command(self, backend: str, server: str) -> str:
        return f"upstream {require_valid_name(backend)} checks server {require_valid_name(server)} automatically"

    async def delete_server(self, backend: str, server: str) -> None:
        require_valid_name(server)
        peers = await api.wait_until(
            partial(self._read_servers, backend),
            DELETE_TIMEOUT_S,
            holds=lambda peers: server not in peers or not peers[server].status.get("active"),
            interval_s=DELETE_RETRY_INTERVAL_S,
        )
        if (peer := peers.get(server)) is None:
            return
        if peer.status.get("active"):
            raise api.Refused(f"{self._name}: {server} still has {peer.status['active']} connections")
        if peer.admin_state is not api.Admin.MAINT:
            fix = f"run `maint {server}` before it is deleted"
            raise api.Refused(f"{self._name}: {server} is not in maintenance: {fix}")
        await self._change("DELETE", "http", "upstreams", backend, "servers", str(peer.config["id"]))

    def delete_server_command(self, backend: str, server: str) -> str:
        """The request; the server's id is looked up when it is sent."""
        return self._format_request("DELETE", backend, server, None)

    async def permissions(self, use: api.Use) -> tuple[api.Permission, ...]:
        path = urlsplit(self._settings.url).path.partition("/api")[0] + "/api"
        write = "" if use is api.Use.READ_ONLY else " write=on"
        where = f"nginx.conf of {self._name}, in its server block"
        note = "Allow only this machine and its user there, with `allow`, `deny` and `auth_basic`."
        return (api.Permission(where=where, text=f"location {path} {{ api{write}; }}", note=note, host=self._name),)

    async def read_program_name(self) -> str:
        return "nginx"

    async def close(self) -> None:
        await self._api.close()

    async def _read_peers(self, upstream: str, status: Mapping[str, Any]) -> list[Peer]:
        configs = await self._api.get("http", "upstreams", upstream, "servers")
        by_id = {peer["id"]: peer for peer in status["peers"]}
        return [
            Peer(item, by_id.get(item["id"], {})) for item in configs if "parent" not in item or item["id"] in by_id
        ]

    async def _read_servers(self, backend: str) -> dict[str, Peer]:
        """The servers of an upstream by name. Raises Refused."""
        try:
            status = await self._api.get("http", "upstreams", require_valid_name(backend))
            return self._name_servers(await self._read_peers(backend, status))
        except RequestError as problem:
            raise api.Refused(f"{self._name}: {problem}; nothing was changed") from None
        except api.MALFORMED as problem:
            raise api.Refused(f"{self._name}: {MALFORMED_RESPONSE_MESSAGE} ({problem}); nothing was changed") from None

    async def _patch(self, backend: str, server: str, body: Mapping[str, object]) -> None:
        require_valid_name(server)
        peer = (await self._read_servers(backend)).get(server)
        if peer is None:
            raise api.Refused(f"{self._name}: no server {server} in upstream {backend}")
        await self._change("PATCH", "http", "upstreams", backend, "servers", str(peer.config["id"]), body=body)

    async def _change(self, method: str, *path: str, body: object = None) -> None:
        answer = await self._api.send(method, *path, body=body)
        if not answer.ok:
            raise api.Refused(f"{self._name}: {_explain_error(answer)}")

    async def _check_writable(self, upstreams: list[str]) -> str:
        """Why the API cannot write, checked with a server that does not exist."""
        if upstreams and time.monotonic() >= self._checked_at_s + WRITE_ACCESS_CHECK_INTERVAL_S:
            try:
                path = ("http", "upstreams", upstreams[0], "servers", UNUSED_SERVER_ID)
                answer = await self._api.send("PATCH", *path, body={})
                self._refusal = "" if answer.status == 404 else _explain_error(answer)
            except Exception as problem:  # noqa: BLE001 - any error of the dry run means that changes are not possible
                self._refusal = str(problem)
            self._checked_at_s = time.monotonic()
        return self._refusal

    def _name_servers(self, peers: list[Peer]) -> dict[str, Peer]:
        return assign_server_names(self._nodes, {peer.address: peer for peer in peers})

    def _make_backend(self, name: str, peers: list[Peer]) -> api.Backend:
        template = next((peer.options for peer in peers if not peer.config.get("backup")), "")
        options = remove_route_parameter(template)
        return api.Backend(
            name=name,
            options=options,
            notes=() if options == template else (STICKY_ROUTE_NOTE,),
            line="server {address} weight={weight};",
            checks=any(peer.has_active_health_checks for peer in peers),
            lasts=self._settings.state_file,
            all_backups=True,
        )

    def _format_request(self, method: str, backend: str, server: str, body: object) -> str:
        path = ("http", "upstreams", require_valid_name(backend), "servers")
        return self._api.format_request(method, *path, require_valid_name(server), body=body)


def _make_server_body(address: str, weight: int, options: str) -> dict[str, object]:
    format_server_line(address, weight, options)  # rejects values that could contain more than an address
    values: dict[str, object] = {}
    for key, _, value in (option.partition("=") for option in options.split()):
        values[key] = value if (number := api.parse_digits(value)) is None else number
    return {"server": address, "weight": weight, **values, "down": True}


def _explain_error(answer: ApiResponse) -> str:
    """The error, with its fix if that is known."""
    error = answer.body.get("error", {}) if isinstance(answer.body, dict) else {}
    fix = FIX_BY_ERROR_CODE.get(str(error.get("code")), "") if isinstance(error, dict) else ""
    return api.Reason(describe_error(answer), fix=fix, separator=": ")


PROVIDES = {"balancer": NginxPlus}
