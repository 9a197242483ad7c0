"""Keeps the next steps of a monitor current. It takes no lease, and reads nothing while the cluster is healthy."""

import asyncio
from collections.abc import Mapping
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Protocol

from msgspec.structs import replace

from console.base.system.tasks import TaskOwner, report_failure, run_together
from console.base.values.outcome import Outcome
from console.base.values.reason import ReasonCode
from console.change.journal import JournalError
from console.change.journal.past_changes import read_newest_records
from console.change.journal.run_state import list_begun_runs
from console.change.planning.data_wait import assume_fresh
from console.change.planning.draft import ConsoleRecords
from console.change.planning.planner import make_plan
from console.change.review.required_confirmation import find_required_confirmation
from console.change.values.action import ParameterValue
from console.change.values.plan import Check, Plan
from console.cluster.repair.attempts import SETTLING_TIME, Attempt, Attempts, is_working_server
from console.cluster.repair.lost_primary import LostPrimaryTracker
from console.cluster.repair.order import add_repairs
from console.cluster.site_model.symptoms import has_exited, is_timing_out
from console.cluster.snapshot import Balancer, Health, Member, Snapshot
from console.cluster.snapshot.activity import Activity
from console.cluster.snapshot.questions import ExtraReads, MachineQuestion, Question, get_verification
from console.cluster.snapshot.repair import Repair
from console.cluster.verdict.next_step import list_faults
from console.cluster.verdict.verdict import Condition, assess_cluster
from console.config.clusterfile import ClusterFile
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.polling.polling import Poller
from console.watch.team.board import TeamBoard
lazy from console.change.repair.remedy import find_repairs
lazy from console.change.repair.search import RepairSearch

MAX_FAULTS = 5
SEARCH_INTERVAL = timedelta(seconds=2)
"""The time between two searches while the findings and answers stay the same.

Counters change with every snapshot, and can change a grade.
"""
MIN_INSPECTION_INTERVAL_S = 10.0
MAX_INSPECTION_INTERVAL_S = 300.0
INSPECTIONS_PER_AGE = 6
"""The age of the faults, divided by this, is the interval of inspections: nobody may be working on old faults."""
MAX_ATTEMPT_AGE = timedelta(minutes=30)
"""The age up to which runs count as attempts, if a new console has no recording of when the fault began."""
MIN_HEALTHY_TIME = timedelta(seconds=30)
"""How long the cluster must be without faults. A fault that returns sooner was not repaired."""
JOURNAL_RECORD_COUNT = 300
ONE_SHOT_TIMEOUT_S = 5.0


class AdvisedMonitor(Protocol):
    """What the advisor needs of a monitor."""

    file: ClusterFile
    plugins: PluginInstances
    poller: Poller
    team: TeamBoard

    @property
    def activity(self) -> Activity | None: ...
    async def read_recorded_snapshot(self, before: datetime) -> Snapshot | None: ...


class RepairAdvisor:
    """Finds the `repairs` for the snapshots that it observes."""

    def __init__(self, monitor: AdvisedMonitor, state_dir: Path, tasks: TaskOwner) -> None:
        self.repairs: tuple[Repair, ...] = ()
        self._monitor = monitor
        self._state_dir = state_dir
        self._tasks = tasks
        self._own_attempts: dict[str, Attempt] = {}
        """The attempts in this console's journal, by run."""
        self._opened_at = datetime.now(UTC)
        self._has_read_recording = False
        self._fault_at = self._opened_at
        self._healthy_at = self._fault_at - MAX_ATTEMPT_AGE
        self._changed_at = self._fault_at
        """When the present faults began, or a run last ended. Earlier answers of the hosts do not count."""
        self._searched_at = self._fault_at
        self._searched_for: object = None
        self._fault_keys: set[tuple[str, str]] = set()
        self._noticed_at: dict[str, datetime] = {}
        """When each subject first had a fault since the cluster was last healthy.

        A finding that comes and goes is new only once.
        """
        self._read_nodes: set[str] = set()
        self._exited_nodes: set[str] = set()
        self._unanswered_hosts: set[str] = set()
        self._unhealthy_at: dict[str, datetime] = {}
        """When each server or member was last seen unhealthy."""
        self._hung_servers: set[str] = set()
        self._lost_primary = LostPrimaryTracker()

    def note_run(
        self, run: str, plan: Plan, outcome: Outcome, *, has_service_exited: bool, stopped_after_step: int | None = None
    ) -> None:
        """Note that a run of this console has ended, as an attempt to repair."""
        self._changed_at = datetime.now(UTC)
        self._own_attempts[run] = Attempt(
            action=plan.action,
            target=plan.target,
            outcome=outcome,
            at=self._changed_at,
            has_service_exited=has_service_exited,
            stopped_after_step=stopped_after_step,
            has_left_server_working=is_working_server(self._monitor.poller.observe(), plan.target),
        )

    async def _read_earlier_attempts(self) -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(ONE_SHOT_TIMEOUT_S):
                await run_together(self._read_recording(), self._read_journal())

    async def _read_recording(self) -> None:
        """Count the same runs as the console that has seen the fault begin, so that both give the same step."""
        if self._has_read_recording:
            return
        recorded = await self._monitor.read_recorded_snapshot(self._opened_at)
        self._has_read_recording = True
        if recorded is None or recorded.at <= self._healthy_at:
            return
        self._monitor.poller.use_recorded_snapshot(recorded)
        if recorded.repairs:
            self._healthy_at = recorded.repairs[0].attempts_since or self._healthy_at
        elif assess_cluster(recorded).condition is Condition.HEALTHY:
            self._healthy_at = recorded.at

    async def _read_journal(self) -> None:
        """Add the runs in the journal to the attempts.

        Runs without the lease are known only to the journal. If it cannot be read, the shared runs must do.
        """
        with suppress(JournalError):
            records = await asyncio.to_thread(read_newest_records, None, self._state_dir, JOURNAL_RECORD_COUNT)
            for run in list_begun_runs(records):
                if run.cluster == self._monitor.file.table.name and not run.running:
                    attempt = Attempt(
                        action=run.action,
                        target=run.target,
                        outcome=run.outcome,
                        at=run.records[-1].at,
                        has_service_exited=run.has_service_exited,
                        stopped_after_step=run.stopped_after_step,
                    )
                    self._own_attempts.setdefault(run.run_id, attempt)

    def observe(self, snapshot: Snapshot) -> None:
        """Search again if that is due, and ask the hosts what the plans need, without waiting for them."""
        now = snapshot.at
        self._follow_faults({fault.key for fault in list_faults(snapshot)[:MAX_FAULTS]}, now)
        if not self._fault_keys:
            self.repairs = ()
            return
        self._unhealthy_at |= dict.fromkeys(_list_unhealthy_nodes(snapshot), now)
        self._hung_servers.update(server.name for server in snapshot.app_servers if is_timing_out(server))
        age_s = (now - self._changed_at).total_seconds()
        answers = tuple(i for i in snapshot.inspections if (i.age_s or 0.0) <= age_s + Question.max_age_s)
        states = snapshot.nodes, snapshot.lease, snapshot.availability.requests.state, self._monitor.activity
        inputs = self._changed_at, self._fault_keys, answers, states, snapshot.evidence
        if inputs != self._searched_for or abs(now - self._searched_at) >= SEARCH_INTERVAL:
            self._searched_for = inputs
            self._searched_at = now
            snapshot = replace(snapshot, inspections=answers)
            self._request_reads(self._search(snapshot), snapshot, age_s)

    async def wait_for_repairs(self, snapshot: Snapshot) -> Snapshot:
        """Return the snapshot with the steps that the hosts allow within a few seconds.

        It is for a command that then ends.
        """
        poller = self._monitor.poller
        await self._read_earlier_attempts()
        self._noticed_at = {}
        asked: set[Question] = set()
        with suppress(TimeoutError):
            async with asyncio.timeout(ONE_SHOT_TIMEOUT_S):
                while questions := _collect_questions(self._search(snapshot)) - asked:
                    asked |= questions
                    await poller.inspector.read_all(questions)
                    snapshot = replace(snapshot, inspections=poller.snapshot().inspections)
        return add_repairs(snapshot, self.repairs)

    def _follow_faults(self, keys: set[tuple[str, str]], now: datetime) -> None:
        if keys and not self._fault_keys:
            self._tasks.start("reading earlier attempts", self._read_earlier_attempts())
            self._read_nodes.clear()
        if keys and keys.isdisjoint(self._fault_keys):
            self._changed_at = now
        if keys:
            self._fault_at = now
        elif now - self._fault_at > MIN_HEALTHY_TIME:
            self._healthy_at = now
            self._hung_servers.clear()
            self._noticed_at = {}
        self._fault_keys = keys
        self._noticed_at = {subject: now for _, subject in keys} | self._noticed_at

    def _request_reads(self, searches: list[RepairSearch], snapshot: Snapshot, age_s: float) -> None:
        """Ask the hosts what the plans need, and read the service of each target once for these faults.

        Services are otherwise read rarely.

        It is read again when its port begins or ceases to refuse connections, or its host to answer the checks: its
        program or its host has changed.
        """
        poller = self._monitor.poller
        exited = _list_exited_nodes(snapshot)
        unanswered = _list_unanswered_hosts(snapshot)
        self._read_nodes -= (exited ^ self._exited_nodes) | (unanswered ^ self._unanswered_hosts)
        self._exited_nodes = exited
        self._unanswered_hosts = unanswered
        interval_s = min(MAX_INSPECTION_INTERVAL_S, max(MIN_INSPECTION_INTERVAL_S, age_s / INSPECTIONS_PER_AGE))
        for question in _collect_questions(searches):
            is_answered = snapshot.get_inspection(question).age_s is not None
            poller.inspector.request(question, interval_s if is_answered else 0.0)
        if nodes := {node for search in searches for node in search.targets} - self._read_nodes:
            self._read_nodes |= nodes
            self._tasks.start(
                "reading faulty nodes", poller.refresh(background=False, nodes=nodes, extras=ExtraReads.NONE)
            )

    def _search(self, snapshot: Snapshot) -> list[RepairSearch]:
        """Search for the steps, and set `repairs`.

        Old data refuses nothing, as a plan that is opened reads it again.
        """
        try:
            attempts = self._list_attempts(snapshot)
            answers = tuple(i if i.age_s is None else replace(i, age_s=0.0) for i in snapshot.inspections)
            fresh = replace(assume_fresh(snapshot), inspections=answers)
            searches = [RepairSearch(f, fresh, self._make_plan, attempts) for f in list_faults(snapshot)[:MAX_FAULTS]]
            repairs = find_repairs(searches, fresh, attempts)
            self.repairs = tuple(replace(repair, attempts_since=self._healthy_at) for repair in repairs)
        except Exception as error:  # noqa: BLE001 - the findings must be shown without planned steps too
            report_failure("planning the next step", error)
            self.repairs = ()
            return []
        return searches

    def _list_attempts(self, snapshot: Snapshot) -> Attempts:
        shared = {
            change.run: Attempt(
                action=change.action, target=change.target, outcome=Outcome(change.outcome), at=change.at
            )
            for run in self._monitor.team.list_runs()
            for change in run.all_changes
        }
        attempts = (shared | self._own_attempts).values()
        recent = [each for each in attempts if each.at > self._healthy_at and not each.is_withdrawn(snapshot)]
        recent = [each for each in recent if not each.precedes_fault(snapshot)]
        unhealthy = {name for name, at in self._unhealthy_at.items() if abs(snapshot.at - at) < SETTLING_TIME}
        recovered = unhealthy - _list_unhealthy_nodes(snapshot)
        awaited = {
            evidence.finding[1] for evidence in snapshot.evidence if evidence.awaited_nodes and evidence.is_empty
        }
        ages = ((subject, abs(snapshot.at - at)) for subject, at in self._noticed_at.items())
        new = {subject for subject, age in ages if age < (SETTLING_TIME if subject in awaited else SEARCH_INTERVAL)}
        running = self._monitor.activity or (snapshot.lease.activity if snapshot.lease else None)
        return Attempts(
            recent,
            self._describe_running_change(snapshot),
            recovered,
            new,
            running_target=running.target if running else "",
            hung_servers=self._hung_servers,
            awaited_member=self._lost_primary.find_awaited_member(snapshot, recovered),
        )

    def _describe_running_change(self, snapshot: Snapshot) -> str:
        if own := self._monitor.activity:
            return f"{own.action} {own.target}"
        return f"the change of {snapshot.lease.owner}" if snapshot.lease and not snapshot.lease.ours else ""

    def _make_plan(
        self, snapshot: Snapshot, action: str, target: str, parameters: Mapping[str, ParameterValue]
    ) -> Plan:
        """The plan that a session would show; a missing lease that refuses it is a failed check."""
        monitor = self._monitor
        records = ConsoleRecords(team=monitor.team, saved_layout=monitor.file.layout)
        plan = make_plan(monitor.plugins, snapshot, action, target, parameters, records)
        required = find_required_confirmation(plan, snapshot, uses_lease=monitor.team.has_lease_store, cooldown_s=0.0)
        if not required.refusal:
            return plan
        fix = "repair the replica set first"
        refusal = Check(name=plan.title, ok=False, actual=required.refusal, expected="possible", fix=fix)
        return replace(plan, checks=(*plan.checks, refusal))


def _list_unhealthy_nodes(snapshot: Snapshot) -> set[str]:
    servers = {server.name for server in snapshot.app_servers if server.health is not Health.UP}
    return servers | {member.name for member in snapshot.replica_set.members if not member.up}


def _list_exited_nodes(snapshot: Snapshot) -> set[str]:
    others: tuple[Balancer | Member, ...] = (*snapshot.balancers, *snapshot.replica_set.members)
    refusing = {node.name for node in others if node.reason.code is ReasonCode.CONNECTION_REFUSED}
    return refusing | {server.name for server in snapshot.app_servers if has_exited(server)}


def _list_unanswered_hosts(snapshot: Snapshot) -> set[str]:
    results = {test.request.member: get_verification(test) for test in snapshot.list_inspections(MachineQuestion)}
    return {node for node, result in results.items() if result and result.is_unanswered}


def _collect_questions(searches: list[RepairSearch]) -> set[Question]:
    return {question for search in searches for question in search.questions}
