"""A session on the cluster in memory, whose eight nodes are on three machines."""

import asyncio
import re
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from console.change.operations.pools.operations import BackendServer
from console.change.operations.pools.proofs import HasAdminState
from console.change.planning.registry import find_action
from console.change.values.plan import PlanError
from console.cluster.snapshot import Admin
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.presentation.card import list_causes
from console.session import Session
from tests.memory import cluster_file, world
from tests.tui.driver import drive
from tests.tui.fakes import console_on

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time]

SSH_BY_NUMBER = {"1": "pw1", "2": "lb2", "3": "pw3"}
"""The second machine has the name of its load balancer, as `init` names it."""


def make_file() -> ClusterFile:
    text = re.sub(r'domain = "rack-."\n', "", cluster_file("shop", failover=True))
    text = re.sub(r'address = "[a-z]+([123])"\n', lambda line: f'{line[0]}ssh = "{SSH_BY_NUMBER[line[1]]}"\n', text)
    return ClusterFile.decode(text, Path("shop.toml"), PluginLoader((find_bundled_dir("plugins"),)))


@pytest.fixture
async def session(tmp_path: Path) -> AsyncIterator[Session]:
    async with Session.open(make_file(), tmp_path, record=True) as opened:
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


async def test_a_power_cut_of_the_primary_with_the_virtual_address_is_one_finding(session: Session) -> None:
    await asyncio.sleep(40)
    for name in ("lb1", "app1", "db1"):
        world("shop").silent_hosts.add(name)
        world("shop").pause(name)
    await asyncio.sleep(15)
    assert [finding.key for finding in list_causes(session.snapshot)] == [("machine-silent", "app1")]


async def test_lag_is_a_consequence_of_the_power_cut_only_just_after_the_election(session: Session) -> None:
    await asyncio.sleep(40)
    for name in ("lb1", "app1", "db1"):
        world("shop").silent_hosts.add(name)
        world("shop").pause(name)
    await asyncio.sleep(5)
    world("shop").set_lag("db3", 17)
    await asyncio.sleep(8)
    assert [finding.code for finding in list_causes(session.snapshot)] == ["machine-silent"]
    await asyncio.sleep(30)
    assert [finding.code for finding in list_causes(session.snapshot)] == ["machine-silent", "member-lagging"]


async def test_a_machine_whose_sshd_alone_is_down_is_not_called_silent(session: Session) -> None:
    """Its load balancer is read through SSH."""
    world("shop").silent_hosts |= {"lb2", "app2", "db2"}
    world("shop").pause("lb2")
    await asyncio.sleep(70)
    codes = [finding.code for finding in session.snapshot.findings]
    assert (codes.count("host-unknown"), codes.count("machine-silent")) == (1, 0)


async def test_a_listed_server_with_the_name_of_a_machine_keeps_its_meaning_in_a_new_session(tmp_path: Path) -> None:
    for balancer in world("shop").balancers.values():
        balancer.add(("app", "pw1"), "10.9.9.9:8080", 100)
    async with Session.open(make_file(), tmp_path) as session:
        assert await session.resolve_and_refresh_target(find_action("drain"), "pw1") == "pw1"
        assert await session.resolve_and_refresh_target(find_action("drain"), "pw3") == "app3"


@pytest.mark.real_time
async def test_the_finder_takes_the_name_of_a_machine(session: Session, tmp_path: Path) -> None:
    async with drive(console_on(session, tmp_path)) as pilot:
        await pilot.press(":", *"drain lb2", "enter")
        await pilot.until(lambda: pilot.lines[0].strip().startswith("Drain app2"))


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


def test_a_proof_tells_a_server_from_the_load_balancer_with_its_name() -> None:
    proof = HasAdminState(((BackendServer("pw1", "shop", "pw1"), Admin.DRAIN),))
    assert proof.description == "the server pw1 is draining on pw1 (shop)"
