"""--persist: also write runtime changes to the load balancers' configuration, so that they survive a reload."""

from collections.abc import Callable, Iterable, Mapping

from msgspec.structs import replace

from console.change.operations.pools.configuration_operations import LineEdit, WriteConfigLines
from console.change.operations.pools.configuration_proofs import ConfigLinesReverted, HasConfigLines
from console.change.operations.pools.operations import BackendServer
from console.change.values.action import Parameter, ParameterValue
from console.change.values.plan import Check, Plan, Step
from console.cluster.snapshot import Backend, Snapshot, WrittenLine
from console.values.reason import ReasonCode, classify

NO = "no"
YES = "yes"
WRITE_TIMEOUT_S = 30.0
"""The time limit for checking the new configuration and reading it again."""


def _is_writable(snapshot: Snapshot, target: str) -> bool:
    """Whether the configuration of a load balancer can be written."""
    return any(not pool.refuses_lines and not pool.lasts for balancer in snapshot.balancers for pool in balancer.pools)


PERSIST_PARAMETER = Parameter(
    name="persist",
    value_type=str,
    default=NO,
    description="Also write the change to the load balancers' configuration, so that it survives a reload",
    choices=(NO, YES),
    hint="yes: also write it to the load balancer's configuration, so a reload keeps it",
    applies_to=_is_writable,
    omit_default_from_plan=True,
)

ServerLineEditor = Callable[[WrittenLine | None, BackendServer], str | None]
"""Makes the new line of a server from the current one."""


def is_persist_requested(parameters: Mapping[str, ParameterValue]) -> bool:
    """Whether the change is also written to the configuration."""
    return parameters.get(PERSIST_PARAMETER.name) == YES


def request_persist(parameters: Mapping[str, ParameterValue]) -> Mapping[str, ParameterValue]:
    return {**parameters, PERSIST_PARAMETER.name: YES}


def add_write_step(
    plan: Plan,
    snapshot: Snapshot,
    entries: Iterable[BackendServer],
    parameters: Mapping[str, ParameterValue],
    edit: ServerLineEditor,
) -> Plan:
    """With --persist, the plan ends with a step that writes every line that changes, and has its checks."""
    if not is_persist_requested(parameters):
        return plan
    lines = []
    for entry in entries:
        backend = snapshot.find_backend(entry.balancer, entry.backend) or Backend(name=entry.backend)
        if backend.lasts:
            continue
        name = f"{entry.balancer} can write the configuration of backend {entry.backend}"
        fix = "correct that, or leave out --persist and edit the configuration yourself"
        check = Check(
            name=name, ok=not backend.refuses_lines, actual=backend.refuses_lines or "yes", expected="yes", fix=fix
        )
        if classify(backend.refuses_lines).code is ReasonCode.NOT_READ:
            check = replace(check, unread_cause=ReasonCode.NOT_READ)
        plan = replace(plan, checks=(*plan.checks, check))
        current = backend.line_written(entry.server)
        line = LineEdit(entry, current.line if current else None, edit(current, entry))
        if line.before != line.after:
            lines.append(line)
    if not lines:
        return plan
    server = lines[0].location.server
    subject = f"the server {server}" if snapshot.find_balancer(server) else server
    step = make_write_step(f"update {subject} in the load balancers' configuration", lines)
    return replace(plan, steps=(*plan.steps, step))


def make_write_step(description: str, lines: Iterable[LineEdit]) -> Step:
    op = WriteConfigLines(tuple(lines))
    new_lines = tuple((line.location, line.after) for line in op.edits)
    return Step(
        description=description,
        op=op,
        proof=HasConfigLines(new_lines),
        undo=WriteConfigLines(tuple(line.inverse for line in op.edits), best_effort=True),
        undo_note="restore the previous lines",
        undo_proof=ConfigLinesReverted(new_lines),
        timeout_s=WRITE_TIMEOUT_S,
    )
