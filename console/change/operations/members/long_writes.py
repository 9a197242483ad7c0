"""The long writes, open transactions and index builds that a step-down would cut off.

They come and go, so they are no part of the steps or of the hash of a plan. The plan names them, and the engine
waits for them before any step-down (member_drain.py).
"""

from collections.abc import Iterator, Sequence

from console.base.values.abridged import Abridged
from console.base.values.duration import Duration, format_duration, format_short_duration
from console.base.values.immutable import Immutable
from console.change.operations.members.operations import StepDown
from console.change.values.action import Parameter
from console.change.values.plan import Check, Plan, Step
from console.change.values.proof import Proof, ProofResult, is_outdated, make_no_data_result
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.open_writes import OpenWrite, WriteKind
from console.cluster.snapshot.questions import LongWritesQuestion

ASK = "ask"
"""The same as WAIT."""
WAIT = "wait"
CUT_OFF = "cut-off"
DEFAULT_DEADLINE_S = 60.0
MAX_NAMED_WRITES = 3
"""How many writes of each kind a text names. The others are only counted."""


class Fate(Immutable):
    """What a step-down does to one kind of write, in words."""

    plural: str
    prediction: str
    result: str


FATE_BY_KIND = {
    WriteKind.PLAIN: Fate(
        "long writes",
        "would fail, and may be left half done",
        "the work may be half done, so check the data",
    ),
    WriteKind.RETRYABLE: Fate(
        "long retryable writes",
        "would be interrupted, and retried once by the driver",
        "the driver retries once",
    ),
    WriteKind.TRANSACTION: Fate(
        "open transactions",
        "would be aborted, and must be repeated by the client",
        "nothing was committed, so the client must repeat the work",
    ),
    WriteKind.INDEX_BUILD: Fate(
        "index builds",
        "would continue if it has begun, but the client would get an error",
        "the client got an error, but a build that has begun continues",
    ),
}


def _is_primary(snapshot: Snapshot, target: str) -> bool:
    primary = snapshot.replica_set.primary
    return primary is not None and target in ("", primary.name)


LONG_WRITES_PARAMETER = Parameter(
    name="long-writes",
    value_type=str,
    default=WAIT,
    description="Before a step-down, wait for long writes, transactions and index builds, or cut them off",
    choices=(WAIT, CUT_OFF, ASK),
    hint="cut-off: do not wait for them",
    applies_to=_is_primary,
    is_rare=True,
)
DEADLINE_PARAMETER = Parameter(
    name="deadline",
    value_type=Duration,
    default=DEFAULT_DEADLINE_S,
    description="How long to wait for long writes and reads",
    minimum=1,
    maximum=86400,
    is_rare=True,
    omit_default_from_plan=True,
)


class NoLongWrites(Immutable, Proof, tag="NoLongWrites"):
    """A member runs nothing long that its step-down would cut off."""

    member: str
    address: str

    @property
    def description(self) -> str:
        return f"{self.member} has no long writes, open transactions or index builds"

    @property
    def question(self) -> LongWritesQuestion:
        return LongWritesQuestion(self.address)

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        inspection = snapshot.get_inspection(self.question)
        if is_outdated(inspection.age_s, since_s):
            return make_no_data_result(f"on the writes of {self.member}")
        if inspection.problem:
            return ProofResult(False, f"cannot read the writes of {self.member}: {inspection.problem}")
        if writes := inspection.answer and inspection.answer.writes:
            return ProofResult(False, f"{self.member} still runs {_list_writes(writes, with_times=False)}")
        return ProofResult(True, self.description)


def find_step_down(steps: Sequence[Step]) -> StepDown | None:
    return next((step.op for step in steps if isinstance(step.op, StepDown)), None)


def waits_for_writes(plan: Plan) -> bool:
    return plan.parameters.get(LONG_WRITES_PARAMETER.name) != CUT_OFF


def get_deadline_s(plan: Plan) -> float:
    return float(plan.parameters.get(DEADLINE_PARAMETER.name, DEFAULT_DEADLINE_S))


def describe_long_writes(snapshot: Snapshot, plan: Plan) -> Iterator[Check | str]:
    """Yield the checks and notes on what the plan does to long writes.

    There are none before the first read, for which screens and runs wait.
    """
    step_down = find_step_down(plan.main_steps)
    primary = snapshot.find_member(step_down.address) if step_down else None
    if step_down is None or primary is None:
        return
    inspection = snapshot.get_inspection(LongWritesQuestion(step_down.address))
    writes = inspection.answer.writes if inspection.answer else ()
    if inspection.has_failed:
        if waits_for_writes(plan):
            yield Check.from_failed_read(f"long writes on {primary.name}", inspection.problem)
    elif writes and waits_for_writes(plan):
        yield describe_wait(plan, _list_writes(writes))
    else:
        for fate, group in _group_by_fate(writes):
            yield make_client_warning(f"{fate.plural} on {primary.name}", f"{_list_writes(group)} {fate.prediction}")


def describe_cut_off(writes: Sequence[OpenWrite]) -> str:
    """The sentence for the result of a run."""
    parts = [f"{_list_writes(group)}: {fate.result}" for fate, group in _group_by_fate(writes)]
    return f"The step-down cut off {'. It also cut off '.join(parts)}"


def make_client_warning(name: str, found: str, fix: str = "") -> Check:
    return Check(name=name, ok=False, actual=found, expected=Abridged("none"), fix=fix, is_warning_only=True)


def describe_wait(plan: Plan, work: str) -> str:
    return f"The run first waits up to {format_duration(get_deadline_s(plan))} for {work}."


def _group_by_fate(writes: Sequence[OpenWrite]) -> Iterator[tuple[Fate, list[OpenWrite]]]:
    for kind, fate in FATE_BY_KIND.items():
        if group := [write for write in writes if write.kind is kind]:
            yield fate, group


def _list_writes(writes: Sequence[OpenWrite], *, with_times: bool = True) -> str:
    """Return the first writes as text. Without times, it changes only when the writes do."""
    named = [_describe_write(write, with_time=with_times) for write in writes[:MAX_NAMED_WRITES]]
    others = len(writes) - len(named)
    return ", ".join(named) + (f" and {others} more" if others else "")


def _describe_write(write: OpenWrite, *, with_time: bool) -> str:
    """Return a text such as `update on shop.users by migration (10.0.0.7:40312, user deploy, for 15 s)`."""
    subject = f"{write.command} on {write.collection}" if write.collection else write.command
    name, *details = filter(None, (write.application, write.client, write.user and f"user {write.user}"))
    if with_time:
        details.append(f"for {format_short_duration(write.duration_s)}")
    return f"{subject} by {name}" + (f" ({', '.join(details)})" if details else "")
