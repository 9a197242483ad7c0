"""What is planted in a log file passes the real reader, and reaches every output masked and as plain text."""

import asyncio
import json
from datetime import UTC, datetime
from pathlib import Path

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from console.api import LogExcerpt, LogRequest, NodeLine
from console.cli.output import tables
from console.cli.root import root
from console.cluster.incidents.incident import Incident
from console.session import Session
from console.watch.instances.plugin_instances import make_log_reader
from console.watch.recording.database import Table
from console.watch.recording.notifications import IncidentNotifier, make_receiver
from console.watch.recording.reader import Recording
from console.watch.recording.segments import list_segments, read_documents
from plugins._shared.host.local import LocalShell
from tests.memory import WORLDS_BY_NAME, MemoryHostFacts, World, cluster_file
from tests.plugins.support.http_server import answer, serving
from tests.plugins.support.log_reading import LabShell, make_context
from tests.tui.driver import drive
from tests.tui.fakes import console_on
from tests.watch.recording.consoles import make_file, open_console

pytestmark = pytest.mark.thorough

SECRET = "PLANTED"
ERROR = "VaultException"
MARKUP = "[b]a[/] <script>"
MESSAGE = (
    f"{ERROR}: {MARKUP} \x1b[2J \udcff mongodb://app:{SECRET}@db1/pw https://a/b?c={SECRET} "
    f'password={SECRET} {{"note":"{SECRET}"}}'
)
SHOWN_MESSAGE = rf"{ERROR}: {MARKUP} \x1b[2J \xff mongodb://app:***@db1/pw https://a/b?*** password=*** {{***}}"
COMMANDS = ("check", "check --json", "logs", "logs --json", "logs --all --json", "logs db3", "logs db3 --json")
RECORDING_COMMANDS = ("report --evidence", "report --evidence --html", "replay --json")


def write_logs(folder: Path) -> None:
    """The exception is repeated, because a single entry is no evidence."""
    now = datetime.now(UTC)
    exception = (
        f"[{now:%d-%b-%Y %H:%M:%S} UTC] PHP Fatal error:  Uncaught {MESSAGE} in /srv/a.php:4\n"
        f"Stack trace:\n#0 /srv/a.php(8): login('ann', '{SECRET}')\n#1 {{main}}\n  thrown in /srv/a.php on line 4\n"
    )
    (folder / "php.log").write_bytes(exception.encode(errors="surrogateescape") * 5)
    (folder / "nginx.log").write_text(
        f"{now.astimezone():%Y/%m/%d %H:%M:%S} [warn] 1#1: *1 upstream timed out, client: ::1, server: a, "
        f'request: "GET /share?code={SECRET} HTTP/1.1", host: "a", referrer: "https://a/#{SECRET}"\n'
    )
    head = {"t": {"$date": now.isoformat()}, "s": "I", "c": "COMMAND", "msg": "Slow query"}
    query = {"ns": "pw.items", "command": {"find": "items", "filter": {"note": SECRET}}, "durationMillis": 900}
    (folder / "mongod.log").write_text(json.dumps(head | {"attr": query}) + "\n")


@pytest.fixture
def world(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> World:
    """A cluster in memory, in which db3 has the log files of this test."""
    node = NodeLine(name="db3", address="db3", roles=(), log_files=(f"{tmp_path}/*.log",))
    reader = make_log_reader(make_context(LabShell(LocalShell()), node))
    read_from_memory = MemoryHostFacts.read_logs

    async def read_logs(facts: MemoryHostFacts, request: LogRequest) -> list[LogExcerpt]:
        if request.node != node.name:
            return await read_from_memory(facts, request)
        return list(await reader.read_logs(replace(request, services={})))

    monkeypatch.setattr(MemoryHostFacts, "read_logs", read_logs)
    monkeypatch.setattr("console.watch.inspection.investigation.ONE_SHOT_TIMEOUT_S", 60)  # for a busy machine
    monkeypatch.setattr(tables, "is_plain_output", False)
    monkeypatch.setattr(tables, "stdout", tables.stdout)
    monkeypatch.setitem(WORLDS_BY_NAME, "shop", world := World())
    return world


async def read_screens(session: Session, folder: Path) -> dict[str, str]:
    screens = {}
    async with drive(console_on(session, folder), (200, 50)) as pilot:
        await pilot.until(lambda: ERROR in repr(session.recorder.incidents))
        for keys, mark in (
            ([], "Seen"),
            (["l"], "ERRORS"),
            (["enter"], "login(***)"),
            (["escape", "tab"], "All lines"),
        ):
            await pilot.press(*keys)
            await pilot.until(lambda mark=mark: all(text in "".join(pilot.lines) for text in (mark, SHOWN_MESSAGE)))
            screens[f"screen with {mark}"] = "\n".join(pilot.lines)
    return screens


async def read_webhook(incident: Incident, event_format: str, folder: Path) -> str:
    requests: list[bytes] = []
    async with serving(answer(b"", seen=requests)) as port:
        file = make_file(
            f'webhook = {{ url = "http://127.0.0.1:{port}/", format = "{event_format}", evidence = true }}'
        )
        notifier = IncidentNotifier("shop", make_receiver(file), lambda _: None, folder)
        notifier.report(None, incident)
        await notifier.aclose()
    return b"".join(requests).decode()


async def watch_fault(world: World, folder: Path) -> tuple[dict[str, str], Recording]:
    async with open_console(folder) as session:
        write_logs(folder)
        world.kill("db3")
        session.publish(await session.refresh())
        outputs = await read_screens(session, folder)
        [incident] = session.recorder.incidents
        recording = session.recorder.recording
    for event_format in ("cloudevents", "text"):
        outputs[f"webhook as {event_format}"] = await read_webhook(incident, event_format, folder)
    return outputs, recording


def test_every_output_has_the_error_and_none_has_a_secret_or_an_escape_sequence(world: World, tmp_path: Path) -> None:
    outputs, recording = asyncio.run(watch_fault(world, tmp_path))
    with recording.open() as database:
        documents = [read_documents(database, Table.SNAPSHOTS, part) for part in list_segments(database)]
    outputs["recording"] = repr(documents) + repr(recording.path.read_bytes())
    (tmp_path / "shop.toml").write_text(cluster_file("shop"))
    options = ["--cluster", str(tmp_path / "shop.toml"), "--state-dir", str(tmp_path / "state")]
    for command in (*COMMANDS, *RECORDING_COMMANDS):
        paths = [str(recording.path)] if command in RECORDING_COMMANDS else []
        outputs[command] = CliRunner().invoke(root, [*options, *command.split(), *paths], color=True).output

    assert {name: text for name, text in outputs.items() if ERROR not in text} == {}
    for forbidden in (SECRET, "\x1b[2J", "\\u001b", "\udcff"):
        assert [name for name, text in outputs.items() if forbidden in text] == [], forbidden
    assert "&lt;script&gt;" in outputs["report --evidence --html"]
    assert MARKUP not in outputs["report --evidence --html"] + outputs["report --evidence"]
    assert "/share?***" in outputs["logs db3"]
    assert "filter: {note: ?}" in outputs["logs --json"]
