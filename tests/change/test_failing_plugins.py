"""While a port cannot be read, no plan becomes safer; afterwards the console is soon complete again."""

import asyncio
from collections.abc import Callable
from datetime import UTC, datetime
from itertools import chain
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from console import api
from console.change.planning.registry import ACTIONS, find_action
from console.change.values.plan import PlanError
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.ports.interface import PROTOCOL_BY_PORT
from console.session import Session
from console.watch.polling.source import RETRY_PERIOD_S
from tests import memory
from tests.change.action_cases import load_case, read_all
from tests.change.failing_plugins import READS_BY_PORT, WAYS, Site, open_site, open_site_with_shell
from tests.memory import World

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time]

GIB = 2**30
REQUESTS: dict[str, dict[str, Any]] = {
    **{
        f"{action.name} {example.target}": dict(example.parameters)
        for action in ACTIONS
        for example in load_case(action.name).examples[:1]
    },
    "stop db2": {},
    "stop lb1": {},
    "resize app1": {"memory": 2 * GIB},
    "resize db3": {"disk": "200GiB"},
}
"""The parameters of a plan of each action, by its command."""


def drain_app1(world: World) -> None:
    for balancer in world.balancers.values():
        balancer.admin_states |= {entry: api.Admin.DRAIN for entry in balancer.admin_states if entry[1] == "app1"}


def hold_app1(world: World, _: Site) -> None:
    drain_app1(world)
    world.lease_store.holds["app1"] = api.Hold(
        target="app1", admin=api.Admin.DRAIN, owner="ann@bastion1", reason="kernel", since=datetime.now(UTC), until=None
    )


def give_app1_another_key(world: World, site: Site) -> None:
    drain_app1(world)
    site.key_by_server["app1"] = "another key"


def lose_app3_and_break_lb1(world: World, _: Site) -> None:
    world.kill("app3")
    world.balancers["lb1"].config_error = "unknown keyword"


def misconfigure_services(world: World, _: Site) -> None:
    world.node_by_service["db2"] = "db1"
    world.config_error_by_node["app1"] = "unknown directive"


def lock_db3(world: World, _: Site) -> None:
    world.backup_locked_members.add("db3")


def fill_memory(world: World, _: Site) -> None:
    world.used_memory_bytes = 3 * GIB
    world.supports_live_resize = True


def fail_probe(_: World, site: Site) -> None:
    site.probe_reply = api.ProbeReply(failure=api.ProbeFailure.ERROR, reason="HTTP 503")


RISK_BY_PORT: dict[str, tuple[Callable[[World, Site], object], str]] = {
    "balancer": (lose_app3_and_break_lb1, "reload lb1"),
    "replica_set": (lock_db3, "resize db3"),
    "inspections": (lock_db3, "resync db2"),
    "tests before a stop": (misconfigure_services, "stop app1"),
    "lease": (hold_app1, "ready app1"),
    "documents": (hold_app1, "ready app1"),
    "health": (lose_app3_and_break_lb1, "drain app1"),
    "facts": (fill_memory, "resize app1"),
    "service": (misconfigure_services, "stop db2"),
    "size": (fill_memory, "resize app1"),
    "disk": (lambda *_: None, "resize db3"),
    "failover": (lambda world, _: world.vrrp_election.stopped_hosts.add("lb2"), "move-address lb1"),
    "probe": (fail_probe, "resync db2"),
    "application": (give_app1_another_key, "ready app1"),
}
"""A state of the cluster, and a plan that is refused or needs a name in it."""


class Caution(NamedTuple):
    """What keeps an operator from running a plan; a larger number is more."""

    is_refused: bool
    grade: int = 0
    name_to_type: int = 0

    def is_less_than(self, other: Caution) -> bool:
        return not self.is_refused and any(own < before for own, before in zip(self, other, strict=True))


def assess_plans(session: Session) -> dict[str, Caution]:
    snapshot = session.snapshot
    cautions = {}
    for command, parameters in REQUESTS.items():
        try:
            plan = session.plan_on_snapshot(snapshot, *command.split(), parameters)
        except PlanError:
            cautions[command] = Caution(is_refused=True)
            continue
        grade = (SafetyGrade.SAFE, SafetyGrade.DEGRADED, SafetyGrade.UNSAFE).index(plan.impact.grade)
        required = session.find_required_confirmation(plan)
        name_to_type = {None: 0, plan.cluster: 2}.get(required.text_to_type, 1)
        cautions[command] = Caution(bool(plan.blocking_checks or required.refusal), grade, name_to_type)
    return cautions


async def read_for_plans(session: Session) -> None:
    commands = ((*command.split(), parameters) for command, parameters in REQUESTS.items())
    questions = [find_action(action).list_questions(target, values) for action, target, values in commands]
    await asyncio.gather(read_all(session), session.poller.inspect(*chain(*questions)))


def describe_state(session: Session) -> dict[str, object]:
    """What the console shows without being asked to read again."""
    snapshot = session.snapshot
    parts = ("app_servers", "spare_servers", "balancers", "spare_members", "nodes", "installations", "holds")
    return {
        **{name: getattr(snapshot, name) for name in parts},
        "members": snapshot.replica_set.members,
        "probes": [probe.result for probe in snapshot.probes],
        "findings": [(finding.code, finding.subject) for finding in snapshot.findings],
        "problems": (snapshot.lease_error, snapshot.holds_problem, session.team.problem),
    }


async def disturb_and_compare(session: Session, site: Site, port: str, risky_command: str) -> None:
    await read_for_plans(session)
    before = assess_plans(session)
    state = describe_state(session)
    assert any(before[risky_command])
    for way in WAYS:
        with site.disturb(port, way):
            reading = asyncio.create_task(read_for_plans(session))
            for pause_s in (2, 8.2):  # the failure is known; what hangs is too old
                await asyncio.sleep(pause_s)
                during = assess_plans(session)
                assert {name: now for name, now in during.items() if now.is_less_than(before[name])} == {}, way
        assert site.disturbed_reads, way
        await asyncio.sleep(10)
        assert describe_state(session) == state, way
        await reading
        await read_for_plans(session)
        assert assess_plans(session) == before, way


@pytest.mark.parametrize("port", READS_BY_PORT)
async def test_no_plan_becomes_safer_and_the_console_recovers(port: str, tmp_path: Path) -> None:
    arrange, risky_command = RISK_BY_PORT[port]
    async with open_site(tmp_path, arrange) as (session, site):
        await disturb_and_compare(session, site, port, risky_command)


async def test_no_plan_becomes_safer_while_the_shell_fails_and_the_console_recovers(tmp_path: Path) -> None:
    drain_app1(memory.world("shop"))
    async with open_site_with_shell(tmp_path, "shop") as (session, site):
        await disturb_and_compare(session, site, "shell", "ready app1")
        node = session.snapshot.find_node("app1")
        assert (node.service_state, node.health) == (api.ServiceState.RUNNING, api.Health.UP)


def test_all_actions_and_all_ports_that_are_read_are_covered() -> None:
    assert {command.split()[0] for command in REQUESTS} == {action.name for action in ACTIONS}
    assert PROTOCOL_BY_PORT.keys() - READS_BY_PORT.keys() == {"journal", "shell"}  # written; tested above


async def test_a_source_that_keeps_failing_is_read_at_its_usual_interval_again(tmp_path: Path) -> None:
    async with open_site(tmp_path, lambda *_: None) as (session, site):
        with site.disturb("size", "fails"):
            await read_all(session)
            await asyncio.sleep(RETRY_PERIOD_S + 10)
            site.disturbed_reads = 0
            await asyncio.sleep(20)
            assert site.disturbed_reads <= len(session.plugins.size_plugins)
