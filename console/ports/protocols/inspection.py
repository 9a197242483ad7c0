"""Raw output of load balancers, database and hosts, and logs of services; read-only."""

from datetime import datetime
from typing import Literal, Protocol, runtime_checkable

from console.cluster.base.immutable import Immutable
from console.ports.protocols.capability import capability


class RawDocument(Immutable, kw_only=True):
    """One raw answer, formatted for reading, with secrets hidden."""

    title: str
    """What was read, and from where."""
    text: str = ""
    problem: str = ""
    """Why there is no text, or not all of it."""


@capability("raw", "balancer", "replica_set", "health", "facts")
@runtime_checkable
class TellsRaw(Protocol):
    """A plugin that can show its raw input."""

    async def raw(self, node: str) -> tuple[RawDocument, ...]:
        """Everything that is read from one node, or from a member by its address; never raises.

        Each read has the deadline of the settings; an unreachable host is tried only once.
        """
        ...


@capability("log", "service")
@runtime_checkable
class TellsLog(Protocol):
    """A service whose log can be read."""

    async def log(self, lines: int) -> str:
        """The last so many lines, the oldest first. Raises ShellError with the fix."""
        ...

    def log_command(self, lines: int) -> str:
        """The exact command, as typed on the node; empty if none is configured."""
        ...


Level = Literal["fatal", "error", "warning", "info", "debug"]


class LogRecord(Immutable, kw_only=True):
    """One record of a log, as its plugin explains it."""

    at: datetime
    """In UTC."""
    level: Level
    component: str = ""
    """The part of the program that wrote it."""
    message: str
    details: str = ""
    """Its most useful values, the most useful first."""


@capability("log records", "balancer", "replica_set", "health")
@runtime_checkable
class ExplainsLog(Protocol):
    """A plugin that knows the log format of its program."""

    def explained(self, line: str) -> LogRecord | None:
        """The record in one line, also behind the prefix of a log service; None for any other line. Never raises."""
        ...
