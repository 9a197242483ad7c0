"""The steps that an action has drafted, and the remarks that rules make about them.

A rule only reads the draft. `add_remarks` is the one place where its remarks become a part of the plan.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path

from msgspec import field
from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.base.values.text import join_names
from console.change.drills.results import DrillHistory
from console.change.operations.pools.proofs import HasAdminState
from console.change.operations.pools.skipped_balancers import list_used_balancers
from console.change.values.action import Action
from console.change.values.plan import Check, Plan, Step, merge_checks
from console.cluster.fault_tolerance.impact import Risk
from console.cluster.layout import Layout
from console.cluster.snapshot import Snapshot
from console.config.editing import NewNode
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.team.board import TeamBoard


class ConsoleRecords(Immutable, kw_only=True):
    """What a console knows beside the state of the cluster."""

    team: TeamBoard
    saved_layout: Layout
    """The layout of the cluster file on disk, which is the one that colleagues compare with theirs."""
    own_run: str = ""
    """The unfinished run that the plan continues."""
    drill_history: DrillHistory | None = None
    recording_path: Path | None = None
    new_nodes: Mapping[str, NewNode] = field(default_factory=dict)
    """The lines for the nodes that are not in the cluster file yet."""


class Draft(Immutable, kw_only=True):
    """A plan before its grade, with all that a rule may read."""

    plan: Plan
    """The plan, with the remarks of the earlier rules."""
    snapshot: Snapshot
    action: Action
    plugins: PluginInstances
    records: ConsoleRecords | None = None


class Lead(Immutable):
    """A check or a note that comes before all others, because it may explain them."""

    remark: Check | str


class Replacement(Immutable):
    """A check of the draft that does not hold as it is; without a new one, another check explains it."""

    old: Check
    new: Check | None = None


class Refusal(Immutable):
    """A failed check that makes all steps and other checks meaningless."""

    check: Check


class Skipped(Immutable):
    """The load balancers that the steps leave out. The plan is valid only while they stay in that state."""

    down: tuple[str, ...]
    unreachable: tuple[str, ...]

    @property
    def state_fingerprint(self) -> tuple[tuple[str, str], ...]:
        states = {"down": self.down, "unreachable": self.unreachable}
        return tuple((f"{name} health", state) for state, names in states.items() for name in names)

    def mark_step(self, step: Step) -> Step:
        """Return the step that names them. A server is not stopped after one has returned, and sends it traffic."""
        if isinstance(step.precondition, HasAdminState):
            precondition = replace(
                step.precondition,
                down_balancers=tuple(sorted({*step.precondition.down_balancers, *self.down})),
                unreachable_balancers=tuple(sorted({*step.precondition.unreachable_balancers, *self.unreachable})),
            )
            return replace(step, precondition=precondition)
        if step.op.is_wait or not any(list_used_balancers(step.op)):
            return step
        return replace(step, description=f"{step.description} (without {join_names((*self.down, *self.unreachable))})")


Remark = Check | str | Risk | Lead | Replacement | Refusal | Skipped
"""What a rule can say about a draft. A plain text is a note."""
Rule = Callable[[Draft], Iterable[Remark]]


def add_remarks(plan: Plan, remarks: Sequence[Remark]) -> Plan:
    """The plan with the remarks of one rule. Of an earlier check and a new one with its name, the worse one stays."""
    if refusals := _select(remarks, Refusal):
        return replace(plan, checks=tuple(each.check for each in refusals), steps=(), notes=(), hold=None)
    for skipped in _select(remarks, Skipped):
        steps = tuple(map(skipped.mark_step, plan.steps))
        plan = replace(plan, steps=steps, state_fingerprint=(*plan.state_fingerprint, *skipped.state_fingerprint))
    leads = [remark.remark for remark in remarks if isinstance(remark, Lead)]
    leading_checks = _select(leads, Check)
    replacements = {remark.old: remark.new for remark in _select(remarks, Replacement)}
    checks = [kept for check in plan.checks if (kept := replacements.get(check, check))]
    earlier_names = {check.name for check in checks}
    added = _select(remarks, Check)
    checks = merge_checks(checks, (check for check in added if check.name in earlier_names))
    checks += (check for check in added if check.name not in earlier_names)
    leading_names = {check.name for check in leading_checks}
    return replace(
        plan,
        checks=(*leading_checks, *(check for check in checks if check.name not in leading_names)),
        notes=(*_select(leads, str), *plan.notes, *_select(remarks, str)),
        risks=(*plan.risks, *_select(remarks, Risk)),
    )


def _select[KindT](remarks: Iterable[Remark], kind: type[KindT]) -> list[KindT]:
    return [remark for remark in remarks if isinstance(remark, kind)]
