"""A recording whose writer did not recognize a secret is masked when it is read or exported."""

import asyncio
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from console.api import ConnectionString, DatabaseAccess, DatabasePath, Health, HealthView
from console.cli.root import root
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.evidence import Quote
from console.cluster.snapshot.questions import AccessQuestion, Inspection
from console.tui import last_state
from console.watch.recording.codec import decode, decompress_stream, encode
from console.watch.recording.database import Table
from console.watch.recording.export import export_period
from console.watch.recording.reader import Recording
from console.watch.recording.segments import list_segments, read_documents
from tests.cluster.pictures import calm
from tests.memory import WORLDS_BY_NAME, MemoryHealth, World, cluster_file
from tests.watch.recording.consoles import open_console

SECRET = "Olive-Tapir46"
ERROR = f"LDAP sync failed: bindpw={SECRET} (49)"


def read_stored_documents(recording: Recording) -> str:
    with recording.open() as database:
        rows = [row for table in (Table.INCIDENTS, Table.EVENTS) for row in database.read(table)]
        values = [list(decompress_stream(database, [row.data])) for row in rows]
        return repr([values, [read_documents(database, Table.SNAPSHOTS, part) for part in list_segments(database)]])


async def record_fault(folder: Path, monkeypatch: pytest.MonkeyPatch) -> Recording:
    is_failing = False

    async def look(_: object, server: str, *address: object) -> HealthView:
        if not is_failing:
            return HealthView(server=server, health=Health.UP)
        return HealthView(server=server, health=Health.DOWN, reason=f"HTTP 503; error: {ERROR}", error=ERROR)

    monkeypatch.setattr(MemoryHealth, "look", look)
    async with open_console(folder) as session:
        is_failing = True
        while not any(SECRET in repr(incident.host_evidence) for incident in session.recorder.incidents):
            session.publish(await session.refresh())
            await asyncio.sleep(0.1)
        last_state.write(folder, session.snapshot)
        return session.recorder.recording


@pytest.mark.thorough
def test_no_output_and_no_export_has_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(WORLDS_BY_NAME, "shop", World())
    recording = asyncio.run(asyncio.wait_for(record_fault(tmp_path, monkeypatch), 60))
    assert SECRET in read_stored_documents(recording)

    now = datetime.now(UTC)
    export_period(recording, tmp_path / "export", now - timedelta(hours=1), now, with_quotes=True)
    outputs = {
        "export": read_stored_documents(Recording(tmp_path / "export")),
        "history": repr([recording.read_events(), recording.read_incidents()]),
    }
    (tmp_path / "shop.toml").write_text(cluster_file("shop"))
    options = ["--cluster", str(tmp_path / "shop.toml"), "--state-dir", str(tmp_path / "state")]
    for command in ("report --evidence", "report --evidence --html", "replay --json"):
        outputs[command] = CliRunner().invoke(root, [*options, *command.split(), str(recording.path)]).output
    for name, text in outputs.items():
        assert "LDAP sync failed" in text, name
        assert SECRET not in text, name
    [path] = (tmp_path / last_state.LAST_STATE_DIR).iterdir()
    assert SECRET not in path.read_text()


def test_a_quote_that_was_masked_in_part_is_completed() -> None:
    quote = Quote(source="app", text=f"smtp://***@a.test:{SECRET}@mail:587", request="GET /p/Xk3fQ9bTz2", nodes=())
    assert decode(encode(quote), Quote) == replace(quote, text="smtp://***@mail:587", request="GET /p/***")


def test_the_end_of_a_password_that_was_taken_for_a_host_is_masked() -> None:
    addresses = (f"{SECRET}:27017", calm().replica_set.members[0].address)
    access = DatabaseAccess(
        server="app1",
        paths=tuple(DatabasePath(address=address) for address in addresses),
        strings=tuple(ConnectionString(addresses=(address,)) for address in addresses),
    )
    inspection = Inspection(request=AccessQuestion().request, answer=(access,))
    snapshot = decode(encode(replace(calm(), inspections=(inspection,))), Snapshot)
    assert SECRET not in repr(snapshot)
    assert snapshot.inspections[0].answer[0].strings[1] == access.strings[1]
