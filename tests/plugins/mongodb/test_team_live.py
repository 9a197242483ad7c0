"""Holds and shared runs on real replica sets: with a missing privilege, and with a member that does not answer."""

import asyncio
import signal
import subprocess
import sys
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

import bson
import pytest

from console.change.planning.rules.team import HOLDS_CHECK_NAME
from console.change.runbook.execution import RunbookRun
from console.change.runbook.library import load_runbook
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.session import Session
from tests.change.action_cases import read_all
from tests.change.runbook.operator import Says, followed
from tests.memory import cluster_file
from tests.plugins.support.mongod_set import HOST, MONITOR, MongodSet, mongod_set

pytestmark = pytest.mark.live

PASSWORD = "for this test only"
ALICE = "alice@bastion"
SHARED_PRIVILEGES = [
    {"resource": {"db": "watchkeeper", "collection": name}, "actions": ["find", "insert", "update", "remove"]}
    for name in ("lease", "holds", "bars", "approvals")
]
FIND_HOLDS = [{"resource": {"db": "watchkeeper", "collection": "holds"}, "actions": ["find"]}]


def write_cluster_file(folder: Path, members: MongodSet, settings: str) -> Path:
    """Load balancers and servers in memory, with this replica set."""
    tables = cluster_file("shop").split("\n\n")
    kept = [table for table in tables if '["member"]' not in table and not table.startswith("[replica_set]")]
    replica_set = f'[replica_set]\nplugin = "mongodb"\nuri = "{members.uri()}"\ndeadline_s = 5.0\n{settings}'
    nodes = [
        f'[[nodes]]\nname = "db{number}"\naddress = "{HOST}"\nport = {port}\nroles = ["member"]'
        for number, port in enumerate(members.ports, 1)
    ]
    path = folder / "shop.toml"
    path.write_text("\n\n".join([*kept, replica_set, *nodes]))
    path.chmod(0o600)
    return path


def run_script(file: Path, command: str) -> tuple[int, str]:
    """Exit code and output of a command without a terminal."""
    options = ["--cluster", str(file), "--state-dir", str(file.parent / "state")]
    argv = [sys.executable, "-m", "console", *options, *command.split()]
    result = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    return result.returncode, " ".join(f"{result.stdout} {result.stderr}".split())


@pytest.fixture(scope="module")
def keyed_set(tmp_path_factory: pytest.TempPathFactory) -> Iterator[MongodSet]:
    """As with the roles of earlier releases, the monitoring user may not read the holds."""
    with mongod_set(tmp_path_factory.mktemp("keyed"), key=True) as members, members.client(members.ports[0]) as root:
        root.admin.command("createRole", "shared", privileges=SHARED_PRIVILEGES, roles=[])
        root.admin.command("createUser", "watcher", pwd=PASSWORD, roles=MONITOR)
        root.admin.command("createUser", "changer", pwd=PASSWORD, roles=["shared"])
        yield members


@pytest.fixture
def held_set(keyed_set: MongodSet) -> MongodSet:
    hold = {"admin": "drain", "owner": ALICE, "reason": "keep-out", "since": datetime.now(UTC), "until": None}
    with keyed_set.client(keyed_set.ports[0]) as root:
        root.admin.command("grantPrivilegesToRole", "shared", privileges=FIND_HOLDS)
        root["watchkeeper"]["holds"].replace_one({"_id": "app2"}, hold, upsert=True)
    return keyed_set


def format_login(user: str, folder: Path) -> str:
    path = folder / "password"
    path.write_text(PASSWORD)
    path.chmod(0o600)
    return f'username = "{user}"\npassword = {{ file = "{path}" }}\n'


def test_holds_that_may_not_be_read_are_unknown_and_a_script_needs_a_name(held_set: MongodSet, tmp_path: Path) -> None:
    users = f"{format_login('watcher', tmp_path)}[replica_set.operator]\n{format_login('changer', tmp_path)}"
    file = write_cluster_file(tmp_path, held_set, users)
    code, output = run_script(file, "plan ready app2")
    assert (code, ALICE in output, HOLDS_CHECK_NAME in output) == (0, True, False), output

    with held_set.client(held_set.ports[0]) as root:
        root.admin.command("revokePrivilegesFromRole", "shared", privileges=FIND_HOLDS)
    warning = f"{HOLDS_CHECK_NAME}: unknown: user 'changer' may not read the lease and the holds"
    code, output = run_script(file, "plan ready app2")
    assert (code, warning in output, "--confirm app2" in output) == (0, True, True), output
    code, output = run_script(file, "run drain app1 --reason test --yes")
    assert (code, "--confirm app1" in output) == (3, True), output
    code, output = run_script(file, "run drain app1 --reason test --confirm app1")
    assert (code, f"warning: {warning}" in output) == (0, True), output


def test_a_script_without_an_operator_user_runs_with_a_warning(held_set: MongodSet, tmp_path: Path) -> None:
    file = write_cluster_file(tmp_path, held_set, format_login("watcher", tmp_path))
    code, output = run_script(file, "run drain app1 --reason test --without-lease --confirm shop")
    assert (code, f"warning: {HOLDS_CHECK_NAME}: unknown: no operator user" in output) == (0, True), output


async def measure_runbook(members: MongodSet, folder: Path, stage_count: int) -> int:
    """The bytes that a runbook with so many changes writes to the oplog."""
    stages = (
        f'[[stages]]\nname = "no {number}"\naction = "set-weight"\non = "app1"\nwith = {{ weight = {number + 2} }}\n'
        for number in range(stage_count)
    )
    (folder / "runbooks").mkdir(parents=True)
    (folder / "runbooks/weights.toml").write_text('title = "Weights"\npurpose = "Many changes."\n' + "".join(stages))
    path = write_cluster_file(folder, members, "")
    file = ClusterFile.decode(path.read_text(), path, PluginLoader((find_bundled_dir("plugins"),)))
    with members.client(members.ports[0]) as client:
        oplog = client.local["oplog.rs"]
        start = next(oplog.find().sort("$natural", -1))["ts"]
        async with Session.open(file, folder / "state") as session:
            await read_all(session)
            await followed(await RunbookRun.start(session, Says(), load_runbook("weights", folder), {}, "test"))
            work = session.team.list_runs()[-1]
            assert (work.main_change.outcome, len(work.changes)) == ("done", stage_count)
        entries = oplog.find({"ts": {"$gt": start}, "ns": {"$regex": "^watchkeeper"}})
        return sum(len(bson.encode(entry)) for entry in entries)


@pytest.mark.timeout(600)
async def test_a_runbook_writes_to_the_oplog_in_proportion_to_its_stages(tmp_path: Path) -> None:
    with mongod_set(tmp_path) as members:
        short_bytes = await measure_runbook(members, tmp_path / "short", 2)
        long_bytes = await measure_runbook(members, tmp_path / "long", 20)
    assert long_bytes <= 12 * short_bytes
    assert long_bytes <= 20 * 15_000


@pytest.fixture(scope="module")
def three_members(tmp_path_factory: pytest.TempPathFactory) -> Iterator[MongodSet]:
    with mongod_set(tmp_path_factory.mktemp("three"), members=3) as members:
        yield members


@pytest.mark.parametrize("fault", [signal.SIGSTOP, signal.SIGKILL], ids=["hung", "dead"])
async def test_the_team_is_read_while_a_member_does_not_answer(
    three_members: MongodSet, tmp_path: Path, fault: signal.Signals
) -> None:
    three_members.processes[2].send_signal(fault)
    path = write_cluster_file(tmp_path, three_members, "")
    file = ClusterFile.decode(path.read_text(), path, PluginLoader((find_bundled_dir("plugins"),)))
    async with Session.open(file, tmp_path, read_only=True) as session:
        all_members = asyncio.create_task(session.plugins.replica_set.look())
        await session.team.refresh()
        assert session.team.unread_reason is None
        assert fault is signal.SIGKILL or not all_members.done()  # a closed port is known at once
        await all_members
