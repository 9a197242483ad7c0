"""Finished runs are read once; unfinished ones are found at any age, whatever happens to the checkpoint."""

import cProfile
import json
import random
import shutil
import sqlite3
import subprocess
import sys
import tracemalloc
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from console.change.journal import Journal, checkpoint, export_records, find_confirmed_plan, verify_chain
from console.change.journal.run_state import list_unfinished_runs
from console.change.runbook.progress import list_runbook_runs, read_change_records, read_progress
from console.config.locations import BUNDLED_RUNBOOKS_DIR
from tests.change.journal.long_journal import append_bodies, repeat_run
from tests.memory import cluster_file

pytestmark = pytest.mark.thorough

ROOT = Path(__file__).parents[3]
RUNBOOK = {"runbook_run": "book", "text": min(BUNDLED_RUNBOOKS_DIR.glob("*.toml")).read_text()}


@pytest.fixture
def journal(tmp_path: Path) -> Iterator[Journal]:
    with closing(Journal.open(tmp_path, "prod")) as opened:
        opened.append_blocking("plan.confirmed", run="old", action="drain", target="app1", detail={"plan": "stored"})
        add_finished(opened)
        assert checkpoint.read_checkpoint(opened.path)[0] == 201
        yield opened


def add_finished(journal: Journal, record_count: int = 200) -> None:
    repeat_run(journal.path, [{"event.kind": "plan.confirmed"}, {"event.kind": "plan.finished"}], record_count)
    journal.update_checkpoint()


def list_unfinished(journal: Journal) -> list[str]:
    return [run.run_id for run in journal.list_unfinished_runs()]


def execute(journal: Journal, statement: str) -> None:
    with closing(sqlite3.connect(journal.path)) as connection:
        connection.executescript(statement)


def test_the_work_does_not_depend_on_finished_runs(journal: Journal) -> None:
    def count_calls() -> int:
        with cProfile.Profile() as profile:
            assert list_unfinished(journal) == ["old"]
            assert find_confirmed_plan(journal.read_run("old"), "old") == "stored"
            assert len(list(journal.read_newest(5))) == 5
        return sum(entry.callcount for entry in profile.getstats())

    before = count_calls()
    add_finished(journal, 4000)
    assert count_calls() < 2 * before


def test_the_memory_to_read_everything_does_not_depend_on_finished_runs(journal: Journal, tmp_path: Path) -> None:
    def measure_peak(new_records: int) -> int:
        add_finished(journal, new_records)
        tracemalloc.start()
        try:
            assert verify_chain(journal.path).record_count == sum(1 for _ in export_records(journal.path))
            (tmp_path / checkpoint.CHECKPOINT_FILE).unlink()
            assert list_unfinished(journal) == ["old"]
            return tracemalloc.get_traced_memory()[1]
        finally:
            tracemalloc.stop()

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(checkpoint, "MAX_FILE_BYTES", 4096)  # its buffer would hide the rest
        assert 2 * measure_peak(1000) > measure_peak(4000)


def test_a_reader_finds_runs_after_the_checkpoint_and_writes_nothing(journal: Journal, tmp_path: Path) -> None:
    append_bodies(journal.path, [{"event.kind": "plan.confirmed", "plan.id": "new"}, *[{"event.kind": "note"}] * 200])
    with closing(Journal.open(tmp_path, "", read_only=True)) as reader:
        assert list_unfinished(reader) == ["old", "new"]
    assert checkpoint.read_checkpoint(journal.path)[0] == 201


@pytest.mark.parametrize("release", ["efd75af", "d64401a"])
def test_interrupted_work_of_a_release_is_found(tmp_path: Path, release: str) -> None:
    for file in (ROOT / "tests" / "compat" / "released" / release / "state").glob("journal.*"):
        Path(shutil.copy(file, tmp_path)).chmod(0o600)
    with closing(Journal.open(tmp_path, "prod")) as journal:
        add_finished(journal)
        assert journal.list_unfinished_runs() == list_unfinished_runs(journal.read_records()) != []
        expected = [
            (run.summary, run.action_run_ids)
            for run in list_runbook_runs(journal.read_records())
            if not run.is_finished
        ]
        assert (
            [(run.summary, run.action_run_ids) for run in list_runbook_runs(journal.read_unfinished_run_records())]
            == expected
            != []
        )
        assert verify_chain(journal.path).ok


def test_a_stopped_run_that_was_replaced_is_found_again_when_it_is_resumed(journal: Journal) -> None:
    journal.append_blocking("step.intent", run="old", step=1, detail={"command": "set server"})
    journal.append_blocking("plan.finished", run="old", outcome="partial")
    add_finished(journal)
    assert list_unfinished(journal) == ["old"]
    for kind in ("plan.confirmed", "plan.finished"):
        journal.append_blocking(kind, run="later", action="ready", target="app1")
    add_finished(journal)
    assert journal.read_unfinished_run_records() == []
    assert find_confirmed_plan(journal.read_run("old"), "old") == "stored"
    journal.append_blocking("plan.resumed", run="old")
    add_finished(journal)
    assert [(run.target, run.last_started_step) for run in journal.list_unfinished_runs()] == [("app1", 1)]
    assert verify_chain(journal.path).ok


def test_a_runbook_is_found_until_it_is_done_with_an_older_run_that_it_resumed(journal: Journal) -> None:
    journal.append_blocking("runbook.began", detail=RUNBOOK)
    journal.append_blocking("runbook.started", detail={"runbook_run": "book", "run": "old"})
    journal.append_blocking("plan.resumed", run="old")
    journal.append_blocking("plan.finished", run="old")
    journal.append_blocking("runbook.finished", detail={"runbook_run": "book", "outcome": "stopped"})
    add_finished(journal)
    [run] = list_runbook_runs(journal.read_unfinished_run_records())
    assert [record.kind for record in read_change_records(journal, run)] == [
        "plan.confirmed",
        "plan.resumed",
        "plan.finished",
    ]
    journal.append_blocking("runbook.finished", detail={"runbook_run": "book", "outcome": "done"})
    assert journal.read_unfinished_run_records() == []
    assert read_progress(journal, "book").is_finished


@pytest.mark.parametrize("seed", range(5))
def test_no_run_that_all_records_show_as_unfinished_is_missed(
    journal: Journal, monkeypatch: pytest.MonkeyPatch, seed: int
) -> None:
    monkeypatch.setattr(checkpoint, "RECORDS_PER_CHECKPOINT", 7)
    choose, started = random.Random(seed).choice, set[int]()
    kinds = ("step.intent", "step.result", "plan.resumed", "plan.abandoned", "plan.finished", "plan.finished")
    for _ in range(80):
        number = choose(range(8))
        kind = choose(kinds) if number in started else "plan.confirmed"
        started.add(number)
        body = {"event.kind": kind, "plan.id": f"r{number}", "target.name": f"app{number}", "detail": {"command": "x"}}
        append_bodies(journal.path, [{**body, "event.outcome": choose(("done", "failed", "partial", "unknown"))}])
        assert journal.list_unfinished_runs() == list_unfinished_runs(journal.read_records())
    assert verify_chain(journal.path).ok


@pytest.mark.parametrize("change", [{"version": 2}, {"open_seqs": []}, {"seq": 200}, {"seq": 2**63}, {"seq": "x"}])
def test_an_unusable_checkpoint_is_replaced(journal: Journal, tmp_path: Path, change: dict[str, object]) -> None:
    file = tmp_path / checkpoint.CHECKPOINT_FILE
    text = file.read_text()
    file.write_text(json.dumps(json.loads(text) | change))
    assert list_unfinished(journal) == ["old"]
    assert file.read_text() == text


def test_a_checkpoint_that_cannot_be_written_is_no_error(journal: Journal, tmp_path: Path) -> None:
    (tmp_path / checkpoint.CHECKPOINT_FILE).unlink()
    (tmp_path / checkpoint.CHECKPOINT_FILE).mkdir()
    assert list_unfinished(journal) == ["old"]


def test_the_checkpoint_is_not_used_for_an_older_backup_that_was_continued(journal: Journal) -> None:
    execute(journal, "DELETE FROM record WHERE seq > 2")
    add_finished(journal)
    assert len(journal.list_unfinished_runs()) == 2


@pytest.mark.parametrize("damage", ["DELETE FROM record", "UPDATE record SET body = x'00'"])
def test_a_run_is_found_after_its_record_was_restored(journal: Journal, damage: str) -> None:
    execute(journal, f"CREATE TABLE backup AS SELECT * FROM record; {damage} WHERE seq = 1")
    add_finished(journal)
    execute(journal, "REPLACE INTO record SELECT * FROM backup")
    assert list_unfinished(journal) == ["old"]


def test_verify_reads_the_records_before_the_checkpoint(journal: Journal) -> None:
    execute(journal, "UPDATE record SET body = x'00' WHERE seq = 50")
    assert [(problem.seq, problem.kind) for problem in verify_chain(journal.path).problems] == [(50, "changed")]


def test_verify_reports_a_checkpoint_that_hides_a_run(journal: Journal, tmp_path: Path) -> None:
    file = tmp_path / checkpoint.CHECKPOINT_FILE
    change = {"open_seqs": [], "digest": checkpoint._hash_records(journal.read_newest(1))}
    file.write_text(json.dumps(json.loads(file.read_text()) | change))
    result = verify_chain(journal.path)
    assert result.exit_code == 1
    assert "may hide unfinished runs" in result.problems[0].message


def test_the_first_read_of_a_long_journal_is_announced_on_stderr(journal: Journal, tmp_path: Path) -> None:
    repeat_run(journal.path, [{"event.kind": "plan.confirmed"}, {"event.kind": "plan.finished"}], 20_000)
    (tmp_path / "c.toml").write_text(cluster_file())
    command = [sys.executable, "-m", "console", "--cluster", str(tmp_path / "c.toml"), "--state-dir", str(tmp_path)]
    command += ["run", "ready", "app2", "--yes", "--reason", "a test"]
    first, second = (subprocess.run(command, capture_output=True, text=True, check=True) for _ in range(2))
    assert first.stderr.count("Reading 20000 journal records") == 1
    assert "journal records" not in first.stdout + second.stderr
