"""Events and questions of a runbook run, and the interface of its operator."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Final, Literal, Protocol

from console.change.engine.run import Confirmation, Run
from console.change.journal import Journal, Unfinished
from console.change.model.action import Value
from console.change.model.events import Event
from console.change.model.plan import Check, Plan
from console.change.runbook.format import TARGET, StageTable, filled
from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Snapshot
from console.ports.protocols import LeaseStore

MomentKind = Literal[
    "stage",
    "plan",
    "event",
    "check",
    "done",
    "skipped",
    "left out",
    "problem",
    "paused",
    "continued",
    "approval",
    "unwinding",
    "stopped",
    "finished",
]
AskKind = Literal["plan", "question", "manual", "problem"]
Way = Literal["go on", "again", "skip", "stop", "unwind"]
CONTINUE: Final = "go on"
"""The answer that continues; the journal stores it under this name."""
YES: tuple[Way, ...] = (CONTINUE, "skip", "stop")


class Task(Immutable, kw_only=True):
    """One stage for one target."""

    key: str
    """`2`, or `3/app1/1` within an `each`; stays the same when the run is resumed."""
    stage: StageTable
    target: str = ""
    values: Mapping[str, Value]

    @property
    def first(self) -> bool:
        """Whether it is the first stage for its target."""
        return bool(self.target) and self.key.endswith(f"/{self.target}/1")

    @property
    def title(self) -> str:
        """Name and target."""
        return f"{self.stage.name}: {self.target}" if self.target else self.stage.name

    def text(self, template: str) -> str:
        """The text with names in braces replaced."""
        return filled(template, self.values)

    @property
    def parameters(self) -> dict[str, Value]:
        """Parameters of its action, without those that an empty parameter of the runbook leaves out."""
        filled_in = {
            name: self.text(value) if isinstance(value, str) else value for name, value in self.stage.parameters.items()
        }
        return {name: value for name, value in filled_in.items() if value != "" or not self.stage.parameters[name]}


def tasks_for(key: str, stage: StageTable, values: Mapping[str, Value], targets: Iterable[str]) -> Iterator[Task]:
    """The stages of an `each`, for one target after the other."""
    for target in targets:
        for number, inner in enumerate(stage.stages, 1):
            yield Task(key=f"{key}/{target}/{number}", stage=inner, target=target, values={**values, TARGET: target})


class Moment(Immutable, kw_only=True):
    """One event of a runbook run."""

    kind: MomentKind
    task: Task | None = None
    says: str = ""
    plan: Plan | None = None
    event: Event | None = None
    check: Check | None = None


class Asks(Immutable, kw_only=True):
    """One question to the operator."""

    kind: AskKind
    task: Task
    says: str
    plan: Plan | None = None
    problem: str = ""
    """What went wrong, without the title of the task and the differences."""
    differences: tuple[str, ...] = ()
    """What has become worse since the previous stage."""
    ways: tuple[Way, ...] = YES
    """Possible answers."""
    facts: tuple[str, ...] = ()
    """What to know about the target of a manual task."""

    @property
    def words(self) -> str | None:
        """The name to type to confirm the plan; None: no name."""
        if self.plan is None:
            return None
        return self.plan.cluster if self.task.stage.without_lease else self.plan.confirm_words


class Answer(Immutable, kw_only=True):
    """Answer of the operator."""

    way: Way
    reason: str = ""
    """Reason for skipping a stage."""
    confirmation: Confirmation | None = None
    """Confirmation of the plan."""


class Operator(Protocol):
    """Answers questions: a person, or command-line options."""

    async def answer(self, asks: Asks) -> Answer:
        """Return one of the possible answers."""
        ...


class World(Protocol):
    """The part of a session that runbooks use."""

    @property
    def journal(self) -> Journal | None: ...  # noqa: D102 - a Session's own
    @property
    def snapshot(self) -> Snapshot: ...  # noqa: D102
    @property
    def lease_store(self) -> LeaseStore | None: ...  # noqa: D102
    async def look(self, *nodes: str) -> Snapshot: ...  # noqa: D102
    def plan(self, action: str, target: str, parameters: Mapping[str, Value] | None = None) -> Plan: ...  # noqa: D102
    def start(self, plan: Plan, confirmation: Confirmation) -> Run: ...  # noqa: D102
    def resume(self, run: str, confirmation: Confirmation) -> Run: ...  # noqa: D102
    def undo(self, run: str, confirmation: Confirmation) -> Run: ...  # noqa: D102
    def unfinished(self) -> list[Unfinished]: ...  # noqa: D102
    def interrupted_plan(self, run: str) -> Plan: ...  # noqa: D102
