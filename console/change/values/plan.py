"""A plan is data without branches: checks, then steps, each with an operation, its proof and its rollback.

What the operator reads, rehearses, runs, rolls back and audits is the same value with one hash.
"""

import hashlib
import re
import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from difflib import SequenceMatcher
from typing import Any

import rfc8785
from msgspec import field
from msgspec.structs import replace

from console.base.system.error import OperatorError
from console.base.values.abridged import Abridged, abridge
from console.base.values.identity_cache import cache_by_identity
from console.base.values.immutable import Immutable, Uncompared, list_compared_fields
from console.base.values.reason import PASSING_CAUSES, ReasonCode, classify
from console.base.values.text import format_name_suggestion, inflect, join_names
from console.change.values.former_defaults import omit_unstored_options
from console.change.values.operation import Operation, Wait
from console.change.values.proof import Proof
from console.cluster.fault_tolerance.impact import UNGRADED, Impact, Risk, RiskKind, SafetyGrade
from console.cluster.snapshot import Admin, Health
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.preparation import Preparation
from console.config.editing import NewNode

RESULTS_BY_SEVERITY = ("ok", "warning", "failed")
SLOW_READ_FIX = "try again; if this stays, `watchkeeper config test` shows what does not answer"
UNREAD_VALUES = ("None", "unknown")
"""How a fingerprint stores what has not been read."""
STORED_OBJECT_PATTERN = re.compile(r"\w+\(")
"""The beginning of a value such as `Size(cpus=2.0, …)`."""


class PlanError(OperatorError):
    """No plan can be made (unknown target or parameter); the message names the nearest valid one."""

    def __init__(self, problem: str, *, parameter: str = "", unknown_name: str | None = None) -> None:
        """Make the error. `parameter` is the one with an invalid value; `unknown_name` is a node that was not found."""
        super().__init__(f"--{parameter}: {problem}" if parameter else problem)
        self.problem = problem
        self.parameter = parameter
        self.unknown_name = unknown_name

    @classmethod
    def from_unknown_name(cls, kind: str, name: str, names: Sequence[str], advice: str = "") -> PlanError:
        """The error for a name that is not among `names`."""
        choices = f"{format_name_suggestion(name, names)}there are: {', '.join(names) or 'none'}"
        return cls(f"no {kind} '{name}'; {choices}{advice}", unknown_name=name)


class Check(Immutable, kw_only=True):
    """One condition for the first operation: what was tested, what was found, and what was expected."""

    name: str = field(name="says")
    ok: bool
    actual: str = field(name="value")
    expected: str = field(name="limit")
    fix: str = ""
    failure: str = ""
    """What is wrong if it has failed. A name that is a claim needs this, because it would say the opposite."""
    is_warning_only: bool = field(name="warns", default=False)
    is_harm: bool = False
    """Whether its warning names a harm that the plan knows and cannot prevent. The plan is then not safe."""
    skipped_balancer: str = ""
    """A load balancer that the plan does not change, because this check has found it down."""
    unreachable_balancer: str = ""
    """A load balancer that the plan does not change, although it may still serve clients."""
    lasts_for_run: bool = False
    """Whether it has passed on evidence that the run itself ends, so it is not repeated between the steps."""
    unread_cause: ReasonCode | None = None
    """Why its subject could not be read; None if it was read."""
    preparation: Preparation | None = None
    """How an unprepared host differs from what it needs, and what corrects that."""
    takes_over_lease: bool = False
    """Whether it warns of another run's expired lease."""
    is_consequence: bool = False
    """Whether another check of its plan names why it has failed. Only the details show such a check."""

    @classmethod
    def from_failed_read(cls, name: str, reason: str, *, fix: str = "") -> Check:
        """The warning that something is unknown. The plan waits for it, and then needs a typed name."""
        cause = classify(reason)
        return cls(
            name=name,
            ok=False,
            actual=f"unknown: {cause.problem}",
            expected="readable",
            fix=fix or cause.fix,
            is_warning_only=True,
            unread_cause=cause.code,
        )

    def mark_if_unanswered(self, reason: str, fix: str = SLOW_READ_FIX) -> Check:
        """Return the check, marked as unknown if it has failed only because a read was too slow.

        The plan then waits for the next read.
        """
        cause = classify(reason)
        if self.ok or cause.code not in PASSING_CAUSES:
            return self
        return replace(self, actual=f"unknown: {cause.problem}", fix=fix, unread_cause=cause.code)

    @property
    def is_blocking(self) -> bool:
        """Whether it has failed, and is more than a warning."""
        return not self.ok and not self.is_warning_only

    @property
    def expected_with_fix(self) -> str:
        return f"{self.expected}; {self.fix}" if self.fix else self.expected

    @property
    def expected_text(self) -> str:
        """What was expected, followed by the fix if the check has failed."""
        return self.expected if self.ok else self.expected_with_fix

    @property
    def result(self) -> str:
        """`ok`, `warning` or `failed`, as every output calls it."""
        if self.ok:
            return "ok"
        return "warning" if self.is_warning_only else "failed"

    @property
    def finding(self) -> str:
        """What was found: `NAME: FOUND`, or what is wrong."""
        if self.failure and not self.ok and not self.unread_cause:
            return self.failure
        return Abridged(f"{self.name}: {self.actual}", f"{self.name}: {abridge(self.actual)}")

    @property
    def names_expectation(self) -> bool:
        """Whether `expected` adds anything to the finding."""
        return self.expected not in ("", "yes")

    def describe(self) -> str:
        """`NAME: FOUND (expected: EXPECTED)`, or what is wrong with its fix."""
        if self.names_expectation:
            return f"{self.finding} (expected: {self.expected_text})"
        return f"{self.finding} (fix: {self.fix})" if self.fix and not self.ok else str(self.finding)


def merge_checks(checks: Iterable[Check], further: Iterable[Check]) -> list[Check]:
    """Add further checks; one that has the name of an earlier check replaces it only if its result is worse."""
    merged = list(checks)
    for check in further:
        index = next((index for index, known in enumerate(merged) if known.name == check.name), None)
        if index is None:
            merged.append(check)
        else:
            merged[index] = max(merged[index], check, key=lambda each: RESULTS_BY_SEVERITY.index(each.result))
    return merged


class Step(Immutable, kw_only=True):
    """One operation, its proof and its rollback."""

    description: str = field(name="does")
    op: Operation
    proof: Proof
    precondition: Proof | None = field(name="expects", default=None)
    """What must hold right before the operation; otherwise the step is not started."""
    undo: Operation | None = None
    undo_proof: Proof | None = field(name="undone", default=None)
    """What must hold after the rollback."""
    undo_note: str = field(name="undo_says", default="")
    """What the rollback does, or why there is none if the step has no `undo`."""
    undo_leftover: str = ""
    """What stays changed after the rollback, as a clause; empty if the rollback is exact."""
    timeout_s: float = field(name="patience_s", default=15.0)
    """Timeout for the proof."""
    stable_for_s: float = field(name="steady_s", default=0.0)
    """Time for which the proof must keep holding."""
    timeout_choices: tuple[str, ...] = field(name="asks", default=())
    """Choices for the operator at the timeout; empty: the plan is rolled back."""
    undo_failure_stops_rollback: bool = field(name="bears", default=False)
    """Whether the earlier steps stay as they are if the rollback of this step fails."""
    failure_warning: str = ""
    """The sentence with which the run ends if this step fails. If it is set, the run continues after that failure."""
    keeps_away: bool = False
    """Whether it lowers the priority of a member, so that this member causes no election of its own."""
    hands_back: bool = False
    """Whether it is one of the last steps, which give a member its priority and the Primary.

    They replace an election that the member would otherwise call. If one fails, the steps before them stay.
    """
    prepares_host: bool = False
    """Whether it is one of the first steps, which prepare a new host. The plan is checked again after the last one."""
    end_sessions_operation: Operation | None = field(name="ends", default=None)
    """Operation of the choice `end-sessions`."""
    command: str = ""
    """The exact command, filled in by the plugin that would send it."""


def make_wait_step(description: str, proof: Proof, timeout_s: float, **fields: Any) -> Step:
    """A step that only waits for its proof, with further fields of `Step`."""
    note = "this step changes nothing"
    return Step(description=description, op=Wait(), proof=proof, undo_note=note, timeout_s=timeout_s, **fields)


class PlannedHold(Immutable, kw_only=True, tag="Holding"):
    """The hold that is recorded for the target when its plan is done."""

    admin_state: Admin = field(name="admin")
    """The state in which the target is held. READY ends an earlier hold."""
    duration_s: float | None = field(name="for_s", default=None)
    """How long the hold lasts; None: until the server is set to ready."""
    service_stopped: bool = field(name="stopped", default=False)
    """Whether the service is stopped too, so that `start` ends the hold."""
    fault: str = ""
    """This field and the following ones are as in `Hold`."""
    is_downtime: bool = False
    is_persisted: bool = False
    dns_backends: Uncompared[tuple[str, ...]] = ()


class Detour(Immutable, kw_only=True):
    """What sends the clients around the target, if they fail after a step that cannot be reversed."""

    step: Step
    hold: PlannedHold
    repair: str
    """What the operator must do afterwards, as a sentence."""


class Plan(Immutable, kw_only=True):
    """What an action would do to one target, made from one snapshot."""

    action: str = ""
    """The name of the action. `Action.make_plan` sets it, and also effect, target, parameters and cluster."""
    effect: Effect = Effect.OTHER
    target: str = ""
    parameters: Mapping[str, str | int | float] = field(default_factory=dict)
    title: str
    cluster: str = ""
    checks: tuple[Check, ...] = ()
    steps: tuple[Step, ...] = ()
    impact: Impact = UNGRADED
    """The grade and its reasons. The planner sets it after everything else."""
    risks: tuple[Risk, ...] = ()
    """What the grade must consider beside the predictions of its operations."""
    reassurance: str = ""
    """What it leaves as it is: the summary of its impact, if it takes nothing away."""
    state_fingerprint: tuple[tuple[str, str], ...] = field(default=(), name="fingerprint")
    """The state that it was made from: (key, value). It is stored and hashed, so its keys must not be reworded."""
    notes: tuple[str, ...] = ()
    """Facts to know before confirming, such as what a drain does not stop."""
    hold: PlannedHold | None = None
    """The hold that is recorded when the plan is done; None if there is none."""
    detour: Detour | None = None
    """What runs if clients fail after a step that cannot be reversed. The `undo_note` of that step announces it."""
    may_end_downtime: bool = False
    """Whether it was made during a planned downtime, and may let clients in."""
    overridden_hold_owner: str = field(name="held_by", default="")
    """Another operator, whose stop or hold of the target this plan ends."""
    new_node: NewNode | None = None
    """The lines of the cluster file for a target that is not in it yet."""
    changed_lines: Uncompared[tuple[str, ...]] = ()
    """The lines that its operations change in files. A stored plan lacks them."""
    hash_version: int = 2
    """How the hash is computed: 1 for a plan that Watchkeeper 0.1 has stored."""

    def add_risk(self, kind: RiskKind, text: str) -> Plan:
        return replace(self, risks=(*self.risks, Risk(kind, text)))

    @property
    def main_steps(self) -> tuple[Step, ...]:
        """The steps that fulfil its purpose: all but those that hand the Primary back."""
        return tuple(step for step in self.steps if not step.hands_back)

    @property
    def preparation_length(self) -> int:
        """The number of its first steps that prepare a new host."""
        return sum(step.prepares_host for step in self.steps)

    def list_steps_to_roll_back(self, last: int) -> range:
        """Return the step numbers from `last` downwards. Once a new node has begun to join, its host stays prepared."""
        return range(last, self.preparation_length if last > self.preparation_length else 0, -1)

    @property
    def causes_election(self) -> bool:
        """Whether its purpose needs an election or a reconfiguration, apart from keeping a member away."""
        return any(step.op.causes_election and not step.keeps_away for step in self.main_steps)

    @property
    def waits_for_copy(self) -> bool:
        return any(step.proof.waits_for_copy for step in self.steps)

    @property
    def is_impact_temporary(self) -> bool:
        return self.effect.is_temporary or self.impact.is_temporary

    @property
    def hash(self) -> str:
        """Identity of the steps and of the state that they were made from: 16 hex digits."""
        return self._compute_hash(self.hash_version)

    @cache_by_identity  # every record of a run has the hash
    def _compute_hash(self, version: int) -> str:
        if version == 1:  # it depends on the wording
            steps = [[step.description, step.command, step.proof.description, step.timeout_s] for step in self.steps]
        else:
            steps = [_list_values((step.op, step.command, step.proof, step.timeout_s)) for step in self.steps]
        request = {"action": self.action, "target": self.target, "parameters": omit_unstored_options(self.parameters)}
        return _hash_json({**request, "steps": steps, "fingerprint": self.state_fingerprint})

    @property
    def fingerprint_hash(self) -> str:
        """Identity of the state alone."""
        return _hash_json([list(pair) for pair in self.state_fingerprint])

    @property
    def blocking_checks(self) -> tuple[Check, ...]:
        """Failed checks; a plan with any is not run."""
        return tuple(check for check in self.checks if check.is_blocking)

    @property
    def is_safe_with_warnings(self) -> bool:
        """Whether the impact is safe although a check warns or has failed. Such a plan is not called safe."""
        return self.impact.grade is SafetyGrade.SAFE and not all(check.ok for check in self.checks)

    @property
    def all_risks(self) -> tuple[Risk, ...]:
        """The plan's own risks, and one for each warning of a harm.

        The short form omits the latter: it has the warnings.
        """
        harms = (check for check in self.checks if check.is_harm and check.result == "warning")
        return *self.risks, *(Risk(RiskKind.WEAKNESS, Abridged(f"{check.name}: {check.actual}")) for check in harms)

    @property
    def unread_checks(self) -> tuple[Check, ...]:
        """The warnings about what could not be read."""
        return tuple(check for check in self.checks if check.unread_cause)

    @property
    def unreachable_balancers(self) -> tuple[str, ...]:
        """The load balancers that it leaves out without knowing their state. Only the cluster's name confirms that."""
        return tuple(check.unreachable_balancer for check in self.checks if check.unreachable_balancer)

    @property
    def text_to_type(self) -> str | None:
        """The name that confirms the plan: the cluster if it is unsafe, the target if degraded, else None.

        A routine plan needs none. It, or a safe one, needs the target if it ends another operator's hold, or if
        something could not be read. A safe plan needs the cluster if it takes over the lease of an unfinished change.
        """
        if self.impact.grade is SafetyGrade.UNSAFE or self.unreachable_balancers:
            return self.cluster
        if self.impact.needs_name:
            return self.target
        if self.overridden_hold_owner or self.unread_checks:
            return self.target or self.cluster
        if any(check.takes_over_lease for check in self.checks):
            return self.target if self.impact.is_routine else self.cluster
        return None

    def is_confirmed_by(self, typed_text: str | None) -> bool:
        """Whether a confirmation with this text is enough; None stands for `--yes` or one key.

        The name of the cluster confirms every plan, so a script keeps working when its plan gets a better grade.
        """
        return self.text_to_type is None or typed_text in (self.text_to_type, self.cluster)

    @property
    def risk_description(self) -> str:
        """Why the plan needs a typed name, as the rest of a sentence that begins with "This plan"."""
        if self.overridden_hold_owner:
            return f"ends the stop or hold of {self.target} by {self.overridden_hold_owner}"
        if self.unreachable_balancers and self.impact.grade is not SafetyGrade.UNSAFE:
            return f"leaves out {join_names(self.unreachable_balancers)}, which may still serve clients"
        if self.unread_checks and not self.impact.needs_name:
            return f"was made without reading the {join_names(check.name for check in self.unread_checks)}"
        if self.text_to_type and not self.impact.needs_name:
            return "takes over the lease of a change that did not finish"
        reasons = filter(None, (self.impact.summary, self.impact.missing_nodes_clause))
        return f"is {self.impact.description}: {'; '.join(reasons)}"

    @property
    def warning_advice(self) -> str:
        """A further sentence for a refusal, with the fixes of the warnings; empty if they have none."""
        fixes = dict.fromkeys(check.fix for check in self.checks if check.result == "warning" and check.fix)
        return f". To avoid the {inflect(len(fixes), 'warning', 'warnings')}: {'; '.join(fixes)}" if fixes else ""

    @property
    def cli_confirm_option(self) -> str:
        """The option of the command line that confirms it."""
        return "--yes" if self.text_to_type is None else f"--confirm {shlex.quote(self.text_to_type)}"

    def overrules_other_hold_than(self, confirmed: Plan) -> bool:
        """Whether it ends the hold of an operator whom the confirmed plan did not name."""
        return self.overridden_hold_owner not in ("", confirmed.overridden_hold_owner)

    def has_state_of(self, fresh: Plan) -> bool:
        """Whether `fresh` was made from the same state: the first reading of a value is no change.

        For the drain of a server that is not healthy, the checks of the load balancers are no change either. They
        follow its health some seconds later, which is just when an operator confirms the drain.
        """
        before = dict(self.state_fingerprint)
        after = dict(fresh.state_fingerprint)
        if self.effect in (Effect.DRAIN, Effect.MAINT) and before.get(f"{self.target} health") != Health.UP:
            before = _omit_check_results(before)
            after = _omit_check_results(after)
        return before.keys() == after.keys() and all(before[key] in (after[key], *UNREAD_VALUES) for key in before)

    def is_repeated_by(self, fresh: Plan) -> bool:
        """Whether `fresh` has the same state and the same steps."""
        if self.state_fingerprint == fresh.state_fingerprint:  # a copy would not have the cached hash
            return self.hash == fresh.hash
        return self.has_state_of(fresh) and self.hash == replace(fresh, state_fingerprint=self.state_fingerprint).hash

    def describe_difference(self, other: Plan) -> str:
        return "; ".join(self.list_differences(other))

    def list_differences(self, other: Plan) -> list[str]:
        """How the state of `other` differs from that of this plan; if it is the same, how the steps differ."""
        before = dict(self.state_fingerprint)
        after = dict(other.state_fingerprint)
        changes = [
            _describe_state_change(key, before.get(key), after.get(key))
            for key in sorted(before.keys() | after.keys())
            if before.get(key) != after.get(key)
        ]
        return changes or list(_diff_steps(self.steps, other.steps)) or ["the parameters of the plan have changed"]


def _omit_check_results(state: Mapping[str, str]) -> dict[str, str]:
    """Return the state without the results of health checks: `ready, check up` becomes `ready`."""
    return {key: value.partition(", check ")[0] for key, value in state.items()}


def _describe_state_change(key: str, before: str | None, after: str | None) -> str:
    """Return how one value of a fingerprint has changed, in words.

    The stored values must stay as they are, so those that are not meant for people are translated here.
    """
    if before in UNREAD_VALUES:
        return f"{key} was read for the first time"
    if after in UNREAD_VALUES:
        return f"{key} can no longer be read"
    if STORED_OBJECT_PATTERN.match(before or after or ""):
        return f"{key} has changed"
    if before is None:
        return f"{key.removesuffix(' health')} is now {after}"
    if after is None:
        return f"{key.removesuffix(' health')} is no longer {before}"
    state_before, _, check_before = before.partition(", check ")
    state_after, _, check_after = after.partition(", check ")
    if check_before == check_after:
        return f"{key} was {state_before}, is {state_after}"
    return f"{key} was {before}, is {after}"


def _diff_steps(before: Sequence[Step], after: Sequence[Step]) -> Iterator[str]:
    names = [step.description for step in before], [step.description for step in after]
    for change, first, last, start, end in SequenceMatcher(None, *names, autojunk=False).get_opcodes():
        if change == "equal":
            for number, (old, new) in enumerate(zip(before[first:last], after[start:end], strict=True), start + 1):
                yield from (f"step {number} ({new.description}): {changed}" for changed in _diff_step(old, new))
            continue
        yield from (f"step {index + 1} was removed: {before[index].description}" for index in range(first, last))
        yield from (f"step {index + 1} is new: {after[index].description}" for index in range(start, end))


def _diff_step(before: Step, after: Step) -> Iterator[str]:
    old = before.command.splitlines()
    new = after.command.splitlines()
    if old != new:
        removed = [line for line in old if line not in new]
        added = [line for line in new if line not in old]
        if not removed and not added:  # only their order differs
            removed = old
            added = new
        yield f"command was {', '.join(removed) or 'absent'}, is {', '.join(added) or 'absent'}"
    if before.proof.description != after.proof.description:
        yield f"proof was {before.proof.description}, is {after.proof.description}"
    if before.timeout_s != after.timeout_s:
        yield f"timeout was {before.timeout_s:g} s, is {after.timeout_s:g} s"


def describe_blocking_checks(checks: Iterable[Check]) -> str:
    """Return the failed checks as one text, which is empty only if nothing has failed.

    Checks that are a consequence of another are left out, unless there is nothing else.
    """
    failed = list(checks)
    causes = [check for check in failed if not check.is_consequence]
    return "; ".join(check.describe() for check in causes or failed)


def _list_values(part: object) -> Any:
    """The tags and compared values in a part of a plan, without the names of classes and fields."""
    if isinstance(part, Immutable):
        part = (part.__struct_config__.tag, *(getattr(part, name) for name in list_compared_fields(type(part))))
    return [_list_values(item) for item in part] if isinstance(part, tuple) else part


def _hash_json(value: object) -> str:
    return hashlib.sha256(rfc8785.dumps(value)).hexdigest()[:16]  # type: ignore[arg-type]
