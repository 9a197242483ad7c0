"""CPU time and memory of commands with long journals and large cluster files.

python -m tests.bench.growth [RECORDS ...]
"""

import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing
from pathlib import Path

import psutil

from console.change.journal import Journal
from tests.bench.terminal import Terminal
from tests.change.journal.long_journal import repeat_run
from tests.config.large_cluster import make_cluster_text
from tests.memory import cluster_file

RUNS = 5
RECORD_COUNTS = (100_000, 1_000_000)
CONSOLE = (sys.executable, "-m", "console")
DRAIN = ("run", "drain", "app2", "--reason", "bench", "--yes")
LAUNCHER = """
import resource, subprocess, sys
subprocess.run(sys.argv[1:], stdout=subprocess.DEVNULL, check=True)
usage = resource.getrusage(resource.RUSAGE_CHILDREN)
print(usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024)
"""
"""A small parent process, because the peak memory of a child includes that of its parent."""

Cost = tuple[float, float]
"""Seconds of CPU time, and MiB."""
Rows = Iterator[tuple[str, str]]


def measure_growth(record_counts: Sequence[int] = RECORD_COUNTS) -> Rows:
    """Each case and its cost; a million records need about 2 GB in the temporary directory."""
    with tempfile.TemporaryDirectory(prefix="wk") as folder:
        yield from _measure_cluster_files(Path(folder))
        yield from _measure_journals(Path(folder), record_counts)


def _measure_cluster_files(folder: Path) -> Rows:
    cases = {}
    for count in (100, 1000, 5000):
        file = folder / f"{count}.toml"
        file.write_text(make_cluster_text(count))
        cases[f"{count:,} nodes"] = (*CONSOLE, "--cluster", str(file))
    yield from _compare("config check", cases, ("config", "check"), _measure_command)


def _measure_journals(folder: Path, record_counts: Sequence[int]) -> Rows:
    file, cases = folder / "memory.toml", {}
    file.write_text(cluster_file())
    for count in (0, *record_counts):
        state_dir = folder / str(count)
        argv = cases[f"{count:,} records"] = (*CONSOLE, "--cluster", str(file), "--state-dir", str(state_dir))
        _measure_command((*argv, *DRAIN))
        with closing(Journal.open(state_dir, "")) as journal:
            bodies = [record.body for record in journal.read_records()]
            # An old interrupted run: the console has started when it shows it.
            repeat_run(journal.path, [{**bodies[0], "target.name": "app3"}], 1)
            repeat_run(journal.path, bodies, count)
    yield from _compare("first run drain", cases, DRAIN, _measure_command, runs=1)
    yield from _compare("run drain", cases, DRAIN, _measure_command)
    yield from _compare("start", cases, (), _measure_start)
    yield from _compare("show --last 5", cases, ("journal", "show", "--last", "5"), _measure_command)
    for command in ("verify", "export"):
        yield from _compare(command, cases, ("journal", command), _measure_command, runs=1)


def _compare(
    title: str,
    cases: Mapping[str, Sequence[str]],
    arguments: Sequence[str],
    measure: Callable[[Sequence[str]], Cost],
    runs: int = RUNS,
) -> Rows:
    """The medians, compared with the first case; the cases take turns, so that a busy minute affects all."""
    rounds = [[measure((*argv, *arguments)) for argv in cases.values()] for _ in range(runs)]
    medians = [list(map(statistics.median, zip(*costs, strict=True))) for costs in zip(*rounds, strict=True)]
    for name, (cpu_s, memory_mib) in zip(cases, medians, strict=True):
        ratios = f"{cpu_s / medians[0][0]:.2f} and {memory_mib / medians[0][1]:.2f} times"
        yield f"{title}, {name}", f"{cpu_s:.2f} s of CPU, {memory_mib:.0f} MiB ({ratios})"


def _measure_command(argv: Sequence[str]) -> Cost:
    done = subprocess.run([sys.executable, "-c", LAUNCHER, *argv], capture_output=True, text=True, check=False)
    if done.returncode:
        raise RuntimeError(done.stderr)
    cpu_s, memory_mib = map(float, done.stdout.split())
    return cpu_s, memory_mib


def _measure_start(argv: Sequence[str]) -> Cost:
    with closing(Terminal(argv)) as terminal:
        terminal.until(b"unfinished", 60)
        process = psutil.Process(terminal.process.pid)
        return sum(process.cpu_times()[:2]), process.memory_info().rss / 2**20


if __name__ == "__main__":
    for case, cost in measure_growth([int(count) for count in sys.argv[1:]] or RECORD_COUNTS):
        print(f"{case:<40} {cost}", flush=True)
