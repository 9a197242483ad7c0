"""The short form of every plan keeps what the decision needs, and its steps show the progress of the run."""

from collections.abc import Iterable
from datetime import UTC, datetime
from pathlib import Path

import pytest

from console.base.values.abridged import Abridged, abridge
from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.change.planning.plan_storage import decode_plan, encode_plan
from console.presentation.lines import Line, Span, drop_blank_lines, measure, wrap
from console.presentation.plan_json import plan_to_json
from console.presentation.plans import describe_rollback
from console.presentation.progress import present_status, present_steps
from console.presentation.short_plan import describe_step, present_short_plan
from tests.change.action_cases import Example, parametrize_examples, start_confirmed
from tests.change.engine.runs import DRAIN_ONLY
from tests.change.memory_session import memory_session

pytestmark = pytest.mark.virtual_time

WIDTH = 78


def read(lines: Iterable[Line]) -> str:
    return " ".join(" ".join("".join(span.text for span in line) for line in lines).split())


@parametrize_examples(first_is_basic=True)
@pytest.mark.thorough
async def test_nothing_that_the_decision_needs_is_folded(action: str, example: Example, tmp_path: Path) -> None:
    async with memory_session(tmp_path, failover=example.failover) as (session, _):
        plan = await example.prepare(session, action)
    lines = present_short_plan(plan, WIDTH)
    text = read(lines)
    needed = [describe_step(step) for step in plan.steps]
    needed += [note for note in plan.notes if not isinstance(note, Abridged)]
    needed += [part for check in plan.checks if not check.ok for part in (check.name, abridge(check.fix))]
    assert [part for part in needed if " ".join(part.replace("`", "").split()) not in text] == []
    final_steps = [step for step in plan.steps if step.undo is None and not step.op.is_wait]
    assert text.count("cannot be rolled back") == len(final_steps) + plan.impact.is_irreversible
    assert ("delete" in text.lower()) >= any("delete" in note for note in plan.notes)
    assert max(map(measure, lines)) <= WIDTH
    assert "`" not in text

    names = [check.name for check in plan.checks]
    assert sorted(names) == sorted(set(names)), "each check is made once"
    proofs = [step.undo_proof.description for step in plan.steps if step.undo_proof]
    assert [text for text in map(describe_rollback, plan.steps) if text in ("", *proofs)] == []
    stored = decode_plan(encode_plan(plan))
    assert (stored.hash, stored.notes) == (plan.hash, plan.notes)


async def test_people_read_one_word_for_a_grade_and_scripts_its_stored_name(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        for action, target, values, word in (
            ("add-secondary", "db4", {"votes": 1}, "CAUTION"),
            ("resize", "db2", {"disk": "200GiB"}, "CAUTION"),
        ):
            await session.refresh_for_plan(action, target, values)
            plan = session.make_plan(action, target, values)
            assert read(present_short_plan(plan, WIDTH)).startswith(f"▲ {word} ")
            assert (plan_to_json(plan)["result"], plan.text_to_type) == ("degraded", target)


async def test_only_the_figures_that_change_are_shown(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        await session.refresh_for_plan("restart", "db1")
        restart = session.make_plan("restart", "db1")
        drain = read(present_short_plan(session.make_plan("drain", "app2"), WIDTH))
    assert "serving 3 → 2 of 3" in drain
    assert "votes" not in drain
    assert "votes up 3 → 2, 2 needed Primary db1 → probably db2" in read(present_short_plan(restart, WIDTH))
    assert "serving" not in read(present_short_plan(restart, WIDTH))
    assert describe_rollback(restart.steps[1]) == "start the service of db1"


async def test_a_run_ends_with_what_clients_got_said_once(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        await session.refresh_for_plan("restart", "db1")
        run = start_confirmed(session, session.make_plan("restart", "db1"))
        assert await run.wait() is Outcome.DONE
    steps = read(present_steps(run.plan, run.events, WIDTH))
    outcome = read(present_status(run, WIDTH, datetime.now(UTC)))
    assert steps.count("●") == len(run.plan.steps)
    assert outcome.startswith("● Done in ")
    assert f"{steps} {outcome}".lower().count("writes paused") == outcome.lower().count("done") == 1
    resumed = [event for event in run.events if event.step != 1]
    assert "● 1 Ask db1 to step down done earlier" in read(present_steps(run.plan, resumed, WIDTH))


async def test_a_failed_run_marks_its_steps_and_gives_the_reason_once(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.set_sessions("app2", 3)
        run = session.start(session.make_plan("drain", "app2", {"deadline": 2, **DRAIN_ONLY}), Confirmation("a test"))
        async for event in run.follow():
            if event.choices:
                assert read(present_status(run, WIDTH, event.at)).startswith("► Step 2 of 2 ━")
                run.answer("undo")
    steps = read(present_steps(run.plan, run.events, WIDTH))
    assert steps == "○ 1 Drain app2 rolled back ■ 2 Wait for its sessions to end failed"
    outcome = read(present_status(run, WIDTH, datetime.now(UTC)))
    assert outcome.startswith("■ FAILED timed out after 2 s: 12 sessions left")
    assert "Rolled back; no changes remain." in outcome


def test_a_number_stays_with_its_unit() -> None:
    lines = wrap(Span(""), Span("writes paused for at least 3.4 s"), 31)
    assert [read([line]) for line in lines] == ["writes paused for at least", "3.4 s"]


def test_only_blank_lines_are_dropped_for_room() -> None:
    text = (Span("text"),)
    assert drop_blank_lines([(), text, (), text], 3) == [(), text, text]
    assert drop_blank_lines([(), text, (), text], 1) == [text, text]
