"""What the consoles of other operators see, and when."""

import asyncio
from contextlib import suppress
from pathlib import Path

import pytest

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.change.runbook.operator import Answer, RunbookEvent, StageQuestion
from console.change.sharing.sharing import list_team_problems
from console.change.sharing.work import list_shared_changes
from console.cluster.snapshot import Admin
from console.watch.team import board
from tests.change.action_cases import complete
from tests.change.runbook.operator import Says, followed
from tests.change.sharing.colleagues import CLUSTER, open_console, remove_lb2, start_patch, stop_patch
from tests.memory import world
from tests.memory.lease import MemoryLease

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]


async def test_an_open_console_sees_progress_and_one_line_for_each_change(tmp_path: Path) -> None:
    async with open_console(tmp_path, "bob") as bob:
        await stop_patch(tmp_path)
        await asyncio.sleep(11)
        [work] = bob.team.list_unfinished_runs()
    assert work.summary.endswith("(reason: kernel), stopped at stage 5.2 (patch: app1)")
    lines = [(change.operator, change.action_and_target, change.outcome) for change in list_shared_changes([work])]
    assert lines == [("ann", "stop app1", "done"), ("ann", "runbook rolling-patch", "partial")]


@pytest.mark.parametrize("stays_open", [True, False])
async def test_a_change_without_the_replica_set_is_shared_later(tmp_path: Path, stays_open: bool) -> None:
    store = world(CLUSTER).lease_store
    store.refusal_reason = "no Primary found"
    async with open_console(tmp_path, "ann") as ann:
        run = ann.start(ann.make_plan("drain", "app2"), Confirmation("a test", CLUSTER, without_lease=True))
        assert await run.wait() is Outcome.DONE
        assert "cannot see your newest changes yet: no Primary found" in list_team_problems(ann.team, ann.sharing)[-1]
        if stays_open:
            store.refusal_reason = ""
            await asyncio.sleep(11)
            assert "run/0" in store.documents
    store.refusal_reason = ""
    async with open_console(tmp_path, "ann") as ann:
        await asyncio.sleep(2)
        assert [(work.id, work.main_change.outcome) for work in ann.team.list_runs()] == [(run.id, "done")]


async def test_a_console_ends_although_a_read_loses_its_cancellation(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    reading, read_lease = asyncio.Event(), MemoryLease.look

    async def lose_cancellation(store: MemoryLease) -> object:
        if not reading.is_set():
            reading.set()
            with suppress(asyncio.CancelledError):
                await asyncio.sleep(1)
        return await read_lease(store)

    monkeypatch.setattr(MemoryLease, "look", lose_cancellation)
    reading.set()
    async with asyncio.timeout(120) as limit, open_console(tmp_path, "ann"):
        await asyncio.sleep(5)
        reading.clear()
        await reading.wait()
    assert not limit.expired()


async def test_new_runs_replace_the_oldest_finished_ones(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(board, "RUN_DOCUMENT_KEYS", board.RUN_DOCUMENT_KEYS[:3])
    await stop_patch(tmp_path)
    async with open_console(tmp_path, "bob") as bob:
        for weight in (70, 80, 90):
            await complete(bob, bob.make_plan("set-weight", "app2", {"weight": weight}))
        assert [work.main_change.title[-2:] for work in bob.team.list_runs()] == ["", "80", "90"]


async def test_a_lease_store_of_the_released_interface_keeps_working(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    methods = {name: value for name, value in vars(MemoryLease).items() if callable(value) and "document" not in name}
    monkeypatch.setattr("tests.memory.replica_set.MemoryLease", type("ReleasedLease", (), methods))
    async with open_console(tmp_path, "ann") as ann:
        run, _ = await followed(await start_patch(ann, Says()))
        assert (run.progress.outcome, list_team_problems(ann.team, ann.sharing)) == ("done", [])
    assert (world(CLUSTER).lease_store.state.fence, world(CLUSTER).lease_store.documents) == (2, {})


async def test_plans_name_the_differences_between_cluster_files(tmp_path: Path) -> None:
    async def list_warnings(user: str, is_complete: bool) -> str:
        async with open_console(
            tmp_path, user, str if is_complete else lambda text: remove_lb2(text).replace("db3", "db9")
        ) as session:
            plan = session.make_plan("drain", "app2")
        assert not plan.blocking_checks
        return " ".join(check.actual for check in plan.checks if not check.ok)

    assert await list_warnings("ann", True) == ""
    warning = await list_warnings("bob", False)
    for text in (
        "load balancer lb2 is in the file of ann@",
        "member db9 is in your file",
        "your changes leave out lb2",
    ):
        assert text in warning
    assert "load balancer lb2 is in your file, but not in that of bob@" in await list_warnings("ann", True)
    assert await list_warnings("bob", True) == await list_warnings("ann", True) == ""


async def test_a_spare_that_only_this_file_has_is_no_warning(tmp_path: Path) -> None:
    async with open_console(tmp_path, "ann", lambda text: text.partition('[[nodes]]\nname = "db4"')[0]) as ann:
        await ann.sharing.sync()
    async with open_console(tmp_path, "bob") as bob:
        assert [file.members for file in bob.team.list_other_cluster_files()] == [("db1", "db2", "db3")]
        assert [check for check in bob.make_plan("drain", "app2").checks if not check.ok] == []


async def test_one_file_that_was_edited_is_not_compared_with_itself(tmp_path: Path) -> None:
    async with open_console(tmp_path, "ann", remove_lb2, path="shared.toml") as ann:
        await ann.sharing.sync()
    async with open_console(tmp_path, "bob", path="shared.toml") as bob:
        assert bob.team.find_entry(ann.team.console_id).summary.balancers == ("lb1",)
        assert [check for check in bob.make_plan("drain", "app2").checks if not check.ok] == []


async def test_a_service_that_is_read_before_its_rebooted_host_is_no_conflict(tmp_path: Path) -> None:
    cluster = world(CLUSTER)

    class Rebooter(Says):
        async def answer(self, question: StageQuestion) -> Answer:
            if question.kind == "question" and question.task.target == "db2":
                cluster.boot_ids["db2"] = ""
                cluster.stopped_nodes.discard("db2")
                cluster.revive("db2")
            return await super().answer(question)

    operator = Rebooter()
    async with open_console(tmp_path, "ann") as ann:
        run, _ = await followed(await start_patch(ann, operator, only="db2"))
    assert "db2" in cluster.boot_ids
    assert (run.progress.outcome, operator.problems) == ("done", [])


async def test_a_runbook_notices_that_a_colleague_starts_the_node_to_patch(tmp_path: Path) -> None:
    notices: list[str] = []

    class SlowOperator(Says):
        def show_notice(self, event: RunbookEvent) -> None:
            notices.append(event.message)

        async def answer(self, question: StageQuestion) -> Answer:
            if question.kind == "manual" and not notices:
                async with open_console(tmp_path, "bob") as bob:
                    await complete(bob, bob.make_plan("start", "app1"))
                await asyncio.sleep(12)
                assert "bob ran `start app1` (reason: a test)" in notices
            return await super().answer(question)

    operator = SlowOperator(solved=lambda question: Answer(choice="again"))
    async with open_console(tmp_path, "ann") as ann:
        run, _ = await followed(await start_patch(ann, operator))
    [problem] = operator.problems
    assert problem.regressions[-1] == "Stop app1 is no longer in effect: the service of app1 is running"
    assert (run.progress.outcome, operator.asked.count("5/app1/1")) == ("done", 2)


@pytest.mark.parametrize(("gets_clients", "outcome"), [(False, "done"), (True, "stopped")])
async def test_a_package_may_start_the_node_to_patch(tmp_path: Path, gets_clients: bool, outcome: str) -> None:
    class InstallingOperator(Says):
        async def answer(self, question: StageQuestion) -> Answer:
            if question.kind == "manual":
                await ann.plugins.services["app1"].turn("start")
                if gets_clients:
                    await ann.plugins.balancers["lb1"].set_admin("app", "app1", Admin.READY)
            return await super().answer(question)

    operator = InstallingOperator()
    async with open_console(tmp_path, "ann") as ann:
        run, _ = await followed(await start_patch(ann, operator))
    assert (run.progress.outcome, len(operator.problems)) == (outcome, int(gets_clients))


async def test_a_plan_does_not_start_if_a_node_failed_while_it_was_shown(tmp_path: Path) -> None:
    class SlowOperator(Says):
        async def answer(self, question: StageQuestion) -> Answer:
            if question.kind != "plan":
                return await super().answer(question)
            world(CLUSTER).kill("db3")
            return Answer(choice="go on", confirmation=Confirmation("a test", question.text_to_type))

    async with open_console(tmp_path, "ann") as ann:
        _, events = await followed(await start_patch(ann, SlowOperator()))
    assert "db3 was SECONDARY and is now" in events[-1].message
    assert world(CLUSTER).command_log == []


async def test_a_long_question_reports_a_failure_and_no_old_data(tmp_path: Path) -> None:
    class SlowOperator(Says):
        async def answer(self, question: StageQuestion) -> Answer:
            if question.kind != "manual":
                return await super().answer(question)
            await asyncio.sleep(120)
            world(CLUSTER).kill("db3")
            await asyncio.sleep(10)
            return Answer(choice="stop")

    async with open_console(tmp_path, "ann") as ann:
        await followed(await start_patch(ann, SlowOperator()))
        notices = [record.detail["says"] for record in ann.journal.read_records() if record.kind == "runbook.noticed"]
    assert notices == ["db3 was SECONDARY and is now DOWN"]
