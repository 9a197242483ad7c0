"""set-priority: change which member is preferred as Primary."""

from collections.abc import Mapping

from console.change.members import configuration as members
from console.change.model.action import (
    Action,
    Parameter,
    Reversal,
    Setting,
    Settings,
    Value,
)
from console.change.model.plan import Check, Plan
from console.cluster.analysis.candidates import list_electable
from console.cluster.analysis.whatif import impact, with_priority
from console.cluster.snapshot import Member, Snapshot
from console.cluster.snapshot.activity import Effect
from console.ports.protocols import Reconfigures

PARAMETERS = (
    Parameter(
        name="priority",
        kind=float,
        default=1.0,
        says="Priority; 0: never Primary. The up-to-date member with the highest priority is preferred",
        least=0,
        most=1000,
    ),
)


def plan(snapshot: Snapshot, target: str, parameters: Mapping[str, Value]) -> Plan:
    """One reconfiguration; the rollback restores the previous value."""
    member, wanted = members.find(snapshot, target), float(parameters["priority"])
    before = members.lines(snapshot)
    after = members.with_values(before, member.address, priority=wanted)
    step = members.reconfigured(
        f"set the priority of {member.name} to {wanted:g} (now {member.priority:g})",
        f"{member.name} has priority {wanted:g}",
        before,
        after,
        term=snapshot.replica_set.term,
    )
    return Plan(
        title=f"Set the priority of {member.name} to {wanted:g}",
        checks=(*members.changing_checks(snapshot.replica_set, after), *_checks(snapshot, member, wanted)),
        steps=() if member.priority == wanted else (step,),
        impact=impact(snapshot, with_priority(snapshot, member.name, wanted), tier="replica_set"),
        fingerprint=members.fingerprint(snapshot),
        notes=_notes(snapshot, member, wanted),
    )


def settings(snapshot: Snapshot, target: str, _: Mapping[str, Value]) -> Settings:
    """Its priority, and that of the Primary."""
    member, primary = members.find(snapshot, target), snapshot.replica_set.primary
    if primary is None or primary is member:
        possible = "above 0, up to 1000"
    else:
        possible = f"0 (never Primary) to 1000; {primary.name} has {primary.priority:g}"
    return {"priority": Setting(now=member.priority, possible=possible)}


def _checks(snapshot: Snapshot, member: Member, wanted: float) -> tuple[Check, ...]:
    is_primary = member is snapshot.replica_set.primary
    kinds = (("without a vote", not member.votes), ("hidden", member.hidden), ("arbiter", member.arbiter))
    special = [kind for kind, applies in (*kinds, ("delayed", member.delay_s > 0)) if applies]
    return (
        Check(
            says=f"type of {member.name}",
            ok=wanted == 0 or not special,
            value=", ".join(special) or "full member with a vote",
            limit="full member with a vote",
            fix="any other must have priority 0",
        ),
        Check(
            says="priority of the Primary afterwards",
            ok=not (is_primary and wanted == 0),
            value=f"{wanted:g}" if is_primary else "unchanged",
            limit="above 0",
            fix=f"for 0 run `step-down {member.name}` first" if is_primary else "",
        ),
    )


def _notes(snapshot: Snapshot, member: Member, wanted: float) -> tuple[str, ...]:
    """Whether an election follows, and which member will win it."""
    primary = snapshot.replica_set.primary
    if primary is None:
        return ()
    priorities = {m.name: wanted if m is member else m.priority for m in list_electable(snapshot.replica_set)}
    best = max(priorities, key=lambda name: (priorities[name], name == primary.name), default=primary.name)
    if best == primary.name:
        return ()
    return (
        f"{best} will then have a higher priority than the Primary, {primary.name}. It calls an election and takes "
        f"over {snapshot.replica_set.election_timeout_s:g} s or more after the change; writes wait meanwhile.",
    )


def _reverse(plan: Plan, before: Snapshot) -> Reversal | None:
    member = before.member(plan.target)
    if member is None:
        return None
    return Reversal(action=plan.action, target=plan.target, parameters=(("priority", member.priority),))


ACTION = Action(
    name="set-priority",
    does="Set the election priority of a member",
    tier="replica_set",
    effect=Effect.OTHER,
    draft=plan,
    reverse=_reverse,
    capabilities=(Reconfigures,),
    parameters=PARAMETERS,
    settings=settings,
    targets=members.names,
)
