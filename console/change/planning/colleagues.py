"""Plans for a node that an operator has taken out of service: somebody may be working on it."""

from msgspec.structs import replace

from console.change.journal.record import format_user_at_host
from console.change.model.plan import Check, Plan
from console.cluster.snapshot import Admin, Hold, Snapshot
from console.cluster.snapshot.activity import Effect


def add_hold_warning(snapshot: Snapshot, plan: Plan) -> Plan:
    """Name the hold of the target; a plan that ends another operator's needs a typed confirmation."""
    hold = snapshot.find_hold(plan.target)
    if hold is None or not plan.steps:
        return plan
    plan = replace(plan, notes=(f"{hold.target} is out of service: {hold.describe()}", *plan.notes))
    colleague = next((owner for owner in _list_overruled_owners(plan, hold) if owner != format_user_at_host()), "")
    if not colleague:
        return plan
    name, fix = f"work of other operators on {hold.target}", f"ask {colleague} first"
    check = Check(name=name, ok=False, actual=hold.describe(), expected="none", fix=fix, is_warning_only=True)
    return replace(plan, overridden_hold_owner=colleague, checks=(*plan.checks, check))


def _list_overruled_owners(plan: Plan, hold: Hold) -> tuple[str, ...]:
    if plan.effect is Effect.START:
        return ((hold.stop or hold).owner,)
    if plan.hold is None or plan.effect is Effect.STOP:
        return ()
    owners = (hold.stop.owner,) if hold.stop else ()  # a new hold replaces the record of a stop
    return (*owners, hold.owner) if plan.hold.admin_state is Admin.READY else owners
