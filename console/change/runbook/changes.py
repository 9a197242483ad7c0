"""The changes of a runbook run: affected nodes, lasting effects, and how to roll each back."""

from collections.abc import Iterator, Sequence

from console.change.journal import Record, run_named
from console.change.model.action import Reversal
from console.change.model.plan import Plan
from console.change.nodes.operations import TurnService
from console.change.planning.registry import action_named
from console.change.runbook.format import StageTable
from console.change.runbook.operator import Task
from console.change.runbook.progress import Progress
from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import ServiceState, Snapshot


class Left(Immutable, kw_only=True):
    """One change that is still in effect."""

    says: str
    task: Task | None
    """Reverses it; None if that is impossible."""
    run: str = ""
    """The interrupted run to roll back; empty: the task needs a new plan."""


def touched(plan: Plan, target: str, snapshot: Snapshot) -> set[str]:
    """Nodes that a plan changes: its target, and members whose configuration it changes."""
    members = (snapshot.member(address) for step in plan.steps for address in step.op.list_reconfigured())
    return {target, *(member.name for member in members if member)}


def why_gone(plan: Plan, snapshot: Snapshot, since_s: float, *, rebooted: bool) -> str:
    """Why the lasting effect of a completed plan is gone, on data read within `since_s`; empty if it is not."""
    node, stop = snapshot.node(plan.target), TurnService(plan.target, "stop")
    ends_stopped = bool(plan.steps) and plan.steps[-1].op == stop
    if ends_stopped and not rebooted and node and node.service is ServiceState.RUNNING:
        return f"the service of {plan.target} is running"
    steps = [step for step in plan.steps if step.op != stop]  # a reboot may start a service again
    proof = steps[-1].op.make_lasting_proof(steps[-1].proof) if steps else None
    result = proof.look(snapshot, since_s) if proof else None
    return "" if result is None or result.holds else result.says


def rollbacks(progress: Progress, records: Sequence[Record]) -> Iterator[Left]:
    """The changes of a run and how to roll each back, newest first."""
    first: dict[tuple[str, str], tuple[str, str, str]] = {}
    for (key, target), id in progress.runs.items():
        run = run_named(records, id)
        if run is None or run.ended in ("failed", "abandoned"):
            continue  # it never started, or was rolled back or closed
        if run.ended == "done":
            # A rollback restores the state before the first change of each aspect.
            aspect = f"{action_named(run.action).tier} {run.effect.aspect or run.action}"
            first.setdefault((target, aspect), (key, run.action, ""))
        else:
            first[target, f"run {id}"] = (key, run.action, id)
    for (target, _), (key, action, id) in reversed(first.items()):
        back = progress.reversals.get((key, target))
        if id:
            yield Left(says=f"roll back run {id}", task=_task(key, Reversal(action=action, target=target)), run=id)
        elif back is None:
            yield Left(says=f"{action} {target} (stage {key}) cannot be rolled back", task=None)
        else:
            yield Left(says=str(back), task=_task(key, back))


def _task(key: str, back: Reversal) -> Task:
    parameters: dict[str, str | int | float] = dict(back.parameters)
    stage = StageTable(name=f"roll back: {back.action}", action=back.action, on=back.target, parameters=parameters)
    return Task(key=f"back/{key}/{back.target}", stage=stage, target=back.target, values={})
