"""Counts the requests that each main action sends to hosts, so that they cannot grow unnoticed.

The plugins for metrics, services, sizes and files are the real ones. That all reads of a host are one SSH command is
tested in tests/plugins/ssh/test_reads.py.
"""

from collections import Counter
from collections.abc import Sequence
from functools import cache
from pathlib import Path

import pytest

from console import api
from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.session import Session
from tests import memory
from tests.change.failing_plugins import Host, make_file_with_shell

pytestmark = pytest.mark.virtual_time


@pytest.mark.parametrize(
    ("action", "target", "max_count"),
    [("drain", "app2", 43), ("restart", "app3", 97), ("step-down", "db1", 44), ("add-secondary", "db4", 44)],
)
async def test_an_action_sends_few_requests(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, action: str, target: str, max_count: int
) -> None:
    requests = Counter()
    cluster = f"count-{action}"
    service = memory.MemoryService(memory.MemoryService.Settings(world=cluster), api.Context(name=target))

    class CountingHost(Host):
        async def run(self, argv: Sequence[str], **options: object) -> api.Completed:
            requests[" ".join(argv)[:40]] += 1
            if argv[0] == "systemctl" and argv[1] in ("start", "stop"):
                await service.turn(argv[1])
            return await super().run(argv)

    monkeypatch.setattr(memory.MemoryShells, "on", staticmethod(cache(lambda name: CountingHost("with the same key"))))
    monkeypatch.setattr("random.uniform", lambda low, high: (low + high) / 2)  # no jitter, so the count is exact
    async with Session.open(make_file_with_shell(cluster, ("service", "size")), tmp_path) as session:
        await session.refresh_for_plan(action, target)
        run = session.start(await session.wait_for_plan(action, target, {}), Confirmation("a test", target))
        assert await run.wait() is Outcome.DONE, run.events[-1].message
    assert 0 < requests.total() <= max_count, requests
    assert ("nproc --all" in requests) == (action == "restart"), "only a restart compares the size"
