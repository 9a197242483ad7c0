"""What a planned downtime needs from a real member: the writes of clients, and the mark in a hold."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from console.base.system.waiting import wait_until
from console.cli.contract.lease import TEST_MAINTENANCE_HOLD
from console.cluster.snapshot.questions import ClientWritesQuestion
from tests.change.memory_session import open_cluster_file
from tests.plugins.support.mongod_set import KEY, OPERATOR, mongod_set


@pytest.mark.live
async def test_the_writes_of_clients_are_found_but_not_those_of_a_console(tmp_path: Path) -> None:
    with mongod_set(tmp_path, key=True) as members, members.client(members.ports[0]) as client:
        client.admin.command("createUser", "ann", pwd=KEY, roles=OPERATOR)
        login = f'username = "ann"\npassword = {{ file = "{tmp_path}/key" }}\n'
        text = f'name = "shop"\n[replica_set]\nplugin = "mongodb"\nuri = "{members.uri()}"\n{login}'
        async with open_cluster_file(tmp_path, f"{text}[replica_set.operator]\n{login}") as session:

            async def is_reported(database: str, detail: str) -> bool:
                """As in the runbook's wait, a failed read is repeated."""
                client[database].orders.insert_one({})
                await session.poller.inspect(ClientWritesQuestion())
                result = session.snapshot.get_inspection(ClientWritesQuestion()).answer
                return result is not None and result.detail == detail

            assert await wait_until(lambda: is_reported("shop", "to shop.orders"), 60, interval_s=0.5)
            assert await wait_until(lambda: is_reported("watchkeeper", "none for 2 s"), 60, interval_s=0.5)
            hold = replace(TEST_MAINTENANCE_HOLD, is_downtime=True, dns_backends=("app",), key_marks=("1a2b3",))
            await session.lease_store.hold(hold)
            assert (await session.lease_store.look()).holds == (hold,)
