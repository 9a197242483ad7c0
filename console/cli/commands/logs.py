"""The commands `raw` and `logs`: unprocessed output of a node's programs."""

import asyncio
from contextlib import suppress
from itertools import zip_longest

import click

from console.cli.commands.status import open_session, waited
from console.cli.common.echo import echo, echo_json
from console.cli.common.settings import JSON_DOCUMENT, settings, shared
from console.cluster.base.times import format_time
from console.cluster.text import clean
from console.ports.config.clusterfile import ClusterFile
from console.ports.inspection.logs import FOLLOW_EVERY_S, LINES, LINES_LIMIT, Log, added, described
from console.ports.inspection.raw import Raw
from console.ports.protocols import LogRecord

LINE = 4000
"""Maximum length of a printed line, in characters."""
NOT_READ = 5


@click.command()
@click.argument("node")
@JSON_DOCUMENT
@shared
def raw(node: str, as_json: bool) -> None:
    """Show the raw output of HAProxy, nginx or MongoDB for a node.

    Exit code 5 if nothing could be read.
    """
    found = waited(_raw(settings().file(), node))
    if as_json:
        documents = [{"title": one.title, "text": one.text, "problem": one.problem} for one in found.documents]
        echo_json({"node": found.node, "at": found.at, "took_s": round(found.took_s, 3), "documents": documents})
    else:
        for one in found.documents:
            _print(f"── {one.title}  ({format_time(found.at)})")
            _print(one.text)
            if one.problem:
                echo(clean(f"{one.title}: {one.problem}", LINE), err=True)
            echo()
    if not any(one.text for one in found.documents):
        raise click.exceptions.Exit(NOT_READ)


@click.command()
@click.argument("node")
@click.option(
    "--lines", type=click.IntRange(1, LINES_LIMIT), default=LINES, show_default=True, help="Number of lines to show."
)
@click.option("--follow", is_flag=True, help="Print new lines as they are added, until Ctrl-C.")
@click.option("--short", is_flag=True, help="Print time, severity, component and message of records, if possible.")
@JSON_DOCUMENT
@shared
def logs(node: str, lines: int, follow: bool, short: bool, as_json: bool) -> None:
    """Show the last lines of a service's log.

    Exit code 5 if the log cannot be read.
    """
    with suppress(KeyboardInterrupt):
        waited(_logs(settings().file(), node, lines, follow, short, as_json))


async def _raw(file: ClusterFile, node: str) -> Raw:
    async with open_session(file) as session:
        return await session.raw(node)


async def _logs(file: ClusterFile, node: str, lines: int, follow: bool, short: bool, as_json: bool) -> None:
    async with open_session(file) as session:
        before: tuple[str, ...] = ()
        while True:
            found = await session.log(node, lines)
            if as_json:
                echo_json(_document(found))
            elif not found.problem:
                new, whole = added(before, found.lines)
                if not whole:
                    echo("lines may be missing here", err=True)
                records = found.records[len(found.lines) - len(new) :] if short else ()
                _print("\n".join(_short(*one) for one in zip_longest(new, records)))
                if not found.lines and not before and not follow:
                    echo("the log is empty", err=True)
                before = found.lines
            if found.problem:
                echo(clean(f"{node}: {found.problem}", LINE), err=True)
            if not follow:
                if found.problem:
                    raise click.exceptions.Exit(NOT_READ)
                return
            await asyncio.sleep(FOLLOW_EVERY_S)


def _short(line: str, record: LogRecord | None) -> str:
    if record is None:
        return line
    return f"{record.at:%Y-%m-%dT%H:%M:%SZ} {record.level:<7} {described(record)}"


def _document(found: Log) -> dict[str, object]:
    return {
        "node": found.node,
        "at": found.at,
        "command": found.command,
        "lines": [clean(line, LINE) for line in found.lines],
        "problem": found.problem,
    }


def _print(text: str) -> None:
    for line in text.splitlines():
        echo(clean(line.expandtabs(4), LINE))
