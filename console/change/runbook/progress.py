"""Progress of a runbook run, read from the journal."""

import os
from collections.abc import Iterable, Mapping
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from typing import Any

import msgspec

from console.base.system.process import is_writer_alive
from console.base.values.outcome import Outcome
from console.base.values.text import pluralize
from console.base.values.times import format_time
from console.change.actions.nodes import run_command
from console.change.journal import Journal, Record, events
from console.change.journal.run_state import list_past_changes
from console.change.journal.stage_numbers import get_rolled_back_key
from console.change.runbook.conditions import RESTARTED_CONDITION
from console.change.runbook.error import RunbookError
from console.change.runbook.format import Runbook
from console.change.runbook.machine_log import MachineLog
from console.change.runbook.stage_keys import find_stage_position, get_stage_title
from console.change.runbook.stored_defaults import find_changed_defaults, restore_defaults
from console.change.runbook.tables import WORK_KINDS
from console.change.runbook.typed_commands import quote_stored_commands
from console.change.values.action import ParameterValue, ReverseAction
from console.change.values.former_defaults import SHELL_TEXT_VERSION
from console.change.values.plan import PlanError
from console.ports.protocols import MALFORMED

COMPLETED_OUTCOMES = ("done", "skipped", "left out")


class RunbookProgress(msgspec.Struct, kw_only=True):
    """What a run of a runbook has done, and needs to continue."""

    id: str
    runbook: Runbook
    parameter_values: dict[str, ParameterValue]
    cluster: str
    operator: str
    reason: str
    started_at: datetime
    first_record_number: int = 0
    """Number of its first record."""
    has_other_defaults: bool = False
    """Whether the run has stored defaults for its actions that differ from this version's."""
    targets: dict[str, tuple[str, ...]] = msgspec.field(default_factory=dict)
    """Targets of each `each` that was reached, by its key."""
    nodes_by_machine: dict[str, tuple[str, ...]] = msgspec.field(default_factory=dict)
    """The nodes of each target that is a machine."""
    stage_outcomes: dict[str, str] = msgspec.field(default_factory=dict)
    """Outcome of each stage by its key: done, skipped or left out."""
    warned_stages: set[str] = msgspec.field(default_factory=set)
    """The keys of the completed stages whose condition could not be tested."""
    action_run_ids: dict[tuple[str, str], str] = msgspec.field(default_factory=dict)
    """The newest run, by stage key and target."""
    reversals: dict[tuple[str, str], ReverseAction | None] = msgspec.field(default_factory=dict)
    """The action that restores the state before the stage, by stage key and target; None: impossible."""
    last_cluster_state: Mapping[str, Any] = msgspec.field(default_factory=dict)
    """State of the cluster at the last comparison."""
    first_cluster_state: Mapping[str, Any] = msgspec.field(default_factory=dict)
    """State of the cluster before the first stage."""
    changed_nodes: set[str] = msgspec.field(default_factory=set)
    """The nodes that this run has changed since the last comparison."""
    current_stage: str = ""
    """Key of the newest stage that was reached."""
    boot_ids: dict[str, str] = msgspec.field(default_factory=dict)
    """The boot ID of each target's host at its first stage, or at its newest patch command; empty if unknown."""
    versions: dict[str, str] = msgspec.field(default_factory=dict)
    """What each member of a target ran when that target was first reached."""
    process_ids: dict[str, dict[str, int]] = msgspec.field(default_factory=dict)
    """The main processes of a stage's machine when it was first reached, by the key of the stage."""
    tests_failing_before: set[str] = msgspec.field(default_factory=set)
    """The keys of the URL tests that have failed before their target was changed."""
    targets_with_known_start: set[str] = msgspec.field(default_factory=set)
    """The targets whose hosts have shown the start of the application before they were changed."""
    worked_at_by_target: dict[str, datetime] = msgspec.field(default_factory=dict)
    """When the last command, copy or manual task for each target has ended, apart from a restart by hand."""
    manual_copies: set[str] = msgspec.field(default_factory=set)
    """The keys of the copies that were left to the operator, who has made them."""
    reached_stages: list[str] = msgspec.field(default_factory=list)
    """The keys of the stages that were reached, in the order in which they first were."""
    old_fingerprints: dict[str, str] = msgspec.field(default_factory=dict)
    """The fingerprint of the certificate that each target has served before a renewal; empty if it is unknown."""
    certificate_paths: dict[str, tuple[str, ...]] = msgspec.field(default_factory=dict)
    """The files that a renewal replaces on each target; none: unknown."""
    changed_at_by_target: dict[str, datetime] = msgspec.field(default_factory=dict)
    """When the last change of each target began."""
    client_notes: list[str] = msgspec.field(default_factory=list)
    """The drained servers that still had clients at the end. This is not stored."""
    result_reasons: list[str] = msgspec.field(default_factory=list)
    result_notes: list[str] = msgspec.field(default_factory=list)
    """The `notes` of the `RunbookResult`, as `result_reasons` has its `reasons`. Only the last message stores them."""
    missed_members: set[str] = msgspec.field(default_factory=set)
    """The members that a selector has left out, because they were not available."""
    failed_servers: dict[str, str] = msgspec.field(default_factory=dict)
    """The servers that have failed their trial, each with the key of the stage that had returned it."""
    state_by_machine: Mapping[str, str] = msgspec.field(default_factory=dict)
    """What was true of each machine when a rollback has last ended or stopped."""
    machines: MachineLog = msgspec.field(default_factory=MachineLog)
    drill_summaries: list[str] = msgspec.field(default_factory=list)
    """The results of the stages with `measure`."""
    outcome: str = ""
    """The `result` in the word that runbooks store and show; empty while it has not ended."""
    is_rolling_back: bool = False
    """Whether the run is being rolled back."""
    was_taken_over: bool = False
    """Whether the run was taken over, so that its values have come through the database."""
    former_operators: set[str] = msgspec.field(default_factory=set)
    """The operators from whom it was taken over."""
    owner_process: Mapping[str, Any] = msgspec.field(default_factory=dict)
    """The process that started or resumed it."""

    @property
    def result(self) -> Outcome:
        return events.read_runbook_outcome(self.outcome)

    @property
    def is_finished(self) -> bool:
        """Whether it has ended and cannot be resumed."""
        return self.result.is_final

    def is_stage_completed(self, key: str) -> bool:
        """Whether the stage is completed, skipped or left out."""
        return self.stage_outcomes.get(key) in COMPLETED_OUTCOMES

    @property
    def skipped_work(self) -> list[str]:
        """The titles of the changes and manual tasks that the operator has skipped."""
        skipped = (key for key, outcome in self.stage_outcomes.items() if outcome == "skipped")
        positions = {key: find_stage_position(self.runbook, key) for key in skipped}
        keys = (key for key, position in positions.items() if position and position.stage.kind in WORK_KINDS)
        return [get_stage_title(self.runbook, key) for key in keys]

    def apply(self, event: events.RunbookJournalEvent, at: datetime) -> None:
        """Update the progress from one event, when it is written or read."""
        self.machines.apply(event, at)
        match event:
            case events.StageMeasured():
                self.drill_summaries.append(event.message or "")
            case events.ServerFailed():
                self.failed_servers[event.target] = event.stage
            case events.StageEvent():
                self._apply_stage_event(event, at)
            case events.RollbackStarted():
                self.is_rolling_back = True
            case events.RunbookResumed():
                self.outcome = ""
            case events.RunbookEnd():
                self.outcome = event.outcome
                self.was_taken_over |= isinstance(event, events.RunbookTakenOver)
                if event.former_owner:
                    self.former_operators.add(event.former_owner)
        self.changed_nodes.update(event.changed_nodes or ())
        if isinstance(event, events.RunbookFinished):
            self.state_by_machine = event.state_by_machine or {}
        if event.is_compared:
            self.first_cluster_state = self.first_cluster_state or event.cluster_state or {}
            self.last_cluster_state = event.cluster_state or {}
            self.changed_nodes = set()

    def _apply_stage_event(self, event: events.StageEvent, at: datetime) -> None:
        match event:
            case events.TargetsChosen():
                self.targets[event.stage] = event.targets
                self.nodes_by_machine |= event.nodes or {}
                self.missed_members.update(event.missed_members or ())
                self.old_fingerprints = (event.fingerprints or {}) | self.old_fingerprints
                self.certificate_paths |= event.certificate_paths or {}
            case events.StageReached():
                self._apply_reached(event)
            case events.PackagesListed() if event.boot_id:  # an earlier reboot has not loaded this patch
                self._note_boot(event.stage, event.boot_id)
            case events.ChangeStarted():
                self._apply_change(event, at)
            case events.StageRepeated():
                self.action_run_ids.pop((event.stage, event.target), None)
                for key in event.stages:
                    self.stage_outcomes.pop(key, None)
            case events.StageEnded():
                self.stage_outcomes |= dict.fromkeys((event.stage, *(event.further_stages or ())), event.outcome)
                self._note_work(event, at)
                self.warned_stages.discard(event.stage)
                if event.has_warning:
                    self.warned_stages.add(event.stage)

    def _apply_reached(self, event: events.StageReached) -> None:
        self.current_stage = event.stage
        if event.stage not in self.reached_stages:
            self.reached_stages.append(event.stage)
        self.stage_outcomes.pop(event.stage, None)
        self.process_ids.setdefault(event.stage, event.process_ids or {})
        self.tests_failing_before.update(event.failing_tests or ())
        self.versions = (event.versions or {}) | self.versions
        if event.is_start_known:
            self.targets_with_known_start.add(_get_target(event.stage))
        if event.boot_id is not None:
            self._note_boot(event.stage, event.boot_id)

    def _note_boot(self, key: str, boot_id: str) -> None:
        target = _get_target(key)
        self.boot_ids |= dict.fromkeys((target, *self.nodes_by_machine.get(target, ())), boot_id)

    def _note_work(self, event: events.StageEnded, at: datetime) -> None:
        if event.is_manual_copy:
            self.manual_copies.add(event.stage)
        position = find_stage_position(self.runbook, event.stage)
        if position is None or position.parent_stage is None or event.outcome == "left out":
            return
        stage = position.stage
        if (
            (stage.command or stage.copy or stage.manual)
            and not stage.read_only
            and stage.unless != RESTARTED_CONDITION
        ):
            self.worked_at_by_target[_get_target(event.stage)] = at

    def _apply_change(self, event: events.ChangeStarted, at: datetime) -> None:
        self.action_run_ids.pop((event.stage, event.target), None)  # keeps the order in which they ran
        self.action_run_ids[event.stage, event.target] = event.run_id
        self.reversals.setdefault((event.stage, event.target), _decode_reversal(event.reversal))
        self.changed_at_by_target[event.target] = at
        if get_rolled_back_key(event.stage) == event.stage:  # a later stage decides what becomes of it
            self.failed_servers.pop(event.target, None)

    @property
    def is_resumable(self) -> bool:
        """Whether it was interrupted or stopped, and no console runs it now."""
        return not self.is_finished and (bool(self.outcome) or not is_writer_alive(self.owner_process))

    @property
    def is_running_elsewhere(self) -> bool:
        """Whether it is running in another console."""
        return (
            not self.outcome
            and is_writer_alive(self.owner_process)
            and self.owner_process.get("process.pid") != os.getpid()
        )

    @property
    def summary(self) -> str:
        done = sum(self.is_stage_completed(key) for key in self.stage_outcomes)
        state = f"{'rollback ' if self.is_rolling_back else ''}unfinished, {pluralize(done, 'stage')} completed"
        state = events.label_value(self.outcome) or state
        started = format_time(self.started_at, "minutes")
        return f"{self.id}: {self.runbook.name} on {self.cluster} by {self.operator}, {started}: {state}"


def _get_target(key: str) -> str:
    """Return `app1` for `3/app1/2`."""
    return key.partition("/")[2].rpartition("/")[0]


def list_runbook_runs(records: Iterable[Record]) -> list[RunbookProgress]:
    """All runbook runs in the journal, oldest first, without unreadable ones."""
    runs: dict[str, RunbookProgress] = {}
    for record in records:
        event = record.event
        if not isinstance(event, events.RunbookJournalEvent) or record.corruption_reason:
            continue
        if event.is_damaged:
            runs.pop(event.runbook_id, None)
        elif isinstance(event, events.RunbookBegan):
            with suppress(RunbookError, *MALFORMED):  # from another version: cannot be resumed
                runs[event.runbook_id] = _make_progress(event, record)
        elif run := runs.get(event.runbook_id):
            run.apply(event, record.at)
            if isinstance(event, events.RunbookResumed):
                run.owner_process = record.body
    return list(runs.values())


def get_runbook_run(records: Iterable[Record], id: str) -> RunbookProgress:
    """The run with this id. Raises PlanError with the ids of unfinished runs."""
    runs = {run.id: run for run in list_runbook_runs(records)}
    if id not in runs:
        unfinished = ", ".join(run.id for run in runs.values() if not run.is_finished) or "none"
        raise PlanError(f"no runbook run '{id}' in this journal; unfinished runs: {unfinished}")
    return runs[id]


def read_progress(journal: Journal, id: str) -> RunbookProgress:
    """Find a run; the whole journal is read only if it is not among the open ones. Raises PlanError or JournalError."""
    records = journal.read_unfinished_run_records()
    unfinished = (run for run in list_runbook_runs(records) if run.id == id)
    return next(unfinished, None) or get_runbook_run([*records, *journal.search_run(id)], id)


def read_change_records(journal: Journal, run: RunbookProgress) -> list[Record]:
    """The records of the changes of a run, also of older ones that it has resumed. Raises JournalError."""
    ids = set(run.action_run_ids.values())
    records = [record for record in journal.read_records(run.first_record_number) if record.run_id in ids]
    older_ids = ids - {record.run_id for record in records if isinstance(record.event, events.PlanConfirmed)}
    older = [record for id in older_ids for record in journal.read_run(id) if record.seq <= run.first_record_number]
    return older + records


def has_changed_something(journal: Journal, run: RunbookProgress) -> bool:
    """Whether a manual task was done, or a change was sent and not rolled back at once. Raises JournalError."""
    done = (find_stage_position(run.runbook, key) for key, outcome in run.stage_outcomes.items() if outcome == "done")
    if any(position and position.stage.kind in ("command", "copy", "reboot", "manual") for position in done):
        return True
    changes = list_past_changes(read_change_records(journal, run))
    if any(change.action == run_command.NAME and change.verified_step_count for change in changes):
        return True  # a failed command is not rolled back
    return any(change.has_sent_changes and change.outcome is not Outcome.FAILED for change in changes)


def decode_runbook(start: events.RunbookBegan) -> Runbook:
    """The runbook of a run. Raises RunbookError if this version cannot read it."""
    file = Path(start.folder or "", start.file or f"{start.name}.toml")  # TOML or Markdown, by its suffix
    runbook = Runbook.decode(start.name, start.text, file)
    restore_defaults(runbook, start)
    return runbook.choose_stage_kinds(start.values)


def _make_progress(start: events.RunbookBegan, record: Record) -> RunbookProgress:
    runbook = decode_runbook(start)
    has_shell_texts = (start.defaults_version or 0) >= SHELL_TEXT_VERSION
    names = [parameter.name for parameter in runbook.table.parameters if parameter.type == "command"]
    return RunbookProgress(
        id=start.runbook_id,
        runbook=runbook,
        parameter_values=dict(start.values) if has_shell_texts else quote_stored_commands(start.values, names),
        cluster=record.cluster,
        operator=record.user,
        reason=record.reason or "",
        started_at=record.at,
        first_record_number=record.seq,
        owner_process=record.body,
        has_other_defaults=bool(find_changed_defaults(runbook, start)),
    )


def encode_reversal(reversal: ReverseAction | None) -> events.StoredReversal | None:
    return events.StoredReversal(reversal.action, reversal.target, dict(reversal.parameters)) if reversal else None


def _decode_reversal(stored: events.StoredReversal | None) -> ReverseAction | None:
    if stored is None:
        return None
    return ReverseAction(action=stored.action, target=stored.target, parameters=tuple(stored.parameters.items()))
