"""step-down: ask the Primary to hand over to an up-to-date secondary, never with force."""

from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from console.base.values.abridged import Abridged
from console.base.values.duration import Duration
from console.base.values.text import join_names
from console.change.actions.members import configuration as members
from console.change.actions.members import step_down_to
from console.change.actions.members.elections import plan_elections
from console.change.operations.members import handover, long_reads, long_writes
from console.change.operations.members.fixes import suggest_more_members, suggest_set_fix
from console.change.operations.members.keep_away import KEEP_AWAY_PARAMETER
from console.change.operations.members.member_state import check_backup_lock, check_primary
from console.change.values.action import (
    Action,
    CurrentParameterValue,
    CurrentParameterValues,
    Parameter,
    ParameterValue,
    ReverseAction,
)
from console.change.values.plan import Check, Plan, PlanError, Step
from console.cluster.replication.quorum import measure_quorum
from console.cluster.replication.reachability import find_broken_links, list_unreachable_peers
from console.cluster.replication.successors import (
    MAX_CAUGHT_UP_LAG_S,
    Successor,
    ignore_transient_lag,
    list_successors,
    list_up_to_date_members,
)
from console.cluster.snapshot import Member, ReplicaSet, Snapshot
from console.cluster.snapshot.activity import Effect
from console.ports.protocols import StepsDown

MIN_PERIOD_S = 30
"""MongoDB needs a period that is longer than the time to catch up."""
PARAMETERS = (
    Parameter(
        name="period",
        value_type=Duration,
        default=0,
        description="How long the old Primary does not seek election",
        default_description="until the new Primary is confirmed",
        minimum=0,
        maximum=86400,
        is_rare=True,
    ),
    Parameter(
        name="catch-up",
        value_type=Duration,
        default=handover.DEFAULT_CATCH_UP_S,
        description="How long to wait for a secondary to catch up; no write succeeds meanwhile",
        minimum=1,
        maximum=29,
        is_rare=True,
    ),
    step_down_to.SUCCESSOR_PARAMETER,
    KEEP_AWAY_PARAMETER,
    long_writes.LONG_WRITES_PARAMETER,
    replace(
        long_reads.LONG_READS_PARAMETER,
        description="No effect, because reads survive a step-down",
        applies_to=lambda snapshot, target: False,
    ),
    long_writes.DEADLINE_PARAMETER,
)


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Plan the step-down.

    Its proof is one new writable Primary in a higher term, which all reachable members confirm.
    """
    if 0 < float(parameters["period"]) < MIN_PERIOD_S:
        raise PlanError(f"expected 0, or at least {MIN_PERIOD_S} s, got {parameters['period']}", parameter="period")
    replica_set = snapshot.replica_set
    primary = replica_set.primary
    if not snapshot.find_member(target) and target == replica_set.name:
        target = ""  # the target of a plan that was made without a Primary
    target = target or (primary.name if primary else "")
    if target and snapshot.find_member(target) is None:
        names = ", ".join(member.name for member in replica_set.members)
        raise PlanError(f"no member '{target}'; there are: {names or 'none'}", unknown_name=target)
    chosen = members.find_member(snapshot, str(parameters["to"])).name if parameters["to"] else ""
    candidates = step_down_to.sort_candidates(list_successors(snapshot), chosen)
    later = ignore_transient_lag(snapshot)
    ready_soon = [c.member for c in step_down_to.sort_candidates(list_successors(later), chosen) if c.is_eligible]
    eligible = [c.member for c in candidates if c.is_eligible]
    successors = ready_soon if chosen in ready_soon else eligible or ready_soon
    plan = Plan(
        target=target or replica_set.name,
        title=f"Step down {target}" if target else "Step down the Primary",
        checks=(
            check_primary(replica_set, target),
            members.check_operator_privileges(replica_set),
            members.check_quorum(replica_set),
            *(check_backup_lock(primary) or [_check_majority(replica_set, later.replica_set)]),
            *(() if chosen or not successors else _check_cut_off(replica_set, successors[0])),
            _check_eligible(replica_set, candidates, ready_soon),
            *(_check_candidate(c) for c in candidates if _is_meant_to_take_over(snapshot, c.member)),
        ),
        steps=tuple(_make_steps(replica_set, primary, chosen, successors, parameters)) if primary else (),
        state_fingerprint=make_state_fingerprint(replica_set),
        notes=_list_notes(replica_set, successors, parameters),
    )
    return step_down_to.add_handover_steps(plan, snapshot, chosen, candidates, ready_soon) if chosen else plan


def _make_steps(
    replica_set: ReplicaSet,
    primary: Member,
    chosen: str,
    successors: list[str],
    parameters: Mapping[str, ParameterValue],
) -> Iterator[Step]:
    """Yield the step-down, and the step that lets the old Primary seek election again.

    The latter is left out if a period is given, or if the old Primary outranks its successor and would return at once.
    """
    period_s = int(parameters["period"])
    successor = next((member for member in replica_set.members if member.name in successors[:1]), None)
    yield handover.make_step_down_step(
        replica_set,
        primary,
        successor.name if successor else "",
        chosen=chosen,
        period_s=period_s or handover.DEFAULT_PERIOD_S,
        catch_up_s=int(parameters["catch-up"]),
    )
    if not period_s and (successor is None or primary.priority <= successor.priority):
        yield handover.make_period_end_step(primary)


def _check_majority(replica_set: ReplicaSet, later: ReplicaSet) -> Check:
    """Check that a majority has the newest writes: the Primary steps down only if it does within the catch-up time."""
    current = list_up_to_date_members(replica_set)
    needed = measure_quorum(replica_set).write_majority
    return Check(
        name="members with the newest writes",
        ok=len(current) >= needed,
        actual=join_names(m.name for m in current),
        expected=f"at least {needed}, at most {MAX_CAUGHT_UP_LAG_S:g} s behind",
        fix=suggest_more_members(replica_set),
        is_warning_only=len(current) < needed <= len(list_up_to_date_members(later)),
    )


def _check_cut_off(replica_set: ReplicaSet, successor: str) -> tuple[Check, ...]:
    """Return a failed check if a possible successor is cut off from other members.

    The Primary does not know of broken links between secondaries, and could hand over to one of them.
    """
    primary = replica_set.primary
    broken = find_broken_links(replica_set)
    rivals = [m for m in replica_set.members if primary and m is not primary and (primary.name, m.name) not in broken]
    names = [member.name for member in rivals if member.electable and list_unreachable_peers(replica_set, member)]
    if not names:
        return ()
    value = join_names(names)
    fix = f"repair the network, or run `step-down --to {successor}`"
    return (Check(name="possible successors that are cut off", ok=False, actual=value, expected="none", fix=fix),)


def _check_eligible(replica_set: ReplicaSet, candidates: list[Successor], ready_soon: list[str]) -> Check:
    eligible = [candidate.member for candidate in candidates if candidate.is_eligible]
    reasons = "; ".join(f"{c.member}: {c.rejection_reason or ''}" for c in candidates)
    none = Abridged(f"none ({reasons})", "none") if reasons else "none (there is no other member)"
    return Check(
        name="secondaries that can take over",
        ok=bool(eligible),
        actual=join_names(eligible) if eligible else none,
        expected="at least 1",
        fix=suggest_set_fix(replica_set, otherwise="unfreeze a secondary, give one a priority above 0, or add one"),
        is_warning_only=not eligible and bool(ready_soon),
    )


def _is_meant_to_take_over(snapshot: Snapshot, name: str) -> bool:
    """Whether the member's configuration lets it become Primary. A warning about any other would be in every plan."""
    member = members.find_member(snapshot, name)
    return member.priority > 0 and member.votes > 0 and not (member.arbiter or member.hidden or member.delay_s)


def _check_candidate(candidate: Successor) -> Check:
    return Check(
        name=f"candidate {candidate.member}",
        ok=candidate.is_eligible,
        actual=Abridged(", ".join(f"{p.name} {p.value}" for p in candidate.criteria), candidate.rejection_reason or ""),
        expected=Abridged(", ".join(f"{p.name} {p.limit}" for p in candidate.criteria)),
        is_warning_only=True,
    )


def _list_notes(
    replica_set: ReplicaSet, successors: list[str], parameters: Mapping[str, ParameterValue]
) -> tuple[str, ...]:
    primary = replica_set.primary
    if primary is None or not successors:
        return ()
    change = f"{primary.name} → {'' if parameters['to'] else 'probably '}{successors[0]}"
    return (Abridged(f"{successors[0]} is likely to become Primary.", change, label="Primary"),)


def make_state_fingerprint(replica_set: ReplicaSet) -> tuple[tuple[str, str], ...]:
    """The state that a plan with a step-down is valid for."""
    primary = replica_set.primary
    return (
        ("Primary", primary.name if primary else "none"),
        ("term", str(replica_set.term)),
        ("config version", str(replica_set.config_version)),
    )


def _check_resume(snapshot: Snapshot, plan: Plan) -> tuple[Check, ...]:
    """Return the checks of a new plan until the successor is Primary; then only those for restoring its priority."""
    primary = snapshot.replica_set.primary
    chosen = str(plan.parameters.get("to", ""))
    if primary and chosen in (primary.name, primary.address):
        return members.check_reconfig(snapshot.replica_set)
    if primary and not chosen and primary.name != plan.target:
        return (members.check_operator_privileges(snapshot.replica_set),)
    return ACTION.make_plan(snapshot, plan.target, plan.parameters).checks


def _read_settings(snapshot: Snapshot, _: str, given: Mapping[str, ParameterValue]) -> CurrentParameterValues:
    """Return the current value for `--to`: the Primary, and which members can take over."""
    primary = snapshot.replica_set.primary
    eligible = [candidate.member for candidate in list_successors(snapshot) if candidate.is_eligible]
    hint = f"{join_names(eligible, 'or')}; empty: by election" if eligible else "no member can take over"
    current = f"{primary.name} Primary" if primary else "no Primary"
    return {"to": CurrentParameterValue(value="", range_hint=hint, display_text=current, is_optional=True)}


def _find_reversal(plan: Plan, before: Snapshot) -> ReverseAction | None:
    member = before.find_member(plan.target)
    if any(step.hands_back for step in plan.steps):
        return None
    if member and any(member.address in step.op.list_reconfigured_members() for step in plan.steps):
        return ReverseAction(action="unfreeze", target=member.name)  # its restored priority brings it back
    # Only a member named in the plan is certainly Primary now: another may have lost the role again.
    successor = str(plan.parameters.get("to", ""))
    primary = before.replica_set.primary
    if not successor or primary is None:
        return None
    return ReverseAction(action=plan.action, target=successor, parameters=(("to", primary.name),))


ACTION = Action(
    name="step-down",
    description="Step down the Primary, so that an up-to-date secondary takes over",
    tier="replica_set",
    effect=Effect.OTHER,
    draft_plan=plan_elections(make_plan),
    find_reversal=_find_reversal,
    capabilities=(StepsDown,),
    parameters=PARAMETERS,
    list_targets=members.list_primary,
    needs_target=False,
    read_current_values=_read_settings,
    check_resume=_check_resume,
)
