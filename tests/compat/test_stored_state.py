"""Checkpoint, recording, shared runs, drills and last known state of a release open without any loss."""

import json
import re
import sqlite3
from collections.abc import Iterator
from compression import zstd
from contextlib import closing
from pathlib import Path
from typing import Any

import msgspec
import pytest

from console.change.drills.results import DrillHistory
from console.change.journal import events
from console.change.journal.checkpoint import read_checkpoint
from console.change.journal.past_changes import read_newest_records
from console.change.sharing.content import PlanInput, decompress_json
from console.change.sharing.packing import ZSTD_MAGIC, unpack_content
from console.cluster.events.timeline_entry import StoredEvent, TimelineEntry
from console.cluster.history.samples import Sample
from console.cluster.incidents.incident import Incident
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.stored import StoredSnapshot
from console.tui import last_state
from console.watch.recording.codec import decode
from console.watch.recording.database import Table
from console.watch.recording.reader import Recording, RecordingInfo
from console.watch.recording.segments import STREAM_COMPRESSED_TABLES, list_segments, read_documents
from console.watch.team.summaries import SharedRun, compute_digest, decode_summary
from tests.compat.compare import breaks, count_facts, lost
from tests.compat.conftest import RELEASED, Command, list_releases_with, read_released
from tests.compat.recording import OTHER_STORED_TYPES, describe_fields
from tests.compat.shared_runs import SHARED_DOCUMENTS_FILE
from tests.compat.shared_runs import read_documents as read_shared_documents
from tests.compat.state import EXPORT_FILE

pytestmark = [pytest.mark.parametrize("release", list_releases_with(SHARED_DOCUMENTS_FILE)), pytest.mark.virtual_time]

RECORDING_FILE = "state/recordings/lab.sqlite3"
TYPE_BY_TABLE: dict[Table, Any] = {
    Table.INFO: RecordingInfo,
    Table.SNAPSHOTS: StoredSnapshot,
    Table.SAMPLES: Sample,
    Table.SUMMARIES: Sample,
    Table.EVENTS: tuple[StoredEvent, ...],
    Table.INCIDENTS: Incident,
    Table.ACTIONS: TimelineEntry,
}


def to_json(value: object) -> Any:
    return json.loads(msgspec.json.encode(value, enc_hook=str.__str__))


def read_stored_json(path: Path, table: Table) -> list[bytes]:
    """The document of each row; none may be skipped."""
    with Recording(path).open() as database:
        if table in STREAM_COMPRESSED_TABLES:
            documents = [row.data for part in list_segments(database) for row in read_documents(database, table, part)]
        else:
            documents = [zstd.decompress(row.data) for row in database.read(table)]
        assert database.connection.execute(f"SELECT count(*) FROM {table}").fetchone() == (len(documents),)
    return documents


def iter_shared_contents(release: str) -> Iterator[tuple[SharedRun, bytes]]:
    for document in read_shared_documents(RELEASED / release / SHARED_DOCUMENTS_FILE):
        summary = decode_summary(document.summary)
        envelope, *lines = map(json.loads, document.summary.split("\n"))
        stored = {**lines[0], **lines[1], "changes": lines[2:]} if lines else envelope["data"]
        assert lost(stored, to_json(summary)) == []
        if isinstance(summary, SharedRun):
            yield summary, document.content or b""


def test_stored_fields_keep_their_names_and_new_ones_have_defaults(release: str) -> None:
    assert list(breaks(read_released(release, "fields"), describe_fields(OTHER_STORED_TYPES), release)) == []


def test_the_inspections_of_each_snapshot_keep_their_facts(release: str) -> None:
    stored_and_opened = []
    for name in (RECORDING_FILE, EXPORT_FILE):
        for document in read_stored_json(RELEASED / release / name, Table.SNAPSHOTS):
            stored_and_opened.append((json.loads(document).get("inspections", []), decode(document, Snapshot)))
    for _, packed in iter_shared_contents(release):
        for plan_input in unpack_content(packed).plan_inputs.values():
            fields = decompress_json(plan_input, dict)
            stored = fields["snapshot"].get("inspections", []) + fields.get("stop_inspections", [])
            stored_and_opened.append((stored, decompress_json(plan_input, PlanInput).snapshot))
    assert any(stored for stored, _ in stored_and_opened) or release == "0090bb6"  # its examples have none
    for stored, snapshot in stored_and_opened:
        assert not count_facts(stored) - count_facts(to_json(snapshot.inspections))


def test_the_checkpoint_is_used(release: str, user: Path) -> None:
    stored = json.loads((user / "state/journal.checkpoint").read_text("utf-8"))
    last_seq, records = read_checkpoint(user / "state/journal.sqlite3")
    assert (last_seq, [record.seq for record in records]) == (stored["seq"], stored["open_seqs"])
    assert records[0].detail["runbook_run"] == read_released(release, "runs")["runbook"]


@pytest.mark.parametrize("name", [RECORDING_FILE, EXPORT_FILE])
def test_every_row_of_the_recording_is_read(release: str, name: str) -> None:
    path = RELEASED / release / name
    for table, kind in TYPE_BY_TABLE.items():
        documents = read_stored_json(path, table)
        assert documents or (name, table) == (RECORDING_FILE, Table.ACTIONS)
        for document in documents:
            assert lost(json.loads(document), to_json(decode(document, kind)), table) == []
    assert Recording(path).list_corruption_notes() == []


@pytest.mark.parametrize("command", ["replay", "report", "report --html"])
def test_the_recording_and_its_export_are_shown(release: str, watchkeeper: Command, command: str) -> None:
    for source in (["--cluster", "as-lab.toml"], [str(RELEASED / release / EXPORT_FILE)]):
        done = watchkeeper(*command.split(), *source)
        assert done.code == 0, done.err
        assert "db1" in done.out


def test_every_shared_run_is_read(release: str) -> None:
    unfinished = {}
    for summary, packed in iter_shared_contents(release):
        assert compute_digest(packed) == summary.content_digest
        content = unpack_content(packed)
        if packed.startswith(ZSTD_MAGIC):
            lines = map(json.loads, zstd.ZstdDecompressor().decompress(packed).splitlines())
            assert lost([line["record"] for line in lines if "record" in line], to_json(content.records)) == []
        else:
            assert lost(decompress_json(packed, dict), to_json(content)) == []
        for plan_input in content.plan_inputs.values():
            assert lost(decompress_json(plan_input, dict), to_json(decompress_json(plan_input, PlanInput))) == []
        if summary.is_unfinished:
            unfinished[summary.id] = len(content.plan_inputs)
    runs = read_released(release, "runs")
    assert unfinished == {runs["run"]: 1, runs["runbook"]: 1}


@pytest.mark.parametrize("kind", ["run", "runbook"])
def test_another_operator_sees_the_interrupted_runs(release: str, watchkeeper: Command, kind: str) -> None:
    run = read_released(release, "runs")[kind]
    done = watchkeeper("journal", "team", run, "--cluster", "as-lab.toml", "--state-dir", "bob", shared_by=release)
    assert (done.code, done.err) == (0, "")
    assert "ann  plan.confirmed  release" in done.out


@pytest.mark.thorough
def test_another_operator_can_close_the_interrupted_run(release: str, watchkeeper: Command) -> None:
    options = ("--take-over", "--reason", "compatibility", "--cluster", "as-lab.toml", "--state-dir", "bob")
    done = watchkeeper("journal", "close", read_released(release, "runs")["run"], *options, shared_by=release)
    assert done.code == 0, done.err


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("kind", "command"),
    [
        ("run", "journal resume --reason compatibility --confirm db3"),
        ("runbook", "runbook resume --as-it-is --confirm lab"),
    ],
)
def test_another_operator_can_resume_the_interrupted_runs(
    release: str, watchkeeper: Command, kind: str, command: str
) -> None:
    run = read_released(release, "runs")[kind]
    options = ("--take-over", "--cluster", "as-lab.toml", "--state-dir", "bob")
    done = watchkeeper(*command.split(), run, *options, shared_by=release)
    assert done.code == 0, done.out + done.err
    assert "taken over from ann@bastion" in done.err


def test_each_record_would_be_written_with_the_same_details(release: str, user: Path) -> None:
    records = read_newest_records(None, user / "state")
    assert not [record.kind for record in records if type(record.event) in (events.UnknownEvent, events.StageEvent)]
    assert [to_json(record.event.detail) for record in records] == [record.detail for record in records]


def test_the_drills_are_read(release: str) -> None:
    history = DrillHistory(RELEASED / release / "state", "lab")
    stored = json.loads(history.path.read_text("utf-8"))["results"]
    assert len(stored) == 2
    assert lost(stored, to_json(history.list_results("step-down"))) == []


def test_the_last_known_state_is_read(release: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(last_state.LastState, "age_s", 60.0)
    [path] = (RELEASED / release / "state/last-state").iterdir()
    assert lost(json.loads(path.read_text("utf-8")), to_json(last_state.read(path.parents[1], "lab"))) == []


def test_nothing_names_the_machine_that_recorded_it(release: str, user: Path) -> None:
    with closing(sqlite3.connect(user / "state/journal.sqlite3")) as journal:
        records = [body for (body,) in journal.execute("SELECT body FROM record")]
    assert {(body["user.name"], body["host.name"]) for body in map(json.loads, records)} == {("ann", "bastion")}
    texts = [*records, *(path.read_bytes() for path in (RELEASED / release).glob("*.json"))]
    for table in TYPE_BY_TABLE:
        texts += read_stored_json(RELEASED / release / EXPORT_FILE, table)
    assert [text for text in texts if re.search(rb"tests/compat|/(home|root|tmp)/", text)] == []
