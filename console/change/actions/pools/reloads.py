"""Chooses the load balancers on which a change of a server is an edit and a reload, and tests that reload.

1. A load balancer is reloaded if one backend cannot make the change while it runs. A reload drops what was only changed
   at run time, so all its entries of that server then change through their lines.
2. It is also reloaded if a server that is added at run time would lack a setting, such as its cookie.
3. Without lines that may and can be written, there is no reload. Rule 1 then refuses the plan; rule 2 leaves a note.

Example: with `balance source` in one of two backends, `add-server` writes a line to both, and reloads once.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence

from console.base.values.reason import PASSING_CAUSES
from console.base.values.text import join_names
from console.change.actions.pools.persist import Parameters, explain_unwritable, keeps_state
from console.change.operations.balancers.pool_state import make_balancer_view
from console.change.operations.balancers.reload_checks import (
    check_configuration,
    check_loaded_changes,
    list_reload_risks,
)
from console.change.operations.balancers.reload_operations import EditAndReload
from console.change.operations.pools.configuration_operations import LineEdit, must_last
from console.change.operations.pools.operations import BackendServer
from console.change.values.plan import Check
from console.cluster.fault_tolerance.impact import Risk
from console.cluster.snapshot import Admin, Snapshot

RELOAD_TIMEOUT_S = 45.0
"""The time limit for each load balancer to write its lines, test them, and load them."""


def choose_reloaded_balancers(
    snapshot: Snapshot, needs_reload: Mapping[BackendServer, bool], parameters: Parameters
) -> set[str]:
    """Return the load balancers that make this change by a reload.

    `needs_reload` has each entry that changes, and whether the running process cannot make that change.
    """
    if not must_last(snapshot, parameters):
        return set()
    needing = {location.balancer for location, is_needed in needs_reload.items() if is_needed}
    return needing - {location.balancer for location in needs_reload if not _can_edit(snapshot, location)}


def group_edits(edits: Iterable[LineEdit]) -> tuple[EditAndReload, ...]:
    by_balancer: dict[str, list[LineEdit]] = {}
    for edit in edits:
        by_balancer.setdefault(edit.location.balancer, []).append(edit)
    return tuple(EditAndReload(tuple(own)) for own in by_balancer.values())


def invert(reloads: Sequence[EditAndReload]) -> tuple[EditAndReload, ...]:
    return tuple(reload.inverse for reload in reloads)


def check_reloads(snapshot: Snapshot, reloads: Sequence[EditAndReload]) -> Iterator[Check]:
    """Yield the checks of `reload`, and one that the reload puts no other server back into service."""
    for reload in reloads:
        view = make_balancer_view(snapshot, reload.balancer)
        yield check_configuration(snapshot, reload.balancer)
        yield from check_loaded_changes(view)
        removed = {(edit.location.backend, edit.location.server) for edit in reload.edits if edit.after is None}
        closed = (e for e in view.servers if e.admin is not Admin.READY and (e.backend, e.server) not in removed)
        if volatile := {e.server for e in closed if not e.is_held_by_agent and not keeps_state(snapshot, e, e.admin)}:
            yield Check(
                name=f"servers that the reload of {reload.balancer} puts back into service",
                ok=False,
                actual=join_names(volatile),
                expected="none",
                fix="run `maint` or `ready` for them first",
            )


def list_risks(snapshot: Snapshot, reloads: Sequence[EditAndReload]) -> Iterator[Risk]:
    for reload in reloads:
        yield from list_reload_risks(snapshot, make_balancer_view(snapshot, reload.balancer))


def describe_reloads(reloads: Sequence[EditAndReload]) -> str:
    """Return the end of a step's description, which names the reloads; empty without any."""
    return f", with a reload of {join_names(reload.balancer for reload in reloads)}" if reloads else ""


def _can_edit(snapshot: Snapshot, location: BackendServer) -> bool:
    """Whether the server's line can be written.

    That also holds while the files are still being read: the plan waits for them, and is then made again.
    """
    backend = snapshot.find_backend(location.balancer, location.backend)
    if backend is None or not backend.closed_line:
        return False
    reason = explain_unwritable(backend, location.server)
    return not reason or reason.code in PASSING_CAUSES
