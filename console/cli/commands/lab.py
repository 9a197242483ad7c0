"""The commands `lab`, a real cluster on this machine, and `demo`, the console on it."""

import asyncio
from contextlib import aclosing, suppress
from functools import partial
from pathlib import Path
from typing import Any

import click

from console import lab as cluster_lab
from console.cli.commands.status import open_session, waited
from console.cli.common.echo import echo, echo_json
from console.cli.common.settings import JSON_DOCUMENT, drawable, settings, shared
from console.cli.output.tables import print_snapshot
from console.cli.output.traffic import details, summary
from console.cluster.snapshot import Health, Snapshot
from console.ports.config.clusterfile import ClusterFile

WHOLE_WITHIN_S = 60.0
NAME = click.option(
    "--name", default="lab", metavar="NAME", show_default=True, help="Name of the lab, if you run several."
)


@click.group()
def lab() -> None:
    """Run a real test cluster on this machine, without root.

    It has three mongod, two haproxy and three application servers, a spare member and a spare server.
    """


@lab.command()
@click.option("--json", "as_json", is_flag=True, help="Print one JSON document when the lab is ready.")
@NAME
@shared
def up(as_json: bool, name: str) -> None:
    """Start the lab, and wait until all of it is in service."""
    started = cluster_lab.up(name, settings().state_dir, _narrate)
    _print(started, as_json)


@lab.command()
@NAME
@shared
def down(name: str) -> None:
    """Stop the lab and delete its files."""
    if not cluster_lab.down(name, settings().state_dir):
        echo(f"lab '{name}' is not running", err=True)


@lab.command()
@JSON_DOCUMENT
@NAME
@shared
def status(as_json: bool, name: str) -> None:
    """Show the nodes of the lab and their states."""
    _print(cluster_lab.status(name, settings().state_dir), as_json)


@lab.command()
@JSON_DOCUMENT
@NAME
@shared
def traffic(as_json: bool, name: str) -> None:
    """Show results of the test traffic: failed requests, lost writes, longest write gap."""
    report = cluster_lab.traffic_report(name, settings().state_dir)
    if as_json:
        echo_json(report)
    else:
        for line in (summary(report), *details(report)):
            echo(line)


def _fault(verb: str, does: str) -> click.Command:
    @click.argument("node")
    @NAME
    @shared
    def command(node: str, name: str) -> None:
        getattr(cluster_lab, verb)(name, settings().state_dir, node)

    return click.command(verb, help=does)(command)


FAULTS = {
    "kill": "Kill the process of a node (SIGKILL).",
    "pause": "Pause the process of a node (SIGSTOP).",
    "resume": "Resume a paused node (SIGCONT).",
    "partition": "Block all traffic to a node; connections hang without a reset.",
    "fail": "Make an application server answer 500 while it passes its health check.",
    "lock": "Lock a member for a backup (fsyncLock).",
    "close": "Disable the frontends of a load balancer.",
    "heal": "Repair a node: start or resume its process, and end its other faults.",
}
for fault, words in FAULTS.items():
    lab.add_command(_fault(fault, words))


@click.command()
@click.option("--plain", "in_words", is_flag=True, help="Line-based prompt instead of the full-screen UI.")
@click.option("--keep-going", is_flag=True, help="With --plain: continue a script after a command that fails.")
@shared
@click.pass_context
def demo(context: click.Context, in_words: bool, keep_going: bool) -> None:
    """Start a lab and open the console on it.

    When the console closes, the lab stops and its files are deleted. Without a terminal, the status is printed once.
    """
    state_dir = settings().state_dir
    drawn = not in_words and drawable()
    started = cluster_lab.up("lab", state_dir, _narrate, owned=True)
    try:
        file = ClusterFile.read(Path(started.cluster_file), settings().plugins)
        if in_words:
            from console.cli.commands.plain import plain

            code = plain(file, settings(), context.find_root().command, keep_going=keep_going)
        elif drawn:
            from console.tui import run_console  # here, because other commands start faster without textual

            faults = {word: partial(getattr(cluster_lab, word), "lab", state_dir) for word in FAULTS}
            code = run_console(
                file, state_dir, read_only=False, theme=None, config_dir=settings().config_dir, faults=faults
            )
        else:
            code = 0
            print_snapshot(waited(_whole(file)))
    finally:
        cluster_lab.down("lab", state_dir)
    raise click.exceptions.Exit(code)


async def _whole(file: ClusterFile) -> Snapshot:
    """The first snapshot in which the whole lab is in service; a slow machine needs a while after the start.

    Raises:
        LabError: not everything was in service in time.
    """
    async with open_session(file) as session:
        snapshot = await session.look()
        with suppress(TimeoutError):
            async with asyncio.timeout(WHOLE_WITHIN_S), aclosing(session.follow()) as snapshots:
                async for snapshot in snapshots:
                    if _in_service(snapshot) and all(node.health is Health.UP for node in snapshot.nodes):
                        break
    if _in_service(snapshot):
        return snapshot
    print_snapshot(snapshot)
    raise cluster_lab.LabError(
        f"The lab is running, but not all of it was in service within {WHOLE_WITHIN_S:.0f} s. "
        "Try again when the machine is less busy"
    )


def _in_service(snapshot: Snapshot) -> bool:
    return (
        all(server.serving for server in snapshot.app_servers)
        and all(balancer.health is Health.UP for balancer in snapshot.balancers)
        and all(member.up for member in snapshot.replica_set.members)
        and snapshot.replica_set.primary is not None
    )


def _narrate(words: str) -> None:
    echo(words, err=True)


def _print(status: Any, as_json: bool) -> None:
    if as_json:
        echo_json(status.to_json())
        return
    document = status.to_json()
    echo(f"lab '{document['name']}' in {document['dir']}")
    echo(f"cluster file: {document['cluster_file']}")
    echo("front ends: " + " ".join(document["urls"]))
    for node in document["nodes"]:
        echo(
            f"{node['name']:<6}{node['role']:<10}{node['address']}:{node['port']:<7}pid {node['pid']:<9}{node['state']}"
        )
