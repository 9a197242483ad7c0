"""Raw output of load balancers, database and hosts, and logs of services; read-only."""

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Protocol, runtime_checkable

from console.base.values.immutable import Immutable
from console.cluster.evidence.log_entries import Level as Level
from console.cluster.evidence.log_entries import LogExcerpt
from console.ports.protocols.declaration import register_capability


class RawDocument(Immutable, kw_only=True):
    """One raw answer, formatted for reading, with secrets hidden."""

    title: str
    """What was read, and from where."""
    text: str = ""
    problem: str = ""
    """Why there is no text, or not all of it."""


@register_capability("raw", "balancer", "replica_set", "health", "facts")
@runtime_checkable
class TellsRaw(Protocol):
    """A plugin that can show its raw input."""

    async def raw(self, node: str) -> tuple[RawDocument, ...]:
        """Return every answer that is read from a node, or from a member by its address. Never raises.

        Each read has the deadline of the settings; an unreachable host is tried only once.
        """


@register_capability("log", "service")
@runtime_checkable
class TellsLog(Protocol):
    """A service whose log can be read."""

    async def log(self, lines: int) -> str:
        """Return the last `lines` lines of the log, oldest first. Raises ShellError with the fix."""

    def log_command(self, lines: int) -> str:
        """Return what `log` would run, as typed on the node; empty if nothing is configured."""


class MemberLog(Immutable, kw_only=True):
    """The last lines of a member's log, oldest first."""

    lines: tuple[str, ...]
    command: str
    """What reads them, as typed on the node."""
    note: str = ""
    """What is missing in them, with the fix."""


@runtime_checkable
class FindsMemberLogs(Protocol):
    """A replica set that finds the logs of its members, also outside the logs of their services."""

    async def read_member_log(
        self, node: str, service: TellsLog | None, lines: int, *, connections: bool
    ) -> MemberLog | None:
        """Return the last lines; routine ones about clients only with `connections`. None if the node is no member.

        Raises ShellError with the fix.
        """


class LogRecord(Immutable, kw_only=True):
    """One record of a log, as its plugin explains it."""

    at: datetime
    """The time of the record, in UTC."""
    level: Level
    component: str = ""
    """The part of the program that wrote it."""
    message: str
    details: str = ""
    """Its most useful values, the most useful first."""


@register_capability("log records", "balancer", "replica_set", "health")
@runtime_checkable
class ExplainsLog(Protocol):
    """A plugin that knows the log format of its program."""

    def explained(self, line: str) -> LogRecord | None:
        """Return the record in a line, also after the prefix of a log service; None for other lines. Never raises."""


class LogRequest(Immutable, kw_only=True):
    """Which entries of a node's logs are wanted."""

    node: str
    period_s: float
    """How old the entries may be."""
    problems_only: bool = False
    positions: Mapping[str, str] = {}
    """By location, where the previous read has ended; only later entries are wanted."""
    line_count: int = 0
    """If set, only about this many last lines are wanted, with the `text` of each entry as a terminal prints it."""
    includes_connections: bool = False
    """Whether a member's routine lines about clients are wanted."""
    is_service_only: bool = False
    """Whether only the output of the node's service is wanted, and the log of a member."""
    neighbours: frozenset[str] = frozenset()
    """The other nodes that are known to be on its machine. Their logs are not wanted."""
    services: Mapping[str, TellsLog] = {}
    """The services of the node, by name; the name of a single one is empty."""
    explainers: Sequence[ExplainsLog] = ()
    replica_set: object = None
    """The plugin of the replica set, which may find the logs of members."""


@runtime_checkable
class FindsLogFiles(Protocol):
    """A replica set that finds the log files of its members on their hosts."""

    async def find_log_file(self, node: str) -> str:
        """Return the path; empty if there is none, or if the node is no member. Raises ShellError."""


@register_capability("node logs", "facts")
@runtime_checkable
class ReadsLogs(Protocol):
    """A plugin that finds and reads all logs of a node."""

    async def read_logs(self, request: LogRequest) -> Sequence[LogExcerpt]:
        """Return one excerpt for each log; an unreadable one has the problem and the fix. Raises ShellError."""
