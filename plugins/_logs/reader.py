"""The logs of all nodes of a cluster."""

import posixpath
from functools import cache

from console import api

from .discovery import NodeScope
from .files import FileSource
from .host import LogHost
from .node import NodeLogs

APPLICATION_LOG_PATTERNS = ("files/logs/*.log", "app/logs/*.log", "log/app/*.log", "var/log/*.log")
"""The logs below the application's directory: of Passwork 7, earlier versions, its Docker build, and Symfony."""


class LogReader:
    """Finds and reads logs; it runs nothing on a host until it is asked for them."""

    def __init__(self, context: api.Context, application_directory: str = "") -> None:
        self._directory = application_directory
        self._context = context
        self._lines = {line.name: line for line in context.lines}
        self._get_node_logs = cache(self._make_node_logs)

    async def read_logs(self, request: api.LogRequest) -> list[api.LogExcerpt]:
        return await self._get_node_logs(request.node, request.neighbours).read(request)

    async def list_log_permissions(self, request: api.LogRequest) -> list[api.Permission]:
        return await self._get_node_logs(request.node, request.neighbours).list_permissions(request)

    def _make_node_logs(self, node: str, neighbours: frozenset[str]) -> NodeLogs:
        shells = self._context.shells
        name = self._context.hosts.get(node)
        host = LogHost(shells.on(name), name) if shells and name else None
        return NodeLogs(host, self._make_scope(self._lines[node], neighbours) if node in self._lines else NodeScope())

    def _make_scope(self, node: api.NodeLine, known_neighbours: frozenset[str]) -> NodeScope:
        """Return what the cluster file says about the logs of a node.

        Before the hosts have been read, only the cluster file shows which nodes share a machine.
        """
        neighbours = [
            other
            for other in self._lines.values()
            if other is not node and (other.name in known_neighbours or other.machine_name == node.machine_name)
        ]
        has_own_path = node.log_path.startswith("/") and "member" not in node.roles
        paths = (node.log_path, *node.log_files) if has_own_path else node.log_files
        patterns = APPLICATION_LOG_PATTERNS if "app" in node.roles and self._directory.startswith("/") else ()
        return NodeScope(
            roles=node.roles,
            units=node.service_units,
            other_units=[unit for other in neighbours for unit in other.service_units],
            named_files=[FileSource(_name_source(path), path, is_required=True) for path in paths],
            default_files=[FileSource("application", posixpath.join(self._directory, path)) for path in patterns],
        )


def _name_source(path: str) -> str:
    """Return the name of a log's source, such as `shop` for /var/log/shop-*.log."""
    return posixpath.basename(path).partition(".")[0].strip("*?-_") or "application"
