"""The command `record`, and the recorded peaks in `advise`."""

import asyncio
import json
import socket
import sys
from datetime import UTC, datetime, timedelta
from pathlib import Path

import httpx
import pytest
from msgspec.structs import replace

from console.watch.recording.reader import Recording
from console.watch.recording.waiting_events import WaitingEvent, WaitingEvents
from console.watch.recording.writer import RecordingWriter
from tests.cli.conftest import watchkeeper
from tests.cli.console_process import ConsoleProcess
from tests.cluster import pictures
from tests.memory import cluster_file
from tests.plugins.support.http_server import answer, serving

RECORDING = "state/recordings/shop.sqlite3"


def run(folder: Path, command: str, settings: str = "") -> tuple[int, str, str]:
    (folder / "shop.toml").write_text(f"{cluster_file('shop')}\n[recording]\n{settings}")
    return watchkeeper(folder, *command.split(), "--cluster", str(folder / "shop.toml"))


def test_the_recorder_reports_an_incident_and_ends_at_sigterm(tmp_path: Path) -> None:
    operator = '\n[replica_set.operator]\npassword = { file = "/missing" }\n'
    console = ConsoleProcess(tmp_path, 'world("shop").kill("app2")', cluster_text=cluster_file("shop") + operator)
    with console.start("record", "--metrics", "0") as process:
        try:
            url = process.stderr.readline().split()[-1]
            assert url.startswith("http://127.0.0.1:")
            assert "app2" in next(line for line in process.stderr if line.startswith("incident started"))
            assert 'watchkeeper_open_incidents{cluster="shop"} 1.0' in httpx.get(url, trust_env=False).text
        finally:
            process.terminate()
    assert (process.returncode, console.sent) == (0, [])
    assert len(Recording(tmp_path / RECORDING).read_incidents()) == 1


async def test_the_recorder_sends_what_the_last_one_could_not_deliver(tmp_path: Path) -> None:
    event = WaitingEvent(document={"id": "one:started", "data": {}}, line="incident started")
    WaitingEvents(tmp_path / "state", "shop", print).add(event)
    requests: list[bytes] = []
    async with serving(answer(b"", seen=requests), timeout_s=60) as port:
        file = tmp_path / "shop.toml"
        file.write_text(f'{cluster_file("shop")}\n[recording]\nwebhook.url = "http://127.0.0.1:{port}/"')
        options = ("--cluster", str(file), "--state-dir", str(tmp_path / "state"), "--no-metrics", "--for", "0")
        recorder = await asyncio.create_subprocess_exec(sys.executable, "-m", "console", "record", *options)
        assert await recorder.wait() == 0
    assert [json.loads(body)["id"] for body in requests[1::2]] == ["one:started"]


@pytest.mark.parametrize(
    ("command", "settings", "message"),
    [
        ("record --metrics 70000", "", "expected PORT or HOST:PORT"),
        ("record --metrics :9000", "", "expected PORT or HOST:PORT"),
        ("record --metrics {port}", "", "Address already in use"),
        ("record --write-probe", "", "needs `write_probe = true`"),
        ("record --no-metrics", 'directory = "{folder}/shared"\ngroup = "no-such"', "no group 'no-such'"),
        ("record --no-metrics --for 0", 'min_free_bytes = "9000TB"', "must stay free for the journal"),
        ("config check", 'webhook.url = "ftp://127.0.0.1"', "$.recording.webhook"),
        ("config check", 'directory = "here"', "expected an absolute path"),
        ("config check", 'group = "staff"', "set directory too"),
        ("config check", 'max_age_s = "1 min"', "at least 600"),
    ],
)
def test_a_mistake_is_explained(tmp_path: Path, command: str, settings: str, message: str) -> None:
    with socket.create_server(("127.0.0.1", 0)) as used:
        code, _, err = run(tmp_path, command.format(port=used.getsockname()[1]), settings.format(folder=tmp_path))
    assert code == 2
    assert message in err


@pytest.mark.virtual_time
def test_advise_uses_recorded_peaks_and_a_plan_does_not(tmp_path: Path) -> None:
    plan = run(tmp_path, "plan drain app2")[1]
    busy, start = pictures.with_pools(pictures.calm(), "app1", requests_s=5000.0), datetime.now(UTC) - timedelta(days=3)
    with RecordingWriter(tmp_path / RECORDING, "shop") as writer:
        for offset_s in (0, 5, 10):
            writer.append(replace(busy, at=start + timedelta(seconds=offset_s)))
    week, day = (json.loads(run(tmp_path, f"advise --json --for 0 {option}")[1]) for option in ("", "--recorded 1d"))
    assert (week["recorded_s"], day["recorded_s"]) == (10, 0)
    assert week["peak"]["requests_s"] >= 20000 > (day["peak"]["requests_s"] or 0)
    assert run(tmp_path, "plan drain app2")[1] == plan
    (tmp_path / RECORDING).write_bytes(b"damaged")
    code, _, err = run(tmp_path, "advise --for 0")
    assert (code, "recorded peaks are not used" in err) == (0, True)
