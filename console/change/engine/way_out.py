"""The step that ends the harm of a run which was not rolled back."""

from console.change.engine.responsibility import can_have_caused_failure
from console.change.operations.balancers.failover import can_hand_over_addresses
from console.change.planning.planner import find_reversal
from console.change.values.plan import Plan
from console.cluster.routing.virtual_addresses import find_failover_status
from console.cluster.snapshot import Snapshot

CHECK_HINT = "`watchkeeper check` shows the cause and the next step"


def suggest_way_out(plan: Plan, before: Snapshot, now: Snapshot) -> str:
    """Return advice on what ends the harm after this plan.

    A node that has returned is not taken out again, because the others may need it all the more.
    """
    name = plan.target
    host = find_failover_status(now, name)
    if not (can_have_caused_failure(plan, before, now) or (host and host.standby_fault)):
        return f"This change cannot be the cause. {CHECK_HINT}"
    if now.find_balancer(name) and not plan.effect.takes_out_of_service:
        repair = f"the previous configuration and certificate on {name}, and run `reload {name}`"
        if host and host.held_addresses and can_hand_over_addresses(now, host):
            return f"Run `move-address {name}` to send the clients to the standby. Or restore {repair}"
        return f"Restore {repair}"
    if not plan.effect.returns_to_service and (reversal := find_reversal(plan, before)):
        return f"`{reversal}` reverses the change"
    return CHECK_HINT
