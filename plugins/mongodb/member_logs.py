"""Where a member's log is: in a file on its host, and its last lines in the memory of mongod."""

import asyncio
from collections.abc import Callable

from console import api
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.mongod_masking import mask_log_line
from plugins._shared.mongod_options import COMMAND_TIMEOUT_S, find_path_option
from plugins._shared.mongod_records import CONNECTION_RECORD_PATTERN

from .client import Client
from .errors import DRIVER_ERRORS
from .spare import get_node_address
from .tunnel import detect_member_tunnel_failure

GET_LOG_COMMAND = 'db.adminCommand({getLog: "global"})'


class MemberLogs:
    """The logs of all members in the cluster file."""

    def __init__(self, context: api.Context, default_port: int, connect: Callable[[str, bool], Client]) -> None:
        self._nodes = {node.name: node for node in context.lines if "member" in node.roles}
        self._context = context
        self._default_port = default_port
        self._connect = connect
        self._paths: dict[str, str] = {}
        """The log file of each node, as the last search on its host found it."""

    async def find_file(self, node: str) -> str:
        """Return the path of a member's log file, or an empty text if it is unknown. Raises ShellError.

        Without `log_path`, it comes from the options of the process, or of the package if none runs.
        """
        shells = self._context.shells
        host = self._context.hosts.get(node)
        line = self._nodes.get(node)
        if shells is None or host is None or line is None:
            return ""
        commands = CommandRunner(shells.on(host), COMMAND_TIMEOUT_S, host=host)
        port = line.port or self._default_port
        self._paths[node] = line.log_path or await find_path_option(commands, port, "--logpath") or ""
        return self._paths[node]

    async def read_memory(self, node: str, lines: int, *, connections: bool) -> api.MemberLog | None:
        """Return the last lines that mongod keeps in memory; None for an unknown node.

        Raises ShellError with the fix.
        """
        if node not in self._nodes:
            return None
        address = get_node_address(self._nodes[node], self._default_port)
        try:
            async with (
                detect_member_tunnel_failure(self._context.tunnel, address),
                self._connect(address, True) as client,
            ):
                records = [line.rstrip() for line in (await client.admin.command("getLog", "global"))["log"]]
        except (*DRIVER_ERRORS, *api.MALFORMED):
            raise api.ShellError(self._add_fix("mongod did not return its last lines", node)) from None
        shown = [line for line in records if connections or not CONNECTION_RECORD_PATTERN.search(line)]
        masked = await asyncio.to_thread(lambda: tuple(map(mask_log_line, shown[-lines:])))
        note = self._add_fix("only the lines that mongod keeps in memory", node)
        return api.MemberLog(lines=masked, command=GET_LOG_COMMAND, note=note)

    def _add_fix(self, problem: str, node: str) -> str:
        """Add to a problem the setting that is missing, if one is.

        The reader itself reports a silent host or an unreadable file.
        """
        if self._context.shells is None or node not in self._context.hosts:
            return f"{problem}; its log file needs [shell] in the cluster file"
        if self._paths.get(node) == "":
            return f"{problem}; its log file was not found: set `log_path` of the node"
        return problem
