"""One application server: its flag, the checked URL, its access log and its status page."""

from collections.abc import Sequence

from console import api
from console.internal_api import CheckAnswer, RequestsInFlight
from plugins._logs.clients.access_log import AccessLog
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.node_paths import fill_in_node
from plugins._shared.http.settings import RequestError
from plugins.http import HealthCheckClient

from .access_log import LogCounter
from .flag import Flag
from .settings import FlagSettings
from .status_page import read_requests_in_flight


class FlaggedServer:
    """One server with its flag and its log. Creating one raises ValueError if its name does not fit into a path."""

    def __init__(
        self,
        node: api.NodeLine,
        settings: FlagSettings,
        commands: CommandRunner,
        client: HealthCheckClient,
        site_names: Sequence[str],
    ) -> None:
        self.node = node
        self.commands = commands
        self.flag = Flag(commands, fill_in_node(settings.flag, node.name))
        log_path = fill_in_node(settings.access_log, node.name)
        self.log = AccessLog(commands, log_path, settings.path, settings.ignore, (*site_names, settings.host))
        self._settings = settings
        self._client = client
        self._port = settings.port or node.port

    async def request_checked_url(self, user_agent: str) -> CheckAnswer:
        path = self._settings.path
        try:
            response = await self._client.request(
                "GET", self.node.address, self._port, read=False, user_agent=user_agent
            )
        except RequestError as problem:
            return CheckAnswer(path=path, problem=str(problem))
        return CheckAnswer(path=path, status=response.status)

    def make_request_counter(self) -> LogCounter:
        return LogCounter(self.log, self.request_checked_url)

    async def read_requests_in_flight(self) -> RequestsInFlight:
        return await read_requests_in_flight(self.commands, self._settings, self.node.address, self._port)
