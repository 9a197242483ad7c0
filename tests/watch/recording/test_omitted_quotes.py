"""What is made for other people has no text from logs or health checks, unless the operator asks for it."""

import asyncio
import json
import re
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from console.api import Context, Health, HealthView, LogEntry, Secret, wait_until
from console.cli.output import tables
from console.cli.root import root
from console.cluster.evidence.omission import omit_quotes
from console.presentation.replay.report_formats import save_history
from console.session import Session
from console.watch.recording.codec import decompress_stream
from console.watch.recording.database import Table
from console.watch.recording.reader import Recording
from console.watch.recording.segments import list_segments, read_documents
from plugins.http import HTTP
from plugins.passwork import Passwork
from tests.change.repair.test_search import find_repair
from tests.cluster.evidence import situations
from tests.memory import WORLDS_BY_NAME, MemoryHealth, World, cluster_file
from tests.plugins.support.http_server import answer, serving
from tests.tui.driver import drive
from tests.tui.fakes import console_on
from tests.watch.recording.consoles import open_console

pytestmark = pytest.mark.thorough

LOGGED = "Sommer2026"
ANSWERED = "Winter2027"
HEALTH_ERROR = f"no login for bob with {ANSWERED}"
REQUEST = "GET /vault/payroll"


@pytest.fixture
def world(monkeypatch: pytest.MonkeyPatch) -> World:
    """A cluster in memory, whose failed servers answer their health check with an error."""
    look_in_memory = MemoryHealth.look

    async def look(health: MemoryHealth, server: str, address: str, port: int | None) -> HealthView:
        view = await look_in_memory(health, server, address, port)
        if view.health is Health.UP:
            return view
        return replace(view, reason=f"HTTP 503; error: {HEALTH_ERROR}", error=HEALTH_ERROR)

    monkeypatch.setattr(MemoryHealth, "look", look)
    monkeypatch.setattr(tables, "is_plain_output", False)
    monkeypatch.setattr(tables, "stdout", tables.stdout)
    monkeypatch.setitem(WORLDS_BY_NAME, "shop", world := World())
    return world


async def cause_fault(world: World, session: Session) -> None:
    message = f"LDAP bind failed for anna with {LOGGED}"
    world.kill("app2")

    async def is_quoted() -> bool:
        entry = LogEntry(at=datetime.now(UTC), level="error", source="PHP", message=message, request=REQUEST)
        world.log_entries.setdefault("app2", []).append(entry)
        session.publish(await session.refresh())
        return all(word in repr(session.recorder.incidents) for word in (LOGGED, ANSWERED))

    assert await wait_until(is_quoted, 20, holds=bool, interval_s=0.1)


async def record_fault(world: World, folder: Path) -> None:
    async with open_console(folder) as session:
        await cause_fault(world, session)


def unpack_file(path: Path) -> str:
    """Its bytes, and every row without its compression."""
    with Recording(path).open() as database:
        streams = (Table.SNAPSHOTS, Table.SAMPLES)
        rows = [row for table in Table if table not in (*streams, Table.SEGMENTS) for row in database.read(table)]
        values = [list(decompress_stream(database, [row.data])) for row in rows]
        frames = [read_documents(database, table, part) for table in streams for part in list_segments(database)]
    return repr([path.read_bytes(), values, frames])


def read_saved_files(folder: Path) -> list[str]:
    return [next(folder.glob(pattern)).read_text() for pattern in ("report-*.md", "report-*.html", "timeline-*.md")]


def list_quoted(text: str) -> list[str]:
    return [word for word in (LOGGED, ANSWERED, REQUEST) if word in text]


def test_commands_quote_only_on_request(world: World, tmp_path: Path) -> None:
    asyncio.run(record_fault(world, tmp_path))
    (tmp_path / "shop.toml").write_text(cluster_file("shop"))

    def run(*words: str) -> str:
        options = ["--cluster", str(tmp_path / "shop.toml"), "--state-dir", str(tmp_path)]
        result = CliRunner().invoke(root, [*options, *words])
        assert result.exit_code == 0, result.output
        return result.output

    plain, full, copy = (str(tmp_path / name) for name in ("plain", "full", "copy"))
    run("replay", "--export", plain)
    run("replay", "--export", full, "--evidence")
    run("replay", full, "--export", copy)
    assert [list_quoted(unpack_file(Path(path))) for path in (plain, copy)] == [[], []]
    assert list_quoted(unpack_file(Path(full))) == [LOGGED, ANSWERED, REQUEST]

    for command in (("report",), ("report", "--html"), ("report", full)):
        assert list_quoted(run(*command)) == []
        assert list_quoted(run(*command, "--evidence")) == [LOGGED, ANSWERED, REQUEST]
    assert list_quoted(run("timeline", "--markdown")) == []
    assert list_quoted(run("timeline", "--markdown", "--evidence")) == [ANSWERED]

    assert re.search(r"PHP on app2: \(left out\) \(\d+ times since", run("report", plain).replace("\\", ""))
    assert "app2" in run("replay", plain)
    assert Recording(Path(plain)).list_periods() == Recording(Path(full)).list_periods()
    assert len(Recording(Path(plain)).read_events()) == len(Recording(Path(full)).read_events()) > 0


async def test_the_screens_show_quotes_but_neither_save_nor_copy_them(world: World, tmp_path: Path) -> None:
    async with open_console(tmp_path) as session:
        await cause_fault(world, session)
        async with drive(console_on(session, tmp_path), (200, 50)) as pilot:
            await pilot.press("e")
            await pilot.until(lambda: "app2" in "".join(pilot.lines))
            await pilot.press("enter")
            await pilot.until(lambda: pilot.app.screen.key_scope == "report" and LOGGED in "".join(pilot.lines))
            copied = pilot.app.screen.clipboard_text
            await pilot.press("x")
            await pilot.until(lambda: list(tmp_path.glob("report-*.html")))
        save_history(tmp_path, "shop", session.recorder.incidents, None)
    for text in (copied, *read_saved_files(tmp_path)):
        assert "left out" in text
        assert list_quoted(text) == []


@pytest.mark.parametrize(
    ("stage", "quoted", "kept"),
    [
        (situations.crawler, "192.0.2.66", "% of the slow or failed requests"),
        (situations.crawler, "/archive", "request log"),
        (situations.maintenance_page, "Down for maintenance", "HTTP 503"),
    ],
)
def test_facts_and_next_steps_lose_what_they_repeat(
    stage: Callable[[], situations.Situation], quoted: str, kept: str
) -> None:
    snapshot = stage().explain()
    snapshot = replace(snapshot, repairs=(find_repair(snapshot),))
    assert quoted in repr(snapshot)
    assert quoted not in repr(omit_quotes(snapshot))
    assert kept in repr(omit_quotes(snapshot).evidence)


@pytest.mark.parametrize(
    ("plugin", "status", "body"),
    [
        (HTTP, "500 Error", HEALTH_ERROR),
        (Passwork, "500 Error", HEALTH_ERROR),
        (Passwork, "200 OK", f'{{"states": {{"cache": "ok"}}, "errors": ["{HEALTH_ERROR}", "{LOGGED}"]}}'),
        (Passwork, "503 Error", f'{{"states": {{"cache": "fail"}}, "errors": ["{HEALTH_ERROR}"]}}'),
    ],
)
async def test_the_health_checks_mark_the_error_in_their_reason(plugin: type, status: str, body: str) -> None:
    settings = Passwork.Settings(token=Secret("token-of-the-check")) if plugin is Passwork else HTTP.Settings(path="/")
    async with serving(answer(body.encode(), status)) as port:
        check = plugin(settings, Context(name="health"))
        view = await check.look("app1", "127.0.0.1", port)
        await check.close()
    assert ANSWERED in view.reason
    assert list_quoted(omit_quotes(view.reason)) == []


def test_the_report_of_a_runbook_repeats_a_health_answer_only_on_request(world: World, tmp_path: Path) -> None:
    (tmp_path / "shop.toml").write_text(cluster_file("shop"))
    options = ["--cluster", str(tmp_path / "shop.toml"), "--state-dir", str(tmp_path), "runbook"]
    assert (
        CliRunner().invoke(root, [*options[:-1], "run", "maint", "app2", "--reason", "a test", "--yes"]).exit_code == 0
    )
    world.kill("app2")
    words = ["run", "ready", "app2", "--reason", "a test", "--confirm", "shop", "--json"]
    run = json.loads(CliRunner().invoke(root, [*options, *words]).stdout.splitlines()[0])["runbook_run"]
    for report in (["report", run], ["report", run, "--html"]):
        assert "error: (left out)" in (text := CliRunner().invoke(root, [*options, *report]).stdout.replace("\\", ""))
        assert list_quoted(text) == []
        assert list_quoted(CliRunner().invoke(root, [*options, *report, "--evidence"]).stdout) == [ANSWERED]
