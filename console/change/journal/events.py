"""What a journal record says: one class for each kind, whose tag is the stored kind and whose fields are the `detail`.

Only this module knows these stored names. Every field has a default, because a record may be truncated or damaged, or
come from another version. None is not stored. Run, action, target, step, outcome and reason are fields of `Record`.
"""

# ruff: noqa: D101 - name and tag say what most of these records are

from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any

import msgspec
from msgspec import field

from console.base.values.immutable import Immutable
from console.base.values.outcome import Outcome
from console.change.journal.body import to_json_value

KIND_KEY = "event.kind"
SHARED_KIND_PREFIXES = ("plan.", "step.", "runbook.", "hold.", "session.lost")
"""The kinds that belong to a shared run, also those of newer versions."""
KINDS_KEPT_WHOLE = ("plan.confirmed", "runbook.began")
"""The kinds that are never shortened, because a run could then not be resumed or rolled back."""
KEYS_STORED_AS_NULL = ("until", "way_back")
KEYS_NEEDED_TO_RESUME = ("values", "defaults", "targets", "stages", "ours", "way_back")
RUNBOOK_OUTCOME_WORDS = {Outcome.PARTIAL: "stopped", Outcome.ROLLED_BACK: "unwound"}
"""The outcomes that runbooks store under other words."""
VALUE_LABELS = {"go on": "continue", "again": "retry", "unwind": "roll back", "unwound": "rolled back"}
"""Texts for stored answers and outcomes; others are shown as they are."""
KEY_LABELS = {
    "does": "step",
    "says": "message",
    "seen": "observed",
    "has_service_exited": "service exited",
    "way": "answer",
    "way_back": "rolled back by",
    "values": "parameters",
    "admin": "state",
    "fence": "lease number",
    "is_new_run": "new run",
    "ours": "own changes",
    "runbook_run": "runbook run",
    "gap_s": "seconds without a Primary",
    "lag_s": "lag in seconds",
    "probes_succeeded": "successful test requests",
    "probes_failed": "failed test requests",
    "holder_by_address": "holders of virtual addresses",
    "entries": "requests, errors",
}
"""The labels of the stored keys that do not explain themselves."""


class JournalEvent(Immutable, tag_field=KIND_KEY):
    """The fields that records of different kinds can have."""

    message: str | None = field(name="says", default=None)
    former_owner: str | None = field(name="from", default=None)
    takeover_number: int | None = field(name="takeover", default=None)
    """The number of the takeover, from 1. The records with which a takeover begins have it, with `former_owner`."""
    new_owner: str | None = field(name="taken_over_by", default=None)
    """Who has taken the run over. Only the records that end it in the former journal have this; they are not shared."""

    @property
    def kind(self) -> str:
        return str(self.__struct_config__.tag)

    @property
    def detail(self) -> dict[str, Any]:
        """The fields under their stored names."""
        stored = msgspec.to_builtins(self, enc_hook=to_json_value)
        del stored[KIND_KEY]
        return {key: value for key, value in stored.items() if value is not None or key in KEYS_STORED_AS_NULL}

    @property
    def texts(self) -> tuple[str | None, ...]:
        """What screens, commands and reports show in the line of its record; empty ones are left out."""
        return (self.message,)


class UnknownEvent(JournalEvent):
    """A record of a kind that this version does not know."""

    title: str = ""
    does: str = ""
    seen: str = ""
    answer: str = ""

    @property
    def texts(self) -> tuple[str | None, ...]:
        return self.title, self.does, self.seen, self.message, self.answer


class RunBegin(JournalEvent):
    """A process begins to work on a run."""

    step_count: int = field(name="steps", default=0)
    first_step: int = field(name="step", default=0)
    fence: int | None = None
    """The number of its lease."""
    impact: str | None = None
    grade: str | None = None


class PlanConfirmed(RunBegin, tag="plan.confirmed"):
    title: str = ""
    plan: Any = None
    """The whole plan, so that another process can resume it."""
    summary_parameters: dict[str, str] | None = None
    """The parameters that its action shares with other consoles, which do not get the plan."""

    @property
    def texts(self) -> tuple[str | None, ...]:
        return (self.title,)


class PlanResumed(RunBegin, tag="plan.resumed"): ...


class PlanUndoing(RunBegin, tag="plan.undoing"): ...


class PlanTakenOver(JournalEvent, tag="plan.taken_over"):
    plan: Any = None
    """The plan, as the new owner has made it."""


class PlanFinished(JournalEvent, tag="plan.finished"):
    client_impact: str | None = field(name="clients", default=None)
    ended_sessions: str | None = None
    """The part of `client_impact` that no counter shows; the report of a runbook adds it to its own counts."""

    @property
    def texts(self) -> tuple[str | None, ...]:
        return (". ".join(filter(None, (self.message, self.client_impact))),)


class PlanAbandoned(JournalEvent, tag="plan.abandoned"):
    outcome: str | None = None


class PlanRefused(JournalEvent, tag="refused"): ...


class RunStopRequested(JournalEvent, tag="session.lost"):
    steps_done: int = 0


class Intent(JournalEvent):
    """An operation is about to be sent."""

    description: str = field(name="does", default="")
    command: str = ""
    """The exact command; empty for a step that only waits."""
    waits_for_copy: bool | None = None
    """Whether the step waits for a copy of data, during which the run holds no lease."""

    @property
    def texts(self) -> tuple[str | None, ...]:
        return (self.description,)


class StepIntent(Intent, tag="step.intent"): ...


class StepUndo(Intent, tag="step.undo"): ...


class StepResult(JournalEvent, tag="step.result"):
    answer: str = ""
    is_withdrawn: bool | None = None
    """Whether the operation of the newest intent was not sent, because the run had lost the lock."""

    @property
    def texts(self) -> tuple[str | None, ...]:
        return (self.answer,)


class ProofEvaluated(JournalEvent):
    evidence: str = field(name="seen", default="")

    @property
    def texts(self) -> tuple[str | None, ...]:
        return (self.evidence,)


class StepVerified(ProofEvaluated, tag="step.verified"):
    """The proof of a step was decided. The outcome of its record is `success` or `failure`."""

    has_service_exited: bool | None = None
    output: str | None = None
    """The masked end of a command's output. It is neither shared nor reported."""


class StepUndone(ProofEvaluated, tag="step.undone"): ...


class StepWarning(JournalEvent, tag="step.warning"):
    """A check of the plan could not be repeated before this step."""


class OperationRepeated(JournalEvent, tag="operation.repeated"):
    """A confirmed state is set again, because a reload has ended it."""

    command: str = ""


class ShutdownWaitIntent(JournalEvent, tag="step.shutdown_wait"):
    """Written before the time is set for which a member waits for its clients at a stop."""

    command: str = ""


class ShutdownWaitShortened(ShutdownWaitIntent, tag="step.shutdown_shortened"):
    """Written before a member's wait is shortened for a stop. It has the former value, to restore it."""

    member: str = ""
    process_id: str = ""
    former_s: float = 0.0


class ShutdownWaitRestored(JournalEvent, tag="step.shutdown_restored"):
    """The shortened time is no longer in effect."""


class AfterEdit(JournalEvent, tag="edit.command"):
    """The site's command after an edit is about to run, or has failed."""

    command: str = ""


class StepReconciled(ProofEvaluated, tag="step.reconciled"):
    description: str = field(name="does", default="")
    state: str = field(name="found", default="")

    @property
    def texts(self) -> tuple[str | None, ...]:
        return self.description, self.evidence


class HoldBegun(JournalEvent, tag="hold.begun"):
    admin_state: str = field(name="admin", default="")
    owner: str = ""
    until: str | None = None


class HoldEnded(HoldBegun, tag="hold.ended"): ...


class LeaseLost(JournalEvent, tag="lease.lost"):
    fence: int | None = None


class LeaseTakenOver(JournalEvent, tag="lease.taken_over"):
    fence: int | None = None


class LeaseSkipped(JournalEvent, tag="lease.degraded"): ...


class CooldownSkipped(JournalEvent, tag="override"): ...


class FileEdited(JournalEvent, tag="file.edit"):
    lines: str = ""


class ApprovalGiven(JournalEvent, tag="approval.given"):
    request_id: str = field(name="asked", default="")
    requester: str = field(name="by", default="")
    agrees: bool = False


class HostKeyAccepted(JournalEvent, tag="host.key_accepted"): ...


class ShellOpened(JournalEvent, tag="shell.opened"):
    """The operator is about to get a shell on a node."""

    command: str = ""


class ShellClosed(JournalEvent, tag="shell.closed"): ...


class PluginTried(JournalEvent, tag="plugin.tried"):
    plugin: str = ""


class LabFaultChanged(JournalEvent, tag="lab.fault"):
    """A fault of the lab was caused or repaired."""


class JournalTested(JournalEvent, tag="journal.tested"): ...


class ClockStepped(JournalEvent, tag="journal.clock_stepped"):
    back_s: float = 0.0


class RunbookJournalEvent(JournalEvent):
    """The fields that all records of a runbook can have."""

    runbook_id: str = field(name="runbook_run", default="")
    cluster_state: dict[str, Any] | None = field(name="seen", default=None)
    is_compared: bool | None = field(name="compared", default=None)
    """Whether later stages are compared with this `cluster_state`."""
    changed_nodes: tuple[str, ...] | None = field(name="ours", default=None)
    is_damaged: bool | None = None
    """Whether a field that is needed to resume the run cannot be read. It is never stored."""


class RunbookBegan(RunbookJournalEvent, tag="runbook.began"):
    name: str = field(name="runbook", default="")
    file: str | None = None
    folder: str | None = None
    """The folder in which relative paths begin; only for a runbook that copies files."""
    text: str = ""
    values: Mapping[str, Any] = field(default_factory=dict)
    defaults_version: int | None = None
    """How a run without `defaults` is read; see former_defaults.py."""
    defaults: Mapping[str, Mapping[str, str | int | float]] | None = None
    """The default of each option of its actions, by action."""


class RunbookResumed(RunbookJournalEvent, tag="runbook.resumed"): ...


class RollbackStarted(RunbookJournalEvent, tag="runbook.unwinding"): ...


class RunbookEnd(RunbookJournalEvent):
    outcome: str = ""
    """The outcome as it is stored; RUNBOOK_OUTCOME_WORDS has the words that differ from `Outcome`."""


class RunbookFinished(RunbookEnd, tag="runbook.finished"):
    state_by_machine: dict[str, str] | None = field(name="machines", default=None)
    """What is true of each machine that the run has touched; only after a rollback."""


class RunbookTakenOver(RunbookEnd, tag="runbook.taken_over"): ...


class StageEvent(RunbookJournalEvent):
    """A record about one stage. It also stands for the kinds of runbook records that this version does not know."""

    stage: str = ""
    """The key of the stage, such as `3/app1/1`."""


class TargetsChosen(StageEvent, tag="runbook.targets"):
    targets: tuple[str, ...] = ()
    nodes: dict[str, tuple[str, ...]] | None = None
    """The nodes of each target, if the targets are machines."""
    missed_members: tuple[str, ...] | None = None
    """The members for which the selector stands, but which were not available."""
    fingerprints: dict[str, str] | None = None
    """The certificate that each target has served, if TLS ends on the targets."""
    certificate_paths: dict[str, tuple[str, ...]] | None = None
    """The files of each target's certificate and key, if TLS ends on the targets."""


class StageReached(StageEvent, tag="runbook.reached"):
    title: str = field(name="name", default="")
    boot_id: str | None = None
    """The boot ID of the target's machine, in the first stage of a target only; empty if it is unknown."""
    versions: dict[str, str] | None = None
    """The versions that the target's members run, in the first stage of a target only."""
    process_ids: dict[str, int] | None = None
    """The main process of each unit; only before a command with a rollback, and before that rollback."""
    failing_tests: tuple[str, ...] | None = None
    """The keys of the URL tests that fail already; only in the first stage of a target that gets a file."""
    is_start_known: bool | None = None
    """Whether the host shows when its application has started; only in the first stage of a target that needs that."""


class StoredReversal(Immutable):
    action: str
    target: str
    parameters: dict[str, Any]


class ChangeStarted(StageEvent, tag="runbook.started"):
    target: str = ""
    run_id: str = field(name="run", default="")
    is_new_run: bool = False
    machine: str | None = None
    """The target's machine, if it has another name than the target."""
    is_temporary: bool | None = None
    """Whether the target is out of service only while the change runs. Version 0.8.0 has not stored this."""
    reversal: StoredReversal | None = field(name="way_back", default=None)


class StageEnded(StageEvent, tag="runbook.ended"):
    outcome: str = ""
    """How the stage has ended: done, skipped or left out."""
    has_warning: bool | None = None
    """Whether the condition of the stage could not be tested."""
    is_manual_copy: bool | None = None
    """Whether the operator has copied the file by hand, so that the host keeps no former file."""
    further_stages: tuple[str, ...] | None = None
    """The keys of the other stages of its target, if all are left out for the same reason."""


class StageRepeated(StageEvent, tag="runbook.repeated"):
    """A completed change is no longer in effect: its stage, and the checks after it, are repeated."""

    target: str = ""
    stages: tuple[str, ...] = ()


class ServerFailed(StageEvent, tag="runbook.server_failed"):
    """A server fails its clients, after this stage has returned it."""

    target: str = ""


class StageProblem(StageEvent, tag="runbook.problem"):
    differences: tuple[str, ...] = ()


class ProblemAnswered(StageEvent, tag="runbook.answered"):
    choice: str = field(name="way", default="")
    reason: str = ""


class QuestionAnswered(StageEvent, tag="runbook.replied"):
    choice: str = field(name="way", default="")


class ApprovalRequested(StageEvent, tag="runbook.asked"): ...


class StageApproved(StageEvent, tag="runbook.approved"):
    approver: str = field(name="by", default="")


class StageMeasured(StageEvent, tag="runbook.measured"): ...


class OutsideChangeNoticed(StageEvent, tag="runbook.noticed"): ...


class DownloadStarted(StageEvent, tag="runbook.download"): ...


class MachineEvent(StageEvent):
    """A part of the row that a machine has in the result of its run."""

    machine: str = ""


class MachineOmitted(MachineEvent, tag="runbook.machine_omitted"):
    """A patch does not visit the machine. The message says why, unless it needs no visit."""

    is_up_to_date: bool | None = None


class MachineChanged(MachineEvent, tag="runbook.machine_changed"):
    files: tuple[str, ...] = ()


class PackagesListed(MachineEvent, tag="runbook.packages_listed"):
    """A stage may change packages now. The message says why they cannot be listed."""

    packages: str | None = None
    """The installed packages, stored only once for each machine; see package_lists.py."""
    is_patch: bool | None = None
    """Whether the stage is meant to install packages."""
    boot_id: str | None = None
    """That of the machine; only if the console itself is about to run the command of a patch."""


class PackagesCompared(MachineEvent, tag="runbook.packages_compared"):
    """The differences from the previous comparison, each as `name version`. The message says why they are unknown."""

    added: tuple[str, ...] = ()
    removed: tuple[str, ...] = ()


class UpdatesRead(MachineEvent, tag="runbook.updates_read"):
    """The names of the updates that the machine still lacks. The message says why they are unknown."""

    pending: tuple[str, ...] = ()
    held: tuple[str, ...] = ()


class RebootJudged(MachineEvent, tag="runbook.reboot_judged"):
    has_rebooted: bool = False
    has_failed: bool = False
    """Whether the machine is not known to run its newest kernel after the reboot."""
    is_due: bool = False
    is_unchecked: bool = False
    """Whether it is unknown if a reboot is due."""
    is_missed: bool = False
    """Whether the run was meant to reboot the machine after its patch, and nobody is known to have done that."""


class RunbookPaused(StageEvent, tag="runbook.paused"): ...


class RunbookUnpaused(StageEvent, tag="runbook.continued"): ...


Opening = PlanConfirmed | RunbookBegan
Work = RunBegin | Intent | RunbookBegan | RunbookResumed
"""The records that only the process of a run writes. Without an end after them, it runs or was interrupted."""
RunEnd = PlanFinished | PlanAbandoned
Result = StepResult | ProofEvaluated | RunEnd | RunStopRequested
"""The records that may use the reserved space if the disk is full. An intent is refused instead."""
WithPlan = PlanConfirmed | PlanTakenOver


def _list_subclasses(base: type[JournalEvent]) -> Iterator[type[JournalEvent]]:
    for subclass in base.__subclasses__():
        yield subclass
        yield from _list_subclasses(subclass)


# msgspec gives a class without a tag its name as the tag.
_CLASS_BY_KIND = {
    tag: subclass
    for subclass in _list_subclasses(JournalEvent)
    if (tag := subclass.__struct_config__.tag) != subclass.__name__
}


def find_event_class(kind: str) -> type[JournalEvent]:
    return _CLASS_BY_KIND.get(kind, StageEvent if kind.startswith("runbook.") else UnknownEvent)


def decode_event(kind: str, detail: Mapping[str, Any]) -> JournalEvent:
    """Return the event of a stored record. Never raises.

    Unknown keys are ignored, a number can stand for a text, and any other wrong value counts as missing.
    """
    event_class = find_event_class(kind)
    with suppress(msgspec.ValidationError, UnicodeError):
        return msgspec.convert(detail, event_class)
    readable: dict[str, Any] = {}
    for key, value in detail.items():
        if _is_readable({key: value}, event_class):
            readable[key] = value
        elif isinstance(value, int | float) and _is_readable({key: str(value)}, event_class):
            readable[key] = str(value)
        elif value and key in KEYS_NEEDED_TO_RESUME:
            readable["is_damaged"] = True
    return msgspec.convert(readable, event_class)


def _is_readable(detail: Mapping[str, Any], event_class: type[JournalEvent]) -> bool:
    try:
        msgspec.convert(detail, event_class)
    except msgspec.ValidationError, UnicodeError:  # half a surrogate pair in a key
        return False
    return True


def read_runbook_outcome(word: str) -> Outcome:
    return next((outcome for outcome, stored in RUNBOOK_OUTCOME_WORDS.items() if stored == word), Outcome(word))


def label_value(word: str) -> str:
    """A stored answer or outcome, as it is shown."""
    return VALUE_LABELS.get(word, word)


def label_detail(detail: Mapping[str, Any]) -> Iterator[tuple[str, Any]]:
    """Label and value of every field, also of unknown ones; without the plan, and without empty ones."""
    for key, value in detail.items():
        if key != "plan" and value not in (None, ""):
            is_word = key in ("way", "outcome") and isinstance(value, str)
            yield KEY_LABELS.get(key, key), label_value(value) if is_word else value


def reduce_plan_to_checks(detail: Mapping[str, Any]) -> dict[str, Any]:
    """Return a detail as it is shared: with no output of a command, and of a plan only what reports show."""
    detail = {key: value for key, value in detail.items() if key != "output"}
    plan = detail.get("plan")
    return {**detail, "plan": {"checks": plan.get("checks")}} if isinstance(plan, Mapping) else dict(detail)


def replace_operations(
    kind: str, detail: Mapping[str, Any], plan: object = None, reversal: StoredReversal | None = None
) -> dict[str, Any]:
    """A shared detail with only this plan and this reversal; the fields of newer versions are kept."""
    replaced = {key: value for key, value in detail.items() if key not in ("plan", "way_back")}
    if plan is not None:
        replaced["plan"] = plan
    if find_event_class(kind) is ChangeStarted:
        replaced["way_back"] = msgspec.to_builtins(reversal)
    return replaced
