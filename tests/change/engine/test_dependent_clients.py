"""Clients that connect to one member alone, and long reads: when a plan names them, and when it stays quiet."""

import asyncio
from itertools import count

import pytest
from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.change.values.action import ParameterValue
from console.cluster.snapshot.member_clients import ConnectedClient, OpenRead
from console.ports.protocols import Refused
from console.session import Session
from tests.change.actions.maintenance.planning import make_plan
from tests.change.engine.runs import finish, start_as_person
from tests.change.refusals import warned
from tests.memory import World

pytestmark = pytest.mark.virtual_time(step_s=0.1)

BILLING = ConnectedClient(host="10.0.0.7", application="billing", driver="PyMongo", oldest_connection_id=7)
UNNAMED = ConnectedClient(host="10.0.0.8", driver="mongoc", oldest_connection_id=8)
EXPORT = OpenRead(collection="shop.users", duration_s=15.0, has_cursor=True, possible_clients=(BILLING,))


@pytest.mark.parametrize(
    ("action", "target", "fate"),
    [("step-down", "db1", "writes"), ("restart", "db1", "requests"), ("stop", "db2", "requests")],
)
async def test_a_direct_client_is_named(session: Session, world: World, action: str, target: str, fate: str) -> None:
    idle = await make_plan(session, action, target)
    for member in world.members:
        world.connected_clients[member].append(UNNAMED)
    world.connected_clients[target].append(BILLING)
    plan = await make_plan(session, action, target)
    assert f"clients that connect only to {target}: billing at 10.0.0.7; any {fate}" in warned(plan)
    assert (plan.hash, plan.blocking_checks) == (idle.hash, ())
    # A loss of the last spare vote is routine only if the plan names no other harm.
    assert (idle.text_to_type, plan.text_to_type) == (None, None if action == "step-down" else target)


async def test_clients_of_several_members_cause_no_warning(session: Session, world: World) -> None:
    world.connected_clients["db1"] += [BILLING, UNNAMED]
    world.connected_clients["db2"].append(replace(BILLING, host="192.0.2.7"))
    world.connected_clients["db3"].append(UNNAMED)
    assert not warned(await make_plan(session, "step-down", "db1"))


async def test_an_unnamed_agent_beside_each_member_causes_no_warning(session: Session, world: World) -> None:
    for member in (await session.refresh()).replica_set.members:
        world.connected_clients[member.name].append(replace(UNNAMED, host=member.address.rpartition(":")[0]))
    assert not warned(await make_plan(session, "step-down", "db1"))


@pytest.mark.parametrize(("local", "remote"), [("db1", "db2"), ("db2", "db1")])
async def test_a_client_on_the_machine_of_a_member_is_recognized_by_the_address_of_that_machine(
    session: Session, world: World, local: str, remote: str
) -> None:
    address = (await session.refresh()).find_node(local).address
    world.connected_clients[local].append(replace(UNNAMED, host="127.0.0.1"))
    world.connected_clients[remote].append(replace(UNNAMED, host=address))
    assert not warned(await make_plan(session, "step-down", "db1"))


async def test_a_client_beside_another_member_does_not_hide_one_on_a_third_machine(
    session: Session, world: World
) -> None:
    world.connected_clients["db1"].append(UNNAMED)
    world.connected_clients["db2"].append(replace(UNNAMED, host="127.0.0.1"))
    assert "connect only to db1: mongoc at 10.0.0.8" in warned(await make_plan(session, "step-down", "db1"))


@pytest.mark.parametrize("client", [BILLING, UNNAMED], ids=["named", "unnamed"])
async def test_servers_that_know_the_set_do_not_hide_their_peer_that_does_not(
    session: Session, world: World, client: ConnectedClient
) -> None:
    members = (await session.refresh()).replica_set.members
    direct, *peers = (replace(client, host=member.address.rpartition(":")[0]) for member in members)
    for member in members:
        world.connected_clients[member.name] += peers
    world.connected_clients["db1"].append(direct)
    warning = warned(await make_plan(session, "step-down", "db1"))
    assert f"at {direct.host}; any writes from there would fail" in warning
    assert not any(f"at {peer.host}" in warning for peer in peers)


async def test_short_lived_connections_cause_no_warning(session: Session) -> None:
    async def list_new_connection(member: str) -> list[ConnectedClient]:
        return [replace(UNNAMED, oldest_connection_id=next(numbers))] if member == "db1" else []

    numbers = count()
    session.plugins.replica_set.list_clients = list_new_connection
    assert not warned(await make_plan(session, "step-down", "db1"))


async def test_members_that_have_just_returned_prove_nothing(session: Session, world: World) -> None:
    world.connected_clients["db1"].append(BILLING)
    session.plugins.replica_set.get_uptime_s = lambda member: 9000.0 if member == "db1" else 5.0
    assert warned(await make_plan(session, "step-down", "db1")).startswith("direct clients of db1: not checked: ")


@pytest.mark.parametrize(
    ("action", "parameters"),
    [("stop", {}), ("restart", {}), ("resize", {"cpus": 3}), ("resync", {}), ("remove-member", {})],
)
async def test_a_member_that_leaves_ends_its_long_reads_only_if_it_is_told_to(
    session: Session, world: World, action: str, parameters: dict[str, ParameterValue]
) -> None:
    world.open_reads["db2"] += [EXPORT, replace(EXPORT, collection="shop.quick", duration_s=0.3)]
    assert "long reads" not in warned(await make_plan(session, action, "db2", **parameters))
    found = warned(await make_plan(session, action, "db2", **parameters, **{"long-reads": "cut-off"}))
    assert "long reads on db2: a cursor on shop.users (for 15 s) of billing at 10.0.0.7 would be cut off" in found
    assert "shop.quick" not in found


@pytest.mark.parametrize("has_ended", [False, True])
@pytest.mark.parametrize(("action", "target"), [("restart", "db1"), ("restart", "db2"), ("remove-member", "db2")])
async def test_a_run_waits_for_a_long_read_and_changes_nothing_if_it_gives_up(
    session: Session, world: World, action: str, target: str, has_ended: bool
) -> None:
    world.open_reads[target].append(EXPORT)
    run = await start_as_person(session, action, target)
    await anext(event async for event in run.follow() if event.choices)
    assert world.command_log == []
    if has_ended:
        world.open_reads[target].clear()
        await finish(run)
    else:
        run.answer("undo")
        assert "`--long-reads cut-off`. No changes were made" in await finish(run, Outcome.FAILED)


async def test_a_step_down_waits_for_no_read(session: Session, world: World) -> None:
    world.open_reads["db1"].append(EXPORT)
    await finish(await start_as_person(session, "step-down", "db1"))


async def test_a_stop_names_a_forgotten_cursor_and_does_not_wait_for_it(session: Session, world: World) -> None:
    world.open_reads["db1"].append(replace(EXPORT, duration_s=95.0, idle_s=90.0))
    assert "idle cursors on db1: a cursor on shop.users" in warned(await make_plan(session, "restart", "db1"))
    await finish(await start_as_person(session, "restart", "db1"))


async def test_a_missing_privilege_is_one_warning(session: Session) -> None:
    async def refuse(member: str) -> None:
        raise Refused("the monitoring user lacks the privilege inprog")

    plugin = session.plugins.replica_set
    plugin.list_clients = plugin.list_open_writes = refuse
    for action, target in (("step-down", "db1"), ("restart", "db2")):
        plan = await make_plan(session, action, target)
        assert warned(plan).count("the monitoring user lacks") == 1
        assert not plan.blocking_checks


async def test_a_member_that_hangs_can_be_restarted(session: Session) -> None:
    session.plugins.replica_set.list_open_reads = lambda member: asyncio.Event().wait()
    plan = await make_plan(session, "restart", "db2")
    assert "long reads and direct clients of db2: not checked" in warned(plan)
    assert not plan.blocking_checks
