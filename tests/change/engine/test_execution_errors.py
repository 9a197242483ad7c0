"""An error during a run: the journal shows how the run ended, and it can be resumed."""

from pathlib import Path

import pytest

from console.base.values.outcome import Outcome
from console.change.operations.pools.proofs import HasAdminState
from console.change.values.events import EventKind
from console.cluster.snapshot import Admin
from console.session import Session
from tests.change.engine.runs import YES, fill_disk, finish, finished, interrupt, read_details
from tests.change.memory_session import memory_session
from tests.memory import World

pytestmark = pytest.mark.virtual_time(step_s=0.5)


async def test_a_run_that_a_bug_has_ended_can_be_resumed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with memory_session(tmp_path) as (session, world):
        with monkeypatch.context() as bug:
            bug.setattr(HasAdminState, "evaluate", lambda *_: {}["no such thing"])
            run = session.start(session.make_plan("maint", "app2"), YES)
            assert await finished(run) is Outcome.UNKNOWN
        message = "internal error: KeyError: 'no such thing'. Check the cluster before any other change"
        assert run.events[-1].message == message
        assert session.journal
        end = list(session.journal.read_records())[-1]
        assert (end.kind, end.outcome, end.detail["says"]) == ("plan.finished", "unknown", message)
        assert [left.run_id for left in session.list_unfinished_runs()] == [run.id]
        assert await finished(session.resume(run.id, YES)) is Outcome.DONE
        assert world.get_admin_states("app2") == {Admin.MAINT}


async def test_an_operation_that_fails_by_a_bug_of_its_plugin_has_an_unknown_result_and_is_rolled_back(
    tmp_path: Path,
) -> None:

    def bug(command: str) -> None:
        world.balancers["lb2"].before_command_hook = lambda command: None
        raise KeyError(command)

    async with memory_session(tmp_path) as (session, world):
        world.balancers["lb2"].before_command_hook = bug
        run = session.start(session.make_plan("drain", "app2"), YES)
        assert await finished(run) is Outcome.FAILED
        assert [event.message for event in run.events if event.kind is EventKind.UNKNOWN] == [
            "internal error: KeyError: 'set server app/app2 state drain'. Result unknown, checking the cluster"
        ]
        assert world.get_admin_states("app2") == {Admin.READY}


@pytest.mark.parametrize(
    ("writable", "outcome", "message"),
    [
        (0, Outcome.FAILED, "No changes were made: the disk is full"),
        (1, Outcome.UNKNOWN, "the disk is full. Check the cluster before any other change"),
    ],
)
async def test_nothing_is_sent_without_its_intent_in_the_journal(
    session: Session, world: World, writable: int, outcome: Outcome, message: str
) -> None:
    with fill_disk(session, lambda kind: kind == "step.intent" and len(read_details(session, kind)) == writable):
        run = session.start(session.make_plan("drain", "app2"), YES)
        assert await finish(run, outcome) == message
    assert world.get_admin_states("app2") == {Admin.DRAIN if writable else Admin.READY}
    assert [left.run_id for left in session.list_unfinished_runs()] == [run.id] * writable


@pytest.mark.parametrize(
    ("broken", "outcome"),
    [("plan.resumed", Outcome.REFUSED), ("step.intent", Outcome.UNKNOWN), ("plan.finished", Outcome.UNKNOWN)],
)
async def test_a_journal_that_fails_during_a_resumed_run(
    session: Session, world: World, broken: str, outcome: Outcome
) -> None:
    stopped = await interrupt(session, world, "drain")
    with fill_disk(session, lambda kind: kind in (broken, "refused")):
        assert (await finish(session.resume(stopped, YES), outcome)).count("the disk is full") == 1


async def test_a_journal_error_is_reported_once_if_the_end_cannot_be_written_either(session: Session) -> None:
    with fill_disk(session, lambda kind: kind != "plan.confirmed"):
        message = await finish(session.start(session.make_plan("drain", "app2"), YES), Outcome.UNKNOWN)
    assert message.count("the disk is full") == 1
