"""What each action declares about itself is what it does."""

import asyncio
import gc
from contextlib import aclosing
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.change.operations.nodes.operations import StartOrStopService
from console.change.planning.planner import find_reversal, make_plan
from console.change.planning.prediction import predict_snapshot
from console.change.planning.registry import ACTIONS, LOADER_BY_NAME, WORK_ACTIONS, find_action, load_all_actions
from console.change.runbook.cluster_state import capture_state
from console.change.values.action import Action
from console.change.values.operation import Operation, Wait
from console.change.values.plan import PlanError
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.activity import Activity, Effect
from console.ports.protocols import Refused
from console.ports.protocols.declaration import CAPABILITIES
from console.watch.instances.plugin_instances import PluginInstances
from tests.change.action_cases import (
    Example,
    complete,
    list_differences,
    load_case,
    parametrize_examples,
    read_all,
    start_confirmed,
)
from tests.change.memory_session import memory_session
from tests.faults.state import things_of

pytestmark = pytest.mark.virtual_time(step_s=0.5)


def is_in_service(snapshot: Snapshot, name: str) -> bool:
    if balancer := snapshot.find_balancer(name):
        return balancer.accepts_clients
    server, member = snapshot.find_app_server(name), snapshot.find_member(name)
    return bool((server and server.is_serving) or (member and member.configured and member.up))


def summarize_for_next_stage(snapshot: Snapshot) -> dict[str, Any]:
    """All that a later stage may look at."""
    state = capture_state(snapshot)
    replica_set = snapshot.replica_set
    return {
        **{kind: state[kind] for kind in ("servers", "members", "primary")},
        "pools": {
            server.name: sorted((p.balancer, p.backend, p.admin, p.weight) for p in server.entries)
            for server in snapshot.app_servers
        },
        "spares": (
            sorted(server.name for server in snapshot.spare_servers),
            sorted(member.name for member in snapshot.spare_members),
        ),
        "lines": sorted((m.name, m.votes, m.priority, m.hidden) for m in replica_set.members),
        "majority": (replica_set.votes, replica_set.majority),
        "sizes": {node.name: node.size for node in snapshot.nodes if node.size},
        "tolerates": snapshot.fault_tolerance,
        "findings": sorted((finding.code, finding.subject) for finding in snapshot.findings),
    }


def hide_methods(plugin: object, protocol: type) -> SimpleNamespace:
    names = (name for name in dir(plugin) if not name.startswith("_") and not hasattr(protocol, name))
    return SimpleNamespace(**{name: getattr(plugin, name) for name in names})


@pytest.mark.parametrize("action", list(ACTIONS), ids=lambda action: action.name)
def test_every_action_has_a_case(action: Action) -> None:
    case = load_case(action.name)
    assert case, f"define CASE in tests/change/cases/{action.name.replace('-', '_')}.py"
    assert case.examples
    assert {kill.action for kill in case.kills} == (set() if case.why_not_killed else {action.name})


@pytest.mark.basic
@parametrize_examples(first_is_basic=True)
async def test_effect_and_reverse_are_as_declared(tmp_path: Path, action: str, example: Example) -> None:
    async with memory_session(tmp_path, failover=example.failover) as (session, _):
        plan = await example.prepare(session, action)
        effect, target = plan.effect, example.target
        reverse = find_reversal(plan, session.snapshot)
        assert (reverse and str(reverse)) == example.reverse
        assert effect.stops_service == any(step.op == StartOrStopService(target, "stop") for step in plan.steps)
        assert effect.takes_out_of_service != is_in_service(await complete(session, plan), target)
        assert session.journal
        records = [record for record in session.journal.read_records() if record.plan_hash == plan.hash]
        assert {record.body["event.effect"] for record in records} == {effect}


@parametrize_examples(first_is_basic=True)
async def test_a_refusal_of_the_last_operation_rolls_back(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, action: str, example: Example
) -> None:
    async with memory_session(tmp_path, failover=example.failover) as (session, _):
        plan = await example.prepare(session, action)
        before = things_of(session.snapshot)
        *earlier, last = (step for step in plan.steps if not isinstance(step.op, Wait) and not step.failure_warning)
        apply, to_refuse = type(last.op).apply, [last.op]

        async def refuse_once(operation: Operation, plugins: PluginInstances) -> None:
            if operation in to_refuse:
                to_refuse.clear()
                raise Refused("not now")
            await apply(operation, plugins)

        monkeypatch.setattr(type(last.op), "apply", refuse_once)
        run = start_confirmed(session, plan)
        expected = Outcome.FAILED if all(step.undo for step in earlier) else Outcome.UNKNOWN
        assert await run.wait() is expected, run.events[-1].message
        assert not to_refuse
        assert things_of(await read_all(session)) == before


@pytest.mark.thorough
@parametrize_examples()
async def test_every_changed_field_is_predicted_and_rolled_back(tmp_path: Path, action: str, example: Example) -> None:
    async with memory_session(tmp_path, failover=example.failover) as (session, _):
        plan = await example.prepare(session, action)
        before = session.snapshot
        predicted, after = predict_snapshot(before, plan), await complete(session, plan)
        assert summarize_for_next_stage(predicted) == summarize_for_next_stage(after)
        changes = list_differences(before, after)
        if plan.effect not in (Effect.STOP, Effect.START):  # most fields of a stopped node are unknown
            assert not changes.keys() & list_differences(predicted, after).keys()
        rollback = [step.undo for step in reversed(plan.steps) if not isinstance(step.op, Wait)]
        if all(rollback):
            for operation in rollback:
                await operation.apply(session.plugins)
            await asyncio.sleep(1)  # a member that returns syncs first
            assert not list_differences(before, await read_all(session))


@pytest.mark.thorough
@parametrize_examples()
async def test_a_plugin_without_a_declared_capability_refuses_the_plan(
    tmp_path: Path, action: str, example: Example
) -> None:
    async with memory_session(tmp_path, failover=example.failover) as (session, _):
        assert not (await example.prepare(session, action)).blocking_checks
        for protocol in find_action(action).capabilities:
            plugins = replace(
                session.plugins,
                replica_set=hide_methods(session.plugins.replica_set, protocol),
                balancers={name: hide_methods(port, protocol) for name, port in session.plugins.balancers.items()},
            )
            [refusal] = make_plan(plugins, session.snapshot, action, example.target, example.parameters).blocking_checks
            assert refusal.actual.startswith(f"Cannot {CAPABILITIES[protocol].action_description} on ")


@pytest.mark.thorough
@parametrize_examples("app")
async def test_a_backend_without_a_declared_capability_refuses_the_plan(
    tmp_path: Path, action: str, example: Example
) -> None:
    unsupported = {CAPABILITIES[protocol].name: "too old" for protocol in find_action(action).capabilities}
    async with memory_session(tmp_path, failover=example.failover) as (session, _):
        await example.prepare(session, action)
        first, second = session.snapshot.balancers
        second = replace(second, pools=(replace(second.pools[0], unsupported=unsupported), *second.pools[1:]))
        plan = session.plan_on_snapshot(
            replace(session.snapshot, balancers=(first, second)), action, example.target, example.parameters
        )
    assert [check.actual for check in plan.blocking_checks] == list(unsupported.values())


async def test_a_plan_without_its_commands_keeps_its_other_checks(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        plugins = replace(session.plugins, services={})
        checks = {check.name: check for check in make_plan(plugins, session.snapshot, "restart", "app2", {}).checks}
        assert checks.pop("commands for all steps").is_blocking
        assert list(checks) == [check.name for check in session.make_plan("restart", "app2").checks]


async def test_the_lease_names_action_target_and_effect(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        run = start_confirmed(session, session.make_plan("remove-server", "app2"))
        async with aclosing(run.follow()) as events:
            await anext(events)
        assert session.lease_store
        lease = (await session.lease_store.look()).lease
        assert lease
        assert lease.activity == Activity("remove-server", "app2", Effect.REMOVE)


def test_an_incomplete_operation_cannot_be_defined() -> None:
    methods = {"apply": Wait.apply, "format_command": Wait.format_command}
    with pytest.raises(TypeError, match="Typo must define causes_election, predict"):
        type("Typo", (Operation,), {**methods, "causes_elections": True})
    gc.collect()  # until then, the rejected class counts as a subclass


def test_a_long_duration_is_written_with_all_its_digits() -> None:
    [delay] = [parameter for parameter in find_action("add-secondary").parameters if parameter.name == "delay"]
    assert delay.format_value(delay.parse("14d1s")) == "1209601s"
    with pytest.raises(PlanError, match="expected 0 to 31622400,"):
        delay.parse("400d")


def test_each_action_is_registered_under_its_name() -> None:
    assert [action.name for action in load_all_actions()] == [*LOADER_BY_NAME, *WORK_ACTIONS]
