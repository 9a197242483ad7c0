"""The commands `status`, `check` and `events`."""

import asyncio
import time
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import aclosing, asynccontextmanager, suppress
from datetime import datetime
from typing import Any, TypeVar

import click

from console.cli.common.echo import echo, echo_json
from console.cli.common.settings import JSON_DOCUMENT, JSON_LINES, DurationRange, settings, shared
from console.cli.output.tables import print_findings, print_service, print_snapshot
from console.cluster.base.times import format_clock
from console.cluster.diagnoses.finding import in_order
from console.cluster.diagnoses.own_state import unread
from console.cluster.diagnoses.requirements import check as requirements
from console.cluster.events.changes import Change, ChangeTracker
from console.cluster.snapshot import Severity, Snapshot
from console.ports.config.clusterfile import ClusterFile
from console.presentation.status_json import change_document, finding_document, service_document, status_document
from console.session import Session

T = TypeVar("T")
READ_WITHIN_S = 15.0
"""How long commands try to read all of the cluster on a busy machine."""


def waited(work: Coroutine[Any, Any, T]) -> T:
    """Run it and return its result, in a new event loop or in that of the plain prompt."""
    background = settings().background
    return background.run(work) if background else asyncio.run(work)


async def asked(question: Callable[[], T]) -> T:
    """Ask the operator without blocking the event loop. Raises click.Abort."""
    background = settings().background
    return await (background.ask(question) if background else asyncio.to_thread(question))


@asynccontextmanager
async def open_session(file: ClusterFile, *, read_only: bool = True, once: bool = False) -> AsyncIterator[Session]:
    """A new session, or that of the plain prompt. Raises ClusterFileError."""
    here = settings().session
    if here is not None and here.file is file:
        yield here
        return
    async with Session.open(file, settings().state_dir, read_only=read_only, once=once) as session:
        yield session


def print_status(file: ClusterFile, as_json: bool = False) -> None:
    """Read the cluster once and print its state, as text or JSON."""
    snapshot = waited(look(file, faults=True))
    if as_json:
        echo_json(status_document(snapshot))
    else:
        print_snapshot(snapshot)


@click.command()
@JSON_DOCUMENT
@click.option("--watch", is_flag=True, help="Print again at each change, until Ctrl-C.")
@shared
def status(as_json: bool, watch: bool) -> None:
    """Show the state of all three tiers."""
    file = settings().file()
    if not watch:
        print_status(file, as_json)
        return
    with suppress(KeyboardInterrupt):
        waited(_watch_status(file, as_json))


@click.command()
@JSON_DOCUMENT
@shared
def check(as_json: bool) -> None:
    """Show findings and missing fault-tolerance requirements.

    Exit code 3 if requests or writes fail, or if a finding is critical.
    """
    file = settings().file()
    members = (node.name for node in file.table.nodes if "member" in node.roles and node.size)
    snapshot = waited(look(file, *members, faults=True))  # to compare their cache size with their memory
    findings = in_order((*unread(snapshot), *snapshot.findings, *requirements(snapshot)))
    if as_json:
        found = [finding_document(finding, snapshot) for finding in findings]
        echo_json({"cluster": snapshot.cluster, **service_document(snapshot), "findings": found})
    else:
        print_findings(findings, snapshot)
        print_service(snapshot)
    if snapshot.service.failing or any(finding.severity is Severity.CRITICAL for finding in findings):
        raise click.exceptions.Exit(3)


@click.command()
@JSON_LINES
@click.option(
    "--for",
    "seconds",
    type=DurationRange(),
    metavar="DURATION",
    help="Stop after this time (default: run until Ctrl-C).",
)
@shared
def events(as_json: bool, seconds: float | None) -> None:
    """Print changes as they happen."""
    file = settings().file()
    with suppress(KeyboardInterrupt):
        waited(_events(file, as_json, seconds))


async def look(file: ClusterFile, *nodes: str, faults: bool = False) -> Snapshot:
    """Read the cluster, on a busy machine several times; services and sizes of these nodes only.

    With `faults`, the services of nodes with a warning are read as well: they may be stopped. Raises ClusterFileError.
    """
    async with open_session(file, once=True) as session:
        if faults:
            _start_write_probe(session)
        ends_s = time.monotonic() + READ_WITHIN_S
        while True:
            snapshot = await session.look(*nodes)
            if not any(unread(snapshot)) or time.monotonic() > ends_s:
                break
        subjects = {f.subject for f in snapshot.findings if f.severity is not Severity.INFO} if faults else set()
        faulty = [node.name for node in snapshot.nodes if node.has_service and node.name in subjects]
        return await session.look(*nodes, *faulty) if faulty else snapshot


async def changing(session: Session, seconds: float | None) -> AsyncIterator[tuple[datetime, Change]]:
    """Each change as it is observed, for so many seconds or without end."""
    tracker = ChangeTracker(await session.look())
    long = f" for {seconds:g} s" if seconds else ""
    echo(f"watching {session.cluster}{long}", err=True)
    with suppress(TimeoutError):
        async with asyncio.timeout(seconds), aclosing(session.follow()) as snapshots:
            async for snapshot in snapshots:
                for change in tracker.advance(snapshot):
                    yield snapshot.at, change


def _start_write_probe(session: Session) -> None:
    """`status` and `check` open no journal, but write unless --read-only; the plain prompt has decided already."""
    if not settings().read_only and session is not settings().session:
        session.start_write_probe()


async def _watch_status(file: ClusterFile, as_json: bool) -> None:
    async with open_session(file) as session:
        _start_write_probe(session)
        await session.look()
        async for snapshot in session.follow():
            if as_json:
                echo_json(status_document(snapshot))
            else:
                if settings().background is None:
                    click.clear()
                print_snapshot(snapshot)


async def _events(file: ClusterFile, as_json: bool, seconds: float | None) -> None:
    async with open_session(file) as session:
        async for at, change in changing(session, seconds):
            if as_json:
                echo_json(change_document(at, change))
            else:
                echo(f"{format_clock(at, 'milliseconds')}  {change.subject}: {change.says}")
