"""step-down: ask the Primary to hand over to an up-to-date secondary, never with force."""

from collections.abc import Mapping

from console.change.members import configuration as members
from console.change.members import step_down_to
from console.change.members.election_proofs import CanHandOver, NewPrimary
from console.change.members.operations import StepDown
from console.change.model.action import (
    Action,
    Parameter,
    Reversal,
    Setting,
    Settings,
    Value,
)
from console.change.model.plan import Check, Plan, PlanError, Step
from console.cluster.analysis.candidates import LAG_LIMIT_S, up_to_date, without_passing_lag
from console.cluster.analysis.reachability import find_broken_links, list_cut_off
from console.cluster.analysis.redundancy import quorum
from console.cluster.analysis.whatif import Candidate, electable_after_step_down, impact
from console.cluster.base.duration import Duration
from console.cluster.snapshot import Health, Member, MemberState, ReplicaSet, Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.text import join_names
from console.ports.protocols import StepsDown

PROOF_S = 30.0
"""The time limit for a new Primary: without a handover, an election starts after its timeout (default 10 s)."""

PARAMETERS = (
    Parameter(
        name="period",
        kind=Duration,
        default=60,
        says="How long the old Primary does not seek election",
        least=30,
        most=86400,
    ),
    Parameter(
        name="catch-up",
        kind=Duration,
        default=10,
        says="How long to wait for a secondary to catch up; writes wait meanwhile",
        least=1,
        most=29,
    ),
    step_down_to.PARAMETER,
)


def plan(snapshot: Snapshot, target: str, parameters: Mapping[str, Value]) -> Plan:
    """One step; the proof is one new writable Primary in a higher term, confirmed by every reachable member."""
    replica_set = snapshot.replica_set
    primary = replica_set.primary
    if not snapshot.member(target) and target == replica_set.name:
        target = ""  # the target of a plan that was made without a Primary
    target = target or (primary.name if primary else "")
    if target and snapshot.member(target) is None:
        names = ", ".join(member.name for member in replica_set.members)
        raise PlanError(f"no member '{target}'; there are: {names or 'none'}", unknown_name=target)
    to = step_down_to.chosen(snapshot, str(parameters["to"]))
    candidates, later = step_down_to.first(electable_after_step_down(snapshot), to), without_passing_lag(snapshot)
    soon = [c.member for c in step_down_to.first(electable_after_step_down(later), to) if c.eligible]
    eligible = [c.member for c in candidates if c.eligible]
    successors = soon if to in soon and to not in eligible else eligible or soon
    steps = () if primary is None else (_step(primary, parameters, _follow(replica_set, primary, successors)),)
    made = Plan(
        target=target or replica_set.name,
        title=f"Step down {target}" if target else "Step down the Primary",
        checks=(
            members.primary_check(replica_set, target),
            members.operator_check(replica_set),
            members.quorum_check(replica_set),
            *(members.check_backup_lock(primary) or [_majority_check(replica_set, later.replica_set)]),
            *(() if to or not successors else _check_cut_off(replica_set, successors[0])),
            _eligible_check(candidates, soon),
            *(_candidate(candidate) for candidate in candidates),
        ),
        steps=steps,
        impact=impact(snapshot, snapshot, tier="replica_set"),
        fingerprint=make_fingerprint(replica_set),
        notes=_notes(replica_set, successors, parameters),
    )
    return step_down_to.in_favour_of(made, snapshot, to, candidates, soon) if to else made


def _step(primary: Member, parameters: Mapping[str, Value], follow: tuple[tuple[str, str], ...]) -> Step:
    return Step(
        does=f"ask {primary.name} to step down and hand over",
        op=StepDown(
            address=primary.address,
            period_s=int(parameters["period"]),
            catch_up_s=int(parameters["catch-up"]),
            term=primary.term or 0,
            follow=follow,
        ),
        # Without writes the lag can look high for a moment: check it again right before the command.
        expects=CanHandOver(),
        proof=NewPrimary(old=primary.name, term=primary.term or 0),
        undo_says="only a new step-down moves the Primary back",
        patience_s=PROOF_S + int(parameters["catch-up"]),
    )


def _follow(replica_set: ReplicaSet, primary: Member, successors: list[str]) -> tuple[tuple[str, str], ...]:
    """(member, sync source) at the handover: the likely successor from the Primary, the others from the successor.

    The current sync sources are ignored: they can change at any time, and the plan would change with them.
    """
    successor = next((m for m in replica_set.members if m.name in successors[:1]), None)
    if successor is None:
        return ()
    followers = tuple(
        (member.address, successor.address)
        for member in replica_set.members
        if member.health is Health.UP
        and member.state is MemberState.SECONDARY
        and member.voting
        and not member.delay_s
        and not member.backup_lock
        and member is not successor
    )
    return ((successor.address, primary.address), *followers) if followers else ()


def _majority_check(replica_set: ReplicaSet, later: ReplicaSet) -> Check:
    """The Primary steps down only if a majority gets its newest write within the catch-up time."""
    near, needed = up_to_date(replica_set), quorum(replica_set).write_majority
    return Check(
        says="members with the newest writes",
        ok=len(near) >= needed,
        value=join_names(m.name for m in near),
        limit=f"at least {needed}, at most {LAG_LIMIT_S:g} s behind",
        warns=len(near) < needed <= len(up_to_date(later)),
    )


def _check_cut_off(replica_set: ReplicaSet, successor: str) -> tuple[Check, ...]:
    """The Primary does not know of broken links between secondaries, and could hand over to one of them."""
    primary, broken = replica_set.primary, find_broken_links(replica_set)
    rivals = [m for m in replica_set.members if primary and m is not primary and (primary.name, m.name) not in broken]
    names = [member.name for member in rivals if member.electable and list_cut_off(replica_set, member)]
    if not names:
        return ()
    fix = f"repair the network, or run `step-down --to {successor}`"
    return (
        Check(says="possible successors that are cut off", ok=False, value=join_names(names), limit="none", fix=fix),
    )


def _eligible_check(candidates: list[Candidate], soon: list[str]) -> Check:
    eligible = [candidate.member for candidate in candidates if candidate.eligible]
    why = "; ".join(f"{c.member}: {c.why}" for c in candidates if not c.eligible)
    return Check(
        says="secondaries that can take over",
        ok=bool(eligible),
        value=join_names(eligible) if eligible else f"none ({why or 'there is no other member'})",
        limit="at least 1",
        warns=not eligible and bool(soon),
    )


def _candidate(candidate: Candidate) -> Check:
    return Check(
        says=f"candidate {candidate.member}",
        ok=candidate.eligible,
        value=", ".join(f"{p.name} {p.value}" for p in candidate.predicates),
        limit=", ".join(f"{p.name} {p.limit}" for p in candidate.predicates if p.limit),
        warns=True,
    )


def _notes(replica_set: ReplicaSet, successors: list[str], parameters: Mapping[str, Value]) -> tuple[str, ...]:
    primary = replica_set.primary
    if primary is None or not successors:
        return ()
    notes = [f"{successors[0]} is likely to become Primary; writes wait until then."]
    if all(primary.priority > member.priority for member in replica_set.members if member.name in successors):
        notes.append(
            f"{primary.name} has the highest priority ({primary.priority:g}): it becomes Primary again in a second "
            f"election after {parameters['period']} s. Use a longer --period, or change priorities first."
        )
    return tuple(notes)


def make_fingerprint(replica_set: ReplicaSet) -> tuple[tuple[str, str], ...]:
    """The state that a plan with a step-down is valid for."""
    primary = replica_set.primary
    return (
        ("Primary", primary.name if primary else "none"),
        ("term", str(replica_set.term)),
        ("config version", str(replica_set.config_version)),
    )


def _resume_checks(snapshot: Snapshot, left: Plan) -> tuple[Check, ...]:
    """Once the chosen member is Primary, only the checks for restoring its priority; before, those of a new plan."""
    primary, to = snapshot.replica_set.primary, str(left.parameters.get("to", ""))
    if primary and to in (primary.name, primary.address):
        return members.changing_checks(snapshot.replica_set)
    return plan(snapshot, left.target, left.parameters).checks


def _targets(snapshot: Snapshot) -> tuple[str, ...]:
    primary = snapshot.replica_set.primary
    return (primary.name,) if primary else ()


def _settings(snapshot: Snapshot, _: str, given: Mapping[str, Value]) -> Settings:
    """The Primary, and which members can take over."""
    primary = snapshot.replica_set.primary
    able = [candidate.member for candidate in electable_after_step_down(snapshot) if candidate.eligible]
    possible = f"{join_names(able, 'or')}; empty: by election" if able else "no member can take over"
    return {"to": Setting(now="", possible=possible, shown=primary.name if primary else "none")}


def _reverse(plan: Plan, before: Snapshot) -> Reversal | None:
    # Only a member named in the plan is certainly Primary now: another may have lost the role again.
    successor, primary = str(plan.parameters.get("to", "")), before.replica_set.primary
    if not successor or primary is None:
        return None
    return Reversal(action=plan.action, target=successor, parameters=(("to", primary.name),))


ACTION = Action(
    name="step-down",
    does="Step down the Primary, so that an up-to-date secondary takes over",
    tier="replica_set",
    effect=Effect.OTHER,
    draft=plan,
    reverse=_reverse,
    capabilities=(StepsDown,),
    parameters=PARAMETERS,
    targets=_targets,
    needs_target=False,
    settings=_settings,
    resume_checks=_resume_checks,
)
