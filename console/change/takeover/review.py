"""Reads a shared run, and replaces everything executable in it by what this console plans itself."""

from collections.abc import Iterator
from pathlib import Path

from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.change.journal import RunState, events, find_run
from console.change.planning.plan_storage import encode_plan
from console.change.planning.planner import find_reversal
from console.change.runbook.cluster_state import capture_state, list_outside_changes
from console.change.runbook.progress import RunbookProgress, encode_reversal, list_runbook_runs
from console.change.sharing.content import (
    PlanInput,
    SharedRecord,
    SharedRunContent,
    decompress_json,
    to_journal_records,
)
from console.change.takeover.replanning import check_node_identities, rebuild_plan, require_balancers_configured
from console.change.takeover.runbooks import (
    check_parameters_match_stage,
    check_run_matches_stage,
    check_runbook_matches_local,
)
from console.change.values.action import ReverseAction
from console.change.values.plan import Plan, PlanError
from console.cluster.snapshot import Snapshot
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.team.summaries import ALTERED_DOCUMENT_MESSAGE, SharedRun


class ReplannedRun(Immutable):
    """One change of a shared run."""

    state: RunState
    plan: Plan | None = None
    plan_input: PlanInput | None = None
    planning_error: str = ""
    """Why there is no plan."""


class TakeoverReview:
    """A shared run that has passed the checks. Creating one raises PlanError, RunbookError or one of MALFORMED."""

    def __init__(
        self, work: SharedRun, content: SharedRunContent, plugins: PluginInstances, snapshot: Snapshot, config_dir: Path
    ) -> None:
        self.work = work
        self.progress: RunbookProgress | None = None
        self.runs: dict[str, ReplannedRun] = {}
        self._content = content
        self._plugins = plugins
        self._snapshot = snapshot
        self._records = to_journal_records(content.records, snapshot.cluster)
        self._reversals: dict[tuple[str, str], ReverseAction | None] = {}
        if work.is_runbook:
            self._review_runbook(config_dir)
        elif (state := find_run(self._records, work.id)) and not state.outcome.is_final:
            self.runs[work.id] = self._replan(state, "")
        self._check_records()

    @property
    def unfinished_runs(self) -> list[ReplannedRun]:
        return [run for run in self.runs.values() if not run.state.outcome.is_final]

    def list_records(self) -> Iterator[SharedRecord]:
        """The shared records, with the plans and reversals of this console."""
        for shared, record in zip(self._content.records, self._records, strict=True):
            event = record.event
            plan = self.runs[record.run_id or ""].plan if isinstance(event, events.WithPlan) else None
            reversal = (
                self._reversals.get((event.stage, event.target)) if isinstance(event, events.ChangeStarted) else None
            )
            stored_plan = encode_plan(plan) if plan else None
            detail = events.replace_operations(shared.kind, shared.detail, stored_plan, encode_reversal(reversal))
            yield replace(shared, detail=detail)

    def _review_runbook(self, config_dir: Path) -> None:
        self.progress = next((run for run in list_runbook_runs(self._records) if run.id == self.work.id), None)
        if self.progress is None or self.progress.is_finished:
            raise PlanError("this version of Watchkeeper cannot read its runbook or its progress")
        check_runbook_matches_local(self.progress, config_dir, self._snapshot)
        # This raises if the shared state is malformed.
        list(list_outside_changes(self.progress.last_cluster_state, capture_state(self._snapshot), ()))
        for change in (record.event for record in self._records if isinstance(record.event, events.ChangeStarted)):
            state = find_run(self._records, change.run_id)
            if state is None:  # it was refused
                continue
            check_run_matches_stage(self.progress, change.stage, state, self._reversals)
            run = self.runs.get(change.run_id) or self._replan(state, change.stage)
            self.runs[change.run_id] = run
            if run.plan_input:
                require_balancers_configured(self._plugins, run.plan_input.snapshot)
            reversal = find_reversal(run.plan, run.plan_input.snapshot) if run.plan and run.plan_input else None
            self._reversals.setdefault((change.stage, change.target), reversal)

    def _replan(self, state: RunState, stage_key: str) -> ReplannedRun:
        try:
            given = decompress_json(self._content.plan_inputs.get(state.run_id, b""), PlanInput)
        except ValueError:
            return ReplannedRun(
                state, planning_error="the state before it was not shared in a format that this version reads"
            )
        try:
            plan = rebuild_plan(self._plugins, self._snapshot.cluster, state.action, state.target, given)
            if not state.outcome.is_final:
                check_node_identities(plan, given.snapshot, self._snapshot)
                if self.progress:
                    check_parameters_match_stage(self.progress, stage_key, plan)
        except PlanError as error:
            return ReplannedRun(state, plan_input=given, planning_error=str(error))
        return ReplannedRun(state, plan, given)

    def _check_records(self) -> None:
        """Raise ValueError unless the records are those of the run in the summary, and of no other."""
        starts = [record.run_or_runbook_id for record in self._records if isinstance(record.event, events.Opening)]
        if sorted(starts) != sorted({self.work.id, *self.runs}):
            raise ValueError(ALTERED_DOCUMENT_MESSAGE)
        subject = (
            f"runbook {self.progress.runbook.name}"
            if self.progress
            else self.runs[self.work.id].state.action_and_target
        )
        if subject.strip() != self.work.main_change.action_and_target:
            raise ValueError(ALTERED_DOCUMENT_MESSAGE)
        # The journal copies each id once. Without its end, a change could be resumed with a plan that was not checked.
        if len({record.hash for record in self._records}) != len(self._records):
            raise ValueError(ALTERED_DOCUMENT_MESSAGE)
        for record in self._records:
            if isinstance(record.event, events.RunbookJournalEvent):
                belongs = self.work.is_runbook and record.run_id is None and record.event.runbook_id == self.work.id
            else:
                belongs = record.kind.startswith(events.SHARED_KIND_PREFIXES) and record.run_id in self.runs
            if not belongs:
                raise ValueError(ALTERED_DOCUMENT_MESSAGE)
