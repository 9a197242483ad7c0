"""What a plan costs while it is open and nobody touches it, beside the dashboard of the same console.

`python -m tests.bench.open_plan` prints only this. The cluster is that of the plugin `memory`, so all the CPU time is
the console's own.
"""

import asyncio
import statistics
import sys
import time
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from tests.bench import own_core
from tests.bench.size import watch

DASHBOARD = "dashboard"
PLANS: tuple[tuple[str, str, dict[str, str]], ...] = (
    ("drain", "app2", {}),
    ("step-down", "db1", {}),
    ("add-secondary", "db4", {}),
    ("resize", "db2", {"memory": "8GiB"}),
)
ROUNDS = 3
SETTLE_S = 10.0
"""Opening and closing a screen is not measured."""
MEASURE_S = 40.0


def measure_open_plans() -> Iterator[tuple[str, str]]:
    """One row for the dashboard and for each plan, with the median of all rounds."""
    from plugins.memory import cluster_file

    samples = watch(cluster_file(), "tests.bench.open_plan")
    dashboard = statistics.median(samples[DASHBOARD])
    for name, percents in samples.items():
        median = statistics.median(percents)
        each = ", ".join(f"{percent:.2f}" for percent in percents)
        yield name, f"{median:.2f} % of a core ({each}), {median / dashboard:.2f} times the dashboard"


async def _measure_screens(app: Any) -> dict[str, list[float]]:
    """In turn, so that a noisy minute hits all of them."""
    samples = defaultdict(list)
    await asyncio.sleep(own_core.WARM_UP_S)
    for _ in range(ROUNDS):
        samples[DASHBOARD].append(await _measure_cpu_percent(app))
        for action, target, values in PLANS:
            app.navigator.open_plan(action, target, values)
            samples[action].append(await _measure_cpu_percent(app))
            assert app.screen.query_one("#go").display, f"{action} cannot be started"
            app.screen.action_back()
    return samples


async def _measure_cpu_percent(app: Any) -> float:
    """After one key: a console reads less often when it has had none for a while."""
    app.feed.record_user_activity()
    await asyncio.sleep(SETTLE_S)
    began_s = own_core.CLOCK.monotonic()
    used_s = time.process_time()
    await asyncio.sleep(MEASURE_S)
    return 100 * (time.process_time() - used_s) / (own_core.CLOCK.monotonic() - began_s)


if __name__ == "__main__":
    if sys.argv[1:]:
        own_core.run(_measure_screens, Path(sys.argv[1]), sys.argv[2:])
    else:
        for what, figure in measure_open_plans():
            print(f"{what:<16} {figure}")
