"""--persist: also write runtime changes to the load balancers' configuration, so that they survive a reload."""

from collections.abc import Callable, Iterable, Mapping

from console.change.model.action import Parameter, Value
from console.change.model.plan import Check, Step
from console.change.pools.configuration_operations import Rewrite, WriteLines
from console.change.pools.configuration_proofs import LinesRead, LinesUndone
from console.change.pools.operations import BackendServer
from console.cluster.snapshot import Backend, Snapshot, WrittenLine

NO, YES = "no", "yes"
WRITE_S = 30.0
"""The time limit for checking the new configuration and reading it again."""


def _writable(snapshot: Snapshot, target: str) -> bool:
    """Whether the configuration of a load balancer can be written."""
    return any(not pool.refuses_lines and not pool.lasts for balancer in snapshot.balancers for pool in balancer.pools)


PARAMETER = Parameter(
    name="persist",
    kind=str,
    default=NO,
    says="Also write the change to the load balancers' configuration, so that it survives a reload",
    choices=(NO, YES),
    note="yes: also write it to the load balancer's configuration, so a reload keeps it",
    applies=_writable,
    omits_default=True,
)

Line = Callable[[WrittenLine | None, BackendServer], str | None]
"""Makes the new line of a server from the current one."""


def requested(parameters: Mapping[str, Value]) -> bool:
    """Whether the change is also written to the configuration."""
    return parameters.get(PARAMETER.name) == YES


def checks(snapshot: Snapshot, places: Iterable[BackendServer], parameters: Mapping[str, Value]) -> tuple[Check, ...]:
    """The configuration of every load balancer can be written, if --persist was given."""
    if not requested(parameters):
        return ()
    return tuple(
        Check(
            says=f"{place.balancer} can write the configuration of backend {place.backend}",
            ok=not backend.refuses_lines,
            value=backend.refuses_lines or "yes",
            limit="yes",
        )
        for place, backend in _lost_at_reload(snapshot, places)
    )


def steps(
    snapshot: Snapshot, places: Iterable[BackendServer], parameters: Mapping[str, Value], line: Line
) -> tuple[Step, ...]:
    """The step that writes every line that changes; none without --persist."""
    if not requested(parameters):
        return ()
    lines = []
    for place, backend in _lost_at_reload(snapshot, places):
        written = backend.line_written(place.server)
        before, after = (written.line if written else None), line(written, place)
        if before != after:
            lines.append(Rewrite(place, before, after))
    if not lines:
        return ()
    op = WriteLines(tuple(lines))
    new_lines = tuple((one.place, one.after) for one in lines)
    return (
        Step(
            does=f"update {lines[0].place.server} in the load balancers' configuration",
            op=op,
            proof=LinesRead(new_lines),
            undo=op.undo,
            undone=LinesUndone(new_lines),
            patience_s=WRITE_S,
        ),
    )


def _lost_at_reload(snapshot: Snapshot, places: Iterable[BackendServer]) -> list[tuple[BackendServer, Backend]]:
    """The backends that lose runtime changes at a reload."""
    found = []
    for place in places:
        backend = snapshot.backend(place.balancer, place.backend) or Backend(name=place.backend)
        if not backend.lasts:
            found.append((place, backend))
    return found
