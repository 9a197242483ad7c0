"""remove-server: drain an application server, then delete it from every pool."""

from collections.abc import Mapping

from msgspec.structs import replace

from console.change.model.action import Action, Reversal, Value
from console.change.model.plan import Check, Holding, Plan, Step
from console.change.pools import abilities, drain, maint, persist
from console.change.pools import servers as pool
from console.change.pools.add_server import lacking
from console.change.pools.down_balancers import skip_down_balancers
from console.change.pools.join_proofs import Gone, Stands
from console.change.pools.operations import AddServers, DeleteServers, Entry
from console.cluster.analysis.whatif import impact, without_left
from console.cluster.snapshot import Admin, AppServer, Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.text import join_names
from console.ports.protocols import AddsServers

DELETE_S = 30.0
"""The time limit for the last connection to close."""


def plan(snapshot: Snapshot, target: str, parameters: Mapping[str, Value]) -> Plan:
    """The steps of maintenance, a wait for remaining sessions, then deletion on all load balancers or on none."""
    server = pool.find(snapshot, target)
    as_maint = maint.plan(snapshot, target, {**parameters, persist.PARAMETER.name: persist.NO})
    places = [pool.place(entry) for entry in server.pools]
    written = persist.steps(snapshot, places, parameters, lambda line, place: None)
    waited = pool.wait_idle(snapshot, server, server.pools, float(parameters["deadline"]), last=True)
    emptied = (*as_maint.steps, waited) if waited and waited not in as_maint.steps else as_maint.steps
    return replace(
        as_maint,
        title=f"Remove {target} from the pools",
        checks=(
            *as_maint.checks,
            *_deletion_checks(server),
            *persist.checks(snapshot, places, parameters),
        ),
        steps=(*emptied, _delete(server), *written) if server.pools else (),
        impact=impact(snapshot, without_left(snapshot, target), tier="app"),
        fingerprint=(*as_maint.fingerprint, *((f"{pool.place(e)} weight", str(e.weight)) for e in server.pools)),
        notes=(
            *pool.sticky_notes(server),
            *abilities.undrained_notes(snapshot, server),
            *(() if persist.requested(parameters) else _written_notes(snapshot, server)),
        ),
        hold=Holding(admin=Admin.READY),  # a deleted server needs no hold
    )


def _deletion_checks(server: AppServer) -> tuple[Check, ...]:
    """A failed check for each backend that cannot delete the server at run time."""
    return tuple(
        Check(
            says=f"{entry.balancer} can delete {entry.backend}/{entry.server} without a reload",
            ok=False,
            value=f"no: {entry.refuses_deletion}. Use `maint {server.name}`, remove its configuration lines and reload",
            limit="yes",
        )
        for entry in server.pools
        if entry.refuses_deletion
    )


def _delete(server: AppServer) -> Step:
    places = tuple(pool.place(entry) for entry in server.pools)
    before = tuple(
        Entry(
            place=pool.place(entry),
            address=entry.address,
            weight=entry.weight,
            options=entry.options,
            checked=entry.checked,
        )
        for entry in server.pools
    )
    return Step(
        does=f"delete {server.name} on every load balancer",
        op=DeleteServers(places),
        proof=Gone(places),
        undo=AddServers(before, thorough=True),
        undone=Stands(before),
        patience_s=DELETE_S,
    )


def _written_notes(snapshot: Snapshot, server: AppServer) -> tuple[str, ...]:
    forgets = [entry for entry in server.pools if not abilities.lasts(snapshot, entry)]
    written = [f"{entry.backend} on {entry.balancer}" for entry in forgets if entry.dynamic is False]
    unseen = [f"{entry.backend} on {entry.balancer}" for entry in forgets if entry.dynamic is None]
    notes = []
    if written:
        notes.append(f"The next reload adds {server.name} again: it is in the configuration of {join_names(written)}.")
    if unseen:
        notes.append(
            f"Whether {server.name} is in the configuration of {join_names(unseen)} is unknown: "
            "if it is, the next reload adds it again."
        )
    return tuple(notes)


def _reverse(plan: Plan, before: Snapshot) -> Reversal | None:
    # `add-server` adds the server to every pool, also to those that it was not in.
    return None if lacking(before, plan.target) else Reversal(action="add-server", target=plan.target)


ACTION = Action(
    name="remove-server",
    does="Drain a server, then delete it from every pool",
    tier="app",
    effect=Effect.REMOVE,
    draft=skip_down_balancers(plan),
    reverse=_reverse,
    capabilities=(AddsServers,),
    parameters=(*drain.PARAMETERS, persist.PARAMETER),
    targets=pool.servers,
    drastic=True,
)
