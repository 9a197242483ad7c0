"""The hold that the target already has, and the colleague whom a plan would overrule."""

from collections.abc import Iterator

from console.change.journal.record import format_user_at_host
from console.change.planning.draft import Draft, Lead, Remark
from console.change.values.plan import Check, Plan
from console.cluster.remaining_traffic import describe_hold
from console.cluster.snapshot import Admin, Hold, Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.services import list_service_nodes


def warn_of_hold(draft: Draft) -> Iterator[Remark]:
    """A note on the hold of the target, and a warning if the plan ends that of another operator."""
    plan = draft.plan
    hold = draft.snapshot.find_hold(plan.target)
    if hold is None or not plan.steps:
        return
    if not ends_stop_by_addition(draft.snapshot, plan):
        yield Lead(describe_hold(draft.snapshot, hold))
    if colleague := find_overruled_colleague(draft.snapshot, plan):
        name = f"work of other operators on {hold.target}"
        fix = f"ask {colleague} first"
        yield Check(name=name, ok=False, actual=hold.describe(), expected="none", fix=fix, is_warning_only=True)


def ends_stop_by_addition(snapshot: Snapshot, plan: Plan) -> bool:
    """Whether the plan adds a node that is recorded as stopped. Only a node that runs again can be added."""
    hold = snapshot.find_hold(plan.target)
    return bool(hold and hold.stopped and plan.steps and plan.effect is Effect.ADD)


def find_overruled_colleague(snapshot: Snapshot, plan: Plan) -> str | None:
    """The other operator whose stop or hold of the target the plan ends; None if there is none."""
    hold = snapshot.find_hold(plan.target)
    owners = _list_overruled_owners(plan, hold) if hold and plan.steps else ()
    return next((owner for owner in owners if owner != format_user_at_host()), None)


def _list_overruled_owners(plan: Plan, hold: Hold) -> tuple[str, ...]:
    if plan.effect is Effect.START:
        return ((hold.stop or hold).owner,)
    if plan.hold is None or plan.effect is Effect.STOP:
        return ()
    owners = (hold.stop.owner,) if hold.stop else ()  # a new hold replaces the record of a stop
    lets_sticky_clients_in = plan.hold.admin_state is Admin.DRAIN and hold.admin is Admin.MAINT
    return (*owners, hold.owner) if plan.hold.admin_state is Admin.READY or lets_sticky_clients_in else owners


def list_dns_backends(snapshot: Snapshot, target: str) -> tuple[str, ...]:
    """The value of `Hold.dns_backends` for this node."""
    servers = filter(None, map(snapshot.find_app_server, list_service_nodes(snapshot.nodes, target)))
    slots = ((server.name, entry.backend) for server in servers for entry in server.entries if entry.is_slot)
    return tuple(sorted({backend if name == target else f"{name}/{backend}" for name, backend in slots}))
