"""The log of a node's service: its last lines, bounded, and with every secret hidden."""

import asyncio
from collections.abc import Collection, Iterator, Sequence
from datetime import UTC, datetime

from console.cluster.base.immutable import Immutable
from console.cluster.text import meant
from console.ports.inspection.raw import without
from console.ports.instances import PluginInstances
from console.ports.protocols import ExplainsLog, LogRecord, Refused, ShellError, TellsLog
from console.ports.secrets import describe_error

LINES = 200
"""Lines read by default."""
LINES_LIMIT = 1000
CHARACTERS_LIMIT = 512 * 1024
FOLLOW_EVERY_S = 2.0
DEADLINE_S = 20.0
COMPONENT = 8
"""Width of the column for the component."""


class Log(Immutable, kw_only=True):
    """The last lines of one log as they were read."""

    node: str
    at: datetime
    command: str = ""
    """The command that reads it, as typed on the node."""
    lines: tuple[str, ...] = ()
    """The oldest first."""
    records: tuple[LogRecord | None, ...] = ()
    """For each line, the record in it; None if no plugin knows its format."""
    problem: str = ""
    """Why it cannot be read, with the fix; empty if it was read."""


async def read(reach: PluginInstances, node: str, lines: int = LINES, *, hide: Collection[str] = ()) -> Log:
    """The last lines, at most LINES_LIMIT; never raises: an error is in `problem`."""
    lines, at = max(1, min(lines, LINES_LIMIT)), datetime.now(UTC)
    try:
        service = reach.service(node)
    except Refused:
        hint = f"{nearest}otherwise " if (nearest := meant(node, reach.services)) else ""
        why = f"{node} has no `service` in the cluster file: {hint}add it to read its log"
        return Log(node=node, at=at, problem=why)
    if not isinstance(service, TellsLog):
        return Log(node=node, at=at, problem=f"the service plugin of {node} cannot read logs")
    command = service.log_command(lines)
    try:
        async with asyncio.timeout(DEADLINE_S):
            text = await service.log(lines)
    except ShellError as problem:
        return Log(node=node, at=at, command=command, problem=str(problem))
    except TimeoutError:
        return Log(node=node, at=at, command=command, problem=f"no answer within {DEADLINE_S:g} s")
    except Exception as broken:  # noqa: BLE001 - a plugin may raise anything
        why = f"its plugin failed: {describe_error(broken)}"
        return Log(node=node, at=at, command=command, problem=why)
    kept = without(hide, text)[-CHARACTERS_LIMIT:].splitlines()[-lines:]
    return Log(node=node, at=at, command=command, lines=tuple(kept), records=tuple(_explained(reach, node, kept)))


def _explained(reach: PluginInstances, node: str, lines: Sequence[str]) -> Iterator[LogRecord | None]:
    """Ask the plugins whose programs may run on the node; each explains only the lines of its own program."""
    ports: tuple[object, ...] = (reach.replica_set, reach.balancers.get(node), reach.check(node))
    knowing = [port for port in ports if isinstance(port, ExplainsLog)]
    for line in lines:
        found = (_record(port, line) for port in knowing)
        yield next((record for record in found if record), None)


def _record(port: ExplainsLog, line: str) -> LogRecord | None:
    try:
        return port.explained(line)
    except Exception:  # noqa: BLE001 - a plugin may raise anything; the line is shown as it is
        return None


def described(record: LogRecord) -> str:
    """Component, message and details of a record, in columns."""
    details = f"  {record.details}" if record.details else ""
    return f"{record.component:<{COMPONENT}} {record.message}{details}"


def added(before: Sequence[str], after: Sequence[str]) -> tuple[tuple[str, ...], bool]:
    """The lines of `after` that follow those of `before`, and whether no line between them is missing."""
    for left in range(len(before)):
        own = before[left:]
        if tuple(after[: len(own)]) == tuple(own):
            return tuple(after[len(own) :]), True
    return tuple(after), not before
