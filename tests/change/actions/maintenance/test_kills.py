"""Each maintenance action is killed after each record of the journal, and resumed by a new console."""

from pathlib import Path

import pytest

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from tests.change.action_cases import Example, complete, load_case
from tests.change.cases.resize import INSPECTED_EXAMPLES
from tests.change.engine.interrupted_runs import written
from tests.change.memory_session import memory_session
from tests.memory import WORLDS_BY_NAME, World

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]


@pytest.mark.parametrize(
    "action",
    [
        "resync",
        "delete-old-data",
        "resize-oplog",
        "raise-compatibility",
        "rotate-certificates",
        "end-operation",
        "release-backup-lock",
    ],
)
async def test_a_kill_at_any_point_is_resumed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, action: str) -> None:
    await kill_and_resume(tmp_path, monkeypatch, action, load_case(action).examples[-1])


@pytest.mark.parametrize("example", INSPECTED_EXAMPLES)
async def test_a_killed_resize_is_resumed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, example: Example) -> None:
    await kill_and_resume(tmp_path, monkeypatch, "resize", example)


async def kill_and_resume(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, action: str, example: Example) -> None:
    monkeypatch.setattr("console.change.journal.run_state.is_writer_alive", lambda body: False)
    async with memory_session(tmp_path / "complete") as (session, finished):
        plan, cluster = await example.prepare(session, action), session.cluster
        await complete(session, plan)
        records = [record for record in session.journal.read_records() if record.run_id == session.run.id]
    for count in range(1, len(records)):
        sent = [plan.steps[record.step - 1].op for record in records[:count] if record.kind == "step.intent"]
        for applied in (sent, sent[:-1]) if records[count - 1].kind == "step.intent" else (sent,):
            folder, WORLDS_BY_NAME[cluster] = tmp_path / f"{count}-{len(applied)}", World()
            async with memory_session(folder / "before", name=cluster) as (session, _):
                await example.prepare(session, action)
                for operation in applied:
                    await operation.apply(session.plugins)
            written(folder / "after", cluster, records[:count])
            async with memory_session(folder / "after", name=cluster) as (session, world):
                run = session.resume(records[0].run_id, Confirmation("a test", typed_text=plan.text_to_type))
                assert await run.wait() is Outcome.DONE, (count, run.events[-1].message)
                assert world.command_log == finished.command_log, "each operation is sent exactly once"
