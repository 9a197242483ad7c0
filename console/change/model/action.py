"""An action: name, description, parameters, and a pure function from a snapshot to a plan."""

from collections.abc import Callable, Mapping
from typing import Literal

from msgspec.structs import replace

from console.change.model.plan import Check, Plan, PlanError
from console.cluster.base import bytesize, duration
from console.cluster.base.bytesize import ByteSize
from console.cluster.base.duration import Duration
from console.cluster.base.immutable import Immutable
from console.cluster.base.number import number
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.activity import Effect

Value = str | int | float
Tier = Literal["app", "balancer", "replica_set", "node"]
EXPECTED: Mapping[type, str] = {
    int: "a whole number",
    float: "a number",
    ByteSize: bytesize.EXPECTED,
    Duration: duration.EXPECTED,
}
"""What an operator may type, by the type of the parameter."""


class Parameter(Immutable, kw_only=True):
    """One parameter of an action: an option of the command line, a field of the dialog."""

    name: str
    kind: type[Value]
    default: Value
    says: str
    default_means: str = ""
    """The meaning of a default that is not a real value, such as 0 for `unchanged`."""
    choices: tuple[str, ...] = ()
    note: str = ""
    """Beside its field in a form; empty: the choices, or `says`."""
    least: float | None = None
    most: float | None = None
    tier: Tier | None = None
    """Applies to targets of this tier only; None: to all."""
    applies: Callable[[Snapshot, str], bool] = lambda snapshot, target: True
    """Whether it applies to a target in the current state of the cluster."""
    omits_default: bool = False
    """Its default is left out of plans, so that their hashes are the same as without this parameter."""

    @property
    def help(self) -> str:
        """The description, with the meaning of the default."""
        return f"{self.says}; {self.written(self.default)}: {self.default_means}" if self.default_means else self.says

    def read(self, text: Value) -> Value:
        """The value of the same type as the default. Raises PlanError with what was expected."""
        try:
            value = number(text) if self.kind is float and isinstance(text, str) else self.kind(text)
            plain = type(self.default)(value)
            if plain != value:
                raise ValueError(text)
        except (ValueError, OverflowError):  # an infinite number
            raise PlanError(f"expected {EXPECTED[self.kind]}, got '{text}'", parameter=self.name) from None
        if self.choices and plain not in self.choices:
            raise PlanError(f"expected one of {', '.join(self.choices)}, got '{text}'", parameter=self.name)
        if not isinstance(plain, str) and not self._within(plain):
            raise PlanError(f"expected {self.least:g} to {self.most:g}, got {text}", parameter=self.name)
        return plain

    def written(self, value: Value) -> str:
        """The value as an operator types it: `60s`, `8GiB`."""
        if isinstance(value, str):
            return value
        if self.kind is ByteSize and value:
            return bytesize.exactly(int(value)).replace(" ", "")
        return f"{value:g}s" if self.kind is Duration and value else f"{value:.12g}"

    def _within(self, value: float) -> bool:
        return (self.least is None or value >= self.least) and (self.most is None or value <= self.most)


def make_deadline_parameters(
    default_s: float, description: str, condition: str, choices: tuple[str, ...], max_s: float = 86400
) -> tuple[Parameter, Parameter]:
    """`--deadline` of a step that waits, and `--at-deadline`, which answers its question in advance."""
    choices = ("ask", *choices)
    question, note = f"Action if {condition} at the deadline", f"if {condition}: {', '.join(choices)}"
    return (
        Parameter(name="deadline", kind=Duration, default=default_s, says=description, least=1, most=max_s),
        Parameter(name="at-deadline", kind=str, default="ask", says=question, choices=choices, note=note),
    )


class Setting(Immutable, kw_only=True):
    """The current value of what a parameter changes."""

    now: Value
    possible: str
    """The possible values, in a few words."""
    shown: str = ""
    """The current state as text, if it is not `now`."""
    follows: Value | None = None
    """The value that it gets if the parameter is not given, because another parameter changes it."""


Settings = Mapping[str, Setting]
"""By the names of their parameters."""


class Reversal(Immutable, kw_only=True):
    """An action with its target and parameters, ready to be planned."""

    action: str
    target: str
    parameters: tuple[tuple[str, Value], ...] = ()

    def __str__(self) -> str:
        return " ".join((self.action, self.target, *(f"--{name} {value}" for name, value in self.parameters)))


def reverse_with(action: str) -> Callable[[Plan, Snapshot], Reversal]:
    """For `Action.reverse`: this action on the same target."""
    return lambda plan, before: Reversal(action=action, target=plan.target)


class Action(Immutable, kw_only=True):
    """One action: its description, its kind of target, and how its plan is made."""

    name: str
    does: str
    tier: Tier
    effect: Effect
    draft: Callable[[Snapshot, str, Mapping[str, Value]], Plan]
    """Makes the plan for a target and the values of all parameters; `plan` adds what is declared here."""
    reverse: Callable[[Plan, Snapshot], Reversal | None] | None
    """Finds what restores the snapshot from before a completed plan; None: nothing does."""
    capabilities: tuple[type, ...] = ()
    """The protocols that the plugins of its tier must have."""
    needs_target: bool = True
    parameters: tuple[Parameter, ...] = ()
    targets: Callable[[Snapshot], tuple[str, ...]]
    """The names of its possible targets."""
    settings: Callable[[Snapshot, str, Mapping[str, Value]], Settings] = lambda snapshot, target, given: {}
    """What it changes on a target, with the given parameters; empty if that is unknown, or if it needs no value."""
    fixes: Callable[[Snapshot, str], bool] = lambda snapshot, target: False
    """Whether it repairs the current state of a target, as `ready` does for a drained server: first in menus."""
    drastic: bool = False
    """Removes or forces something: last in menus, and never preselected."""
    repairs: bool = False
    """Repairs a set without a Primary: allowed without the lease, which such a set cannot store."""
    resume_checks: Callable[[Snapshot, Plan], tuple[Check, ...]] | None = None
    """Checks before an interrupted plan is resumed; None: those of a new plan."""

    @property
    def needs_lease(self) -> bool:
        """Whether it is refused without the lease, whatever is confirmed."""
        return self.tier not in ("app", "balancer") and not self.repairs

    def plan(self, snapshot: Snapshot, target: str, values: Mapping[str, Value]) -> Plan:
        """Its plan, without the checks and commands that `make_plan` adds to every plan. Raises PlanError."""
        draft = self.draft(snapshot, target, values)
        omitted = {(parameter.name, parameter.default) for parameter in self.parameters if parameter.omits_default}
        kept = {name: value for name, value in values.items() if (name, value) not in omitted}
        target = draft.target or target
        return replace(
            draft, action=self.name, effect=self.effect, target=target, parameters=kept, cluster=snapshot.cluster
        )

    def asked_of(self, snapshot: Snapshot, target: str) -> tuple[Parameter, ...]:
        """The parameters that apply to this target."""
        tiers = {
            None,
            "app" if snapshot.app_server(target) else None,
            "replica_set" if snapshot.member(target) else None,
        }
        asked = (p for p in self.parameters if p.tier in tiers or tiers == {None})
        return tuple(p for p in asked if p.applies(snapshot, target))

    def with_current(self, snapshot: Snapshot, target: str, given: Mapping[str, Value]) -> dict[str, Value]:
        """The given parameters; if they change no setting, also the current value of each one."""
        settings = self.settings(snapshot, target, {})
        if settings.keys() & given.keys():
            return dict(given)
        return {**{name: setting.now for name, setting in settings.items()}, **given}

    def values(self, given: Mapping[str, Value]) -> dict[str, Value]:
        """Every parameter's value, defaults filled in. Raises PlanError."""
        known = {parameter.name: parameter for parameter in self.parameters}
        for name in given:
            if name not in known:
                raise PlanError(f"{self.name} has no parameter '{name}'; it has: {', '.join(known) or 'none'}")
        return {name: p.read(given.get(name, p.default)) for name, p in known.items()}
