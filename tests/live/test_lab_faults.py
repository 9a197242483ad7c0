"""Faults of the lab that leave every process running, judged by what a client gets."""

import asyncio
import http.client
import subprocess
from contextlib import aclosing, closing
from pathlib import Path

import pymongo
import pytest

from console import lab as labs
from console.cluster.snapshot import SuccessState
from console.config.clusterfile import ClusterFile
from console.lab.record import load_record
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.session import Session
from tests.conftest import RunningLab
from tests.live.lab_nodes import health, node

pytestmark = pytest.mark.live


def request(target: labs.NodeStatus, method: str = "GET", path: str = "/read", timeout_s: float = 20) -> int | None:
    """The status of the answer on a new connection; None if there is none."""
    with closing(http.client.HTTPConnection(target.address, target.port, timeout=timeout_s)) as connection:
        try:
            connection.request(method, path, '{"id": "fault"}' if method == "POST" else None)
            return connection.getresponse().status
        except OSError:
            return None


def find_primary(lab: RunningLab) -> str:
    with pymongo.MongoClient(load_record(lab.name, lab.state_dir).layout.get_mongodb_uri()) as client:
        address = client.admin.command("hello")["me"]
    return next(found.name for found in lab.status.nodes if f"{found.address}:{found.port}" == address)


def test_a_failing_server_answers_500_and_passes_its_health_check(broken_lab: RunningLab) -> None:
    server = node(broken_lab, "app1")
    labs.fail(broken_lab.name, broken_lab.state_dir, "app1")
    assert (broken_lab.state("app1"), request(server), request(server, path="/")) == ("failing", 500, 500)
    assert health(server, (broken_lab.status.dir / "health.token").read_text())["errors"] == []
    broken_lab.heal("app1")
    assert (broken_lab.state("app1"), request(server), request(server, path="/")) == ("running", 200, 200)


def test_a_load_balancer_with_a_mistake_in_its_file_serves_but_would_not_start(broken_lab: RunningLab) -> None:
    path = broken_lab.status.dir / "lb2.cfg"
    before = path.read_text()
    check = [load_record(broken_lab.name, broken_lab.state_dir).haproxy_path, "-c", "-f", path]
    for _ in range(2):
        labs.fail(broken_lab.name, broken_lab.state_dir, "lb2")
    assert subprocess.run(check, capture_output=True, check=False).returncode != 0
    assert request(node(broken_lab, "lb2")) == 200
    broken_lab.heal("lb2")
    assert path.read_text() == before


def test_a_locked_primary_blocks_writes_until_it_is_healed(broken_lab: RunningLab) -> None:
    primary, server = find_primary(broken_lab), node(broken_lab, "app1")
    for _ in range(2):
        labs.lock(broken_lab.name, broken_lab.state_dir, primary)
    assert broken_lab.state(primary) == "locked"
    assert request(server, "POST", "/write", timeout_s=2) != 200
    broken_lab.heal(primary)
    assert (broken_lab.state(primary), request(server, "POST", "/write")) == ("running", 200)


def test_a_closed_load_balancer_answers_no_new_client(broken_lab: RunningLab) -> None:
    balancer = node(broken_lab, "lb1")
    labs.close(broken_lab.name, broken_lab.state_dir, "lb1")
    assert (broken_lab.state("lb1"), request(balancer, timeout_s=2)) == ("closed", None)
    assert request(node(broken_lab, "lb2")) == 200
    broken_lab.heal("lb1")
    assert (broken_lab.state("lb1"), request(balancer)) == ("running", 200)


@pytest.mark.parametrize(
    ("fault", "name", "message"),
    [
        ("fail", "db1", "db1 is not an application server; use one of app1, app2, app3"),
        ("lock", "lb1", "lb1 is not a member"),
        ("lock", "db4", "Cannot lock db4.*must be a running member"),
        ("close", "app1", "app1 is not a load balancer"),
    ],
)
def test_a_fault_is_refused_for_another_kind_of_node(lab: RunningLab, fault: str, name: str, message: str) -> None:
    with pytest.raises(labs.LabError, match=message):
        getattr(labs, fault)(lab.name, lab.state_dir, name)
    assert lab.state(name) == "running"


async def wait_for_codes(session: Session, code: str, *, present: bool) -> set[str]:
    """The findings once this one is shown, or once it is gone and requests and writes succeed."""
    async with asyncio.timeout(90), aclosing(session.follow()) as snapshots:
        async for snapshot in snapshots:
            codes = {finding.code for finding in snapshot.findings}
            serves = all(answer.result is SuccessState.YES for answer in snapshot.availability.by_name.values())
            if (code in codes) == present and (present or serves):
                break
    return codes


@pytest.mark.timeout(300)
@pytest.mark.parametrize(
    ("fault", "name", "code"),
    [("fail", "app2", "server-failing"), ("lock", "", "backup-lock"), ("close", "lb2", "frontend-closed")],
)
async def test_the_console_shows_the_fault_and_its_end(
    broken_lab: RunningLab, tmp_path: Path, fault: str, name: str, code: str
) -> None:
    target = name or await asyncio.to_thread(find_primary, broken_lab)
    file = ClusterFile.read(broken_lab.status.cluster_file, PluginLoader((find_bundled_dir("plugins"),)))
    async with Session.open(file, tmp_path) as session:
        assert code not in await wait_for_codes(session, code, present=False)
        await asyncio.to_thread(getattr(labs, fault), broken_lab.name, broken_lab.state_dir, target)
        assert code in await wait_for_codes(session, code, present=True)
        await asyncio.to_thread(broken_lab.heal, target)
        assert code not in await wait_for_codes(session, code, present=False)
