"""Creates the replica set from three empty mongod processes, and reads its state."""

from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from functools import partial
from typing import Any

from console.lab.error import LabError
from console.lab.layout import Layout, Node, list_initial_nodes
from console.lab.libraries import MongoClient, connect_to_mongodb

MEMBERS = list_initial_nodes("member")
USER_ROLES: dict[str, list[tuple[str, str]]] = {
    "monitor": [("clusterMonitor", "admin"), ("read", "local"), ("read", "watchkeeper")],
    "operator": [
        ("clusterMonitor", "admin"),
        ("clusterManager", "admin"),
        ("hostManager", "admin"),
        ("readWrite", "watchkeeper"),  # the database of the lease
    ],
    "app": [("readWrite", "app")],
}
# Elections and first heartbeats at these intervals take one second instead of ten.
STARTUP_ELECTION_SETTINGS = {"electionTimeoutMillis": 1000, "heartbeatIntervalMillis": 100}
LOCK_TIMEOUT_MS = 10_000
RUNNING_MEMBER_HINT = "It must be a running member of the replica set; see `watchkeeper --cluster lab status`"
SLOW_QUERY_APPLICATION = "monthly-report"
SLOW_QUERY_DOCUMENTS = 3000
SLOW_QUERY_FILTER = {"$where": "sleep(200) || false"}  # 10 minutes for all documents, without using the CPU
WaitFunction = Callable[[str, Callable[[], object]], None]
"""Takes the description of a condition and its test, and waits until it is met. Raises LabError."""


def initiate(layout: Layout, wait_until: WaitFunction) -> None:
    """Initiate the set with all members at once, and create its users once it has a Primary. Raises LabError."""
    members = [{"_id": number, "host": host} for number, host in enumerate(layout.list_member_addresses())]
    for node in MEMBERS:
        wait_until(f"mongod of {node.name} answers", partial(_send_hello, layout, node))
    with _connect_member(layout, MEMBERS[0], failure=_describe_failure("initiate")) as first:
        config = {"_id": "rs0", "version": 1, "members": members, "settings": STARTUP_ELECTION_SETTINGS}
        first.admin.command("replSetInitiate", config)
    wait_until("the replica set elects a Primary", lambda: _find_primary(layout))
    failure = _describe_failure("create the users of")
    # While there is no user, a local client may create the first one (localhost exception).
    with _connect_member(layout, _find_primary(layout) or MEMBERS[0], failure=failure) as client:
        _create_user(layout, client, "root", [("root", "admin")])
    with _connect(layout, "root", failure=failure) as client:
        for user, roles in USER_ROLES.items():
            _create_user(layout, client, user, roles)


def finish_setup(layout: Layout, wait_until: WaitFunction) -> str:
    """Wait until all members are ready, restore the default intervals, and return the Primary. Raises LabError."""
    wait_until("every member is PRIMARY or SECONDARY", lambda: is_healthy(read_member_states(layout)))
    with _connect(layout, "root", failure=_describe_failure("complete")) as client:
        config = client.admin.command("replSetGetConfig")["config"]
        config["version"] += 1
        for setting in STARTUP_ELECTION_SETTINGS:
            del config["settings"][setting]
        client.admin.command("replSetReconfig", config, maxTimeMS=5000)
        host, _ = client.primary or ("", 0)
        client.admin.command("dropUser", "root", writeConcern={"w": "majority"})
    layout.get_path("root.password").unlink()
    return next((node.name for node in MEMBERS if layout.get_address(node) == host), "")


def read_member_states(layout: Layout) -> list[str]:
    """Return the state of every member as the Primary sees it; none if there is no Primary to ask."""
    with suppress(LabError), _connect(layout, "monitor", timeout_ms=1000) as client:
        return [str(member["stateStr"]) for member in client.admin.command("replSetGetStatus")["members"]]
    return []


def is_healthy(states: list[str]) -> bool:
    """Return whether these are the states of a set with one Primary and otherwise Secondaries."""
    return sorted(states) == ["PRIMARY"] + ["SECONDARY"] * (len(states) - 1)


def find_lost_writes(layout: Layout, entries: list[str]) -> list[str]:
    """Return which of these acknowledged writes are not in the database. Raises LabError if there is no Primary."""
    failure = "Cannot check for lost writes: {error}. Repair the members first with `watchkeeper lab heal NODE`"
    lost = []
    with _connect(layout, "app", failure=failure, readConcernLevel="majority") as client:
        for start in range(0, len(entries), 5000):
            batch = entries[start : start + 5000]
            stored = {entry["_id"] for entry in client["app"]["entries"].find({"_id": {"$in": batch}}, {"_id": 1})}
            lost += [entry for entry in batch if entry not in stored]
    return lost


def set_backup_lock(layout: Layout, node: Node, *, locked: bool) -> None:
    """Lock a member as `db.fsyncLock()` does, or release all of its locks. Raises LabError."""
    failure = f"Cannot {'lock' if locked else 'unlock'} {node.name}: {{error}}. {RUNNING_MEMBER_HINT}"
    with _log_in_to_member(layout, node, "operator", failure=failure, socketTimeoutMS=LOCK_TIMEOUT_MS) as client:
        while bool(client.admin.command({"currentOp": 1, "op": "none"}).get("fsyncLock")) != locked:
            client.admin.command({"fsync": 1, "lock": True} if locked else {"fsyncUnlock": 1})


def store_slow_query_documents(layout: Layout) -> None:
    """Create the collection that the slow query reads, unless it exists. Raises LabError if there is no Primary."""
    failure = "Cannot prepare the slow query: {error}. Repair the members first with `watchkeeper lab heal NODE`"
    with _connect(layout, "app", failure=failure, w="majority") as client:
        if not client["app"]["orders"].find_one():
            client["app"]["orders"].insert_many({"_id": number} for number in range(SLOW_QUERY_DOCUMENTS))


def run_slow_query(layout: Layout, node: Node) -> None:
    """Scan a collection slowly. Raises LabError if the query fails or is ended."""
    with _log_in_to_member(layout, node, "app", appname=SLOW_QUERY_APPLICATION, retryReads=False) as client:
        client["app"]["orders"].find_one(SLOW_QUERY_FILTER)


def is_slow_query_running(layout: Layout, node: Node) -> bool:
    """Whether the lab's slow query runs on this member. Raises LabError if the member cannot be asked."""
    failure = f"Cannot start a slow query on {node.name}: {{error}}. {RUNNING_MEMBER_HINT}"
    with _log_in_to_member(layout, node, "monitor", failure=failure, socketTimeoutMS=LOCK_TIMEOUT_MS) as client:
        query = {"currentOp": 1, "appName": SLOW_QUERY_APPLICATION, "command.find": "orders"}
        return bool(client.admin.command(query)["inprog"])


def _describe_failure(verb: str) -> str:
    return f"Could not {verb} the replica set: {{error}}. Try again when the machine is less busy"


def _find_primary(layout: Layout) -> Node | None:
    return next((node for node in MEMBERS if _send_hello(layout, node).get("isWritablePrimary")), None)


def _send_hello(layout: Layout, node: Node) -> dict[str, object]:
    with suppress(LabError), _connect_member(layout, node) as client:
        return client.admin.command("hello")
    return {}


def _create_user(layout: Layout, client: MongoClient, user: str, roles: list[tuple[str, str]]) -> None:
    password = layout.read_secret(f"{user}.password")
    documents = [{"role": role, "db": database} for role, database in roles]
    client.admin.command("createUser", user, pwd=password, roles=documents, writeConcern={"w": 1})


def _connect_member(
    layout: Layout, node: Node, timeout_ms: int = 150, **options: Any
) -> AbstractContextManager[MongoClient]:
    address = f"{layout.get_listen_address(node)}:{layout.ports.mongodb}"
    return connect_to_mongodb(address, directConnection=True, serverSelectionTimeoutMS=timeout_ms, **options)


def _log_in_to_member(layout: Layout, node: Node, user: str, **options: Any) -> AbstractContextManager[MongoClient]:
    password = layout.read_secret(f"{user}.password")
    return _connect_member(layout, node, LOCK_TIMEOUT_MS, username=user, password=password, **options)


def _connect(layout: Layout, user: str, timeout_ms: int = 8000, **options: Any) -> AbstractContextManager[MongoClient]:
    return connect_to_mongodb(
        layout.get_mongodb_uri(),
        username=user,
        password=layout.read_secret(f"{user}.password"),
        heartbeatFrequencyMS=500,
        serverSelectionTimeoutMS=timeout_ms,
        timeoutMS=timeout_ms + 2000,
        **options,
    )
