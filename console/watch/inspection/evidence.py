"""Asks the hosts while a fault lasts. Each node is asked in a task of its own, so a hanging one delays no other."""

import asyncio
import time
from collections.abc import Callable, Collection, Iterable, Sequence
from datetime import UTC, datetime, timedelta
from typing import Protocol

from msgspec.structs import replace

from console.base.system.tasks import TaskOwner, run_together
from console.base.values.address import ResolvedHosts, is_ip
from console.cluster.evidence.named_services import list_named_addresses
from console.cluster.evidence.quotes import Fault
from console.cluster.evidence.reports import NodeReport
from console.cluster.evidence.scope import choose_scope
from console.cluster.evidence.selection import note_failures, select_evidence
from console.cluster.snapshot import Finding, Snapshot
from console.cluster.snapshot.evidence import Evidence, HostFact
from console.cluster.snapshot.machines import list_neighbours
from console.ports.capabilities import supports
from console.ports.protocols import ListsOperations
from console.watch.inspection.dns import resolve_hosts
from console.watch.inspection.kept_clues import KeptClues
from console.watch.inspection.node_logs import read_node_logs
from console.watch.inspection.running import read_operations
from console.watch.instances.plugin_instances import PluginInstances

PERIOD_S = 24 * 3600.0
"""How far back the hosts are asked.

A process may have ended hours before anyone opens a console. The readers limit the size.
"""
FIRST_READ_DELAY = timedelta(seconds=1)
"""How long a finding must last before hosts are asked. A shorter one, as in a step-down, costs no read."""
MIN_READ_INTERVAL = timedelta(seconds=4)
MAX_READ_INTERVAL = timedelta(seconds=60)
READS_PER_AGE = 6
"""The age of a fault, divided by this, is the interval between reads: after a minute it is 10 s."""
MAX_BUSY_SHARE = 0.5
"""The largest share of the time that a host which answers slowly works for these reads."""
MAX_FAULT_PAUSE = timedelta(seconds=10)
"""The time within which a finding that follows another on the same nodes is the same fault under a better name."""
MAX_RETURN_PAUSE = timedelta(minutes=10)
"""How long the beginning of a fault is kept, in case its finding returns."""


class EvidenceSource(Protocol):
    """What the gatherer needs of a monitor."""

    plugins: PluginInstances

    @property
    def secrets(self) -> Collection[str]: ...
    def list_recent_runs(self) -> Iterable[HostFact]: ...


class EvidenceGatherer:
    """Keeps `evidence` current for the causes that `update` is given, and calls `on_answer` when it has changed."""

    def __init__(self, source: EvidenceSource, tasks: TaskOwner, on_answer: Callable[[], object]) -> None:
        self.evidence: tuple[Evidence, ...] = ()
        self._source = source
        self._tasks = tasks
        self._on_answer = on_answer
        self._plugins = source.plugins
        self._faults: dict[tuple[str, str], Fault] = {}
        self._past_faults: dict[tuple[str, str], Fault] = {}
        self._reports: dict[str, NodeReport] = {}
        self._reads: dict[str, asyncio.Task[None]] = {}
        self._asked_at: dict[str, datetime] = {}
        self._lookup: asyncio.Task[None] | None = None
        self._resolved: ResolvedHosts = {}
        self._clues: dict[str, KeptClues] = {}
        self._durations: dict[str, timedelta] = {}
        self._quiet_nodes: set[str] = set()
        """Their logs had no new error, and miss a turn unless the findings change. A read starts many processes."""
        self._finding_keys: set[tuple[str, str]] = set()
        self._selected_for: object = None
        """The causes and scopes of `evidence`; None if a node has answered since."""

    def update(self, causes: Sequence[Finding], snapshot: Snapshot, *, is_time_known: bool) -> None:
        """Start the reads that are due, and use the answers so far; this does not wait."""
        now = snapshot.at
        known = self._past_faults | self._faults
        self._past_faults = {key: fault for key, fault in known.items() if now - fault.now <= MAX_RETURN_PAUSE}
        self._faults = {key: fault for key, fault in known.items() if now - fault.now <= MAX_FAULT_PAUSE}
        faults = {
            cause: note_failures(self._follow_fault(cause, snapshot, is_time_known), snapshot) for cause in causes
        }
        if (keys := {finding.key for finding in snapshot.findings}) != self._finding_keys:
            self._finding_keys = keys
            self._quiet_nodes.clear()
        self._faults |= {cause.key: fault for cause, fault in faults.items()}
        self._forget_other_nodes()
        faults = {cause: fault for cause, fault in faults.items() if _is_worth_reading(fault)}
        for fault in faults.values():
            self._start_due_reads(fault, snapshot)
        wanted = [(cause.key, fault.scope) for cause, fault in faults.items()]
        if wanted != self._selected_for:
            self._selected_for = wanted
            runs = list(self._source.list_recent_runs())
            self.evidence = tuple(
                select_evidence(cause, fault, snapshot, self._reports, runs, self._resolved)
                for cause, fault in faults.items()
            )
            self._follow_named_addresses(faults.values(), snapshot)

    async def wait_for_answers(self, timeout_s: float) -> bool:
        """Wait for the outstanding answers, and return whether there were any."""
        if pending := [task for task in (*self._reads.values(), self._lookup) if task and not task.done()]:
            await asyncio.wait(pending, timeout=timeout_s)
        return bool(pending)

    def _follow_named_addresses(self, faults: Iterable[Fault], snapshot: Snapshot) -> None:
        """Ask the node that an error names. Only names from the cluster file are resolved, never one from a log."""
        for fault in faults:
            self._start_due_reads(fault, snapshot)
        if not any(is_ip(host) for evidence in self.evidence for host, _ in list_named_addresses(evidence, snapshot)):
            self._lookup = None
        elif self._lookup is None:
            self._lookup = self._tasks.start("resolving the nodes' names", self._resolve_nodes(snapshot))

    async def _resolve_nodes(self, snapshot: Snapshot) -> None:
        view = await resolve_hosts({node.address for node in snapshot.nodes if not is_ip(node.address)})
        self._resolved = {name: frozenset(ips) for name, ips in view.addresses}
        self._note_answer()

    def _follow_fault(self, cause: Finding, snapshot: Snapshot, is_time_known: bool) -> Fault:
        scope = choose_scope(cause, snapshot)
        current = {finding.key: finding for finding in snapshot.findings}
        predecessors = (
            fault
            for key, fault in self._faults.items()
            if (key not in current or current[key].cause == cause.key) and _is_continued(fault, scope.affected)
        )
        same = (self._past_faults if cause.return_count else self._faults).get(cause.key)
        known = same or min(predecessors, key=lambda fault: fault.noticed_at, default=None)
        if known and known.is_time_known and cause.return_count > known.return_count:
            first_noticed_at = known.first_noticed_at or known.noticed_at
            known = replace(known, first_noticed_at=first_noticed_at, noticed_at=snapshot.at)
        if known:
            return replace(known, scope=scope, return_count=cause.return_count, now=snapshot.at)
        return Fault(scope=scope, noticed_at=snapshot.at, is_time_known=is_time_known, now=snapshot.at)

    def _list_nodes(self, fault: Fault) -> list[str]:
        """Return the nodes to ask about a fault: those of its scope, and those whose address an error names."""
        services = filter(None, (evidence.named_service for evidence in self.evidence))
        return [*fault.scope.nodes, *(node for service in services for node in service.nodes)]

    def _forget_other_nodes(self) -> None:
        """Forget the reports of the nodes that no fault needs.

        After a change of the cluster file, a name may mean another host, so all are asked again.
        """
        is_same_file = self._plugins is self._source.plugins
        self._plugins = self._source.plugins
        needed = {node for fault in self._faults.values() for node in self._list_nodes(fault) if is_same_file}
        for node in self._reports.keys() - needed:
            self._reads.pop(node).cancel()
            del self._reports[node], self._asked_at[node], self._clues[node]
            self._durations.pop(node, None)
            self._quiet_nodes.discard(node)

    def _start_due_reads(self, fault: Fault, snapshot: Snapshot) -> None:
        interval = min(MAX_READ_INTERVAL, max(MIN_READ_INTERVAL, (fault.now - fault.noticed_at) / READS_PER_AGE))
        for node in self._list_nodes(fault):
            period = max(interval, self._durations.get(node, timedelta()) / MAX_BUSY_SHARE)
            if node not in self._reads or (self._reads[node].done() and fault.now - self._asked_at[node] >= period):
                self._clues.setdefault(node, KeptClues(self._plugins, node, PERIOD_S))
                report = self._reports.setdefault(node, NodeReport())
                self._asked_at[node] = fault.now
                self._reads[node] = self._tasks.start(f"asking {node} for evidence", self._ask(node, report, snapshot))

    async def _ask(self, node: str, report: NodeReport, snapshot: Snapshot) -> None:
        began_s = time.monotonic()
        clues = self._clues[node]
        plugins = self._plugins
        secrets = self._source.secrets

        async def ask_for_logs() -> None:
            if node in self._quiet_nodes:
                self._quiet_nodes.remove(node)
                return
            is_first_read = report.logs_read_at is None
            logs = await read_node_logs(
                plugins,
                node,
                period_s=PERIOD_S,
                problems_only=True,
                positions=dict(report.positions),
                secrets=secrets,
                neighbours=list_neighbours(snapshot.nodes, node),
            )
            report.add_logs(logs, snapshot.at)
            if not (is_first_read or any(log.entries or log.problem for log in logs)):
                self._quiet_nodes.add(node)
            self._note_answer()

        async def ask_for_clues() -> None:
            report.add_clues(await clues.read(snapshot, secrets), datetime.now(UTC))
            self._note_answer()

        async def ask_for_operations() -> None:
            member = snapshot.find_member(node)
            if member and member.up and not member.arbiter and supports(plugins.replica_set, ListsOperations):
                for result in await read_operations(plugins, snapshot, member.name):
                    report.add_operations(result, datetime.now(UTC))
                self._note_answer()

        await run_together(ask_for_logs(), ask_for_clues(), ask_for_operations())
        self._durations[node] = timedelta(seconds=time.monotonic() - began_s)

    def _note_answer(self) -> None:
        self._selected_for = None
        self._on_answer()


def _is_worth_reading(fault: Fault) -> bool:
    return not fault.is_time_known or fault.now - (fault.first_noticed_at or fault.noticed_at) >= FIRST_READ_DELAY


def _is_continued(fault: Fault, affected: Collection[str]) -> bool:
    """Whether a finding on these nodes continues a known fault.

    A young fault may spread. An old one, such as a server that is down since yesterday, does not date a new one.
    """
    if fault.now - fault.noticed_at > MAX_READ_INTERVAL:
        return set(affected) <= set(fault.scope.affected)
    return not set(affected).isdisjoint((*fault.scope.affected, *fault.scope.below))
