"""`advise`: headroom against the peak, and whether to scale out or up."""

import asyncio
from collections.abc import Sequence
from typing import Any

import click
from rich.text import Text

from console.cli.commands.status import open_session, waited
from console.cli.common.echo import echo, echo_json
from console.cli.common.settings import JSON_DOCUMENT, DurationRange, settings, shared
from console.cli.output.tables import print_rows, say, text
from console.cluster import advice
from console.cluster.advice import Advice
from console.cluster.advice.headroom import Headroom, headroom
from console.cluster.sizing import Sizing
from console.cluster.snapshot import Snapshot
from console.ports.config.clusterfile import ClusterFile


@click.command(name="advise")
@JSON_DOCUMENT
@click.option(
    "--users",
    type=click.IntRange(min=1),
    metavar="N",
    help="Number of users, to compare the nodes with the vendor's table.",
)
@click.option(
    "--for",
    "seconds",
    type=DurationRange(max=900),
    default=15.0,
    show_default=True,
    metavar="DURATION",
    help="Watch for this long first: the peak is the highest load seen in that time.",
)
@shared
def advise(as_json: bool, users: int | None, seconds: float) -> None:
    """Show the headroom with one node lost; advise on scaling out or up."""
    snapshot, sizing = waited(_watched(settings().file(), seconds))
    found, measures = advice.advise(snapshot, sizing, users), headroom(snapshot)
    if as_json:
        echo_json(advice_document(snapshot, measures, found))
    else:
        print_advice(measures, found)


def advice_document(snapshot: Snapshot, measures: tuple[Headroom, ...], found: tuple[Advice, ...]) -> dict[str, Any]:
    """`advise --json`."""
    load = snapshot.load
    return {
        "cluster": snapshot.cluster,
        "at": snapshot.at.isoformat(),
        "watched_s": round(load.over_s, 1),
        "peak": {
            "requests_s": None if load.peak_requests_s is None else round(load.peak_requests_s, 3),
            "sessions": load.peak_sessions if load.over_s else None,
        },
        "headroom": [
            {"what": one.what, "now": one.now, "one_less": one.one_less, "holds": one.holds} for one in measures
        ],
        "advice": [
            {"subject": one.subject, "says": one.says, "because": list(one.because), "action": one.action or None}
            for one in found
        ],
    }


def print_advice(measures: Sequence[Headroom], found: Sequence[Advice]) -> None:
    """Print the headroom with one node lost, then each recommendation with its reasons."""
    print_rows("headroom", ["now", "one lost", "enough"], map(_headroom, measures))
    for one in found:
        say(text(f"{one.subject}: {one.says}", "bold"))
        for reason in one.because:
            say(text(f"  because {reason}"))
        if one.action:
            say(text(f"  watchkeeper plan {one.action}", "dim"))


def _headroom(one: Headroom) -> list[Text]:
    enough, style = {True: ("yes", "up"), False: ("no", "down"), None: ("unknown", "unknown")}[one.holds]
    return [text(one.what), text(one.now), text(one.one_less), text(enough, style)]


async def _watched(file: ClusterFile, seconds: float) -> tuple[Snapshot, Sizing | None]:
    async with open_session(file) as session:
        sized = [node.name for node in file.table.nodes if node.size]
        await session.look(*sized)
        if seconds:
            echo(f"watching {session.cluster} for {seconds:g} s", err=True)
            await asyncio.sleep(seconds)
            await session.look(*sized)  # CPU use is measured between two looks
            # Again, without the commands that read sizes: they may delay health checks on a busy host.
            await session.look()
        return session.snapshot, session.sizing
