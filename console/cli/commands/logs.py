"""The commands `raw` and `logs`: what the programs on the nodes report."""

import asyncio
from contextlib import suppress
from itertools import zip_longest

import click
from click.core import ParameterSource

from console.base.values.text import clean
from console.base.values.times import format_time
from console.cli.commands.status import open_monitor
from console.cli.common.blocking import run_blocking
from console.cli.common.echo import echo, echo_json
from console.cli.common.help import NumberRange
from console.cli.common.settings import JSON_OPTION, DurationRange, UsageError, get_settings, with_common_options
from console.cli.output.cluster_logs import MAX_LINE_LENGTH, ClusterLogPrinter, LogOptions
from console.config.clusterfile import ClusterFile
from console.ports.protocols import LogRecord
from console.watch.inspection.cluster_logs import DEFAULT_PERIOD_S
from console.watch.inspection.logs import (
    DEFAULT_LINE_COUNT,
    FOLLOW_INTERVAL_S,
    MAX_LINES,
    LogTail,
    find_new_lines,
    format_record,
)
from console.watch.inspection.raw import RawOutput

MAX_PERIOD_S = 7 * 86400.0
EXIT_READ_FAILED = 5


@click.command()
@click.argument("node")
@JSON_OPTION
@with_common_options
def raw(node: str, as_json: bool) -> None:
    """Show the raw output of HAProxy or MongoDB for a node.

    Exit code 5 if nothing could be read.
    """
    output = run_blocking(_read_raw(get_settings().read_cluster_file(), node))
    if as_json:
        documents = [{"title": doc.title, "text": doc.text, "problem": doc.problem} for doc in output.documents]
        echo_json(
            {"node": output.node, "at": output.read_at, "took_s": round(output.duration_s, 3), "documents": documents}
        )
    else:
        for doc in output.documents:
            _print(f"── {doc.title}  ({format_time(output.read_at)})")
            _print(doc.text)
            if doc.problem:
                echo(clean(f"{doc.title}: {doc.problem}", MAX_LINE_LENGTH), err=True)
            echo()
    if not any(doc.text for doc in output.documents):
        raise click.exceptions.Exit(EXIT_READ_FAILED)


@click.command()
@click.argument("node", required=False)
@click.option(
    "--since",
    "period_s",
    type=DurationRange(max=MAX_PERIOD_S),
    default=DEFAULT_PERIOD_S,
    metavar="DURATION",
    help="Read the logs of all nodes this far back (default: 15min).",
)
@click.option(
    "--new",
    "new_s",
    type=DurationRange(),
    metavar="DURATION",
    help="Mark errors that began or multiplied within this time (default: the last third of --since).",
)
@click.option("--all", "shows_all_lines", is_flag=True, help="Print all lines of all nodes, merged by time.")
@click.option("--filter", "pattern", default="", metavar="PATTERN", help="Filter the logs of all nodes: app2, '!PHP'.")
@click.option(
    "--lines",
    type=NumberRange(1, MAX_LINES),
    default=DEFAULT_LINE_COUNT,
    show_default=True,
    help="Number of lines of NODE to show.",
)
@click.option("--follow", is_flag=True, help="Print new lines as they are added, until Ctrl-C.")
@click.option("--short", is_flag=True, help="Print time, severity, component and message of records, if possible.")
@click.option(
    "--connections/--no-connections",
    default=None,
    help="Show a member's routine lines about connections and logins (default: only with --json).",
)
@JSON_OPTION
@with_common_options
def logs(
    node: str | None,
    period_s: float,
    new_s: float | None,
    shows_all_lines: bool,
    pattern: str,
    lines: int,
    follow: bool,
    short: bool,
    connections: bool | None,
    as_json: bool,
) -> None:
    """Show the errors of all nodes, or the last lines of one node's logs.

    Errors and warnings with the same message are grouped, the new ones first. Exit code 5 if no log can be read.
    """
    if node is None:
        _refuse_options(("lines", "short", "connections"), "is for the log of one node; add its name")
        if not (new_s or 0) < period_s:
            raise UsageError("--since must be longer than 0 s and than --new, for example: --since 1h --new 20min")
        options = LogOptions(period_s, new_s, shows_all_lines, pattern, as_json)
        work = _print_cluster_logs(get_settings().read_cluster_file(), options, follow)
    else:
        reason = f"is for the logs of all nodes; replace the node with --filter {node}"
        _refuse_options(("period_s", "new_s", "shows_all_lines", "pattern"), reason)
        connections = as_json if connections is None else connections
        work = _print_log(get_settings().read_cluster_file(), node, lines, follow, short, connections, as_json)
    with suppress(KeyboardInterrupt):
        run_blocking(work)


def _refuse_options(names: tuple[str, ...], reason: str) -> None:
    """Raise UsageError with this reason if one of these options was typed."""
    context = click.get_current_context()
    for option in context.command.params:
        if option.name in names and context.get_parameter_source(option.name) is ParameterSource.COMMANDLINE:
            raise UsageError(f"{option.opts[0]} {reason}")


async def _print_cluster_logs(file: ClusterFile, options: LogOptions, follow: bool) -> None:
    async with open_monitor(file, once=True) as monitor:
        printer = ClusterLogPrinter(monitor, await monitor.refresh_nodes(), options)
        await (printer.follow() if follow else printer.print_once())
    if not printer.reader.read_logs:
        raise click.exceptions.Exit(EXIT_READ_FAILED)


async def _read_raw(file: ClusterFile, node: str) -> RawOutput:
    async with open_monitor(file) as monitor:
        return await monitor.read_raw(node)


async def _print_log(
    file: ClusterFile, node: str, lines: int, follow: bool, short: bool, connections: bool, as_json: bool
) -> None:
    async with open_monitor(file) as monitor:
        before: tuple[str, ...] = ()
        notes: list[str] = []
        while True:
            log = await monitor.read_log(node, lines, connections=connections)
            if as_json:
                echo_json(_make_document(log))
            elif not log.problem:
                new, complete = find_new_lines(before, log.lines)
                if not complete:
                    echo("lines may be missing here", err=True)
                records = log.records[len(log.lines) - len(new) :] if short else ()
                _print("\n".join(_format_record(*pair) for pair in zip_longest(new, records)))
                for note in (note for note in _list_notes(log, follow) if note not in notes):
                    echo(clean(note, MAX_LINE_LENGTH), err=True)
                before = log.lines
                notes = _list_notes(log, follow)
            if log.problem:
                echo(clean(f"{node}: {log.problem}", MAX_LINE_LENGTH), err=True)
            if not follow:
                if log.problem:
                    raise click.exceptions.Exit(EXIT_READ_FAILED)
                return
            await asyncio.sleep(FOLLOW_INTERVAL_S)


def _list_notes(log: LogTail, follow: bool) -> list[str]:
    notes = [f"{log.node}: {log.note}"] if log.note else []
    if log.omits_client_connection_logs:
        return [*notes, "lines about connections are hidden; --connections shows them"]
    return notes if log.lines or follow else [*notes, "the log is empty"]


def _format_record(line: str, record: LogRecord | None) -> str:
    if record is None:
        return line
    return f"{record.at:%Y-%m-%dT%H:%M:%SZ} {record.level:<7} {format_record(record)}"


def _make_document(log: LogTail) -> dict[str, object]:
    return {
        "node": log.node,
        "at": log.read_at,
        "command": log.command,
        "lines": [clean(line, MAX_LINE_LENGTH) for line in log.lines],
        "problem": log.problem,
        "note": log.note,
    }


def _print(text: str) -> None:
    for line in text.splitlines():
        echo(clean(line.expandtabs(4), MAX_LINE_LENGTH))
