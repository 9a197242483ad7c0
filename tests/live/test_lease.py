"""Two operators on a real cluster: races, kills, and a lease in a replica set that fails meanwhile."""

import asyncio
import json
import os
import subprocess
import sys
from collections.abc import Awaitable, Callable, Iterator
from pathlib import Path

import pytest

from console import lab as labs
from tests.conftest import RunningLab
from tests.faults.chaos import chaos
from tests.faults.kill import kill_test
from tests.faults.race import race
from tests.faults.victim import BUSY

pytestmark = [pytest.mark.live, pytest.mark.slow]


async def test_of_two_consoles_racing_for_a_server_one_is_refused_with_the_owner_and_reason(
    lab: RunningLab, tmp_path: Path
) -> None:
    ended = await race(lab.status.cluster_file, tmp_path, rounds=5)
    assert ended.total() - ended[BUSY] == 5


@pytest.fixture
def own_cluster(short_dir: Path) -> Iterator[Path]:
    """The cluster file of a separate lab: the actions change its state."""
    status = labs.up("lab", short_dir / "killed", report=lambda text: None, traffic=False)
    yield status.cluster_file
    labs.down("lab", short_dir / "killed")


@pytest.mark.timeout(900)
async def test_after_a_sigkill_nothing_is_lost_and_the_run_can_be_finished(own_cluster: Path, tmp_path: Path) -> None:
    test = await kill_test(own_cluster, tmp_path, runs=8, seconds=800, seed=20261127)
    assert test.kills.total() == 8
    assert test.numbers["found unfinished at the next start"] > 0


@pytest.mark.timeout(240)
async def test_a_lease_never_has_two_holders_while_its_set_fails(broken_lab: RunningLab) -> None:
    def primary() -> str:
        found = labs.status(broken_lab.name, broken_lab.state_dir)
        words = [sys.executable, "-m", "console", "status", "--json", "--cluster", str(found.cluster_file)]
        document = json.loads(subprocess.run(words, capture_output=True, check=True).stdout)
        return str(document["replica_set"]["primary"] or "db1")

    def at_primary(verb: Callable[[str], None], then: Callable[[str], None]) -> Callable[[], Awaitable[None]]:
        async def fault() -> None:
            name = await asyncio.to_thread(primary)
            await asyncio.to_thread(verb, name)
            await asyncio.sleep(6)
            await asyncio.to_thread(then, name)

        return fault

    faults = (at_primary(broken_lab.pause, broken_lab.resume), at_primary(broken_lab.kill, broken_lab.heal))
    history = await chaos(broken_lab.status.cluster_file, 40, seed=os.getpid(), faults=faults)
    assert history.overlaps == []
    assert len(history.grants) >= 10
    assert history.fences == sorted(set(history.fences))
