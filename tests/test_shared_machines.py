"""A session on the cluster in memory, whose eight nodes are on three machines."""

import asyncio
import re
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from console.change.model.plan import PlanError
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.presentation.card import list_causes
from console.session import Session
from plugins.memory import cluster_file, world

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time]

SSH_BY_NUMBER = {"1": "pw1", "2": "lb2", "3": "pw3"}
"""The second machine has the name of its load balancer, as `init` names it."""


@pytest.fixture
async def session(tmp_path: Path) -> AsyncIterator[Session]:
    text = re.sub(r'domain = "rack-."\n', "", cluster_file("shop"))
    text = re.sub(r'address = "[a-z]+([123])"\n', lambda line: f'{line[0]}ssh = "{SSH_BY_NUMBER[line[1]]}"\n', text)
    file = ClusterFile.decode(text, Path("shop.toml"), PluginLoader((find_bundled_dir("plugins"),)))
    async with Session.open(file, tmp_path, record=True) as opened:
        await opened.refresh()
        yield opened


async def test_a_power_cut_is_one_finding_and_one_incident_before_the_hosts_are_due(session: Session) -> None:
    off = world("shop").silent_hosts
    await asyncio.sleep(120)
    assert session.snapshot.fault_tolerance.machines == 1
    off |= {"lb2", "app2", "db2"}
    for name in off:
        world("shop").pause(name)
    await asyncio.sleep(6)
    assert [finding.key for finding in list_causes(session.snapshot)] == [("machine-silent", "lb2")]
    assert session.snapshot.fault_tolerance.machines == 0
    await asyncio.sleep(30)
    for name in off:
        world("shop").revive(name)
    off.clear()
    await asyncio.sleep(120)
    assert list_causes(session.snapshot) == []
    assert session.recorder
    [incident] = session.recorder.recording.read_incidents()
    assert incident.cause.code == "machine-silent"
    assert all(problem.ended_at for problem in incident.problems)


@pytest.mark.parametrize(
    ("action", "typed", "target"),
    [("drain", "lb2", "app2"), ("drain", "pw1", "app1"), ("resync", "pw3", "db3"), ("restart", "lb2", "lb2")],
)
async def test_the_name_of_a_machine_means_the_node_that_the_action_needs(
    session: Session, action: str, typed: str, target: str
) -> None:
    assert session.complete_target(action, typed) == target


async def test_the_name_of_a_machine_confirms_the_plan_for_its_node(session: Session) -> None:
    required = session.find_required_confirmation(session.make_plan("drain", "app2", {}))
    assert (required.complete("lb2"), required.complete("pw1")) == ("app2", "pw1")


@pytest.mark.parametrize(
    ("action", "target", "message"),
    [
        ("drain", "db2", "'db2' is no server; did you mean 'app2' on the machine lb2?"),
        ("restart", "pw3", "'pw3' is no node; did you mean 'app3' or 'db3' on the machine pw3?"),
        ("reload", "pw3", "the machine pw3 has no load balancer in the cluster file; there are: lb1, lb2"),
        ("add-server", "db4", "the machine db4 has no server in the cluster file; to add one, give db4-app=db4"),
        ("drain", "ap2", "no application server 'ap2'; did you mean 'app2'? there are: app1, app2, app3"),
    ],
)
async def test_a_suggestion_stays_on_the_machine(session: Session, action: str, target: str, message: str) -> None:
    with pytest.raises(PlanError) as error:
        session.make_plan(action, session.complete_target(action, target), {})
    assert str(error.value) == message


@pytest.mark.parametrize(
    ("parameters", "results"),
    [
        ({"memory": "6GiB"}, ["ok"]),
        ({"memory": "7.5GiB"}, ["warning"]),
        ({"cache": "6.5GiB"}, ["warning"]),
        ({"memory": "16GiB"}, []),
        ({"cpus": 1}, []),
    ],
)
async def test_a_resize_leaves_memory_for_the_other_roles(
    session: Session, parameters: dict[str, str], results: list[str]
) -> None:
    await asyncio.sleep(60)
    checks = session.make_plan("resize", "db1", parameters).checks
    assert [check.result for check in checks if check.name == "memory left on pw1 for app1 and lb1"] == results
