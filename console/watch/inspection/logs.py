"""The last lines of all logs of a node, merged by time: bounded, and with every secret hidden."""

import asyncio
import math
import shlex
from collections.abc import Collection, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from heapq import merge

from console.base.secrets import hide_secrets
from console.base.values.immutable import Immutable
from console.cluster.evidence.log_entries import LogExcerpt
from console.ports.capabilities import supports
from console.ports.protocols import ExplainsLog, FindsMemberLogs, LogRecord, LogRequest
from console.watch.inspection.node_logs import READ_TIMEOUT_S as READ_TIMEOUT_S
from console.watch.inspection.node_logs import list_explainers, list_log_services, read_unmasked_entries
from console.watch.instances.plugin_instances import PluginInstances
lazy from console.cluster.evidence.masking import mask_log_text

DEFAULT_LINE_COUNT = 200
MAX_LINES = 1000
FOLLOW_INTERVAL_S = 2.0
COMPONENT_COLUMN_WIDTH = 8


class LogTail(Immutable, kw_only=True):
    """The last lines of a node's logs as they were read."""

    node: str
    read_at: datetime
    command: str = ""
    """The commands that read them, as typed on the node."""
    lines: tuple[str, ...] = ()
    """The lines, the oldest first."""
    records: tuple[LogRecord | None, ...] = ()
    """The record in each line; None if no plugin knows its format."""
    problem: str = ""
    """Why it cannot be read, with the fix; empty if it was read."""
    note: str = ""
    """What is missing in the lines, with the fix."""
    omits_client_connection_logs: bool | None = None
    """Whether routine lines about clients were left out; None for a log that has none."""


async def read_log(
    plugins: PluginInstances,
    node: str,
    lines: int = DEFAULT_LINE_COUNT,
    *,
    secrets: Collection[str] = (),
    connections: bool = False,
    neighbours: frozenset[str] = frozenset(),
    is_service_only: bool = False,
) -> LogTail:
    """The last lines, at most MAX_LINES; never raises. An unreadable log is in `note`, or in `problem` if all are."""
    lines = max(1, min(lines, MAX_LINES))
    read_at = datetime.now(UTC)
    request = LogRequest(
        node=node,
        period_s=math.inf,
        line_count=lines,
        neighbours=neighbours,
        includes_connections=connections,
        is_service_only=is_service_only,
    )
    excerpts = await read_unmasked_entries(plugins, request, secrets)
    command = _format_commands(plugins, node, excerpts, lines)
    remarks = "; ".join(filter(None, (_format_remark(excerpt, is_named=len(excerpts) > 1) for excerpt in excerpts)))
    if remarks and all(excerpt.problem for excerpt in excerpts if excerpt.source != "kernel"):
        return LogTail(node=node, read_at=read_at, command=command, problem=remarks)
    tail = await asyncio.to_thread(_merge_lines, plugins, excerpts, lines, tuple(secrets))
    return LogTail(
        node=node,
        read_at=read_at,
        command=command,
        lines=tuple(line for line, _ in tail),
        records=tuple(record for _, record in tail),
        note=remarks,
        omits_client_connection_logs=not connections if _has_connection_logs(plugins, node) else None,
    )


def _has_connection_logs(plugins: PluginInstances, node: str) -> bool:
    return supports(plugins.replica_set, FindsMemberLogs) and node in plugins.member_nodes


def _format_commands(plugins: PluginInstances, node: str, excerpts: Sequence[LogExcerpt], lines: int) -> str:
    commands = ""
    with suppress(Exception):  # a plugin may raise anything, which its excerpt reports
        commands = "; ".join(service.log_command(lines) for service in list_log_services(plugins, node).values())
    locations = (excerpt.location for excerpt in excerpts)
    paths = [location for location in locations if location.startswith("/") and location not in commands]
    return "; ".join(filter(None, (commands, shlex.join(["tail", "-n", str(lines), *paths]) if paths else "")))


def _format_remark(excerpt: LogExcerpt, *, is_named: bool) -> str:
    remark = ": ".join(filter(None, (excerpt.problem, excerpt.fix)))
    is_named = is_named or bool(excerpt.fix)
    return f"cannot read {excerpt.location}: {remark}" if is_named and excerpt.problem and excerpt.location else remark


def _merge_lines(
    plugins: PluginInstances, excerpts: Sequence[LogExcerpt], count: int, secrets: Collection[str]
) -> list[tuple[str, LogRecord | None]]:
    """Return the last lines of all logs, masked and merged by time, each with its record. Each log keeps its order."""
    entries = list(merge(*(excerpt.entries for excerpt in excerpts), key=lambda entry: entry.at))[-count:]
    lines = [
        line for entry in entries for line in _mask_text(plugins, entry.text or entry.message, secrets).split("\n")
    ]
    explainers = list_explainers(plugins, excerpts[0].node)
    return [
        (line, next(filter(None, (_parse_line(port, line) for port in explainers)), None)) for line in lines[-count:]
    ]


def _mask_text(plugins: PluginInstances, text: str, secrets: Collection[str]) -> str:
    """Mask the text of an entry.

    A member's record was masked by its structure when it was read, and scripts expect that it stays valid JSON.
    """
    if supports(plugins.replica_set, ExplainsLog) and _parse_line(plugins.replica_set, text):
        return hide_secrets(text, secrets)
    return mask_log_text(text, secrets)


def _parse_line(port: ExplainsLog, line: str) -> LogRecord | None:
    try:
        return port.explained(line)
    except Exception:  # noqa: BLE001 - a plugin may raise anything; the line is shown as it is
        return None


def format_record(record: LogRecord) -> str:
    """Component, message and details of a record, in columns."""
    details = f"  {record.details}" if record.details else ""
    return f"{record.component:<{COMPONENT_COLUMN_WIDTH}} {record.message}{details}"


def find_new_lines(before: Sequence[str], after: Sequence[str]) -> tuple[tuple[str, ...], bool]:
    """The lines of `after` that follow those of `before`, and whether no line between them is missing."""
    for start in range(len(before)):
        overlap = before[start:]
        if tuple(after[: len(overlap)]) == tuple(overlap):
            return tuple(after[len(overlap) :]), True
    if before and after and after[0] in before and before[-1] in after:  # two merged logs also grow in the middle
        known = set(before)
        return tuple(line for line in after if line not in known), True
    return tuple(after), not before
