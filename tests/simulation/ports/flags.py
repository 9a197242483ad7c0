"""The plugin `simulated_flags`: what `flag-file` reads and writes on the servers."""

import time
from collections.abc import Awaitable, Callable, Mapping
from copy import copy
from http import HTTPStatus

from msgspec.structs import replace

from console import api
from console.cluster.merging.unmanaged import make_assumed_entry
from console.ports.flags import CheckAnswer, LoggedRequests, RequestsInFlight
from plugins.flag_file import BACKEND
from plugins.flag_file.settings import FlagSettings
from tests.memory.world import MemoryPort
from tests.simulation.ports import link
from tests.simulation.ports.balancer import SERVER_PORT
from tests.simulation.world.machines import AccessLog, Node

DEFAULTS = FlagSettings()


class LogCounter:
    """As in the real plugin, the log is known only up to the last mark that the web server has answered."""

    def __init__(self, server: Node) -> None:
        self._server = server
        self._first: AccessLog | None = None
        self._quiet_since_s = 0.0
        self._logged = LoggedRequests(problem="the log does not show a test request")

    async def read(self) -> LoggedRequests:
        if not await link.reach_host(self._server):
            return LoggedRequests(problem=link.SILENCE)
        _, problem = await link.connect(self._server)
        if problem:
            return self._logged
        log = self._server.log
        self._first = self._first or copy(log)
        request_count = log.request_count - self._first.request_count
        if self._logged.problem or request_count > self._logged.request_count:
            self._quiet_since_s = time.monotonic()
        self._logged = LoggedRequests(
            request_count=request_count,
            quiet_s=time.monotonic() - self._quiet_since_s,
            failed_check_count=log.failed_check_count - self._first.failed_check_count,
            passed_check_count=log.passed_check_count - self._first.passed_check_count,
            series_count=min(1, request_count),  # the simulated load balancer chooses a server for each request
        )
        return self._logged


class Flags:
    Settings = MemoryPort.Settings

    def __init__(self, settings: MemoryPort.Settings, context: api.Context) -> None:
        self._name = context.name
        self._truth = link.CURRENT_WORLD.get()
        self._entry_by_server = {
            node.name: replace(
                make_assumed_entry(self._name, node.name, f"{node.address}:{SERVER_PORT}"), flag_wait_s=DEFAULTS.wait_s
            )
            for node in context.lines
            if "app" in node.roles and not node.spare
        }

    async def look(self) -> api.BalancerView:
        await api.run_together(*map(self._read_flag, self._entry_by_server))
        entries = tuple(self._entry_by_server.values())
        view = api.BalancerView(balancer=self._name, health=api.Health.UNKNOWN, is_managed=False)
        if not any(entry.known for entry in entries):
            return replace(view, reason=link.SILENCE)
        return replace(
            view, health=api.Health.UP, writable=True, backends=(BACKEND.name,), pools=(BACKEND,), servers=entries
        )

    async def set_admin(self, backend: str, server: str, admin: api.Admin) -> None:
        async with link.send_to_host(self._truth.nodes[server]):
            self._truth.external.get_entry(server).admin = admin.value

    def admin_command(self, backend: str, server: str, admin: api.Admin) -> str:
        return f"on {server}: set the flag to {admin}"

    def get_quiet_s(self) -> float:
        return DEFAULTS.quiet_s

    async def read_check_answer(self, server: str) -> CheckAnswer:
        entry = self._truth.external.get_entry(server)
        _, problem = await link.connect(entry.node)
        if problem:
            return CheckAnswer(path=DEFAULTS.path, problem=problem)
        passes = entry.admin == "ready" and self._truth.is_healthy(entry.node)
        return CheckAnswer(path=DEFAULTS.path, status=HTTPStatus.OK if passes else HTTPStatus.SERVICE_UNAVAILABLE)

    def make_request_counter(self, server: str) -> LogCounter:
        return LogCounter(self._truth.nodes[server])

    async def read_requests_in_flight(self, server: str) -> RequestsInFlight:
        entry = self._truth.external.get_entry(server)
        _, problem = await link.connect(entry.node)
        if problem:
            return RequestsInFlight(is_port_closed=problem is link.REFUSAL, problem=problem)
        return RequestsInFlight(count=int(self._truth.site.requests_per_s > 1 and entry.idle_s < 1))

    def list_setup_tests(self, server: str) -> Mapping[str, Callable[[], Awaitable[api.Verification]]]:
        return {}

    async def _read_flag(self, server: str) -> None:
        """Only the first read of a silent host waits, because the real plugin repeats it in the background."""
        truth = self._truth.external.get_entry(server)
        entry = self._entry_by_server[server]
        is_reached = await link.reach_host(truth.node) if entry.known else truth.node.machine.answers_console
        if is_reached:
            self._entry_by_server[server] = replace(entry, admin=api.Admin(truth.admin), known=True, flag_problem="")
        else:
            self._entry_by_server[server] = replace(entry, known=False, flag_problem=link.SILENCE)


PROVIDES = {"balancer": Flags}
