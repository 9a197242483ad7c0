"""What the idle console costs, next to other terminal programs at the same time."""

import shutil
import statistics
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor

from console.ports.watch.attention import IDLE_AFTER_S
from tests.bench.terminal import Terminal

OTHERS = ("htop", "posting", "harlequin")
"""Measured as well if they are installed."""
STARTED_S, PERIOD_S = 15.0, 12.0
PERIODS = 3


def idle(bare: Sequence[str], console: Sequence[str]) -> Iterator[tuple[str, str]]:
    """One row for each program: its CPU time and output in the first minute, and after that."""
    programs = {"bare Textual app": bare, "console on the lab, traffic running": console}
    programs |= {name: (name,) for name in OTHERS if shutil.which(name)}
    with ThreadPoolExecutor(len(programs)) as at_once:
        yield from zip(programs, at_once.map(_measured, programs.values()), strict=True)


def _measured(argv: Sequence[str]) -> str:
    terminal = Terminal(argv)
    try:
        terminal.read(STARTED_S)
        first = _median(terminal)
        terminal.read(IDLE_AFTER_S)
        return f"{first}; after a minute {_median(terminal)}"
    finally:
        terminal.close()


def _median(terminal: Terminal) -> str:
    found = [terminal.idle(PERIOD_S) for _ in range(PERIODS)]
    cpu_percent, bytes_s = (statistics.median(values) for values in zip(*found, strict=True))
    return f"{cpu_percent:.1f} % of a core, {bytes_s:.0f} bytes/s"
