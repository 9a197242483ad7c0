"""--persist: also write runtime changes to the load balancers' configuration, so that they survive a reload."""

from collections.abc import Callable, Iterable, Mapping

from console.change.model.action import Parameter, ParameterValue
from console.change.model.plan import Check, Step
from console.change.pools.configuration_operations import LineEdit, WriteConfigLines
from console.change.pools.configuration_proofs import ConfigLinesReverted, HasConfigLines
from console.change.pools.operations import BackendServer
from console.cluster.snapshot import Backend, Snapshot, WrittenLine

NO, YES = "no", "yes"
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


def check_config_writable(
    snapshot: Snapshot, entries: Iterable[BackendServer], parameters: Mapping[str, ParameterValue]
) -> tuple[Check, ...]:
    """The configuration of every load balancer can be written, if --persist was given."""
    if not is_persist_requested(parameters):
        return ()
    return tuple(
        Check(
            name=f"{entry.balancer} can write the configuration of backend {entry.backend}",
            ok=not backend.refuses_lines,
            actual=backend.refuses_lines or "yes",
            expected="yes",
        )
        for entry, backend in _list_volatile_backends(snapshot, entries)
    )


def make_persist_steps(
    snapshot: Snapshot,
    entries: Iterable[BackendServer],
    parameters: Mapping[str, ParameterValue],
    edit: ServerLineEditor,
) -> tuple[Step, ...]:
    """The step that writes every line that changes; none without --persist."""
    if not is_persist_requested(parameters):
        return ()
    lines = []
    for entry, backend in _list_volatile_backends(snapshot, entries):
        current = backend.line_written(entry.server)
        before, after = (current.line if current else None), edit(current, entry)
        if before != after:
            lines.append(LineEdit(entry, before, after))
    if not lines:
        return ()
    return (make_write_step(f"update {lines[0].location.server} in the load balancers' configuration", lines),)


def make_write_step(description: str, lines: Iterable[LineEdit]) -> Step:
    op = WriteConfigLines(tuple(lines))
    new_lines = tuple((line.location, line.after) for line in op.edits)
    return Step(
        description=description,
        op=op,
        proof=HasConfigLines(new_lines),
        undo=op.inverse,
        undo_proof=ConfigLinesReverted(new_lines),
        timeout_s=WRITE_TIMEOUT_S,
    )


def _list_volatile_backends(
    snapshot: Snapshot, entries: Iterable[BackendServer]
) -> list[tuple[BackendServer, Backend]]:
    """The backends that lose runtime changes at a reload."""
    backends = ((e, snapshot.find_backend(e.balancer, e.backend) or Backend(name=e.backend)) for e in entries)
    return [(entry, backend) for entry, backend in backends if not backend.lasts]
