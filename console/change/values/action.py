"""An action: name, description, parameters, and a pure function from a snapshot to a plan."""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Literal

from msgspec.structs import replace

from console.base.values import bytesize, duration
from console.base.values.bytesize import ByteSize
from console.base.values.duration import Duration
from console.base.values.immutable import Immutable
from console.base.values.number import parse_number
from console.change.values.former_defaults import UNSTORED_OPTIONS, Options
from console.change.values.plan import Check, Plan, PlanError
from console.cluster.replication.write_concern import describe_blocking_losses
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.questions import (
    CertificateQuestion,
    DataQuestion,
    ExtraReads,
    Question,
    StopQuestion,
)

ParameterValue = str | int | float
Tier = Literal["app", "balancer", "replica_set", "node"]
DOWNTIME_PARAMETER = "planned downtime"
"""Marks the plans of a runbook's downtime. No action declares it, and whatever parses typed options refuses it."""
INPUT_HINT_BY_TYPE: Mapping[type, str] = {
    int: "a whole number",
    float: "a number",
    ByteSize: bytesize.SIZE_FORMAT_HINT,
    Duration: duration.DURATION_FORMAT_HINT,
}
"""What an operator may type, by the type of the parameter."""


class Parameter(Immutable, kw_only=True):
    """One parameter of an action: an option of the command line, a field of the dialog."""

    name: str
    value_type: type[ParameterValue]
    default: ParameterValue
    description: str
    default_description: str = ""
    """The meaning of a default that is not a real value, such as 0 for `unchanged`."""
    choices: tuple[str, ...] = ()
    hint: str = ""
    """The text beside its field in a form. If it is empty, the form shows the choices or the description."""
    minimum: float | None = None
    maximum: float | None = None
    tier: Tier | None = None
    """The tier to whose targets the parameter applies; None if it applies to all."""
    applies_to: Callable[[Snapshot, str], bool] = lambda snapshot, target: True
    """Whether it applies to a target in the current state of the cluster."""
    propose_value: Callable[[Snapshot, str], ParameterValue] | None = None
    """Returns the value that it gets in this state of the cluster, unless one is given; None: always the default."""
    is_rare: bool = False
    """Whether a form shows the parameter only on request, because its default nearly always fits."""
    omit_default_from_plan: bool = False
    """Whether plans leave the parameter out while it has its default.

    Their hashes are then the same as without the parameter, so such a default must never change.
    """

    @property
    def help(self) -> str:
        """The description, with the meaning of the default."""
        if not self.default_description:
            return self.description
        return f"{self.description}; {self.format_value(self.default)}: {self.default_description}"

    def parse(self, text: ParameterValue) -> ParameterValue:
        """The value of the same type as the default. Raises PlanError with what was expected."""
        try:
            value = parse_number(text) if self.value_type is float and isinstance(text, str) else self.value_type(text)
            parsed = type(self.default)(value)
            if parsed != value:
                raise ValueError(text)
        except ValueError, OverflowError:  # an infinite number
            raise PlanError(
                f"expected {INPUT_HINT_BY_TYPE[self.value_type]}, got '{text}'", parameter=self.name
            ) from None
        if self.choices and parsed not in self.choices:
            raise PlanError(f"expected one of {', '.join(self.choices)}, got '{text}'", parameter=self.name)
        if not isinstance(parsed, str) and not self._is_in_range(parsed):
            raise PlanError(f"expected {self.minimum:.12g} to {self.maximum:.12g}, got {text}", parameter=self.name)
        return parsed

    def format_value(self, value: ParameterValue) -> str:
        """The value as an operator types it: `60s`, `8GiB`."""
        if isinstance(value, str):
            return value
        if self.value_type is ByteSize and value:
            return bytesize.format_exact_bytes(int(value)).replace(" ", "")
        return f"{value:.12g}s" if self.value_type is Duration and value else f"{value:.12g}"

    def format_for_field(self, value: ParameterValue) -> str:
        """Return the value for the field of a form, with a size as everywhere else on screen: `8 GiB`."""
        is_size = self.value_type is ByteSize and value and not isinstance(value, str)
        return bytesize.format_exact_bytes(int(value)) if is_size else self.format_value(value)

    def format_current_value(self, value: ParameterValue) -> str:
        """Return a current value for the field of a form. A size that fills no whole unit is rounded: `~3.61 GiB`."""
        text = self.format_for_field(value)
        is_odd_size = self.value_type is ByteSize and text.endswith("bytes")
        return f"~{bytesize.format_bytes(int(value))}" if is_odd_size else text

    def _is_in_range(self, value: float) -> bool:
        return (self.minimum is None or value >= self.minimum) and (self.maximum is None or value <= self.maximum)


def make_deadline_parameters(
    default_s: float, description: str, condition: str, choices: tuple[str, ...], max_s: float = 86400
) -> tuple[Parameter, Parameter]:
    """Return the `--deadline` of a step that waits, and `--at-deadline`, which answers its question in advance."""
    choices = ("ask", *choices)
    question = f"Action if {condition} at the deadline"
    note = f"if {condition}: {', '.join(choices)}"
    make = partial(Parameter, is_rare=True)
    return (
        make(
            name="deadline", value_type=Duration, default=default_s, description=description, minimum=1, maximum=max_s
        ),
        make(name="at-deadline", value_type=str, default="ask", description=question, choices=choices, hint=note),
    )


class CurrentParameterValue(Immutable, kw_only=True):
    """The current value of what a parameter changes."""

    value: ParameterValue
    range_hint: str
    """The possible values, such as `0 to 256`."""
    display_text: str = ""
    """The current state as text, if it is not `value`."""
    implied_new_value: ParameterValue | None = None
    """The value that it gets if the parameter is not given, because another parameter changes it."""
    is_optional: bool = False
    """Whether the action changes something even if this parameter gets no new value."""

    @property
    def next_value(self) -> ParameterValue:
        """The value after the action, if the parameter is not given."""
        return self.value if self.implied_new_value is None else self.implied_new_value

    def is_changed_by(self, parameter: Parameter, text: str) -> bool:
        """Whether the typed text asks for a change. An invalid text counts as one, so that the plan reports it."""
        if text.startswith("~") and text == parameter.format_current_value(self.next_value):
            return False
        try:
            return bool(text.strip()) and (self.implied_new_value is not None or parameter.parse(text) != self.value)
        except PlanError:
            return True


CurrentParameterValues = Mapping[str, CurrentParameterValue]
"""The current values, by the names of their parameters."""


class ReverseAction(Immutable, kw_only=True):
    """The action that rolls back a completed change, with its target and parameters."""

    action: str
    target: str
    parameters: tuple[tuple[str, ParameterValue], ...] = ()
    notes: tuple[str, ...] = ()
    """Sentences on what it does not roll back."""

    def __str__(self) -> str:
        return " ".join((self.action, self.target, *(f"--{name} {value}" for name, value in self.parameters)))


def make_reversal_finder(action: str) -> Callable[[Plan, Snapshot], ReverseAction]:
    """Return an `Action.find_reversal` that chooses the named action, on the same target."""
    return lambda plan, before: ReverseAction(action=action, target=plan.target)


class Action(Immutable, kw_only=True):
    """One action: its description, its kind of target, and how its plan is made."""

    name: str
    description: str
    tier: Tier
    effect: Effect
    draft_plan: Callable[[Snapshot, str, Mapping[str, ParameterValue]], Plan]
    """Drafts the plan for a target and the values of all parameters; `make_plan` adds what is declared here."""
    find_reversal: Callable[[Plan, Snapshot], ReverseAction | None] | None
    """Finds what restores the snapshot from before a completed plan; None: nothing does."""
    capabilities: tuple[type, ...] = ()
    """The protocols that the plugins of its tier must have."""
    summary_parameters: tuple[str, ...] = ()
    """The parameters that the summary of a run shows to other consoles. They must never contain a secret."""
    question_types: tuple[type[Question], ...] = ()
    """What is read from its target only for its plans. The tests before a start or a stop follow from its effect."""
    make_question: Callable[[str, Mapping[str, ParameterValue]], Question | None] = lambda target, given: None
    """A further question that depends on the given parameters; None if they are invalid."""
    changes_pools: bool = False
    """Whether its steps can change servers on load balancers.

    Its draft leaves out those that are down or unreachable.
    """
    unmanaged_fix: str | None = None
    """What to do instead if the load balancer is not managed, with `{}` for the target; None if it works there too."""
    needs_target: bool = True
    parameters: tuple[Parameter, ...] = ()
    list_targets: Callable[[Snapshot], tuple[str, ...]]
    read_current_values: Callable[[Snapshot, str, Mapping[str, ParameterValue]], CurrentParameterValues] = (
        lambda snapshot, target, given: {}
    )
    """Returns the target's current values of what the action changes; empty if they are unknown or not needed."""
    would_repair_target: Callable[[Snapshot, str], bool] = lambda snapshot, target: False
    """Whether it repairs a target, as `ready` does for a drained server: preselected in menus."""
    keeps_target_in_service: Callable[[Plan], bool] = lambda plan: False
    """Whether this plan keeps its target in service; its effect is then OTHER, so a loss does not count as planned."""
    is_destructive: bool = False
    """Whether it removes or forces something. Such an action comes last in menus, and is never preselected."""
    new_node_role: str = ""
    """The role that its target gets if that is not in the cluster file; empty: it must be there."""
    repairs_replica_set: bool = False
    """Whether it repairs a set that takes no writes. It may run without the lease, which such a set cannot store."""
    check_resume: Callable[[Snapshot, Plan], tuple[Check, ...]] | None = None
    """Returns the checks before an interrupted plan is resumed; None if those of a new plan apply."""
    suggest_after_failure: Callable[[Snapshot, Plan], str | None] = lambda snapshot, plan: None
    """A sentence that offers this action as a repair after a run of that plan has failed; empty if it is none."""

    def needs_lease(self, plan: Plan, snapshot: Snapshot) -> bool:
        """Whether this plan is refused without the lease, whatever is confirmed.

        The restart of a node that has already failed may be what brings the lease back.
        """
        if self.effect in (Effect.STOP, Effect.RESTART) and plan.impact.is_harmless and not self.is_destructive:
            return False
        if self.is_repair(snapshot):
            return False
        return self.tier not in ("app", "balancer")

    def is_repair(self, snapshot: Snapshot) -> bool:
        """Whether it may restore the writes of the set. A member is only removed if the others are a majority then."""
        removes_member = self.tier == "replica_set" and self.effect is Effect.REMOVE
        return self.repairs_replica_set or (removes_member and bool(describe_blocking_losses(snapshot.replica_set)))

    @property
    def target_role(self) -> str:
        """The role that its target must have in the cluster file; empty if any will do."""
        return {"app": "app", "balancer": "balancer", "replica_set": "member"}.get(self.tier, "")

    @property
    def reads_target_machine(self) -> bool:
        """Whether its plans depend on what is read through the shell of the target."""
        reads_files = not {DataQuestion, CertificateQuestion}.isdisjoint(self.question_types)
        return self.tier in ("node", "balancer") or bool(self.new_node_role) or reads_files

    @property
    def extra_reads(self) -> ExtraReads:
        """The costly facts that are read only for its plans.

        A plan that starts or stops a service also compares its size, to notice a resize by someone else.
        """
        uses_size = self.tier in ("node", "balancer") or self.effect.stops_service
        size = ExtraReads.SIZE if uses_size else ExtraReads.NONE
        return size if self.tier == "replica_set" else size | ExtraReads.BALANCER_FILES

    def make_plan(self, snapshot: Snapshot, target: str, given: Mapping[str, ParameterValue]) -> Plan:
        """The plan, without the checks and commands that the planner adds to every plan. Raises PlanError."""
        values = self.parse_parameters({**self.propose_values(snapshot, target), **given})
        draft = self.draft_plan(snapshot, target, values)
        omitted = {
            (parameter.name, parameter.default) for parameter in self.parameters if parameter.omit_default_from_plan
        }
        kept = {name: value for name, value in values.items() if (name, value) not in omitted}
        target = draft.target or target
        cluster = snapshot.cluster
        effect = Effect.OTHER if self.keeps_target_in_service(draft) else self.effect
        return replace(draft, action=self.name, effect=effect, target=target, parameters=kept, cluster=cluster)

    def list_questions(self, target: str, given: Mapping[str, ParameterValue] | None = None) -> list[Question]:
        """The inspections that a plan for this target needs before its steps are known."""
        if self.needs_target and not target:
            return []
        questions = [kind(target if self.needs_target else "") for kind in self.question_types]
        if self.effect.stops_service:
            questions.append(StopQuestion(target))
        if further := self.make_question(target, given or {}):
            questions.append(further)
        return questions

    def list_parameters(self, snapshot: Snapshot, target: str) -> tuple[Parameter, ...]:
        """The parameters that apply to this target."""
        roles = {
            "app": snapshot.find_app_server(target),
            "replica_set": snapshot.find_member(target),
            "balancer": snapshot.find_balancer(target),
        }
        of_tier = (p for p in self.parameters if p.tier is None or roles.get(p.tier) or not any(roles.values()))
        return tuple(p for p in of_tier if p.applies_to(snapshot, target))

    def propose_values(self, snapshot: Snapshot, target: str) -> dict[str, ParameterValue]:
        """The values that replace the defaults in this state of the cluster."""
        return {p.name: p.propose_value(snapshot, target) for p in self.parameters if p.propose_value}

    def with_current_values(
        self, snapshot: Snapshot, target: str, given: Mapping[str, ParameterValue]
    ) -> dict[str, ParameterValue]:
        """The given parameters; if they change no setting, also the current value of each one."""
        settings = self.read_current_values(snapshot, target, {})
        if settings.keys() & given.keys():
            return dict(given)
        defaults = {parameter.name: parameter.default for parameter in self.parameters}
        current = {name: defaults[name] if setting.value == "" else setting.value for name, setting in settings.items()}
        return {**current, **given}

    def complete_options(self, stored: Options, defaults: Options = UNSTORED_OPTIONS) -> dict[str, ParameterValue]:
        """Stored options, with these defaults for those of its parameters that they do not name."""
        names = {parameter.name for parameter in self.parameters}
        return {**{name: value for name, value in defaults.items() if name in names}, **stored}

    def check_typed_values(self, typed: Mapping[str, ParameterValue]) -> None:
        """Raise PlanError for a typed size that is valid in a file, but that a person may have meant differently."""
        for name in (parameter.name for parameter in self.parameters if parameter.value_type is ByteSize):
            if problem := bytesize.describe_ambiguous_size(str(typed.get(name, ""))):
                raise PlanError(problem, parameter=name)

    def parse_parameters(self, given: Mapping[str, ParameterValue]) -> dict[str, ParameterValue]:
        """Every parameter's value, defaults filled in. Raises PlanError."""
        known = {parameter.name: parameter for parameter in self.parameters}
        for name in given:
            if name not in known and name != DOWNTIME_PARAMETER:
                raise PlanError(f"{self.name} has no parameter '{name}'; it has: {', '.join(known) or 'none'}")
        return {name: p.parse(given.get(name, p.default)) for name, p in known.items()} | select_downtime_mark(given)


def select_downtime_mark(parameters: Mapping[str, ParameterValue]) -> dict[str, ParameterValue]:
    """Return only the parameter that marks a plan of a planned downtime; empty if it is not among them."""
    return {name: value for name, value in parameters.items() if name == DOWNTIME_PARAMETER}
