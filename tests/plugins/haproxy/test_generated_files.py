"""A real HAProxy judges `maint` and `ready` on generated configurations.

`HAPROXY_SEEDS=0-80` runs 2,000 cases, and `WATCHKEEPER_HAPROXY` another program.
"""

import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from types import SimpleNamespace

import pytest

from console.base.values.text import sanitize
from console.change.actions.pools import maint, ready
from console.change.operations.pools.configuration_operations import WriteConfigLines
from console.change.operations.pools.persist_option import LASTING_CHECK_NAME
from console.change.values.action import Action
from console.cluster.layout import BalancerLine, Layout, NodeLine
from console.cluster.merging.observation_store import ObservationStore
from console.cluster.snapshot import Admin, Health
from console.cluster.views import HealthView
from console.lab import programs
from console.ports.plugins import Context
from plugins.haproxy import HAProxy
from tests.cluster.pictures import AT
from tests.live.haproxy import run_haproxy
from tests.live.sites.processes import short_folder
from tests.plugins.haproxy.generated_files import (
    CASE_COUNT,
    ENVIRONMENT,
    NUMBERS,
    GeneratedFiles,
    make_address,
    name_server,
)

pytestmark = pytest.mark.live

FIRST_SEED, END_SEED = map(int, os.environ.get("HAPROXY_SEEDS", "0-4").split("-"))
LAYOUT = Layout(
    cluster="shop",
    nodes=tuple(
        NodeLine(name=name_server(case, number), address=make_address(case, number), domain="", roles=("app",))
        for case in range(CASE_COUNT)
        for number in NUMBERS
    ),
    balancers=(BalancerLine(name="lb1", plugin="haproxy"),),
)


class Site:
    """HAProxy with its plugin. The cluster file names only the main file."""

    def __init__(self, files: GeneratedFiles, running: ExitStack) -> None:
        self.files = files
        self._running = running
        checker = (programs.find_haproxy(), "-c", "-f", "{config}")
        settings = HAProxy.Settings(
            socket=f"unix://{files.socket}", config=str(files.main), checker=checker, deadline_s=60.0
        )
        self._plugin = HAProxy(settings, Context(name="lb1"))

    def restart(self) -> None:
        self._running.close()
        files = self.files
        self._running.enter_context(run_haproxy(files.main, *files.arguments, wait_for=files.socket, env=ENVIRONMENT))

    async def read_states(self) -> dict[str, Admin]:
        return {entry.server: entry.admin for entry in (await self._plugin.look()).servers}

    async def change(self, action: Action, servers: list[str]) -> set[str]:
        """Send the operations of their plans, and return the servers whose plan has promised that it lasts."""
        store = ObservationStore(LAYOUT)
        store.put(sanitize(await self._plugin.look_at_configuration()), 0.0)
        for node in LAYOUT.nodes:
            store.put(HealthView(server=node.name, health=Health.UP), 0.0)
        snapshot = store.make_snapshot(0.0, AT)
        plans = [action.make_plan(snapshot, server, {}) for server in servers]
        assert [check for plan in plans for check in plan.checks if check.unread_cause] == []
        plugins = SimpleNamespace(require_capability=lambda *_: self._plugin, get_balancer=lambda _: self._plugin)
        edits = []
        for step in (step for plan in plans for step in plan.steps):
            if isinstance(step.op, WriteConfigLines):
                edits += step.op.edits
            else:
                await step.op.apply(plugins)
        await WriteConfigLines(tuple(edits)).apply(plugins)
        return {plan.target for plan in plans if all(check.name != LASTING_CHECK_NAME for check in plan.checks)}


@contextmanager
def open_site(seed: int, monkeypatch: pytest.MonkeyPatch, copies: Path) -> Iterator[Site]:
    monkeypatch.setenv("TMPDIR", str(copies))
    monkeypatch.setattr("plugins.haproxy.config_file.CHECK_TIMEOUT_S", 100.0)  # a busy machine is not the subject
    monkeypatch.setattr("plugins.haproxy.checker.DEFAULT_CHECKER", (programs.find_haproxy(), "-c", "-f", "{config}"))
    with short_folder() as folder, ExitStack() as running:
        site = Site(GeneratedFiles(seed, folder), running)
        site.restart()
        yield site


@pytest.mark.parametrize("seed", range(FIRST_SEED, END_SEED))
async def test_a_state_lasts_as_promised_and_the_files_return_to_the_byte(
    seed: int, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    servers = [name_server(case, NUMBERS[case % len(NUMBERS)]) for case in range(CASE_COUNT)]
    with open_site(seed, monkeypatch, tmp_path) as site:
        original = site.files.read_all()
        first = await site.read_states()
        for action, admin in ((maint.ACTION, Admin.MAINT), (ready.ACTION, Admin.READY)):
            promised = await site.change(action, servers)
            site.restart()
            states = await site.read_states()
            for case, server in enumerate(servers):
                text = "\n".join(site.files.cases[case])
                if server in promised:
                    assert states[server] is admin, text
                else:
                    assert not (site.files.is_plain(case) and first[server] is Admin.READY), text
            assert all(states[other] is first[other] for other in first.keys() - servers)
        assert site.files.read_all() == original
