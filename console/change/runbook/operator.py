"""Events and questions of a runbook run, and the interface of its operator."""

import shlex
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Final, Literal, Protocol, runtime_checkable

from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.base.values.outcome import Outcome
from console.base.values.text import join_names
from console.change.engine.run import Confirmation, Run
from console.change.journal import Journal, RunState
from console.change.journal.stage_numbers import get_rolled_back_key
from console.change.operations.members.keep_away import KEEP_AWAY_PARAMETER, MEANWHILE
from console.change.review.required_confirmation import RequiredConfirmation
from console.change.review.shown_plan import PlanningSession, ShownPlan
from console.change.runbook.error import RunbookError
from console.change.runbook.machines import (
    MACHINE_SELECTOR,
    ROLE_BY_SELECTOR,
    list_nodes_with_role,
    shares_service_with_member,
)
from console.change.runbook.progress import RunbookProgress
from console.change.runbook.selectors import SELECTORS, order_for_fewest_elections
from console.change.runbook.stage_keys import find_stage_position, format_stage_label
from console.change.runbook.tables import (
    CONSOLE_PLACE,
    HOST_PARAMETER,
    NODES_PARAMETER,
    TARGET_PARAMETER,
    StageTable,
    fill_placeholders,
)
from console.change.sharing.sharing import RunSharing
from console.change.values.action import DOWNTIME_PARAMETER, ParameterValue
from console.change.values.events import Event
from console.change.values.plan import Check, Plan
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.machines import NOUN_BY_ROLE, find_machine
from console.ports.protocols import LeaseStore
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.polling.polling import Poller
from console.watch.team.board import TeamBoard

RunbookEventKind = Literal[
    "stage",
    "plan",
    "event",
    "check",
    "output",
    "done",
    "skipped",
    "left out",
    "problem",
    "changed",
    "paused",
    "continued",
    "approval",
    "unwinding",
    "stopped",
    "finished",
]
QuestionKind = Literal["plan", "question", "manual", "problem"]
OperatorChoice = Literal["go on", "again", "skip", "stop", "unwind"]
CONTINUE_CHOICE: Final = "go on"
"""The answer that continues; the journal stores it under this name."""
DEFAULT_CHOICES: tuple[OperatorChoice, ...] = (CONTINUE_CHOICE, "skip", "stop")


class StageTask(Immutable, kw_only=True):
    """One stage for one target."""

    key: str
    """The key of the task: `2`, or `3/app1/1` within an `each`. It stays the same when the run is resumed."""
    stage: StageTable
    target: str = ""
    machine_nodes: tuple[str, ...] = ()
    """The nodes of the target, if that is a machine."""
    values: Mapping[str, ParameterValue]

    @property
    def nodes(self) -> tuple[str, ...]:
        """The nodes that its target stands for."""
        return self.machine_nodes or ((self.target,) if self.target else ())

    @property
    def is_first_for_target(self) -> bool:
        return bool(self.target) and self.key.endswith(f"/{self.target}/1")

    @property
    def title(self) -> str:
        """The stage's name and target as the journal stores them, and as scripts get them."""
        return f"{self.stage.name}: {self.target}" if self.target else self.stage.name

    @property
    def label(self) -> str:
        """The stage's name and target as people read them: `stop app1`."""
        return format_stage_label(self.stage.name, self.target)

    def fill_placeholders(self, template: str) -> str:
        """The text with names in braces replaced."""
        return fill_placeholders(template, self.values)

    def add_host(self, snapshot: Snapshot) -> StageTask:
        """The task with a value for `{host}`. That is never stored, so no shared run can choose it."""
        node = snapshot.find_node(self.nodes[0]) if self.nodes else None
        return replace(self, values={HOST_PARAMETER: node.address, **self.values}) if node else self

    def list_action_targets(self, snapshot: Snapshot) -> tuple[str, ...]:
        """What its `on` means in this state."""
        if role := ROLE_BY_SELECTOR.get(self.stage.on):
            names = list_nodes_with_role(snapshot, self.machine_nodes, role)
            if self.stage.action == "stop":  # only the stage of a member has the parameters for its absence
                names = [name for name in names if role == "member" or not shares_service_with_member(snapshot, name)]
            return order_for_fewest_elections(snapshot, names)
        on = self.fill_placeholders(self.stage.on)
        if on in SELECTORS:
            return SELECTORS[on](snapshot)
        return (self._find_command_target(snapshot, on),) if self.stage.works_on_host else (on,)

    def _find_command_target(self, snapshot: Snapshot, on: str) -> str:
        """Return the node that a command, a copy or a reboot is planned for.

        A node stands for its machine. A command on the console's machine is about the target, or the cluster.
        """
        name = self.target if self.stage.reboot or self.stage.on == CONSOLE_PLACE else on
        if name == self.target and self.machine_nodes:
            return name if name in self.machine_nodes else self.machine_nodes[0]
        machine = None if snapshot.find_node(name) else find_machine(snapshot.nodes, name)
        return machine.main_node.name if machine else name or snapshot.cluster

    @property
    def argv(self) -> tuple[str, ...]:
        """The words of its command. Raises RunbookError."""
        try:
            return self.stage.fill_command(self.values)
        except ValueError as error:
            raise RunbookError(f"{self.label}: {error}") from None

    def explain_missing_role(self, snapshot: Snapshot) -> str | None:
        """Why the stage has nothing to do on its machine; None if it has."""
        role = ROLE_BY_SELECTOR.get(self.stage.on)
        if role is None or self.list_action_targets(snapshot):
            return None
        return f"{self.target} has no {NOUN_BY_ROLE[role]} that this stage can {self.stage.action or 'use'}"

    @property
    def parameters(self) -> dict[str, ParameterValue]:
        """Parameters of its action, without those that an empty parameter of the runbook leaves out."""
        if self.stage.runs_command:
            return self._make_command_parameters()
        if self.stage.copy:
            return {name: self.fill_placeholders(getattr(self.stage, name)) for name in ("copy", "to", "owner", "mode")}
        filled_in = {
            name: self.fill_placeholders(value) if isinstance(value, str) else value
            for name, value in self.stage.parameters.items()
        }
        if self.stage.downtime:
            filled_in[DOWNTIME_PARAMETER] = "yes"
        if self.stage.is_step_down_drill:  # a drill restores the priority that it lowers
            filled_in.setdefault(KEEP_AWAY_PARAMETER.name, MEANWHILE)
        return {name: value for name, value in filled_in.items() if value != "" or not self.stage.parameters[name]}

    def _make_command_parameters(self) -> dict[str, ParameterValue]:
        stage = self.stage
        kinds = {"reboot": stage.reboot, "read": stage.read_only, "packages": stage.packages}
        rollback = stage.rollback
        return {
            "command": shlex.join(self.argv),
            "kind": next((kind for kind, applies in kinds.items() if applies), "change"),
            "place": "console" if stage.on == CONSOLE_PLACE else "host",
            "user": stage.command_user,
            "folder": self.fill_placeholders(stage.folder),
            "timeout": stage.fill_timeout_s(self.values),
            "rollback": self.fill_placeholders(rollback if isinstance(rollback, str) else shlex.join(rollback)),
        }


def find_task(progress: RunbookProgress, key: str) -> StageTask | None:
    """The task with this key; None for that of a rollback."""
    number, _, rest = key.partition("/")
    position = find_stage_position(progress.runbook, key)
    if position is None:
        return None
    if position.parent_stage is None:
        return StageTask(key=key, stage=position.stage, values=progress.parameter_values)
    targets = [rest.rpartition("/")[0]]
    tasks = expand_tasks(number, position.parent_stage, progress.parameter_values, targets, progress.nodes_by_machine)
    return next((task for task in tasks if task.key == key), None)


def expand_tasks(
    key: str,
    stage: StageTable,
    values: Mapping[str, ParameterValue],
    targets: Iterable[str],
    nodes_by_machine: Mapping[str, tuple[str, ...]],
) -> Iterator[StageTask]:
    """The stages of an `each`, for one target after the other."""
    for target in targets:
        target_values = {**values, TARGET_PARAMETER: target}
        nodes = nodes_by_machine.get(target, ()) if stage.each == MACHINE_SELECTOR else ()
        if nodes:
            target_values.setdefault(NODES_PARAMETER, join_names(nodes))
        for number, inner in enumerate(stage.stages, 1):
            yield StageTask(
                key=f"{key}/{target}/{number}", stage=inner, target=target, machine_nodes=nodes, values=target_values
            )


class RunbookEvent(Immutable, kw_only=True):
    """One event of a runbook run."""

    kind: RunbookEventKind
    task: StageTask | None = None
    message: str = ""
    plan: Plan | None = None
    action_event: Event | None = None
    check: Check | None = None
    is_omitted: bool = False
    """For the kind `stage`: it will be left out, so it is not announced to people."""
    output: str = ""
    """The newest lines of a download. They are never stored."""


class StageQuestion(Immutable, kw_only=True):
    """One question to the operator."""

    kind: QuestionKind
    task: StageTask
    message: str
    plan: Plan | None = None
    problem: str = ""
    """What went wrong, without the title of the task and the differences."""
    regressions: tuple[str, ...] = ()
    """What has become worse since the previous stage."""
    choices: tuple[OperatorChoice, ...] = DEFAULT_CHOICES
    target_details: tuple[str, ...] = ()
    """What to know about the target of a manual task."""
    warning: str = ""
    """Why the manual task would harm clients, or why a command needs a confirmation of its own."""
    lease_warning: str = ""
    """Why the plan would return its node without the lease; empty if it would not."""
    cooldown_warning: str = ""
    """The recent change of the replica set that this run has not made; empty if the plan follows none."""
    overrules_only_own_run: bool = False
    """Whether the hold that the plan ends was made by this run, before it was taken over."""
    shown_plan: ShownPlan | None = None
    """Follows the plan while the question is open; None for the stored plan of an interrupted run."""
    name_to_type: str | None = None
    """The name that the answer's confirmation must have, for a question without a plan."""

    @property
    def text_to_type(self) -> str | None:
        """The name to type to continue; None if no name is required."""
        return self.required_confirmation.text_to_type if self.plan else self.name_to_type

    @property
    def targets_in_service(self) -> list[str]:
        """The nodes for which this stage runs a command, although they are in service."""
        if self.plan is None:
            return []
        return [name for name in self.plan.impact.exposed_nodes if name in (self.plan.target, *self.task.nodes)]

    @property
    def is_no_by_default(self) -> bool:
        """Whether one key must not say yes.

        That is so in a rollback, which asks a question only if it may lose data.
        """
        return self.kind == "question" and get_rolled_back_key(self.task.key) != self.task.key

    @property
    def required_confirmation(self) -> RequiredConfirmation:
        """What confirms the plan of this question. A change of the set by an earlier stage causes no cooldown."""
        assert self.plan is not None
        required = RequiredConfirmation(plan=self.plan, text_to_type=self.plan.text_to_type, skip_cooldown=True)
        warning = self.lease_warning
        if self.task.stage.without_lease:
            warning = "This stage runs even without the lease. Make sure that no other change is running."
        if warning:
            return replace(required, text_to_type=self.plan.cluster, warning=warning, without_lease=True)
        if warning := self.cooldown_warning or self.warning:
            return replace(required, text_to_type=self.plan.text_to_type or self.plan.cluster, warning=warning)
        return required

    def confirm(self, reason: str, typed_text: str) -> Answer | None:
        """The answer of a person who continues; None if the text is not the one that is asked for."""
        if self.text_to_type is None and self.plan is None:
            return Answer(choice=CONTINUE_CHOICE)
        if self.plan and self.required_confirmation.accepts(typed_text):
            return Answer(choice=CONTINUE_CHOICE, confirmation=self.required_confirmation.confirm(reason, typed_text))
        if typed_text == self.name_to_type:
            return Answer(choice=CONTINUE_CHOICE, confirmation=Confirmation(reason, typed_text))
        return None


class Answer(Immutable, kw_only=True):
    """Answer of the operator."""

    choice: OperatorChoice
    reason: str = ""
    """Why a stage is skipped, or why the options of a command stop the run."""
    confirmation: Confirmation | None = None
    is_given_in_advance: bool = False
    """Whether no time has passed since the question, so that what was read for it is still recent."""


class Operator(Protocol):
    """Answers questions: a person, or command-line options."""

    async def answer(self, question: StageQuestion) -> Answer:
        """Return one of the possible answers."""
        ...


@runtime_checkable
class NoticeDisplay(Protocol):
    """An operator who can read events while a question is open."""

    def show_notice(self, event: RunbookEvent) -> None: ...


class RunbookSession(PlanningSession, Protocol):
    """The part of a session that runbooks use."""

    running_runbook: RunbookProgress | None

    @property
    def poller(self) -> Poller: ...
    @property
    def plugins(self) -> PluginInstances: ...
    @property
    def journal(self) -> Journal | None: ...
    @property
    def lease_store(self) -> LeaseStore | None: ...
    @property
    def team(self) -> TeamBoard: ...
    @property
    def sharing(self) -> RunSharing | None: ...
    async def refresh(self, *nodes: str) -> Snapshot: ...
    async def refresh_nodes(self, *nodes: str) -> Snapshot: ...
    async def update_reboot_reports(self, nodes: Collection[str]) -> None: ...
    async def refresh_for_plan(
        self, action: str, target: str, parameters: Mapping[str, ParameterValue]
    ) -> Snapshot: ...
    async def wait_for_plan(self, action: str, target: str, parameters: Mapping[str, ParameterValue]) -> Plan: ...
    def find_required_confirmation(self, plan: Plan, interrupted_run: str = "") -> RequiredConfirmation: ...
    def start(self, plan: Plan, confirmation: Confirmation) -> Run: ...
    def resume(self, run: str, confirmation: Confirmation, shown: Plan | None = None) -> Run: ...
    def undo(self, run: str, confirmation: Confirmation, shown: Plan | None = None) -> Run: ...
    async def restore_held_servers(self, reason: str) -> tuple[Outcome, str] | None: ...
    async def end_downtime(self, plan: Plan, reason: str) -> str | None: ...

    async def record_manual_downtime(self, reason: str, *, lasts: bool) -> str | None: ...
    async def close_run(self, run: str, reason: str) -> None: ...
    def list_unfinished_runs(self) -> list[RunState]: ...
    async def read_recovery_plan(self, run: str, *, roll_back: bool) -> Plan: ...
