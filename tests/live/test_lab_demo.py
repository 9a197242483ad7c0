"""`watchkeeper demo` and a rehearsal: the lab stops with them, even if they are killed."""

import csv
import json
import os
import re
import signal
import socket
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path

import psutil
import pytest

from console import lab as labs
from console.lab.processes import make_python_argv, yield_until_timeout
from tests.cli.conftest import Typist, environment, watchkeeper
from tests.conftest import RunningLab

pytestmark = pytest.mark.live

STARTED = "spare nodes are up"
"""The last progress line of the start."""
IDLE_S = 3
"""Each client of the lab sends several requests in this time."""


def start(state_dir: Path, *words: str) -> subprocess.Popen[str]:
    return subprocess.Popen(
        [sys.executable, "-m", "console", *words, "--state-dir", str(state_dir)],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )


def left_of(state_dir: Path) -> list[str]:
    """The command lines of the lab's processes."""
    found = []
    for process in psutil.process_iter():
        try:
            if process.environ().get("WATCHKEEPER_LAB_DIR", "").startswith(str(state_dir)):
                found.append(" ".join(process.cmdline()))
        except psutil.Error:
            continue
    return found


def test_without_a_terminal_it_prints_the_status_once_and_stops_the_lab(short_dir: Path) -> None:
    state_dir = short_dir / "once"
    process = start(state_dir, "demo")
    out, err = process.communicate()
    assert process.returncode == 0, err
    assert STARTED in err
    words = [line.split() for line in out.splitlines()]
    assert {line[0]: line[1] for line in words if line[0] in ("app1", "app2", "app3", "lb1", "lb2")} == dict.fromkeys(
        ("app1", "app2", "app3", "lb1", "lb2"), "up"
    )
    assert sorted(line[1] for line in words if line[0] in ("db1", "db2", "db3")) == [
        "PRIMARY",
        "SECONDARY",
        "SECONDARY",
    ]
    assert left_of(state_dir) == []
    assert list(state_dir.iterdir()) == []


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGTERM, signal.SIGINT])
def test_a_signal_that_ends_it_stops_the_lab_too(short_dir: Path, number: signal.Signals) -> None:
    state_dir = short_dir / f"ended-{number}"
    interrupt_and_expect_no_lab(start(state_dir, "demo"), number, state_dir)


def test_a_killed_rehearsal_stops_its_lab(short_dir: Path) -> None:
    process = start(short_dir / "killed", "runbook", "run", "rolling-restart", "--rehearse")
    interrupt_and_expect_no_lab(process, signal.SIGKILL, short_dir / "killed" / "rehearsals")


def interrupt_and_expect_no_lab(process: subprocess.Popen[str], number: signal.Signals, state_dir: Path) -> None:
    assert process.stderr
    while STARTED not in (line := process.stderr.readline()):
        assert line, "it ended during the start"
    os.kill(process.pid, number)
    process.communicate()
    assert process.returncode != 0
    deadline_s = time.monotonic() + 30
    while (left := left_of(state_dir) or list(state_dir.iterdir())) and time.monotonic() < deadline_s:
        time.sleep(0.1)
    assert left == []


def test_a_lab_that_was_already_running_keeps_running(lab: RunningLab) -> None:
    before = labs.status(lab.name, lab.state_dir)
    process = start(lab.state_dir, "demo")
    _, err = process.communicate()
    assert process.returncode == 0, err
    assert labs.status(lab.name, lab.state_dir) == before


def start_plain_demo(home: Path) -> Typist:
    demo = Typist([sys.executable, "-m", "console", "demo", "--plain"], environment(home))
    demo.read_until("lab> ")
    return demo


def quit_plain_demo(demo: Typist) -> None:
    demo.type("quit")
    demo.read_until("The lab was stopped and deleted")
    assert demo.ended() == 0


@pytest.mark.alone
def test_a_second_terminal_finds_a_demo_without_findings_and_the_next_demo_is_clean(short_dir: Path) -> None:
    home = short_dir / "clean"
    demo = start_plain_demo(home)
    try:
        code, out, err = watchkeeper(home, "status", "--json")
        assert (code, json.loads(out)["findings"]) == (0, [])
        assert "Using the running lab" in err

        assert watchkeeper(home, "lab", "slow-query", "db2")[::2] == (0, "A slow query is running on db2\n")
        assert "monthly-report" in watchkeeper(home, "operations", "db2")[1]
        assert watchkeeper(home, "lab", "heal", "db2")[0] == 0
        while "monthly-report" in watchkeeper(home, "operations", "db2")[1]:
            time.sleep(0.2)
        history = watchkeeper(home, "timeline")[1]
        assert "lab slow-query db2" in history
        assert "lab heal db2" in history
    finally:
        quit_plain_demo(demo)

    demo = start_plain_demo(home)
    try:
        assert "db2" not in watchkeeper(home, "journal")[1]
        assert "lab heal" not in watchkeeper(home, "timeline")[1]
    finally:
        quit_plain_demo(demo)


def send_command(lab_dir: Path, balancer: str, command: str) -> list[str]:
    address = re.findall(r"stats socket (/\S+)", (lab_dir / f"{balancer}.cfg").read_text())[0]
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(address)
        connection.sendall(f"{command}\n".encode())
        with connection.makefile() as answer:
            return answer.read().splitlines()


def read_entries(lab_dir: Path, balancer: str) -> list[dict[str, str]]:
    """What HAProxy reports about app2, for each backend."""
    return [row for row in csv.DictReader(send_command(lab_dir, balancer, "show stat")) if row["svname"] == "app2"]


@pytest.mark.alone
def test_a_drain_in_the_demo_ends_all_requests_and_survives_a_reload(short_dir: Path) -> None:
    home = short_dir / "lasting"
    demo = start_plain_demo(home)
    try:
        lab_dir = next(home.rglob("lb1.cfg")).parent
        assert watchkeeper(home, "run", "drain", "app2", "--reason", "a test", "--yes")[0] == 0
        for _ in yield_until_timeout(60, 0.2):
            entries = [*read_entries(lab_dir, "lb1"), *read_entries(lab_dir, "lb2")]
            if is_idle := not any(0 <= int(entry["lastsess"]) < IDLE_S for entry in entries):  # -1 means never
                break
        assert is_idle, entries

        [former_pid] = [line for line in send_command(lab_dir, "lb1", "show info") if line.startswith("Pid:")]
        subprocess.run(make_python_argv("service", str(lab_dir), "lb1", "reload"), check=True)
        while True:
            with suppress(OSError):  # the new process replaces the socket
                if (info := send_command(lab_dir, "lb1", "show info")) and former_pid not in info:
                    break
            time.sleep(0.1)
        assert [entry["status"] for entry in read_entries(lab_dir, "lb1")] == ["MAINT", "MAINT"]
    finally:
        quit_plain_demo(demo)
