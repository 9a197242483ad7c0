"""A crash loop below a process manager is noticed, and the logs that its processes have open are found."""

import os
import subprocess
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.api import Completed
from plugins._logs.discovery import OPEN_FILES_SCRIPT
from plugins.systemd.workers import UnitWorkers, Worker, WorkerEnds, WorkersFact

MANAGER_ID = 7
OLD_WORKER = Worker(8, "node", 10)


def read(uptime_s: float, *starts_s: int, main_id: int = MANAGER_ID, beside: tuple[Worker, ...] = ()) -> UnitWorkers:
    return UnitWorkers(uptime_s, main_id, (*beside, *(Worker(start, "node", start) for start in starts_s)))


@pytest.mark.parametrize(
    ("readings", "is_loop"),
    [
        ([read(1000, 998, 999), read(1004, 999, 1003)], True),
        ([read(1000, 998), read(1004), read(1008, 1007)], True),
        (
            [read(1000, 998, beside=(Worker(8, "rotate", 10),)), read(1004, 1003, beside=(Worker(8, "rotate", 10),))],
            True,
        ),
        ([read(1000, 998), read(1004, 1003), read(1040, 1003)], False),
        ([read(1000, 10, 11), read(1004, 1002, 1003), read(1008, 1002, 1003)], False),
        ([read(1000, 998), read(1004, 998, 1003)], False),
        ([read(1000, 998), read(1004, 1003, main_id=9)], False),
        ([read(1000, 998, beside=(OLD_WORKER,)), read(1004, 1003, beside=(OLD_WORKER,))], False),
    ],
    ids=[
        *("replaced", "after a pause", "beside another program", "repaired"),
        *("restarted once", "growing", "new manager", "a pool renews one"),
    ],
)
def test_only_young_workers_that_are_replaced_are_a_loop(readings: list[UnitWorkers], is_loop: bool) -> None:
    ends = WorkerEnds()
    for reading in readings:
        ends.add(reading)
    assert (ends.replaced_ago_s is not None) is is_loop


def test_the_manager_and_small_helpers_are_no_workers() -> None:
    with subprocess.Popen(["sleep", "60"]) as helper:
        lines = "".join(Path(f"/proc/{id}/stat").read_text() for id in (os.getpid(), helper.pid))
        helper.kill()
    for main_id, expected in ((1, [os.getpid()]), (os.getpid(), [])):
        found = WorkersFact("shop").parse(Completed(status=0, stdout=f"9 100 4096 {main_id}\n{lines}", stderr=""))
        assert [worker.process_id for worker in found.workers] == expected


def test_only_files_that_are_written_as_logs_are_listed(tmp_path: Path) -> None:
    redirects = ">output 3>>'an error.log' 4<read.log 5<>database.log 6>>data.aof 7>rewritten.log 8>>deleted.log"
    (tmp_path / "read.log").touch()
    script = OPEN_FILES_SCRIPT.replace("/sys/fs/cgroup", str(tmp_path))
    setup = f"exec 9>&1 2>/dev/null {redirects}; rm deleted.log; echo $$ >cgroup.procs"
    argv = ["sh", "-c", f'{setup}; sh -c "$1" sh shop >&9 & wait', "sh", f"systemctl() {{ echo /; }}\n{script}"]
    lines = subprocess.check_output(argv, cwd=tmp_path, text=True).splitlines()
    assert sorted(lines) == [f"log\t{tmp_path}/an error.log", f"log\t{tmp_path}/output", "seen\tyes"]


def test_one_reading_shows_only_that_all_workers_are_newer_than_their_manager() -> None:
    readings = [(read(1000, 995, 999), 10), (read(1000, 995, 999), 993), (read(1000, 20, 999), 10), (read(1000), 10)]
    found = [replace(reading, main_started_s=start_s).are_all_replaced for reading, start_s in readings]
    assert found == [True, False, False, False]
