"""The command `check`: it also reads the services of the nodes with findings."""

import asyncio
from itertools import count
from pathlib import Path

import click
import pytest
from click.testing import CliRunner

from console.base.system.tasks import TaskOwner
from console.cli.commands.status import read_snapshot
from console.cli.common.settings import Settings
from console.cli.root import root
from console.cluster.verdict.next_step import suggest_next_step
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from tests.memory import cluster_file, world


def test_a_stopped_service_is_found_so_that_the_next_step_is_to_start_it(tmp_path: Path) -> None:
    there = world("stopped")
    there.stopped_nodes.add("app1")
    there.kill("app1")
    file = ClusterFile.decode(
        cluster_file("stopped"), Path("memory.toml"), PluginLoader((find_bundled_dir("plugins"),))
    )
    with click.Context(root, obj=Settings(state_dir_option=tmp_path)).scope():
        snapshot = asyncio.run(read_snapshot(file, faults=True))
    [down] = [finding for finding in snapshot.findings if finding.code == "server-down"]
    assert suggest_next_step(down, snapshot).label == "start app1"


@pytest.mark.thorough
def test_the_status_names_the_start_of_a_server_that_an_operator_has_stopped(tmp_path: Path) -> None:
    file = tmp_path / "memory.toml"
    file.write_text(cluster_file("planned-stop"))
    options = ["--cluster", str(file), "--state-dir", str(tmp_path / "state")]
    CliRunner().invoke(root, [*options, "run", "stop", "app2", "--reason", "upgrade", "--yes"])
    assert "upgrade), then start it" in CliRunner().invoke(root, [*options, "status"]).stdout


def test_the_status_names_the_member_to_start_when_a_majority_is_stopped(tmp_path: Path) -> None:
    there = world("status-stopped")
    for member in ("db2", "db3"):
        there.stopped_nodes.add(member)
        there.kill(member)
    file = tmp_path / "memory.toml"
    file.write_text(cluster_file("status-stopped"))
    options = ["--cluster", str(file), "--state-dir", str(tmp_path / "state")]
    lines = CliRunner().invoke(root, [*options, "status"]).stdout.splitlines()
    [at] = [number for number, line in enumerate(lines) if "[quorum-lost]" in line]
    assert lines[at + 1].strip() == "next: start db2"


@pytest.mark.virtual_time(step_s=0.25)
@pytest.mark.parametrize(("error_count", "result"), [(4, "yes"), (100, "partly")])
async def test_it_keeps_reading_while_single_errors_keep_coming(tmp_path: Path, error_count: int, result: str) -> None:
    there = world(tmp_path.name)

    async def fail_every_tenth_request() -> None:
        for number in count():
            there.add_requests(f"app{number % 3 + 1}", 1, int(number % 10 == 0 and number < 10 * error_count))
            await asyncio.sleep(0.25)

    plugins = PluginLoader((find_bundled_dir("plugins"),))
    file = ClusterFile.decode(cluster_file(tmp_path.name), Path("memory.toml"), plugins)
    async with TaskOwner() as tasks:
        tasks.start("sending requests", fail_every_tenth_request())
        with click.Context(root, obj=Settings(state_dir_option=tmp_path)).scope():
            snapshot = await read_snapshot(file, faults=True)
    assert snapshot.availability.requests.result == result
