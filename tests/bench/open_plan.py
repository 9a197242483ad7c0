"""What a plan costs on the lab while it is open and nobody touches it, beside the dashboard.

`python -m tests.bench.open_plan [ACTION…]` prints only this, in about a minute and a half. Each screen has a console of
its own, and all run at the same time, so that a noisy minute hits all of them. They need an otherwise quiet machine:
a console or a lab that gets too little CPU time misses answers, and its plan is then refused.
"""

import asyncio
import os
import sys
import tempfile
import time
from collections.abc import Collection, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

from console import lab
from console.base.system.waiting import wait_until
from tests.bench.own_core import run_console
from tests.bench.terminal import Terminal

NAME = "bench"
DASHBOARD = "dashboard"
PLANS: dict[str, tuple[str, dict[str, str]]] = {
    "drain": ("app2", {}),
    "step-down": ("", {}),
    "add-secondary": ("db4", {}),
    "resize": ("app2", {"workers": "7"}),
}
"""The target and the parameters of each action. Without a target, it is the Primary."""
START_TIMEOUT_S = 120.0
WARM_UP_S = 15.0
"""A new console reads everything more often."""
SETTLE_S = 10.0
"""Opening a screen is not measured."""
MEASURE_S = 40.0


def main(actions: Collection[str]) -> None:
    with tempfile.TemporaryDirectory(prefix="wk") as folder:
        status = lab.up(NAME, Path(folder), lambda words: print(words, file=sys.stderr), owned=True).to_json()
        try:
            for what, figure in measure_open_plans(str(status["cluster_file"]), actions):
                print(f"{what:<16} {figure}")
        finally:
            lab.down(NAME, Path(folder))


def measure_open_plans(cluster_file: str, actions: Collection[str] = tuple(PLANS)) -> Iterator[tuple[str, str]]:
    """One row for the dashboard and for each plan. The lab's hosts are this machine, so their commands count too."""
    screens = [DASHBOARD, *actions]
    with ThreadPoolExecutor(len(screens)) as at_once:
        results = dict(zip(screens, at_once.map(partial(_watch, cluster_file), screens), strict=True))
    for screen, (own, commands, obstacle) in results.items():
        ratio = (own + commands) / sum(results[DASHBOARD][:2])
        figure = f"{own:.2f} % of a core and {commands:.2f} % for commands, {ratio:.2f} times the dashboard"
        yield screen, f"{figure}; CANNOT BE STARTED: {obstacle}" if obstacle else figure


def _watch(cluster_file: str, screen: str) -> Any:
    """The result of `_measure_screen` in a new console."""
    with tempfile.TemporaryDirectory(prefix="wk") as folder:
        result = Path(folder, "figures")
        console = ["--cluster", cluster_file, "--state-dir", folder]
        terminal = Terminal([sys.executable, "-m", "tests.bench.open_plan", "--screen", screen, str(result), *console])
        return terminal.wait_for_json(result)


async def _measure_screen(screen: str, app: Any) -> tuple[float, float, str]:
    """The percent of a core that the console uses, that its commands use, and why the plan cannot be started."""
    assert await wait_until(lambda: app.feed.connected and app.feed.is_recording, START_TIMEOUT_S), "no first read"
    await asyncio.sleep(WARM_UP_S)
    app.feed.record_user_activity()  # a console reads less often when it has had no key for a while
    if screen != DASHBOARD:
        target, values = PLANS[screen]
        app.navigator.open_plan(screen, target or app.feed.snapshot.replica_set.primary.name, values)
    await asyncio.sleep(SETTLE_S)
    began_s = time.monotonic()
    before = _read_cpu_times_s()
    await asyncio.sleep(MEASURE_S)
    own, commands = (
        100 * (now - old) / (time.monotonic() - began_s) for now, old in zip(_read_cpu_times_s(), before, strict=True)
    )
    if screen == DASHBOARD or app.screen.query_one("#go").display:
        return own, commands, ""
    state = app.screen.query_one("#state").get_content(app.size.width).plain.strip()
    failed = (f"{check.name}: {check.actual}" for check in app.screen._shown.latest.blocking_checks)
    return own, commands, "; ".join((state, *failed))


def _read_cpu_times_s() -> tuple[float, float]:
    times = os.times()
    return time.process_time(), times.children_user + times.children_system


if __name__ == "__main__":
    if sys.argv[1:2] == ["--screen"]:
        run_console(partial(_measure_screen, sys.argv[2]), Path(sys.argv[3]), sys.argv[4:])
    else:
        main(sys.argv[1:] or PLANS)
