"""The clients of real MongoDB, read with exactly the printed roles: they get what the plan has predicted."""

from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
from pymongo import ReadPreference
from pymongo.errors import NotPrimaryError, PyMongoError

from console.cluster.snapshot.member_clients import MIN_LONG_READ_S
from console.ports.protocols import Refused
from console.session import Session
from tests.live.mongod import wait_for_mongodb
from tests.plugins.mongodb.test_running_live import SECRET, SLOW_FILTER, open_database
from tests.plugins.support.mongod_set import HOST, KEY, Client

pytestmark = pytest.mark.live

CLIENT_NAMES = ("export", "report", "feed", "billing")
NO_WAIT = ("--long-reads", "cut-off")


def test_plans_name_the_clients_that_fail_and_no_others(tmp_path: Path) -> None:
    with open_database(tmp_path, 3) as database, ExitStack() as stack:

        def connect(name: str, uri: str, user: str = "app") -> Any:
            return stack.enter_context(Client(uri, username=user, password=KEY, appname=name))["vault"]["items"]

        database.root.admin.command("createUser", "reader", pwd=KEY, roles=["readAnyDatabase"])
        uri = database.members.uri(serverSelectionTimeoutMS=3000, retryReads="false")
        direct_uri = f"mongodb://{HOST}:{database.members.ports[0]}/?directConnection=true"
        billing = connect("billing", f"{direct_uri}&serverSelectionTimeoutMS=3000")
        billing.insert_one({})
        cursor = connect("export", uri, "reader").find({"login": {"$ne": SECRET}}, batch_size=2)
        next(cursor)
        feed = connect("feed", uri).watch()
        report = database.threads.submit(connect("report", uri).find_one, SLOW_FILTER)
        stack.callback(database.members.processes[0].kill)  # after a failure, the read would go on for minutes
        is_long = {"appName": "report", "command.find": "items", "secs_running": {"$gt": MIN_LONG_READ_S}}
        wait_for_mongodb(lambda: database.root.admin.command({"currentOp": 1, **is_long})["inprog"])

        step_down = database.call("plan", "step-down")
        assert "The run first waits" not in step_down
        assert f"clients that connect only to db1: billing at {HOST}; any writes" in step_down
        assert "long reads" not in step_down
        database.call("run", "step-down", "--reason", "test", "--yes")
        with pytest.raises(NotPrimaryError):
            billing.insert_one({})
        assert not report.done()
        assert len([next(cursor) for _ in range(5)]) == 5

        [wait] = [line for line in database.call("plan", "remove-member", "db1").splitlines() if "first waits" in line]
        assert [name for name in CLIENT_NAMES if name in wait] == ["export", "report"]
        next(cursor)
        removal = database.call("plan", "remove-member", "db1", *NO_WAIT)
        [warning] = {line.partition("long reads on db1: ")[2] for line in removal.splitlines()} - {""}
        assert "a cursor on vault.items (user reader, " in warning
        assert [name for name in CLIENT_NAMES if name in warning] == ["export", "report"]
        assert "a read on vault.items (user app, " in warning
        assert warning.count("vault.items") == 2
        feed.close()
        database.call("run", "remove-member", "db1", *NO_WAIT, "--reason", "test", "--confirm", "shop", "--again")
        with pytest.raises(PyMongoError):
            list(cursor)
        assert isinstance(report.exception(), PyMongoError)
        stored = b"".join(path.read_bytes() for path in database.state_dir.rglob("*") if path.is_file())
        assert b"vault.items" in stored
        assert SECRET.encode() not in stored


async def test_the_wait_at_shutdown_is_set_and_reads_from_secondaries_are_counted(tmp_path: Path) -> None:
    with open_database(tmp_path) as database:
        async with Session.open(database.file, database.state_dir) as session:
            process_id = (await session.refresh()).find_member("db1").process_id
            plugin = session.plugins.replica_set
            await plugin.require_shutdown_wait_permission("db1")
            await plugin.set_shutdown_wait("db1", process_id, 0.25)
            with pytest.raises(Refused, match="restarted"):
                await plugin.set_shutdown_wait("db1", "another process", 9.0)
            assert await plugin.read_shutdown_wait_s("db1") == 0.25

            database.items.find_one()
            assert await plugin.count_secondary_reads("db1") == 0
            database.items.with_options(read_preference=ReadPreference.SECONDARY_PREFERRED).find_one()
            assert await plugin.count_secondary_reads("db1") == 1
