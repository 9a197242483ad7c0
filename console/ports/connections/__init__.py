"""The connection test: tests everything in the cluster file once, with a fix for each failure."""

import asyncio
from collections.abc import AsyncGenerator
from functools import partial
from pathlib import Path

from console.ports.connections.balancers import servers_and_balancers, try_probes
from console.ports.connections.file import Found, JournalCheck, named_secrets, resolved, try_journal, writable
from console.ports.connections.hosts import hosts
from console.ports.connections.replica_set import replica_set
from console.ports.connections.row import Row, Trial, TrialResult
from console.ports.plugins import Plugins
from console.ports.system.resolver import Resolver

__all__ = ["Row", "TrialResult", "connection_test"]

LOADING_S = 60.0
"""The longest that loading the plugins or the journal may take: no network is involved, but the machine may be busy."""


async def connection_test(
    path: Path, plugins: Plugins, state_dir: Path, check_journal: JournalCheck | None = None
) -> AsyncGenerator[Row]:
    """Yield every row when its test begins and when it ends.

    It changes nothing. Closing the generator stops the test at once.
    """
    Resolver.install()
    news: asyncio.Queue[Row | None] = asyncio.Queue()

    async def go_through() -> None:
        try:
            await _go_through(Trial(news.put_nowait), Found(path, plugins), state_dir, check_journal)
        finally:
            news.put_nowait(None)

    going = asyncio.create_task(go_through())
    try:
        while (row := await news.get()) is not None:
            yield row
        await going
    finally:
        going.cancel()
        await asyncio.gather(going, return_exceptions=True)


async def _go_through(trial: Trial, found: Found, state_dir: Path, check_journal: JournalCheck | None) -> None:
    await trial.tried("cluster file", "valid", found.valid)
    directory = await trial.tried("journal", "directory", partial(writable, state_dir))
    if check_journal and directory.verdict is TrialResult.OK:
        await trial.tried("journal", "records", partial(try_journal, check_journal, state_dir), LOADING_S)
    if found.file is None:
        return
    missing = 0
    for at, reference in named_secrets(found.file):
        row = await trial.tried(at, "secret", partial(resolved, reference))
        missing += row.verdict is TrialResult.FAILED
    if missing:
        says = f"not tested: {'a secret is' if missing == 1 else f'{missing} secrets are'} missing"
        trial.tell(Row(subject="cluster file", what="connections", verdict=TrialResult.SKIPPED, says=says))
        return
    await trial.tried("cluster file", "plugins", found.usable, LOADING_S)
    if (reach := found.reach) is None:
        return
    try:
        at_once = [
            *await hosts(trial, reach),
            *servers_and_balancers(trial, found.file, reach),
            *try_probes(trial, reach),
            *replica_set(trial, found.file, reach),
        ]
        async with asyncio.TaskGroup() as group:
            for tries in at_once:
                group.create_task(tries)
    finally:
        await reach.close()
