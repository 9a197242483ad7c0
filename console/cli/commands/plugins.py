"""The command `plugins`: list plugins and their capabilities, and test one against its interfaces."""

import asyncio
from collections.abc import Iterator
from contextlib import closing

import click
import msgspec
import rich.console
from rich.table import Table
from rich.text import Text

from console.change.journal import Journal
from console.cli.commands.status import waited
from console.cli.common.echo import echo, echo_json
from console.cli.common.settings import JSON_DOCUMENT, Mistake, settings, shared
from console.cluster.base.immutable import Immutable
from console.cluster.text import clean
from console.contract.behaviour import BehaviourResult, outcomes
from console.contract.trials import Trial, trials
from console.ports.capabilities import capabilities
from console.ports.config.clusterfile import ClusterFile
from console.ports.instances import PluginInstances
from console.ports.plugins import PORTS, NotProvided, PluginError

MARKS = {
    BehaviourResult.NOT_TRIED: "not tested",
    BehaviourResult.HOLDS: "holds",
    BehaviourResult.BROKEN: "BROKEN",
    BehaviourResult.NOT_OFFERED: "not offered",
}


@click.group(invoke_without_command=True)
@JSON_DOCUMENT
@shared
@click.pass_context
def plugins(context: click.Context, as_json: bool) -> None:
    """List plugins, what each one supports, and load errors."""
    if context.invoked_subcommand is not None:
        return
    rows = [_row(name) for name in settings().plugins.names()]
    if as_json:
        echo_json({row.name: {"provides": row.provides, "from": row.place, "problem": row.problem} for row in rows})
        return
    table = Table(box=None, pad_edge=False)
    for heading in ("PLUGIN", "PORT", "CAPABILITIES", "FROM"):
        table.add_column(heading, overflow="fold")
    for row in rows:
        for cells in _cells(row):
            # Names of files and messages of a plugin may contain markup and control characters.
            table.add_row(*(Text(clean(cell, limit=1000)) for cell in cells))
    rich.console.Console().print(table)


@plugins.command()
@click.argument("name")
@click.option(
    "--change",
    metavar="NAME",
    default="",
    help="Also run the tests that change this node, load balancer or journal copy.",
)
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object per test.")
@shared
def test(name: str, change: str, as_json: bool) -> None:
    """Test whether a plugin works as its interfaces require, with the settings in the cluster file.

    Without --change, nothing is changed. With it, changes are rolled back; use a test cluster.
    Exit code 4 if a test fails.
    """
    if waited(_tried(name, change, as_json)):
        raise click.exceptions.Exit(4)


class _Row(Immutable):
    name: str
    provides: dict[str, list[str]]
    place: str
    problem: str


def _cells(row: _Row) -> Iterator[tuple[str, str, str, str]]:
    """The lines of the table for one plugin."""
    if row.problem:
        yield row.name, "FAILED", row.problem, row.place
    if plain := [port for port, able in row.provides.items() if not able]:
        yield row.name, ", ".join(plain), "", row.place
    for port, able in row.provides.items():
        if able:
            yield row.name, port, ", ".join(able), row.place


def _row(name: str) -> _Row:
    there, provides, problem = settings().plugins, {}, ""
    for port in PORTS:
        try:
            provides[port] = list(capabilities(port, there.load(name, port)))
        except NotProvided:
            continue
        except PluginError as error:
            problem = str(error)
    return _Row(name, provides, there.place(name), problem)


async def _tried(name: str, change: str, as_json: bool) -> bool:
    file = settings().file()
    reach, other = [await asyncio.to_thread(PluginInstances.of, file) for _ in range(2)]
    try:
        found = await trials(file, reach, other, name, change)
        if not found:
            raise Mistake(
                f"{file.path} does not use a plugin '{name}'; it uses: {', '.join(_used(file.table)) or 'none'}"
            )
        if change:
            _record_test(file, name, change, found)
        broken = [await _held(name, trial, as_json) for trial in found]
    finally:
        await reach.close()
        await other.close()
    return any(broken)


def _record_test(file: ClusterFile, plugin: str, change: str, found: list[Trial]) -> None:
    """Record in the journal that changes will be tested. Raises Mistake or JournalError."""
    if not any(trial.change for trial in found):
        names = ", ".join(dict.fromkeys(trial.name for trial in found))
        raise Mistake(f"--change {change}: plugin '{plugin}' has nothing of that name; it has: {names}")
    if file.table.environment.lower().startswith("prod"):
        raise Mistake(
            f"--change is not allowed on {file.table.name}, because its environment is {file.table.environment}"
        )
    with closing(Journal.open(settings().state_dir, file.table.name)) as journal:
        journal.append_now("plugin.tried", target=change, detail={"plugin": plugin})


async def _held(plugin: str, trial: Trial, as_json: bool) -> bool:
    """Run and print one group of tests; True if one fails."""
    broken = False
    untried = 0
    if not as_json:
        echo(f"plugin {plugin}, port {trial.suite.port}, {trial.name}")
    async for outcome in outcomes(trial.suite, trial.subject, change=trial.change):
        broken = broken or outcome.verdict is BehaviourResult.BROKEN
        needs_change = outcome.verdict is BehaviourResult.NOT_TRIED and not trial.change
        untried += needs_change
        if as_json:
            where = {"plugin": plugin, "port": trial.suite.port, "name": trial.name}
            echo_json({**where, "says": outcome.says, "verdict": outcome.verdict, "why": outcome.why})
        elif not needs_change:
            echo(f"  {MARKS[outcome.verdict]:<11} {outcome.says}{f': {outcome.why}' if outcome.why else ''}")
    if untried and not as_json:
        echo(f"  not tested  {untried} that change something; `--change {trial.name}` runs them")
    return broken


def _used(table: object) -> list[str]:
    """The plugins in a cluster file."""
    names: set[str] = set()

    def walk(value: object) -> None:
        if isinstance(value, dict):
            names.update(v for k, v in value.items() if k == "plugin" and isinstance(v, str))
            for inner in value.values():
                walk(inner)
        elif isinstance(value, list | tuple):
            for inner in value:
                walk(inner)

    walk(msgspec.to_builtins(table))
    return sorted(names)
