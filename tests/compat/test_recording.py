"""Recordings of earlier versions open completely."""

import json
from pathlib import Path

import msgspec
import pytest

from console.base.values.reason import decode_reason
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.stored import StoredSnapshot
from console.watch.recording.database import Table
from console.watch.recording.reader import Recording
from console.watch.recording.segments import list_segments, read_documents
from tests.cli.conftest import watchkeeper
from tests.compat.compare import breaks
from tests.compat.recording import RECORDINGS, describe_fields
from tests.watch.recording.series import get_time, write_series

pytestmark = pytest.mark.virtual_time

EXAMPLE = Recording(RECORDINGS / "format-1.sqlite3")
"""The lab, while its Primary was killed and started again."""


@pytest.mark.parametrize("path", sorted(RECORDINGS.glob("*.json")), ids=lambda path: path.stem)
def test_stored_fields_keep_their_names_and_new_ones_have_defaults(path: Path) -> None:
    differences = list(breaks(json.loads(path.read_text("utf-8")), describe_fields(), path.stem))
    assert differences == [], 'a renamed field keeps its stored name with field(name="…")'


def test_a_renamed_field_is_noticed() -> None:
    class Renamed(Snapshot, kw_only=True):
        lease_error: str = msgspec.field(default="", name="lease_problem")

    before, after = (describe_fields({"snapshot": kind}) for kind in (Snapshot, Renamed))
    assert list(breaks(before, after, "now")) == ["now: snapshot.lease_error is gone"]


def test_everything_in_the_example_is_readable() -> None:
    with EXAMPLE.open() as database:
        rows = [row for part in list_segments(database) for row in read_documents(database, Table.SNAPSHOTS, part)]
    primaries = [
        msgspec.json.decode(row.data, type=StoredSnapshot, dec_hook=decode_reason).replica_set.primary for row in rows
    ]
    assert list(dict.fromkeys(primary and primary.name for primary in primaries)) == ["db1", None, "db2"]
    [period], [incident] = EXAMPLE.list_periods(), EXAMPLE.read_incidents()
    assert (incident.title, incident.interruptions[0].duration_s) == ("db1 failed, db2 took over", 11.118)
    assert [change.after for change in EXAMPLE.read_events() if change.kind == "primary"] == [None, "db2"]
    assert EXAMPLE.read_samples(period.start, period.end)[0].requests_per_s > 20
    assert EXAMPLE.list_corruption_notes() == []


def test_the_example_is_replayed_and_continued(tmp_path: Path) -> None:
    code, out, _ = watchkeeper(tmp_path, "replay", str(EXAMPLE.path), "--at", "2026-12-25T10:47:38")
    assert (code, "NO PRIMARY" in out) == (0, True)
    (tmp_path / "copy").write_bytes(EXAMPLE.path.read_bytes())
    continued = write_series(tmp_path / "copy", [0])
    assert [period.start for period in continued.list_periods()] == [get_time(0), EXAMPLE.list_periods()[0].start]
