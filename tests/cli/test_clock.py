"""The wall clock is set back an hour."""

import re
import sys
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pyte
import pytest

from tests.bench.terminal import Terminal
from tests.cli.console_process import ConsoleProcess
from tests.memory import cluster_file

pytestmark = pytest.mark.thorough

STEP = """
import threading, pathlib
world("shop").set_sessions("app2", 2)
def step(command):
    pathlib.Path({back!r}).touch()
    threading.Timer(1, lambda: world("shop").set_sessions("app2", 0)).start()
world("shop").balancers["lb1"].before_command_hook = step
"""


def test_a_clock_set_back_during_a_change_is_recorded_and_delays_nothing(tmp_path: Path, faulty_libc: str) -> None:
    back = str(tmp_path / "back")
    console = ConsoleProcess(tmp_path, STEP.format(back=back), {"LD_PRELOAD": faulty_libc, "BACK": back})
    code, out = console.change("drain", "app2")
    assert code == 0, out  # a wait for an hour would end with the timeout
    records = console.records()
    assert [record.seq for record in records] == list(range(1, len(records) + 1))
    kinds = [record.kind for record in records]
    assert kinds[1:4] == ["step.intent", "journal.clock_stepped", "step.result"]
    assert kinds[-1] == "plan.finished"
    assert records[2].detail["back_s"] > 3500
    code, out = console.run("status")
    assert code == 0
    assert "unknown" not in out


def test_ages_do_not_depend_on_the_wall_clock(tmp_path: Path, faulty_libc: str) -> None:
    back = tmp_path / "back"
    (tmp_path / "memory.toml").write_text(cluster_file("w"))
    place = ("--cluster", str(tmp_path / "memory.toml"), "--state-dir", str(tmp_path / "state"))
    terminal = Terminal([sys.executable, "-m", "console", *place], LD_PRELOAD=faulty_libc, BACK=str(back))
    screen = pyte.Screen(120, 40)
    stream = pyte.ByteStream(screen)
    terminal.until(b"3 of 3 serving")
    back.touch()
    terminal.read(10)  # longer than any value may be old
    stream.feed(terminal.seen)
    terminal.close()
    shown = "\n".join(screen.display)
    assert f" {datetime.now(UTC) - timedelta(hours=1):%H}:" in shown.splitlines()[0]
    assert "3 of 3 serving" in shown
    assert not re.search(r"unknown|-\d+ s|\d+ h ago|3[56]\d\d s", shown), shown
