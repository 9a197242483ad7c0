"""Makes the complete plan of an action: with the checks that apply to every action, and the exact commands."""

from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from console.change.model.action import Reversal, Value
from console.change.model.plan import Check, Plan, PlanError
from console.change.planning.registry import action_named
from console.change.pools import persist
from console.change.pools.abilities import check_capabilities
from console.change.pools.down_balancers import drop_skipped_pools
from console.cluster.identity import find_neighbours
from console.cluster.snapshot import Lease, Snapshot
from console.cluster.text import clean, count, form, join_names
from console.ports.instances import PluginInstances
from console.ports.protocols import Holder, Refused

ELECTIONS_MOST = 2
"""Elections in the last minute above which no further election is caused."""
NEIGHBOURS_NAMED = 5


def make_plan(
    reach: PluginInstances, snapshot: Snapshot, name: str, target: str, parameters: Mapping[str, Value]
) -> Plan:
    """What an action would do in an observed or predicted snapshot. Raises PlanError."""
    action = action_named(name)
    if not target and action.needs_target:
        raise PlanError(f"{name} needs a target; there are: {', '.join(action.targets(snapshot)) or 'none'}")
    plan = action.plan(snapshot, target, action.values(parameters))
    checks = (*plan.checks, *check_capabilities(snapshot, plan, action.capabilities), *_common_checks(snapshot, plan))
    plan = replace(plan, checks=checks, notes=(*_hold_notes(snapshot, plan), *plan.notes))
    plan = _name_neighbours(snapshot, plan)
    try:
        steps = tuple(replace(step, command=step.op.command(reach)) for step in plan.steps)
    except Refused as refusal:
        can_be_sent = Check(says="commands for all steps", ok=False, value=str(refusal), limit="supported")
        return replace(plan, checks=(*plan.checks, can_be_sent))
    return replace(plan, steps=steps)


def way_back(plan: Plan, before: Snapshot) -> Reversal | None:
    """The action that restores the state before the plan; None if there is none, or if that state was mixed."""
    reverse = action_named(plan.action).reverse
    back = reverse(plan, drop_skipped_pools(before)) if reverse else None
    if back and persist.requested(plan.parameters) and persist.PARAMETER in action_named(back.action).parameters:
        return replace(back, parameters=(*back.parameters, (persist.PARAMETER.name, persist.YES)))
    return back


def _name_neighbours(snapshot: Snapshot, plan: Plan) -> Plan:
    """Add the other nodes with the target's address that keep serving: a warning if they do so in other backends."""
    server = snapshot.app_server(plan.target)
    if server is None or not (plan.effect.takes_out or plan.effect.is_temporary):
        return plan
    serving = {
        other.name: backends
        for other in find_neighbours(server, snapshot.app_servers)
        if (backends := {entry.backend for entry in other.pools if entry.serving})
    }
    if not serving:
        return plan
    names = [f"{name} ({', '.join(sorted(backends))})" for name, backends in serving.items()]
    if len(names) > NEIGHBOURS_NAMED:
        names[NEIGHBOURS_NAMED:] = [count(len(names) - NEIGHBOURS_NAMED, "other node")]
    fact = f"{join_names(names)} {form(len(serving), 'keeps', 'keep')} serving"
    own = {entry.backend for entry in server.pools}
    if all(backends & own for backends in serving.values()):  # several instances of one application
        return replace(plan, notes=(*plan.notes, f"{fact} at the address of {server.name}."))
    fix = "take them out too, or give the machine one node without `port` in the cluster file"
    says = f"other nodes with the address of {server.name}"
    check = Check(says=says, ok=False, value=fact, limit="none in service", fix=fix, warns=True)
    return replace(plan, checks=(*plan.checks, check))


def _hold_notes(snapshot: Snapshot, plan: Plan) -> Iterator[str]:
    """Who has taken the target out of service, and why: somebody may be working on it."""
    for hold in snapshot.holds:
        if hold.target == plan.target and plan.steps:
            yield f"{hold.target} is out of service: {hold.describe()}"


def make_takeover_check(holder: Lease | Holder) -> Check:
    """The warning that a plan takes over the expired lease of an unfinished change."""
    value = f"{clean(holder.says)} by {holder.owner} (run {holder.run}); its expired lease will be taken over"
    return Check(says="unfinished changes of other consoles", ok=False, value=value, limit="none", warns=True)


def _common_checks(snapshot: Snapshot, plan: Plan) -> tuple[Check, ...]:
    """Checks for every plan: no other change is running, the target is known, and the replica set is stable."""
    checks = [make_takeover_check(snapshot.expired_lease)] if snapshot.expired_lease else []
    if (lease := snapshot.lease) and not lease.ours:
        value = f"{lease.says} by {lease.owner} (run {lease.run}, {snapshot.lease_says})"
        checks.append(Check(says="other running changes", ok=False, value=value, limit="none", warns=True))
    if (node := snapshot.node(plan.target)) and node.unclear:
        says = f"member or pool server of {node.name}"
        checks.append(Check(says=says, ok=False, value=node.unclear, limit="exactly one"))
    if snapshot.lease_reason:
        checks.append(Check(says="lease", ok=False, value=snapshot.lease_reason, limit="available", warns=True))
    if plan.causes_election:
        elections = snapshot.replica_set.elections_last_minute
        checks.append(
            Check(
                says="elections in the last minute",
                ok=elections <= ELECTIONS_MOST,
                value=str(elections),
                limit=f"at most {ELECTIONS_MOST}",
            )
        )
    return tuple(checks)
