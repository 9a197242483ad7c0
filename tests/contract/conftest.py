from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from console import lab as labs
from console.ports.config.clusterfile import ClusterFile
from console.ports.instances import PluginInstances
from console.ports.plugins import PluginLoader, find_bundled_dir
from plugins.memory import cluster_file
from tests.contract.table import table


@pytest.fixture(params=["memory", pytest.param("real", marks=pytest.mark.live)])
async def reach(request: pytest.FixtureRequest) -> AsyncIterator[PluginInstances]:
    """All ports of a cluster in memory and of the lab, which is healthy before each test."""
    if request.param == "memory":
        text, path = cluster_file("contract"), Path("memory.toml")
    else:
        lab = request.getfixturevalue("lab")
        labs.wait_until_healthy(lab.name, lab.state_dir)
        path = Path(lab.status.cluster_file)
        text = path.read_text()
    made = PluginInstances.from_file(ClusterFile.decode(text, path, PluginLoader((find_bundled_dir("plugins"),))))
    yield made
    await made.close()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--contract-table", action="store_true", help="print plugin x behaviour at the end")


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    if config.getoption("--contract-table", default=False):
        calls = [r for reports in terminalreporter.stats.values() for r in reports if getattr(r, "when", "") == "call"]
        told = [value for report in calls for name, value in report.user_properties if name == "contract"]
        for line in table(told):
            terminalreporter.write_line(line)
