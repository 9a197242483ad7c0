"""Any load balancer with active health checks: a flag file on a server makes the checked URL fail.

The load balancer itself is never contacted, so it may belong to another team or to a cloud.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from functools import partial

from msgspec.structs import replace

from console import api
from console.internal_api import IMPLICIT_BACKEND_NAME, CheckAnswer, RequestsInFlight, join_address, make_assumed_entry
from plugins._logs.clients.client_counter import ClientCounter
from plugins._shared.closing import CLOSED_REASON
from plugins._shared.host.node_commands import make_node_runner
from plugins._shared.host.node_paths import NODE_PLACEHOLDER
from plugins.http import HealthCheckClient

from . import setup_tests
from .access_log import LogCounter
from .flag import FlagState
from .server import FlaggedServer
from .settings import FlagSettings
from .web_server_lines import CHECK_AGENT

BACKEND = api.Backend(name=IMPLICIT_BACKEND_NAME, checks=False, lasts=True)


class FlagFile:
    """The flags of all application servers that are no spares."""

    Settings = FlagSettings

    def __init__(self, settings: FlagSettings, context: api.Context) -> None:
        self._settings = settings
        self._name = context.name
        self._client = HealthCheckClient(settings, context.tunnel)
        self._servers = _make_servers(settings, context, self._client)
        self._clients = ClientCounter({name: server.log for name, server in self._servers.items()})
        self._tasks = api.TaskOwner()
        self._retries: dict[str, asyncio.Task[FlagState]] = {}

    async def look(self) -> api.BalancerView:
        """Each server with its flag and its clients. One that cannot be read is unknown, and hides no other."""
        view = api.BalancerView(balancer=self._name, health=api.Health.UNKNOWN, is_managed=False)
        if self._client.is_closed:
            return replace(view, reason=CLOSED_REASON)
        states = await api.run_together(*map(self._read_flag, self._servers.values()))
        if not any(state.is_known for state in states):
            reason = api.classify(states[0].problem)
            return replace(
                view, reason=api.Reason(f"no flag can be read: {reason.problem}", reason.code, fix=reason.fix)
            )
        is_writable = not all(state.problem for state in states)
        view = replace(
            view,
            health=api.Health.UP,
            writable=is_writable,
            writable_reason="" if is_writable else states[0].problem,
            backends=(BACKEND.name,),
            pools=(BACKEND,),
            servers=tuple(map(self._make_entry, self._servers.values(), states, strict=True)),
        )
        return await self._clients.add_counters(view, () if self._settings.spreads_clients else view.backends)

    async def set_admin(self, backend: str, server: str, admin: api.Admin) -> None:
        await self._find_server(backend, server).flag.set_state(admin)

    def admin_command(self, backend: str, server: str, admin: api.Admin) -> str:
        return f"on {server}: {self._find_server(backend, server).flag.format_commands(admin)}"

    def get_quiet_s(self) -> float:
        return self._settings.quiet_s

    async def read_check_answer(self, server: str) -> CheckAnswer:
        return await self._servers[server].request_checked_url(CHECK_AGENT)

    def make_request_counter(self, server: str) -> LogCounter:
        return self._servers[server].make_request_counter()

    async def read_requests_in_flight(self, server: str) -> RequestsInFlight:
        return await self._servers[server].read_requests_in_flight()

    def list_setup_tests(self, server: str) -> Mapping[str, Callable[[], Awaitable[api.Verification]]]:
        tests = {
            "flag": setup_tests.verify_flag,
            "checked URL": setup_tests.verify_lines,
            "access log": setup_tests.verify_access_log,
            "status page": setup_tests.verify_status_page,
        }
        return {name: partial(test, self._servers[server]) for name, test in tests.items()}

    async def permissions(self, use: api.Use) -> list[api.Permission]:
        flags = [] if use is api.Use.READ_ONLY else [server.flag for server in self._servers.values()]
        groups = await api.run_together(*(flag.list_permissions() for flag in flags), self._clients.list_permissions())
        return [permission for group in groups for permission in group]

    async def close(self) -> None:
        self._client.is_closed = True
        await api.run_together(self._tasks.close(), self._clients.close())

    async def _read_flag(self, server: FlaggedServer) -> FlagState:
        """Return the state of a server's flag.

        A host that has failed is tried in the background, so that its timeouts do not make all flags old.
        """
        name = server.node.name
        state = server.flag.state
        if state.is_known or not state.problem:
            return await server.flag.read()
        if name not in self._retries or self._retries[name].done():
            self._retries[name] = self._tasks.start(f"reading the flag of {name}", server.flag.read())
        return state

    def _make_entry(self, server: FlaggedServer, state: FlagState) -> api.PoolMember:
        node = server.node
        return replace(
            make_assumed_entry(self._name, node.name, join_address(node.address, node.port)),
            admin=state.admin,
            known=state.is_known,
            flag_wait_s=max(self._settings.wait_s, self._settings.quiet_s),
            flag_problem=state.problem,
        )

    def _find_server(self, backend: str, server: str) -> FlaggedServer:
        if backend != BACKEND.name or server not in self._servers:
            known = api.join_names(self._servers)
            raise api.Refused(f"{self._name}: no server {server!r} in {backend!r}; {BACKEND.name} has {known}")
        return self._servers[server]


def _make_servers(settings: FlagSettings, context: api.Context, client: HealthCheckClient) -> dict[str, FlaggedServer]:
    """Return the application servers that are no spares, by name.

    Raises ValueError if a server has no shell, or no flag of its own.
    """
    servers = {}
    owner_by_flag: dict[tuple[str, str], str] = {}
    for node in (node for node in context.lines if "app" in node.roles and not node.spare):
        node_context = api.Context(name=node.name, shells=context.shells, hosts=context.hosts)
        commands = make_node_runner(node_context, settings.deadline_s, sudo=settings.sudo)
        servers[node.name] = FlaggedServer(node, settings, commands, client, context.site_names)
        owner = owner_by_flag.setdefault((node.machine_name, servers[node.name].flag.path), node.name)
        if owner != node.name:
            raise ValueError(
                f"flag: {owner} and {node.name} would share one file; put {NODE_PLACEHOLDER} into its name"
            )
    if not servers:
        raise ValueError("the cluster file has no application server: add [[nodes]] with the role app")
    return servers


PROVIDES = {"balancer": FlagFile}
