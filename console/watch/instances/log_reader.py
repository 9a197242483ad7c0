"""Makes the bundled reader of logs. It is loaded on first use, because a healthy cluster does not need it."""

from collections.abc import Sequence
from typing import Protocol

from console.ports.plugins import Context, PluginLoader, find_bundled_dir
from console.ports.protocols import LogRequest, Permission, ReadsLogs


class LogReader(ReadsLogs, Protocol):
    """Reads the logs of all nodes."""

    async def list_log_permissions(self, request: LogRequest) -> Sequence[Permission]:
        """Return what is needed to read the logs of a node. Never raises."""


def make_log_reader(context: Context | None = None, application_directory: str = "") -> LogReader:
    """Return the reader of logs. Without a context, it reads only what the plugins of a node return."""
    provider = PluginLoader((find_bundled_dir("plugins"),)).load("_logs", "logs")
    reader: LogReader = provider(context or Context(name="logs"), application_directory)
    return reader
