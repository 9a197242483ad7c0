"""The state of a run, built from its records. Everything that lists, shares, resumes or reports runs reads it.

A run is unfinished after `kill -9` or a power failure, with an unknown result, or if it was stopped between two steps.
"""

from collections.abc import Iterable, Sequence
from datetime import UTC, datetime
from itertools import islice

from console.base.system.process import is_writer_alive
from console.base.values.duration import format_rounded_duration
from console.base.values.immutable import Immutable
from console.base.values.outcome import Outcome
from console.change.journal import events
from console.change.journal.body import is_truncated
from console.change.journal.record import Record
from console.cluster.findings.unfinished_runs import UnfinishedChange
from console.cluster.snapshot.activity import Activity, Effect
from console.watch.team.summaries import makes_up_for, name_change

END_WORDS = {
    Outcome.RUNNING: "",
    Outcome.INTERRUPTED: "",
    Outcome.ROLLED_BACK: "done",
    Outcome.CLOSED: "abandoned",
    Outcome.TAKEN_OVER: "abandoned",
}
"""The outcomes for which the summary of a run and `journal unfinished --json` have other words."""


class RunState(Immutable, kw_only=True):
    """One run of an action or a runbook, whatever its outcome; or one record outside a run."""

    run_id: str
    cluster: str = ""
    at: datetime
    """The time of its start."""
    ended_at: datetime | None = None
    operator: str
    user: str = ""
    """The operator's account alone."""
    action: str
    effect: Effect = Effect.OTHER
    target: str = ""
    title: str = ""
    """The title of its plan, with the new values: `Resize db2 to 3 GiB`; empty if the journal has none."""
    summary_parameters: tuple[tuple[str, str], ...] = ()
    """The parameters that its action shares with other consoles."""
    reason: str
    plan_hash: str = ""
    outcome: Outcome
    message: str = ""
    """How it ended, or else its newest message."""
    client_impact: str = ""
    """What clients got meanwhile: `0 of 30 requests failed`; empty if that was not counted."""
    is_runbook: bool = False
    has_begun: bool = True
    """Whether work on it has begun; False if it was refused, and for a record outside a run."""
    step_count: int = 0
    verified_step_count: int = 0
    last_started_step: int = 0
    """The number of the step that was started last; 0 if none has started."""
    highest_started_step: int = 0
    last_intent: events.Intent | None = None
    has_operation_result: bool = False
    """Whether the last operation was answered. Its effect may still be unknown."""
    has_sent_changes: bool = False
    """Whether a step has sent a change, and not only waited."""
    records: tuple[Record, ...] = ()
    """Its records; empty if it is known only from the summary that another operator has shared."""

    @classmethod
    def from_records(cls, records: Sequence[Record]) -> RunState:
        """Return the state of a run from its records, which are in order. Any of them may be missing."""
        first = records[0]
        # A run can begin with a record about its lease, which has no action.
        main = next((record for record in records if record.run_id and record.action), first)
        work = [record for record in records if isinstance(record.event, events.Work)]
        end = _find_end(records, work)
        intents = _list_intents(records)
        last_record, last_intent = intents[-1] if intents else (None, None)
        results = (r for r in records if isinstance(r.event, events.StepResult) and not r.event.is_withdrawn)
        proofs = (record for record in records if isinstance(record.event, events.StepVerified))
        impacts = (r.event.client_impact for r in reversed(records) if isinstance(r.event, events.PlanFinished))
        confirmed = next((r.event for r in work if isinstance(r.event, events.PlanConfirmed)), events.PlanConfirmed())
        runbook_name = first.event.name if isinstance(first.event, events.RunbookBegan) else ""
        action = main.action or first.kind
        last_message = (end or records[-1]).event.message or ""
        newest_impact = next(impacts, None) or ""
        started_steps = [record.step or 0 for record, _ in intents]
        has_operation_result = last_record is not None and any(record.seq > last_record.seq for record in results)
        return cls(
            run_id=first.run_or_runbook_id,
            cluster=first.cluster,
            at=first.at,
            ended_at=end.at if end else None,
            operator=first.operator,
            user=first.user,
            action=f"runbook {runbook_name}" if runbook_name else action,
            effect=main.effect,
            target=main.target or "",
            title=confirmed.title,
            summary_parameters=tuple((confirmed.summary_parameters or {}).items()),
            reason=next((record.reason for record in records if record.reason), ""),
            plan_hash=main.plan_hash or "",
            outcome=Outcome.CORRUPT if first.corruption_reason else _determine_outcome(work, end),
            message=first.corruption_reason or last_message,
            client_impact=newest_impact.removeprefix("Clients: "),
            is_runbook=isinstance(first.event, events.RunbookJournalEvent),
            has_begun=bool(work),
            step_count=next((r.event.step_count for r in work if isinstance(r.event, events.RunBegin)), 0),
            verified_step_count=len({record.step for record in proofs if record.outcome == "success"}),
            last_started_step=started_steps[-1] if started_steps else 0,
            highest_started_step=max(started_steps, default=0),
            last_intent=last_intent,
            has_operation_result=has_operation_result,
            has_sent_changes=any(intent.command for _, intent in intents),
            records=tuple(records),
        )

    @property
    def running(self) -> bool:
        """Whether its process is alive, in this console or another."""
        return self.outcome is Outcome.RUNNING

    @property
    def blocks_target(self) -> bool:
        """Whether it must be resumed, rolled back or closed first; not if all its changes were verified."""
        return self.outcome is not Outcome.PARTIAL

    @property
    def has_service_exited(self) -> bool:
        """Whether a service that the run has started has ended by itself."""
        return any(isinstance(r.event, events.StepVerified) and r.event.has_service_exited for r in self.records)

    @property
    def shortened_shutdown(self) -> events.ShutdownWaitShortened | None:
        """The run's change of a member's wait at shutdown; None once the wait is restored or the stop is proved."""
        for record in reversed(self.records):
            is_proof = isinstance(record.event, events.StepVerified) and record.outcome == "success"
            if is_proof or isinstance(record.event, events.ShutdownWaitRestored):
                return None
            if isinstance(record.event, events.ShutdownWaitShortened):
                return record.event
        return None

    @property
    def stopped_after_step(self) -> int | None:
        """The number of steps done, if the run has ended between two steps on request; otherwise None."""
        stops = [record.event for record in self.records if isinstance(record.event, events.RunStopRequested)]
        return stops[-1].steps_done if stops and self.outcome is Outcome.PARTIAL else None

    @property
    def activity(self) -> Activity:
        return Activity(self.action, self.target, self.effect)

    @property
    def action_and_target(self) -> str:
        """The action with its target, such as `drain app2`."""
        return name_change(self.action, self.target, self.title, dict(self.summary_parameters))

    @property
    def explanation(self) -> str:
        """The operator's reason, or why the change was refused."""
        return (self.message if self.outcome is Outcome.REFUSED else "") or self.reason

    @property
    def last_step_description(self) -> str:
        return self.last_intent.description if self.last_intent else ""

    @property
    def position(self) -> str:
        """The step that it has reached."""
        if self.last_started_step:
            return f"step {self.last_started_step} of {self.step_count} ({self.last_step_description})"
        return "its start"

    def to_unfinished_change(self) -> UnfinishedChange:
        return UnfinishedChange(
            title=self.action_and_target,
            target=self.target,
            operator=self.operator,
            outcome=self.outcome,
            position=self.position,
            resume_command=f"watchkeeper journal resume {self.run_id}",
            effect=self.effect,
        )

    @property
    def end_word(self) -> str:
        """The word for its outcome in summaries and in JSON; empty if it has not ended."""
        return END_WORDS.get(self.outcome, self.outcome)

    @property
    def stored_plan(self) -> object:
        """The run's newest stored plan, or None if the journal has only a part of it. Each takeover plans anew."""
        plans = [record.event.plan for record in self.records if isinstance(record.event, events.WithPlan)]
        return plans[-1] if plans and not is_truncated(plans[-1]) else None

    @property
    def summary(self) -> str:
        ago = format_rounded_duration((datetime.now(UTC) - self.at).total_seconds())
        prefix = f"run {self.run_id}: {self.action} {self.target} by {self.user}, started {ago} ago"
        progress = f"after step {self.verified_step_count} of {self.step_count}"
        when = progress if self.verified_step_count else "before its first step was completed"
        if self.running:
            return f"{prefix}, running in another console"
        if self.outcome is Outcome.PARTIAL:
            return f"{prefix}, stopped {when}; last started: {self.last_step_description or 'none'}"
        if self.end_word:
            return f"{prefix}, outcome {self.end_word}: {self.message}"
        answer = "answered" if self.has_operation_result else "no answer"
        last = f"; last started: {self.last_step_description} ({answer})" if self.last_step_description else ""
        undoing = "during its rollback, " if isinstance(self.last_intent, events.StepUndo) else ""
        return f"{prefix}, unfinished {undoing}{when}{last}"


def _list_intents(records: Iterable[Record]) -> list[tuple[Record, events.Intent]]:
    """The intents of one run, without those that it has withdrawn."""
    intents: list[tuple[Record, events.Intent]] = []
    for record in records:
        has_intent = bool(intents) and intents[-1][0].step == record.step  # its record may be damaged
        if isinstance(record.event, events.Intent):
            intents.append((record, record.event))
        elif isinstance(record.event, events.StepResult) and record.event.is_withdrawn and has_intent:
            intents.pop()
    return intents


def _find_end(records: Sequence[Record], work: Sequence[Record]) -> Record | None:
    """The newest end after all work. A refused attempt to resume a run does not end it."""
    for record in reversed(records):
        if work and record is work[-1]:
            break
        is_refusal = isinstance(record.event, events.PlanRefused) and not work
        if is_refusal or isinstance(record.event, events.RunEnd | events.RunbookEnd):
            return record
    return None


def _determine_outcome(work: Sequence[Record], end: Record | None) -> Outcome:
    if end is None and not work:
        return Outcome.RECORDED
    if end is None:
        return Outcome.RUNNING if is_writer_alive(work[-1].body) else Outcome.INTERRUPTED
    match end.event:
        case events.PlanRefused():
            return Outcome.REFUSED
        case events.PlanAbandoned(outcome=word):
            return Outcome.TAKEN_OVER if word == Outcome.TAKEN_OVER else Outcome.CLOSED
        case events.RunbookTakenOver():
            return Outcome.PARTIAL
        case events.RunbookFinished(outcome=word):
            return events.read_runbook_outcome(word or Outcome.DONE)
    outcome = Outcome(end.outcome or Outcome.DONE)
    newest_begin = next((record.event for record in reversed(work) if isinstance(record.event, events.RunBegin)), None)
    return Outcome.ROLLED_BACK if outcome is Outcome.DONE and isinstance(newest_begin, events.PlanUndoing) else outcome


def list_past_changes(records: Iterable[Record]) -> tuple[RunState, ...]:
    """One state for each run of an action or runbook, and for each record outside a run, newest first."""
    groups: dict[str, list[Record]] = {}
    for record in records:
        groups.setdefault(record.run_or_runbook_id or f"record {record.seq}", []).append(record)
    return tuple(RunState.from_records(group) for group in reversed(groups.values()))


def list_begun_runs(records: Iterable[Record]) -> list[RunState]:
    """The runs of actions that have begun, oldest first."""
    return [run for run in reversed(list_past_changes(r for r in records if r.run_id)) if run.has_begun]


def find_run(records: Iterable[Record], run: str) -> RunState | None:
    """The run of an action with this id; None if it has not begun."""
    return next(iter(list_begun_runs(record for record in records if record.run_id == run)), None)


def find_confirmed_plan(records: Iterable[Record], run: str) -> object:
    """The stored plan of a run; None if the journal does not have all of it."""
    state = find_run(records, run)
    return state.stored_plan if state else None


def list_unfinished_runs(records: Iterable[Record]) -> list[RunState]:
    """Runs that have not ended, have an unknown result, or were stopped and left a change; oldest first."""
    runs = list_begun_runs(records)
    return [run for number, run in enumerate(runs, 1) if _is_unfinished(run, islice(runs, number, None))]


def _is_unfinished(run: RunState, later_runs: Iterable[RunState]) -> bool:
    if run.outcome is Outcome.PARTIAL:
        has_left_change = run.has_sent_changes or run.shortened_shutdown is not None
        return has_left_change and not any(_supersedes(later, run) for later in later_runs)
    return run.outcome in (Outcome.RUNNING, Outcome.INTERRUPTED, Outcome.UNKNOWN)


def _supersedes(later: RunState, stopped: RunState) -> bool:
    """Whether a later run has completed a change that makes up for the stopped one."""
    is_in_effect = later.outcome.is_completed and not isinstance(later.last_intent, events.StepUndo)
    return is_in_effect and later.cluster == stopped.cluster and makes_up_for(later.activity, stopped.activity)
