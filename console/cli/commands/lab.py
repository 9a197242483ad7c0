"""The commands `lab`, a real cluster on this machine, and `demo`, the console on it."""

import asyncio
import os
import shutil
from contextlib import aclosing, suppress
from functools import partial

import click

from console import lab as cluster_lab
from console.cli.commands.lab_faults import FAULTS, apply_fault
from console.cli.commands.status import open_monitor
from console.cli.common.blocking import run_blocking
from console.cli.common.echo import echo, echo_json, ignore_output_errors
from console.cli.common.help import CommandGroup
from console.cli.common.settings import JSON_OPTION, can_show_tui, get_settings, with_common_options
from console.cli.output.status_page import print_state
from console.cli.output.traffic import describe_failures, summarize_traffic
from console.cluster.snapshot import Health, Snapshot
from console.config.clusterfile import ClusterFile
from console.config.locations import DEMO_MARKER_FILE, DEMO_STATE_DIR
lazy from console.cli.commands.plain import run_plain_mode
lazy from console.tui import run_console
lazy from console.tui.tour import Tour

READY_TIMEOUT_S = 60.0
LAB_ENDED_MESSAGE = "The lab was stopped and deleted. To connect your own cluster: watchkeeper init"
LAB_CONTINUES_MESSAGE = "The lab keeps running, because this demo did not start it. To stop it: watchkeeper lab down"
NAME_OPTION = click.option(
    "--name", default="lab", metavar="NAME", show_default=True, help="Name of the lab, if you run several."
)


@click.group(cls=CommandGroup)
def lab() -> None:
    """Run a real test cluster on this machine, without root.

    It has three MongoDB members, two HAProxy load balancers, three application servers, a spare member and a spare
    server. Its faults are recorded in the journal, and shown in the history.
    """


@lab.command()
@click.option("--json", "as_json", is_flag=True, help="Print one JSON document when the lab is ready.")
@NAME_OPTION
@with_common_options
def up(as_json: bool, name: str) -> None:
    """Start the lab, and wait until all of it is in service."""
    started = cluster_lab.up(name, get_settings().main_state_dir, _print_progress)
    _print_status(started, as_json)


@lab.command()
@NAME_OPTION
@with_common_options
def down(name: str) -> None:
    """Stop the lab and delete its files."""
    if not cluster_lab.down(name, get_settings().main_state_dir):
        echo(f"lab '{name}' is not running", err=True)


@lab.command()
@JSON_OPTION
@NAME_OPTION
@with_common_options
def status(as_json: bool, name: str) -> None:
    """Show the nodes of the lab and their states."""
    _print_status(cluster_lab.status(name, get_settings().main_state_dir), as_json)


@lab.command()
@JSON_OPTION
@NAME_OPTION
@with_common_options
def traffic(as_json: bool, name: str) -> None:
    """Show the failed requests, lost writes and longest write gap of the test traffic."""
    report = cluster_lab.read_traffic_report(name, get_settings().main_state_dir)
    if as_json:
        echo_json(report)
    else:
        for line in (summarize_traffic(report), *describe_failures(report)):
            echo(line)


def _make_fault_command(verb: str) -> click.Command:
    @click.argument("node")
    @NAME_OPTION
    @with_common_options
    def command(node: str, name: str) -> None:
        echo(apply_fault(verb, name, get_settings().main_state_dir, node), err=True)

    return click.command(verb, help=FAULTS[verb].description)(command)


for _verb in FAULTS:
    lab.add_command(_make_fault_command(_verb))


@click.command()
@click.option("--plain", is_flag=True, help="Line-based prompt instead of the full-screen UI.")
@click.option("--keep-going", is_flag=True, help="With --plain: continue a script after a command that fails.")
@with_common_options
@click.pass_context
def demo(context: click.Context, plain: bool, keep_going: bool) -> None:
    """Start a lab and open the console on it, with a short tour.

    Each demo starts with an empty journal and history. When the console closes, the lab stops and is deleted.
    A lab that is already running is used with its history, and keeps running. Without a terminal, the status is
    printed once.
    """
    settings = get_settings()
    state_dir = settings.main_state_dir
    full_screen = not plain and can_show_tui()
    owns_lab = cluster_lab.up("lab", state_dir, _print_progress, owned=True, is_demo=True).owner_pid == os.getpid()
    try:
        if owns_lab:
            shutil.rmtree(state_dir / DEMO_STATE_DIR, ignore_errors=True)
            (state_dir / DEMO_MARKER_FILE).touch()
        settings.cluster = "lab"
        file = settings.read_cluster_file()
        if plain:
            code = run_plain_mode(file, settings, context.find_root().command, keep_going=keep_going)
        elif full_screen:
            code = _run_console_with_tour(file, owns_lab)
        else:
            code = 0
            print_state(run_blocking(_wait_until_ready(file)))
    finally:
        if owns_lab:
            cluster_lab.down("lab", state_dir)
    with ignore_output_errors():
        echo(LAB_ENDED_MESSAGE if owns_lab else LAB_CONTINUES_MESSAGE, err=True)
    raise click.exceptions.Exit(code)


def _run_console_with_tour(file: ClusterFile, owns_lab: bool) -> int:
    state_dir = get_settings().main_state_dir
    faults = {verb: partial(apply_fault, verb, "lab", state_dir) for verb in FAULTS}
    for verb, fault in faults.items():
        fault.__doc__ = FAULTS[verb].description
    tour = Tour(faults, ends_lab=owns_lab)
    options = click.get_current_context().find_root().params
    return run_console(
        file,
        state_dir,
        read_only=get_settings().read_only,
        theme=options["theme"],
        mouse=not options["no_mouse"],
        ascii_only=options["ascii_only"],
        config_dir=get_settings().config_dir,
        tour=tour,
    )


async def _wait_until_ready(file: ClusterFile) -> Snapshot:
    """The first snapshot in which the whole lab is in service; a slow machine needs a while after the start.

    Raises LabError if not everything was in service in time.
    """
    async with open_monitor(file) as monitor:
        snapshot = await monitor.refresh()
        with suppress(TimeoutError):
            async with asyncio.timeout(READY_TIMEOUT_S), aclosing(monitor.follow()) as snapshots:
                async for snapshot in snapshots:
                    if _is_in_service(snapshot) and all(node.health is Health.UP for node in snapshot.nodes):
                        break
    if _is_in_service(snapshot):
        return snapshot
    print_state(snapshot)
    raise cluster_lab.LabError(
        f"The lab is running, but not all of it was in service within {READY_TIMEOUT_S:.0f} s. "
        "Try again when the machine is less busy"
    )


def _is_in_service(snapshot: Snapshot) -> bool:
    return (
        all(server.is_serving for server in snapshot.app_servers)
        and all(balancer.health is Health.UP for balancer in snapshot.balancers)
        and all(member.up for member in snapshot.replica_set.members)
        and snapshot.replica_set.primary is not None
    )


def _print_progress(message: str) -> None:
    echo(message, err=True)


def _print_status(status: cluster_lab.LabStatus, as_json: bool) -> None:
    if as_json:
        echo_json(status.to_json())
        return
    echo(f"lab '{status.name}' in {status.dir}")
    echo(f"cluster file: {status.cluster_file}")
    echo("front ends: " + " ".join(status.urls))
    for node in status.nodes:
        echo(f"{node.name:<6}{node.role:<10}{node.address}:{node.port:<7}pid {node.pid:<9}{node.state}")
