"""Keeps the tests of readiness up to date. They are costly and appear in the sudo log, so they run rarely:

1. Each node is tested once after the start, after each reboot, and after a change of the cluster file.
2. One cheap command a minute shows whether its files have changed. Files that keep changing are looked at less often.
3. Without a change, a node is tested again after six hours; after half an hour if a test has failed or had no answer.
4. No look shows a change in a closed folder, such as that of certbot. Such a node is tested every ten minutes, and
   every 90 s while an operator is likely to wait for the result.
5. The servers are asked for their paths to the members every half hour, and sooner after a fault or a change.
6. Nothing is tested in the background while a change runs, clients fail, or this console lacks CPU time.
"""

import asyncio
import math
import time
from collections import defaultdict
from collections.abc import Callable, Collection
from dataclasses import dataclass
from datetime import UTC, datetime

from msgspec.structs import replace

from console.base.system.tasks import TaskOwner, run_together
from console.cluster.availability.visibility import is_console_impaired
from console.cluster.layout import Layout
from console.cluster.readiness.failures import list_used_nodes
from console.cluster.replication.database_access import find_newest_access, list_broken_paths
from console.cluster.snapshot import Health, Node, ServiceState, Snapshot
from console.cluster.snapshot.questions import AccessQuestion
from console.cluster.snapshot.readiness import RebootReport
from console.cluster.snapshot.services import is_shut_down
from console.ports.capabilities import supports
from console.ports.protocols import ReadsDatabaseAccess
from console.watch.inspection.reboot import NO_TEST, RebootInspection
from console.watch.polling.polling import Poller

START_DELAY_S = 3.0
"""The wait before the first test, so that the reads for the first screens come first."""
LOOK_INTERVAL_S = 60.0
BROKEN_PATH_INTERVAL_S = 300.0
HIDDEN_FILES_INTERVAL_S = 600.0
WATCHED_INTERVAL_S = 90.0
WATCH_PERIOD_S = 900.0
"""How long an operator counts as watching. A screen may stay open for days, and must not fill the sudo log."""
RETRY_INTERVAL_S = 1800.0
TEST_INTERVAL_S = 6 * 3600.0
MAX_AGE_FOR_REBOOT_S = 300.0
"""The oldest result that a reboot relies on. Files do not show every change, such as a new restart policy."""
MAX_PARALLEL_NODES = 16


@dataclass
class _LastTest:
    inspection: RebootInspection
    node: Node
    started_s: float
    next_look_s: float
    look_interval_s: float


class ReadinessTester:
    """Tests the readiness of the nodes when it is due, and keeps the latest report of each node."""

    def __init__(self, poller: Poller, get_layout: Callable[[], Layout], tasks: TaskOwner) -> None:
        self._poller = poller
        self._get_layout = get_layout
        self._tasks = tasks
        self._reports: dict[str, RebootReport] = {}
        self._last_tests: dict[str, _LastTest] = {}
        self._running: set[str] = set()
        self._slots = asyncio.Semaphore(MAX_PARALLEL_NODES)
        self._lock_by_machine: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)
        """A lock for each machine. Its roles take turns, so that the tests do not slow its services."""
        self._start_s: float | None = None
        self._access_asked_s = -math.inf
        self._nodes_up: list[str] = []
        self._watched_until_s = -math.inf

    @property
    def reports(self) -> tuple[RebootReport, ...]:
        return tuple(self._reports.values())

    def expire_results(self) -> None:
        """Make all tests due again.

        This follows a change of the cluster file, which may name other hosts and services.
        """
        self._last_tests.clear()
        self._access_asked_s = -math.inf

    def watch(self) -> None:
        """Note that an operator has begun to look at the results."""
        self._watched_until_s = time.monotonic() + WATCH_PERIOD_S

    async def test_all(self) -> None:
        """Test everything now; each result is available when it arrives."""
        nodes = list_used_nodes(self._poller.snapshot())
        await run_together(self._read_access(), *(self._test(node, LOOK_INTERVAL_S) for node in nodes))

    async def update(self, names: Collection[str]) -> None:
        """Test these nodes now, except those that have just passed with the files that they still have.

        A virtual machine that is shut down keeps its last result, because its files cannot change.
        """
        nodes = self._poller.snapshot().nodes

        async def update_node(node: Node) -> None:
            if node.name in self._reports and is_shut_down(nodes, node):
                return
            last = self._last_tests.get(node.name)
            is_valid = last and self._reports[node.name].is_settled and not self._is_due(node, last)
            is_recent = last and time.monotonic() - last.started_s < MAX_AGE_FOR_REBOOT_S
            can_look = last and is_valid and is_recent and not last.inspection.has_hidden_files
            if not (last and can_look and await last.inspection.have_files_changed() is False):
                await self._test(node, LOOK_INTERVAL_S)

        await run_together(*(update_node(node) for node in nodes if node.name in names))

    def observe(self, snapshot: Snapshot) -> None:
        """Start what is due by the rules of this module, without waiting for it."""
        now_s = time.monotonic()
        self._start_s = self._start_s or now_s + START_DELAY_S
        if now_s < self._start_s or snapshot.lease or snapshot.availability.is_failing or is_console_impaired(snapshot):
            return
        if self._is_access_due(snapshot):
            self._access_asked_s = now_s
            self._nodes_up = _list_nodes_up(snapshot)
            self._tasks.start("testing the paths to the members", self._read_access())
        for node in list_used_nodes(snapshot):
            last = self._last_tests.get(node.name)
            has_work = last is None or now_s >= last.next_look_s or self._is_due(node, last)
            if has_work and node.health is Health.UP and node.name not in self._running:
                self._running.add(node.name)
                self._tasks.start(f"testing the readiness of {node.name}", self._keep_current(node, last))

    def _is_due(self, node: Node, last: _LastTest) -> bool:
        age_s = time.monotonic() - last.started_s
        if node.boot_id != last.node.boot_id:
            return True
        if last.inspection.has_hidden_files:
            is_watched = time.monotonic() < self._watched_until_s
            return age_s >= (WATCHED_INTERVAL_S if is_watched else HIDDEN_FILES_INTERVAL_S)
        return age_s >= (TEST_INTERVAL_S if self._reports[node.name].is_settled else RETRY_INTERVAL_S)

    def _is_access_due(self, snapshot: Snapshot) -> bool:
        age_s = time.monotonic() - self._access_asked_s
        if age_s >= LOOK_INTERVAL_S and _list_nodes_up(snapshot) != self._nodes_up:
            return True
        if age_s >= BROKEN_PATH_INTERVAL_S and _has_broken_path(snapshot):
            return True
        return age_s >= RETRY_INTERVAL_S

    async def _keep_current(self, node: Node, last: _LastTest | None) -> None:
        try:
            if last is None or self._is_due(node, last):
                await self._test(node, LOOK_INTERVAL_S)
            elif await self._has_changed(node, last):
                await self._test(node, min(2 * last.look_interval_s, RETRY_INTERVAL_S))
                if "app" in node.roles:  # its connection string may be another one
                    self._access_asked_s = -math.inf
            else:
                last.look_interval_s = LOOK_INTERVAL_S
                last.next_look_s = time.monotonic() + LOOK_INTERVAL_S
        finally:
            self._running.discard(node.name)

    async def _has_changed(self, node: Node, last: _LastTest) -> bool:
        """Whether a node needs a new test: its files have changed, or a part of the last test got no answer.

        A start or a stop of its service counts only if the last result was incomplete.
        """
        results = self._reports[node.name].results.values()
        if any(result.is_unanswered for result in results):
            return True
        has_other_state = last.node.service_state not in (node.service_state, ServiceState.UNKNOWN)
        if has_other_state and any(result.fix or not result.is_passed for result in results):
            return True
        last.node = node
        async with self._slots:
            return bool(await last.inspection.have_files_changed())

    async def _test(self, node: Node, look_interval_s: float) -> None:
        async with self._lock_by_machine[node.machine_name], self._slots:
            plugins = self._poller.plugins
            lines = self._get_layout().nodes
            if all(line.name != node.name for line in lines):
                return
            if node.has_shell and node.age_s is not None and node.health is not Health.UP:
                problem = f"its host is not read: {node.reason}"
                report = RebootReport(node=node.name, tested_at=datetime.now(UTC), problem=problem)
                self._last_tests.pop(node.name, None)
            else:
                started_s = time.monotonic()
                inspection = RebootInspection(plugins, lines, self._poller.snapshot(), node)
                report = await inspection.run()
                if plugins is self._poller.plugins:
                    next_look_s = time.monotonic() + look_interval_s
                    self._last_tests[node.name] = _LastTest(inspection, node, started_s, next_look_s, look_interval_s)
        self._reports[node.name] = _keep_failures(self._reports.get(node.name), report)

    async def _read_access(self) -> None:
        if supports(self._poller.plugins.host_facts, ReadsDatabaseAccess):
            await self._poller.inspector.read(AccessQuestion())


def _keep_failures(before: RebootReport | None, report: RebootReport) -> RebootReport:
    """Return the new report, with the earlier failures whose test could not be repeated, and the time of those."""
    if before is None:
        return report
    unanswered = {name for name, result in report.results.items() if result.is_unanswered or result == NO_TEST}
    failures = {name: result for name, result in before.results.items() if result.is_passed is False}
    kept = {name: result for name, result in failures.items() if report.problem or name in unanswered}
    return replace(report, tested_at=before.tested_at, **kept) if kept else report


def _list_nodes_up(snapshot: Snapshot) -> list[str]:
    """Return the addresses of the members and servers that are up.

    When this list changes, the servers' last answers about their paths to the database may be outdated.
    """
    tiers = snapshot.replica_set.members, snapshot.app_servers
    return [part.address for tier in tiers for part in tier if part.health is Health.UP]


def _has_broken_path(snapshot: Snapshot) -> bool:
    return any(list_broken_paths(access, snapshot.replica_set) for access in find_newest_access(snapshot))
