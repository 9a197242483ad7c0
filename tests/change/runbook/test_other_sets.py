"""Every bundled runbook runs, or is refused for a true reason, on sets with other members than the usual three."""

import time
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.change.runbook.execution import RunbookRun
from console.change.runbook.library import load_runbook
from console.change.runbook.operator import StageTask
from console.change.runbook.trial import MAX_DOUBT_WAIT_S
from console.cluster.availability.returned_server import ReturnedServer
from console.cluster.views import MemberConfig
from console.config.locations import BUNDLED_RUNBOOKS_DIR, find_runbooks
from tests.change.actions.maintenance.planning import set_versions
from tests.change.engine.test_service_guard import send_traffic
from tests.change.memory_session import memory_session
from tests.change.runbook.operator import Says, followed
from tests.memory import World, world
from tests.memory.members import to_member_address, to_member_name

pytestmark = [pytest.mark.virtual_time(step_s=2.0), pytest.mark.thorough]

CLUSTER = "other"
DELAY_S = 3600


def configure(name: str, **options: object) -> MemberConfig:
    return MemberConfig(address=to_member_address(name), **options)


SETS = {
    "arbiter": (configure("db1"), configure("db2"), configure("db3", arbiter=True, priority=0)),
    "delayed": (
        *map(configure, ("db1", "db2", "db3")),
        configure("db5", hidden=True, delay_s=DELAY_S, priority=0, votes=0),
    ),
    "five": tuple(map(configure, ("db1", "db2", "db3", "db5", "db6"))),
}
VALUES = {
    "add-capacity": {"server": "app4", "member": "db4"},
    "balancer-reload": {"balancer": "lb1"},
    "decommission": {"server": "app3", "member": "db2"},
    "move-primary": {"to": "db2"},
    "recover-majority": {"survivor": "db1"},
    "replace-member": {"failed": "db2", "prepared": "db4"},
    "server-drill": {"server": "app1"},
    "upgrade-mongodb": {"version": "8.0"},
    "vertical-resize": {"memory": "16GiB"},
}
LOST_MEMBERS = {"recover-majority": ("db2", "db3", "db6"), "replace-member": ("db2",)}
NO_MEMBER_CAN_FAIL = "0, a majority write needs every voting member with current data"
"""With one of its two data members stopped, a set with an arbiter acknowledges no majority write."""
REFUSALS = {
    ("decommission", "arbiter"): "remove the member: other members that can become Primary: none",
    ("failover-drill", "arbiter"): NO_MEMBER_CAN_FAIL,
    **{("renew-site-certificate", kind): "no probe has an https URL" for kind in SETS},
}
RESTARTING_RUNBOOKS = ("rolling-patch", "rolling-restart", "upgrade-mongodb", "vertical-resize")


def make_set(members: tuple[MemberConfig, ...]) -> World:
    cluster = world(CLUSTER)
    cluster.config = members
    cluster.lag_s = {to_member_name(member.address): member.delay_s for member in members}
    cluster.spares["db4"] = replace(cluster.spares["db4"], reached_by=tuple((name, True) for name in cluster.members))
    if any(member.arbiter for member in members):
        cluster.write_concern = 1  # MongoDB requires this choice before an arbiter is added
    return cluster


def format_further_nodes(cluster: World) -> str:
    plugin = f'{{ plugin = "memory", world = "{CLUSTER}" }}'
    return "".join(
        f'[[nodes]]\nname = "{name}"\naddress = "{name}"\nroles = ["member"]\nservice = {plugin}\nsize = {plugin}\n'
        for name in cluster.members[3:]
    )


async def run_runbook(folder: Path, name: str, cluster: World, **values: str) -> tuple[str, list[str]]:
    """The outcome, and the problems that stopped the run."""

    def install(task: StageTask) -> bool:
        if task.stage.name == "install":
            cluster.files[task.target].version = "8.0.23"
        return True

    if name == "upgrade-mongodb":
        set_versions(cluster, "7.0", "7.0.34")
    runbook, operator = load_runbook(name, BUNDLED_RUNBOOKS_DIR), Says(install)
    resolved = runbook.resolve_values(VALUES.get(name, {}) | values)
    async with memory_session(folder, name=CLUSTER, more=format_further_nodes(cluster)) as (session, _):
        for member in LOST_MEMBERS.get(name, ()):
            cluster.kill(member)
        if not cluster.has_majority:
            cluster.primary = None
        await session.refresh()
        run, _ = await followed(await RunbookRun.start(session, operator, runbook, resolved, "a test"))
    return run.progress.outcome, [problem.message for problem in operator.problems]


def list_restarted_members(cluster: World) -> list[str]:
    return [line.partition(":")[0] for line in cluster.command_log if "systemctl start db" in line]


def _order_restarts(cluster: World, name: str, kind: str) -> list[str]:
    if kind == "arbiter":
        return ["db2", "db1"] if name == "vertical-resize" else ["db3", "db2", "db1"]
    return [*cluster.members[1:], "db1"]


@pytest.mark.parametrize("kind", SETS)
@pytest.mark.parametrize("name", find_runbooks(BUNDLED_RUNBOOKS_DIR))
async def test_a_runbook_runs_or_is_refused_for_a_true_reason(tmp_path: Path, name: str, kind: str) -> None:
    cluster = make_set(SETS[kind])
    values = {"only": ",".join(("app1", *cluster.members))} if name in ("rolling-patch", "rolling-restart") else {}
    outcome, problems = await run_runbook(tmp_path, name, cluster, **values)
    if reason := REFUSALS.get((name, kind)):
        assert (outcome, [reason in problem for problem in problems]) == ("stopped", [True]), problems
        assert (cluster.config, list_restarted_members(cluster)) == (SETS[kind], [])
    else:
        assert (outcome, problems) == ("done", [])
        assert cluster.find_config(cluster.primary).priority > 0
        if name in RESTARTING_RUNBOOKS:
            assert list_restarted_members(cluster) == _order_restarts(cluster, name, kind)


@pytest.mark.parametrize("name", RESTARTING_RUNBOOKS)
async def test_an_arbiter_is_maintained_first_but_not_resized(tmp_path: Path, name: str) -> None:
    cluster = make_set((*SETS["five"][:-1], configure("db6", arbiter=True, priority=0)))
    values = {"only": "db1,db6"} if name.startswith("rolling") else {}
    assert await run_runbook(tmp_path, name, cluster, **values) == ("done", [])
    restarted = list_restarted_members(cluster)
    assert (restarted[0], restarted[-1]) == ("db2" if name == "vertical-resize" else "db6", "db1")


@pytest.mark.parametrize(("kind", "member"), [("arbiter", "db3"), ("delayed", "db5")])
async def test_an_arbiter_or_delayed_member_with_a_fault_stops_a_runbook(
    tmp_path: Path, kind: str, member: str
) -> None:
    cluster = make_set(SETS[kind])
    if kind == "arbiter":
        cluster.kill(member)
    else:
        cluster.set_lag(member, DELAY_S + 60)
    outcome, [problem] = await run_runbook(tmp_path, "move-primary", cluster)
    assert (outcome, f"missing: {member}" in problem, cluster.command_log) == ("stopped", True, [])


async def test_no_trial_is_awaited_while_majority_writes_wait_for_a_stopped_member(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Requests that wait for db2 leave the trial of app1 undecided for as long as db2 is stopped."""
    cluster = make_set(SETS["arbiter"])
    stopped_s: list[float] = []

    def is_stopped(*_: object) -> bool:
        if "db2" in cluster.stopped_nodes:
            stopped_s.append(time.monotonic())
        return "db2" in cluster.stopped_nodes

    monkeypatch.setattr(ReturnedServer, "_may_hang", is_stopped)
    runbook = load_runbook("rolling-patch", BUNDLED_RUNBOOKS_DIR)
    values = runbook.resolve_values({"only": "app1,db2"})
    async with (
        memory_session(tmp_path, name=CLUSTER) as (session, _),
        send_traffic(session, cluster, lambda _: False, 1, 0.25),
    ):
        run, _ = await followed(await RunbookRun.start(session, Says(), runbook, values, "a test"))
    assert (run.progress.outcome, cluster.stopped_nodes) == ("done", set())
    assert stopped_s[-1] - stopped_s[0] < MAX_DOUBT_WAIT_S / 2
