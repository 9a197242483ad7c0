"""Real replica sets with exactly the users and roles that `config roles` prints."""

import asyncio
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from copy import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pymongo
import pytest
from pymongo.errors import OperationFailure

from console.base.secrets import Secret
from console.cli.contract.lease import make_claim
from console.cluster.layout import Layout
from console.cluster.merging.observation_store import ObservationStore
from console.cluster.snapshot import Admin, Approval, Health, Hold
from console.ports.plugins import Context
from console.ports.protocols import Refused, Use
from plugins.mongodb import MongoDB
from plugins.mongodb.settings import OperatorSettings
from tests.plugins.support.mongod_set import Certificates, MongodSet, mongod_set
from tests.plugins.support.mongosh import typed

pytestmark = pytest.mark.live

PASSWORD = "for this test only"


@asynccontextmanager
async def console(uri: str, **settings: Any) -> AsyncIterator[MongoDB]:
    port = MongoDB(MongoDB.Settings(uri=uri, deadline_s=5.0, **settings), Context(name="rs0"))
    try:
        yield port
    finally:
        await port.close()


async def grant(found: MongodSet, use: Use, uri: str, **settings: Any) -> str:
    """Create exactly the printed roles and users, and no others."""
    async with console(uri, **settings) as port:
        (permission,) = await port.permissions(use)
    assert not permission.problem
    with found.client(found.ports[0]) as client:
        for database in ("admin", "$external"):
            client[database].command("dropAllUsersFromDatabase")
        client.admin.command("dropAllRolesFromDatabase")
        for _ in range(2):  # an administrator may paste it again
            typed(permission.text, PASSWORD, lambda database, command: client[database].command(command))
    return permission.text


@pytest.fixture(scope="module")
def keyed_set(tmp_path_factory: pytest.TempPathFactory) -> Iterator[MongodSet]:
    with mongod_set(tmp_path_factory.mktemp("keyed"), key=True) as found:
        with found.client(found.ports[0]) as client:
            client["app"]["orders"].insert_one({"secret": 1})
        yield found


MONITOR = {"username": "watcher", "password": Secret(PASSWORD)}
CHANGES = {**MONITOR, "operator": OperatorSettings(username="changer", password=Secret(PASSWORD))}


async def test_the_read_only_user_reads_everything_that_is_shown_and_nothing_else(keyed_set: MongodSet) -> None:
    await grant(keyed_set, Use.READ_ONLY, keyed_set.uri(), **MONITOR)
    async with console(keyed_set.uri(), **MONITOR) as port:
        ends_s = time.monotonic() + 30
        while (view := (await port.look())[0]).itself.cache_bytes is None:  # read less often
            assert time.monotonic() < ends_s, view
            await asyncio.sleep(0.2)
        itself = view.itself
        assert (itself.health, itself.reason, view.operable, len(view.config)) == (Health.UP, "", False, 1)
        assert None not in (itself.oplog_window_s, itself.oplog_full_s, itself.data_bytes, itself.cache_bytes)
        assert itself.compatibility
        assert view.write_concern is not None
        assert [document.problem for document in await port.raw(keyed_set.addresses[0])] == [""] * 4
        monitoring, *_ = await port.rights()
        assert monitoring.granted, monitoring
        with pytest.raises(Refused, match="no operator user"):
            await port.freeze(keyed_set.addresses[0], 1)
    with pymongo.MongoClient(keyed_set.uri(), username="watcher", password=PASSWORD) as client:
        for command in ({"find": "orders"}, {"insert": "orders", "documents": [{}]}):
            with pytest.raises(OperationFailure, match="not authorized on app"):
                client["app"].command(command)
        with pytest.raises(OperationFailure, match="not authorized on admin"):
            client.admin.command("replSetStepDown", 1)


async def test_the_operator_keeps_the_lease_and_sets_the_priority_for_a_step_down(keyed_set: MongodSet) -> None:
    await grant(keyed_set, Use.OPERATOR, keyed_set.uri(), **CHANGES)
    async with console(keyed_set.uri(), **CHANGES) as port:
        (view,) = await port.look()
        assert (view.operable, view.configurable) == (True, True)
        assert [right.granted for right in await port.rights()] == [True, True, True]
        await keeps(port)
        await port.reconfigure(view.config, [replace(view.config[0], priority=2.0)])
    # A step-down also works if the commands that prepare it are refused, only more slowly.
    with pymongo.MongoClient(keyed_set.uri(), username="changer", password=PASSWORD) as client:
        client.admin.command("appendOplogNote", 1, data={"a": "test"})
        with pytest.raises(OperationFailure, match="primaries don't sync"):
            client.admin.command("replSetSyncFrom", keyed_set.addresses[0])
        with pytest.raises(OperationFailure, match="not authorized on admin"):
            client.admin.command("replSetResizeOplog", 1, size=2000.0)


async def test_the_read_only_user_sees_the_change_of_an_operator(keyed_set: MongodSet) -> None:
    await grant(keyed_set, Use.OPERATOR, keyed_set.uri(), **CHANGES)
    async with console(keyed_set.uri(), **CHANGES) as operator, console(keyed_set.uri(), **MONITOR) as monitor:
        await asyncio.gather(operator.look(), monitor.look())
        await operator.lease.acquire(make_claim("r0"))
        store = ObservationStore(Layout(cluster="shop"))
        store.put(await monitor.lease.look(), 0.0)
        await operator.lease.release("r0")
        with pytest.raises(Refused, match="no operator user"):
            await monitor.lease.acquire(make_claim("r2"))
    snapshot = store.make_snapshot(0.0, datetime.now(UTC))
    assert snapshot.lease.run == make_claim("r0").run
    assert "no operator user" in snapshot.lease_error


async def keeps(port: MongoDB) -> None:
    """Use every shared collection."""
    lease, now = port.lease, datetime.now(UTC)
    assert (await lease.acquire(make_claim("r1"))).rid == "r1"
    assert (await lease.renew("r1", ttl_s=5, says="x", changes_set="y")).rid == "r1"
    await lease.hold(Hold(target="app1", admin=Admin.DRAIN, owner="me", reason="x", since=now, until=None))
    await lease.bar("db1:1", now)
    await lease.ask(Approval(id="a", owner="me", says="x", reason="y", since=now))
    await lease.agree("a", "you", agreed=True)
    seen = await lease.look()
    assert (seen.health, len(seen.holds), len(seen.bars), len(seen.approvals)) == (Health.UP, 1, 1, 1), seen
    await lease.let_go("app1")
    await lease.bar("db1:1", None)
    await lease.forget("a")
    await lease.release("r1")


async def test_the_administrator_configures(keyed_set: MongodSet) -> None:
    await grant(keyed_set, Use.ADMINISTRATOR, keyed_set.uri(), **CHANGES)
    async with console(keyed_set.uri(), **CHANGES) as port:
        (view,) = await port.look()
        assert (view.operable, view.configurable) == (True, True)
        assert [right.granted for right in await port.rights()] == [True, True, True]
        await keeps(port)
        await port.reconfigure(view.config, [replace(view.config[0], priority=2.0)])
        assert (await port.look())[0].config[0].priority == 2.0


async def test_one_user_for_both_tables_gets_both_roles(keyed_set: MongodSet) -> None:
    same = {**MONITOR, "operator": OperatorSettings(**MONITOR)}
    text = await grant(keyed_set, Use.OPERATOR, keyed_set.uri(), **same)
    assert text.count("createUser") == 1
    async with console(keyed_set.uri(), **same) as port:
        assert [right.granted for right in await port.rights()] == [True, True, True]


async def test_users_with_certificates_are_named_by_their_subject(tmp_path: Path) -> None:
    certificates = Certificates(tmp_path)
    server, authority = str(certificates.issue("server", "servers")), str(certificates.authority)
    options = ("--tlsMode", "requireTLS", "--tlsCertificateKeyFile", server, "--tlsCAFile", authority)
    more = ("--tlsAllowConnectionsWithoutCertificates",)
    monitor, operator = (str(certificates.issue(name, "people")) for name in ("monitor", "operator"))
    with mongod_set(tmp_path, key=True, server=(*options, *more), tls=True, tlsCAFile=authority) as found:
        files = {"tlsCAFile": authority, "tlsCertificateKeyFile": monitor}
        uri = found.uri(tls="true", authMechanism="MONGODB-X509", **files)
        changes = OperatorSettings(certificate_key_file=operator)
        text = await grant(found, Use.OPERATOR, uri, operator=changes)
        assert "pwd" not in text
        async with console(uri, operator=changes) as port:
            (view,) = await port.look()
            assert (view.itself.health, view.itself.reason, view.operable) == (Health.UP, "", True)
            assert [right.granted for right in await port.rights()] == [True, True, True]


async def test_an_existing_role_gets_the_printed_privileges(keyed_set: MongodSet) -> None:
    await grant(keyed_set, Use.OPERATOR, keyed_set.uri(), **CHANGES)
    with keyed_set.client(keyed_set.ports[0]) as client:
        client.admin.command("updateRole", "watchkeeperReadOnly", privileges=[])
        async with console(keyed_set.uri(), **CHANGES) as port:
            (permission,) = await port.permissions(Use.ADMINISTRATOR)
        typed(permission.text, "not asked for", lambda database, command: client[database].command(command))
    async with console(keyed_set.uri(), **CHANGES) as port:
        (view,) = await port.look()
        assert (view.itself.health, view.itself.reason, view.configurable) == (Health.UP, "", True)


async def test_the_users_can_be_created_before_access_control_is_on(tmp_path: Path) -> None:
    with mongod_set(tmp_path) as found:
        text = await grant(found, Use.ADMINISTRATOR, found.uri())
        assert text.count("createUser") == 2
        async with console(found.uri()) as port:
            (permission,) = await port.permissions(Use.READ_ONLY)
        assert "Before you turn access control on, create these users" in permission.note
        with found.client(found.ports[0]) as client:
            users = client.admin.command("usersInfo", 1)["users"]
        assert {user["user"] for user in users} == {"watchkeeper", "watchkeeper-operator"}


async def test_a_refused_login_is_expected_before_the_users_exist(keyed_set: MongodSet) -> None:
    async with console(keyed_set.uri(), **MONITOR | {"username": "not-created-yet"}) as port:
        (permission,) = await port.permissions(Use.READ_ONLY)
    assert permission.note.startswith("The login was refused, as expected before this step.")
