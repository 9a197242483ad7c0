"""Running operations on real MongoDB with exactly the printed roles; the clients are the judge."""

import asyncio
import json
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import pymongo
import pytest

from console.base.values.outcome import Outcome
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.ports.protocols import Refused, Use
from console.session import Session
from console.tui.app import Console
from console.tui.themes import ThemeLibrary
from console.tui.widgets.fields import CONFIRM_DELAY_S
from console.watch.recording.location import find_recording_path
from console.watch.recording.reader import Recording
from plugins.mongodb.client import Login
from plugins.mongodb.roles import make_replica_set_permission
from tests.change.actions.maintenance.planning import make_plan, read_refusals
from tests.live.mongod import wait_for_mongodb
from tests.live.sites.processes import free_ports, run_process
from tests.plugins.support.mongod_set import HOST, KEY, MongodSet, mongod_set
from tests.plugins.support.mongosh import typed
from tests.tui.driver import Driver

pytestmark = pytest.mark.live

SECRET = "hunter2"
SLOW_FILTER = {"login": {"$ne": SECRET}, "$where": f"sleep(200) || '{SECRET}' == ''"}
INTERRUPTED = 11601
KILLED_CONSOLE = """
import os, runpy, sys
from console.change.journal import Journal
append, fatal_kind = Journal.append, sys.argv.pop(1)
async def append_and_die(self, kind, **fields):
    record = await append(self, kind, **fields)
    if kind == fatal_kind:
        os.write(1, f"\\n{fields['run']}".encode())
        os.kill(os.getpid(), 9)
    return record
Journal.append = append_and_die
runpy.run_module("console", run_name="__main__")
"""


class Database:
    """A replica set, its cluster file, and an application."""

    def __init__(self, members: MongodSet, home: Path, stack: ExitStack) -> None:
        self.members, self.state_dir, self.stack = members, home / "state", stack
        self.threads = stack.enter_context(ThreadPoolExecutor(max_workers=8))
        self.root = stack.enter_context(members.client(members.ports[0]))
        roles = make_replica_set_permission(
            Use.ADMINISTRATOR, Login(username="monitor"), Login(username="operator"), {}, True
        )
        typed(roles.text, KEY, lambda name, command: self.root[name].command(command))
        self.root.admin.command("createUser", "app", pwd=KEY, roles=["readWriteAnyDatabase"])
        client = pymongo.MongoClient(members.uri(), username="app", password=KEY, retryReads=False, retryWrites=False)
        self.items = stack.enter_context(client)["vault"]["items"]
        self.items.insert_many({"login": number} for number in range(1000))
        password, path = f'password = {{ file = "{home}/key" }}', home / "cluster.toml"
        nodes = (
            f'[[nodes]]\nname = "db{number}"\naddress = "{HOST}"\nport = {port}\nroles = ["member"]\n'
            for number, port in enumerate(members.ports, 1)
        )
        path.write_text(
            f'name = "shop"\n[replica_set]\nplugin = "mongodb"\nuri = "{members.uri()}"\ndeadline_s = 10\n'
            f'username = "monitor"\n{password}\n[replica_set.operator]\nusername = "operator"\n{password}\n'
            + "".join(nodes)
        )
        self.file = ClusterFile.read(path, PluginLoader((find_bundled_dir("plugins"),)))

    def start(self, call: Callable[..., Any], *arguments: Any) -> Future[Any]:
        """Start an operation of the application, and wait until it runs or waits for a lock."""
        slow = [{"microsecs_running": {"$gt": 300_000}}, {"waitForWriteConcernDurationMillis": {"$gt": 300}}]
        query = {"currentOp": 1, "effectiveUsers.user": "app", "$or": slow}
        count = len(self.root.admin.command(query)["inprog"])
        result = self.threads.submit(call, *arguments)
        wait_for_mongodb(lambda: len(self.root.admin.command(query)["inprog"]) > count)
        return result

    def call(self, *arguments: str, killed_at: str = "") -> str:
        """Run a command of the console; with `killed_at`, it gets SIGKILL after this record of the journal."""
        options = ("--cluster", str(self.file.path), "--state-dir", str(self.state_dir))
        command = [sys.executable, "-c", KILLED_CONSOLE, killed_at, *options, *arguments]
        result = subprocess.run(command, capture_output=True, text=True, check=False, stdin=subprocess.DEVNULL)
        assert result.returncode == (-9 if killed_at else 0), result.stdout + result.stderr
        assert SECRET not in result.stdout + result.stderr
        return result.stdout


@contextmanager
def open_database(home: Path, count: int = 1, server: Sequence[str] = ()) -> Iterator[Database]:
    with ExitStack() as stack, mongod_set(home, members=count, key=True, server=server) as members:
        database = Database(members, home, stack)
        with database.root, database.items.database.client:
            yield database


@pytest.fixture
def database(tmp_path: Path) -> Iterator[Database]:
    with open_database(tmp_path) as database:
        yield database


def make_console(database: Database) -> Console:
    folder, themes = database.state_dir, ThemeLibrary.from_folders([find_bundled_dir("themes")])
    return Console(
        "shop",
        lambda _: Session.open(database.file, folder, record=True),
        folder,
        themes,
        config_dir=folder,
        live=False,
    )


async def confirm(screens: Driver, *keys: str) -> None:
    await screens.press(*keys)
    await asyncio.sleep(CONFIRM_DELAY_S)
    await screens.press("enter")
    run = await screens.run()
    assert await run.wait() is Outcome.DONE, run.events[-1].message


async def test_a_slow_query_is_ended_with_eight_keys_and_its_values_are_nowhere(database: Database) -> None:
    slowest, other = (database.start(database.items.find_one, SLOW_FILTER) for _ in range(2))
    async with (app := make_console(database)).run_test(size=(120, 40)) as pilot:
        screens = Driver(pilot)
        await screens.until(lambda: app.feed.connected and app.feed.is_recording)
        await screens.press("o")
        await screens.see("plan COLLSCAN query filter: {login: {$ne: ?}, $where: ?}")
        assert len(app.screen.items) == 2
        outputs = [screens.words]
        await screens.press("enter")
        await screens.see("only reads")
        outputs.append(screens.words)
        await confirm(screens, *"slow", "enter")
        assert slowest.exception(30).code == INTERRUPTED
        assert not other.done()
        session = app.feed.session
        log = await session.read_log("db1", 1000)
        assert any("Slow query" in line and "$where" in line for line in log.lines)
        outputs += [screens.words, log, session.snapshot, *session.journal.read_records()]
    recording, shared = Recording(find_recording_path(database.file, database.state_dir)), database.root["watchkeeper"]
    frame = recording.read_frame(log.read_at)
    assert frame
    while frame:
        outputs.append(frame)
        frame = recording.read_previous(frame)
    outputs += [document for name in shared.list_collection_names() for document in shared[name].find()]
    assert SECRET not in repr(outputs)


@pytest.mark.slow
@pytest.mark.parametrize(("count", "locked"), [(1, [0]), (3, [1, 2])], ids=["primary", "secondaries"])
async def test_a_lock_that_blocks_all_writes_is_released(tmp_path: Path, count: int, locked: list[int]) -> None:
    with open_database(tmp_path, count) as database:
        database.root["vault"].command("insert", "items", documents=[{}], writeConcern={"w": count})
        for number in locked * 2:
            with database.members.client(database.members.ports[number]) as backup:
                backup.admin.command("fsync", lock=True)
        write = database.start(database.items.insert_one, {"login": SECRET})
        async with (app := make_console(database)).run_test(size=(120, 40)) as pilot:
            screens = Driver(pilot)
            await screens.until(lambda: app.feed.connected and app.feed.is_recording)
            await screens.press("o")
            await screens.see("insert vault.items waits" if count == 1 else "insert vault.items")
            assert len(app.screen.items) == len(locked) + 1, "replication is not listed"
            await screens.press("enter")
            await screens.see("type shop")
            assert not write.done()
            await confirm(screens, "x", "enter", *"shop")
        assert write.result(30).acknowledged


async def test_the_duration_includes_the_wait_for_secondaries(database: Database) -> None:
    config = database.root.admin.command("replSetGetConfig")["config"]
    config["members"].append({"_id": 1, "host": f"{HOST}:{free_ports(1)[0]}", "votes": 0, "priority": 0})
    database.root.admin.command("replSetReconfig", config | {"version": config["version"] + 1})
    database.start(database.items.with_options(write_concern=pymongo.WriteConcern(2)).insert_one, {})
    async with Session.open(database.file, database.state_dir) as session:
        await session.refresh()
        [write] = (await session.plugins.replica_set.list_operations("db1")).operations
        unfinished = await session.plugins.replica_set.list_open_writes("db1")
    assert write.duration_s > 0.3
    [waiting] = unfinished.writes  # its change is made, but a step-down would give its client an error
    assert (waiting.id, waiting.command, waiting.collection) == (write.id, "insert", "vault.items")
    assert waiting.duration_s >= write.duration_s


@pytest.mark.slow
async def test_nothing_is_ended_after_a_restart_or_without_the_privilege(database: Database) -> None:
    database.start(database.items.find_one, SLOW_FILTER)
    async with Session.open(database.file, database.state_dir) as session:
        old_process, plugin = (await session.refresh()).find_member("db1").process_id, session.plugins.replica_set
        [old] = (await plugin.list_operations("db1")).operations
    [process] = database.members.processes
    process.kill()
    process.wait()
    database.stack.enter_context(run_process(process.args))
    wait_for_mongodb(lambda: database.items.find_one() and database.root.admin.command("ping"))
    query = database.start(database.items.find_one, SLOW_FILTER)
    async with Session.open(database.file, database.state_dir) as session:
        await session.refresh()
        plugin = session.plugins.replica_set
        [new] = (await plugin.list_operations("db1")).operations
        number = new.id.partition("-")[0]
        reused = f"{number}-{old.id.partition('-')[2]}"
        assert "not found" in await read_refusals(session, "end-operation", "db1", id=reused)
        await plugin.end_operation("db1", reused)
        with pytest.raises(Refused, match="was restarted"):
            await plugin._access.send("db1", {"killOp": 1, "op": int(number)}, process=old_process)

        database.root.admin.command("fsync", lock=True)
        [step] = (await make_plan(session, "release-backup-lock", "db1")).steps
        database.root.admin.command("fsyncUnlock")
        database.root.admin.command("fsync", lock=True)
        await step.op.apply(session.plugins)
        assert database.root.admin.command("fsyncUnlock")["lockCount"] == 0, "the newer lock was still there"

        findings = {finding.code for finding in (await session.refresh()).findings}
        privileges = [{"resource": {"cluster": True}, "actions": ["killop", "unlock", "inprog"]}]
        database.root.admin.command("revokePrivilegesFromRole", "watchkeeperAdministrator", privileges=privileges)
        assert "lacks the privilege killop" in await read_refusals(session, "end-operation", "db1", id=new.id)
        assert {finding.code for finding in session.snapshot.findings} <= findings
        database.root.admin.command("revokePrivilegesFromRole", "watchkeeperReadOnly", privileges=privileges)
        with pytest.raises(Refused, match="lacks the privilege inprog"):
            await plugin.list_operations("db1")
    assert not query.done()


@pytest.mark.slow
@pytest.mark.parametrize("record", ["step.intent", "step.result"])
def test_a_killed_console_resumes(database: Database, record: str) -> None:
    def kill_and_resume(action: str, confirmation: str) -> None:
        options = ("--reason", "test", *confirmation.split())
        run = database.call("run", *action.split(), *options, killed_at=record).split()[-1]
        database.call("journal", "resume", run, *options)

    query = database.start(database.items.find_one, SLOW_FILTER)
    [operation] = json.loads(database.call("operations", "--json"))["members"][0]["operations"]
    kill_and_resume(f"end-operation db1 --id {operation['id']}", "--yes")
    assert query.exception(30).code == INTERRUPTED
    database.root.admin.command("fsync", lock=True)
    write = database.start(database.items.insert_one, {"login": SECRET})
    kill_and_resume("release-backup-lock db1", "--without-lease --confirm shop")
    assert write.result(30).acknowledged
