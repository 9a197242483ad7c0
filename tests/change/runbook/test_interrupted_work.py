"""The update with a downtime and the renewal can be resumed and taken over in every stage."""

from itertools import cycle
from pathlib import Path

import pytest

from console.change.runbook.execution import RunbookRun
from console.change.runbook.operator import RunbookEvent, StageTask
from tests.change.runbook import regular_work as work
from tests.change.runbook.operator import Says, followed, told
from tests.change.sharing.colleagues import CLUSTER, collect_kills_between_commands, take_over
from tests.memory import world

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough, pytest.mark.timeout(600)]


def stop_after_stage(run: RunbookRun, event: RunbookEvent) -> None:
    if event.kind == "done":
        run.stop("the end of a shift")


def update_safely(task: StageTask) -> bool:
    if task.stage.name in ("update", "migrate"):
        assert work.list_ready_servers() == []
    return work.do_manual_work(task)


@pytest.mark.slow
@pytest.mark.parametrize("users", [["ann"], ["bob", "ann"]], ids=["resume", "takeover"])
@pytest.mark.parametrize(
    ("name", "role", "stage_count"),
    [(work.UPDATE, "app", 22), (work.RENEWAL, "balancer", 11), (work.RENEWAL, "app", 21)],
)
async def test_each_stage_runs_in_a_new_console(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str, role: str, stage_count: int, users: list[str]
) -> None:
    work.equip_plugins(monkeypatch, tmp_path, role)
    operator = Says(update_safely)
    async with work.open_site(tmp_path) as session:
        run, events = await followed(await work.start_runbook(session, operator, name), stop_after_stage)
    for user, _ in zip(cycle(users), range(stage_count - 1), strict=False):
        async with work.open_site(tmp_path, user) as session:
            id = await take_over(session) if len(users) > 1 else run.progress.id
            run, events = await followed(await RunbookRun.resume(session, operator, id), stop_after_stage)
        assert len(told(events, "done")) == 1, events[-1].message
    assert run.progress.outcome == "done"
    nodes = work.NODES_BY_ROLE[role]
    assert {work.find_edition(world(CLUSTER), node, loaded=name == work.RENEWAL) for node in nodes} == {"new"}
    assert len(work.list_ready_servers()) == 3


async def test_a_console_dies_while_the_load_balancers_differ(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """In the changes that begin and end the downtime: the drain and maintenance of app3, and the return of app1."""
    work.equip_plugins(monkeypatch, tmp_path)
    async with work.open_site(tmp_path) as ann:
        kills = collect_kills_between_commands()
        await followed(await work.start_runbook(ann, Says(update_safely), work.UPDATE))
    halfway = {
        (name, *sorted(states)): kill
        for kill in kills
        for name in ("app1", "app3")
        if len(states := kill.state.get_admin_states(name)) > 1
    }
    for key in (("app3", "drain", "ready"), ("app3", "drain", "maint"), ("app1", "maint", "ready")):
        halfway[key].restore()
        async with work.open_site(tmp_path / "-".join(key), "bob") as bob:
            run, events = await followed(await RunbookRun.resume(bob, Says(update_safely), await take_over(bob)))
            assert (run.progress.outcome, bob.snapshot.holds) == ("done", ()), events[-1].message
