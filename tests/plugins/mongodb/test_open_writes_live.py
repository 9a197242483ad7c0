"""A step-down of real MongoDB, with exactly the printed roles: the clients get what the plan has predicted."""

from collections.abc import Iterator
from concurrent.futures import Future
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import pytest
from pymongo import UpdateOne
from pymongo.errors import PyMongoError

from console.cluster.snapshot.open_writes import MIN_LONG_WRITE_S
from tests.live.mongod import wait_for_mongodb
from tests.plugins.mongodb.test_running_live import SECRET, Database, open_database
from tests.plugins.support.mongod_set import KEY, Client

pytestmark = pytest.mark.live

DOCUMENT_COUNT = 2000
SLOW_CODE = f"sleep(100) || '{SECRET}' != ''"
SLOW_STAGES = [
    {"$match": {"login": {"$nin": [SECRET] * 500}}},  # longer than what MongoDB shows of a command by default
    {"$match": {"$expr": {"$function": {"body": f"function() {{ return {SLOW_CODE} }}", "args": [], "lang": "js"}}}},
]
CHANGE = {"$set": {"password": SECRET}}
HANGING_BUILD = "hangAfterStartingIndexBuildUnlocked"
NO_WAIT = ("--long-writes", "cut-off", "--long-reads", "cut-off")


@contextmanager
def open_collection(database: Database, name: str) -> Iterator[Any]:
    """A collection with documents, for a client whose application has the same name."""
    with Client(database.members.uri(), username="app", password=KEY, appname=name) as client:
        client["shop"][name].insert_many({"_id": number} for number in range(DOCUMENT_COUNT))
        yield client["shop"][name]


def test_the_clients_get_what_the_plan_has_predicted(tmp_path: Path) -> None:
    with open_database(tmp_path, 3, ("--setParameter", "enableTestCommands=1")) as database, ExitStack() as stack:
        names = ("migration", "batch", "export", "indexer", "checkout", "report", "feed")
        collections = [stack.enter_context(open_collection(database, name)) for name in names]
        migration, batch, export, indexer, checkout, report, feed = collections
        session = checkout.database.client.start_session()
        session.start_transaction()
        checkout.update_one({"_id": 1}, CHANGE, session=session)
        database.root.admin.command("configureFailPoint", HANGING_BUILD, mode="alwaysOn")
        statements = [UpdateOne({"_id": number, "$where": SLOW_CODE}, CHANGE) for number in range(DOCUMENT_COUNT)]
        start = database.threads.submit
        repeated = start(batch.bulk_write, statements)
        read = start(report.aggregate, [*SLOW_STAGES, {"$count": "count"}])
        change = start(feed.watch().next)
        failing: list[Future[Any]] = [
            start(migration.update_many, {"$where": SLOW_CODE}, CHANGE),
            start(export.aggregate, [*SLOW_STAGES, {"$out": "copy"}]),
            start(indexer.create_index, "login"),
        ]
        is_long = {"command.createIndexes": "indexer", "secs_running": {"$gt": MIN_LONG_WRITE_S}}
        wait_for_mongodb(lambda: database.root.admin.command({"currentOp": 1, **is_long})["inprog"])

        assert "The run first waits up to 1 min for transaction by checkout" in database.call("plan", "step-down")
        plan = database.call("plan", "step-down", *NO_WAIT)
        assert "long writes on db1: " in plan
        assert "long retryable writes on db1: update on shop.batch by batch" in plan
        assert "open transactions on db1: transaction by checkout" in plan
        assert "index builds on db1: createIndexes on shop.indexer by indexer" in plan
        result = database.call("run", "step-down", *NO_WAIT, "--reason", "test", "--yes").splitlines()[-1]
        for text in (plan, result):
            assert [name for name in names if f"by {name} (" in text] == list(names[:5])

        assert all(isinstance(future.exception(), PyMongoError) for future in failing)
        assert 0 < migration.count_documents({"password": SECRET}) < DOCUMENT_COUNT
        with pytest.raises(PyMongoError):
            session.commit_transaction()
        assert checkout.count_documents({"password": SECRET}) == 0
        database.root.admin.command("configureFailPoint", HANGING_BUILD, mode="off")
        wait_for_mongodb(lambda: "login_1" in indexer.index_information())
        assert (repeated.done(), read.done()) == (False, False)
        feed.insert_one({})
        assert change.result()["operationType"] == "insert"
        stored = b"".join(path.read_bytes() for path in database.state_dir.rglob("*") if path.is_file())
        assert b"shop.migration" in stored
        assert SECRET.encode() not in stored
