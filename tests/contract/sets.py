"""The replica sets and leases for the contract tests."""

from collections.abc import AsyncIterator, Iterator
from contextlib import AsyncExitStack, asynccontextmanager, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pytest

from console import lab as labs
from console.cli.contract.behaviour import poll_until
from console.cli.contract.lease import LeaseFixture
from console.cli.contract.replica_set import ReplicaSetFixture
from console.cluster.snapshot import MemberState
from console.config.clusterfile import ClusterFile
from console.ports.protocols import ExplainsLog, KeepsLease
from console.watch.instances.plugin_instances import PluginInstances
from tests.conftest import RunningLab
from tests.contract.nodes import PLUGINS
from tests.contract.subject import Held, case
from tests.live.scheduling import ON_LAB, ON_OPEN_SET, share_in_group
from tests.memory import cluster_file
from tests.plugins.support.mongod_set import MongodSet, mongod_set, mongod_version

Subjects = tuple[ReplicaSetFixture, LeaseFixture]
WELL = {MemberState.PRIMARY, MemberState.SECONDARY}


@asynccontextmanager
async def memory(request: pytest.FixtureRequest) -> AsyncIterator[Held[Subjects]]:
    file = ClusterFile.decode(cluster_file("sets"), Path("memory.toml"), PLUGINS)
    async with _subjects(file) as subjects:
        yield Held("memory", "memory", "a world in memory", subjects, lacks=frozenset({ExplainsLog}))


@asynccontextmanager
async def lab_mongodb(request: pytest.FixtureRequest) -> AsyncIterator[Held[Subjects]]:
    lab: RunningLab = request.getfixturevalue("lab")
    labs.wait_until_healthy(lab.name, lab.state_dir)
    async with _subjects(ClusterFile.read(Path(lab.status.cluster_file), PLUGINS)) as subjects:
        yield Held("mongodb", "real", mongod_version(), subjects)


@asynccontextmanager
async def open_mongodb(request: pytest.FixtureRequest) -> AsyncIterator[Held[Subjects]]:
    """Without access control, so no user is needed."""
    uri = share_in_group(_run_open_set).uri()
    text = f'name = "open"\nenvironment = "test"\n[replica_set]\nplugin = "mongodb"\nuri = "{uri}"'
    async with _subjects(ClusterFile.decode(text, Path("open.toml"), PLUGINS)) as subjects:
        well = "expected a Primary and two secondaries"
        await poll_until(
            subjects[0].tested_plugin.look, lambda views: {view.itself.state for view in views} == WELL, well
        )
        yield Held("mongodb", "real", f"{mongod_version()} without access control", subjects)


@contextmanager
def _run_open_set() -> Iterator[MongodSet]:
    with TemporaryDirectory() as home, mongod_set(Path(home), members=3) as members:
        yield members


@asynccontextmanager
async def _subjects(file: ClusterFile) -> AsyncIterator[Subjects]:
    """The replica set, and the same lease as seen by two consoles."""
    async with AsyncExitStack() as stack:
        ports: list[Any] = []
        for _ in range(2):
            reach = PluginInstances.from_file(file)
            stack.push_async_callback(reach.close)
            assert isinstance(reach.replica_set, KeepsLease)
            ports.append(reach.replica_set)
        one, two = ports
        yield ReplicaSetFixture(tested_plugin=one), LeaseFixture(tested_plugin=one.lease, other_store=two.lease)


SUBJECTS = [
    case(memory, "memory"),
    case(lab_mongodb, "mongodb", pytest.mark.live, ON_LAB),
    case(open_mongodb, "open-mongodb", pytest.mark.live, ON_OPEN_SET),
]
"""All replica sets and leases."""
