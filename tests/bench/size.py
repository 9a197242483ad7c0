"""What the console costs on clusters of different sizes."""

import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from tests.bench.synthetic import cluster_file
from tests.bench.terminal import Terminal

SIZES = ((3, 2, 3), (100, 2, 3), (1000, 10, 50), (5000, 10, 50))
"""Application servers, load balancers and members."""
SECONDS = 30


def rows(runs: int) -> Iterator[tuple[str, str]]:
    """One row for each size, with the median of so many runs, and how the cost grows from one to the next."""
    before: tuple[int, float] | None = None
    for size in SIZES:
        found = sorted((run(*size) for _ in range(runs)), key=lambda figures: figures["cpu_percent"])
        figures = found[len(found) // 2]
        growth = ""
        if before is not None:
            growth = f", {figures['cpu_percent'] / before[1]:.1f} times for {size[0] / before[0]:.0f} times the servers"
        before = size[0], figures["cpu_percent"]
        yield "{} servers, {} balancers, {} members".format(*size), said(figures) + growth


def said(figures: dict[str, Any]) -> str:
    """The figures of one run as text."""
    return (
        f"{figures['cpu_percent']:.1f} % of a core, a key {figures['key_ms']:.0f} ms "
        f"(p95 {figures['key_p95_ms']:.0f} ms), busy before a key {figures['busy_p95_ms']:.0f} ms (p95), "
        f"oldest row {figures['oldest_s']:.1f} s"
    )


def run(servers: int, balancers: int, members: int, profile: str = "-") -> dict[str, Any]:
    """Watch a synthetic cluster of this size, and return the `Figures`."""
    return dict(watch(cluster_file(servers, balancers, members), "tests.bench.own_core", str(SECONDS), profile))


def watch(cluster: str, module: str, *words: str) -> Any:
    """Watch a synthetic cluster in a terminal of 120x40 with a module that measures, and return its result."""
    with tempfile.TemporaryDirectory(prefix="wk") as folder:
        home = Path(folder)
        plugins = home / "watchkeeper" / "plugins"
        plugins.mkdir(parents=True)
        (plugins / "synthetic.py").symlink_to(Path(__file__).with_name("synthetic.py"))
        (home / "cluster.toml").write_text(cluster)
        console = ["--cluster", str(home / "cluster.toml"), "--state-dir", str(home / "state")]
        argv = [sys.executable, "-m", module, str(home / "figures"), *words, *console]
        return Terminal(argv, XDG_CONFIG_HOME=folder).wait_for_json(home / "figures")


if __name__ == "__main__":
    print(said(run(*map(int, sys.argv[1:4]), profile=sys.argv[4] if len(sys.argv) > 4 else "-")))
