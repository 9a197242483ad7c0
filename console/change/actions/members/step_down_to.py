"""step-down --to: choose the new Primary by raising its priority during the handover.

MongoDB hands over to the up-to-date member with the highest priority. Freezing the others would not work: the Primary
does not know about the freeze, hands over to a frozen member, and the set waits for an election timeout.
"""

from msgspec.structs import replace

from console.change.actions.members import configuration as members
from console.change.journal.record import format_user_at_host
from console.change.values.action import Parameter
from console.change.values.plan import Check, Plan, PlanError, Step
from console.cluster.replication.successors import Successor
from console.cluster.snapshot import Member, MemberState, Snapshot

MAX_PRIORITY = 1000.0
HANDOVER_DURATION_S = 8.0
"""Time from the raised priority to the step-down: a heartbeat, a check, and new sync sources of the others."""

SUCCESSOR_PARAMETER = Parameter(
    name="to", value_type=str, default="", description="Member that becomes Primary; if empty, the election decides"
)


def list_successors(snapshot: Snapshot) -> tuple[str, ...]:
    """The secondaries, which may be chosen while there is a Primary; the plan checks whether they can take over."""
    replica_set = snapshot.replica_set
    return tuple(m.name for m in replica_set.members if m.state is MemberState.SECONDARY and replica_set.primary)


def sort_candidates(candidates: list[Successor], chosen: str) -> list[Successor]:
    """The candidates, with the chosen one first."""
    return sorted(candidates, key=lambda candidate: candidate.member != chosen)


def add_handover_steps(
    plan: Plan, snapshot: Snapshot, chosen: str, candidates: list[Successor], soon: list[str]
) -> Plan:
    """The step-down plan, extended so that the chosen member becomes Primary and all priorities are restored.

    A member that was kept away gets the priority from before its hold, which this ends.
    """
    replica_set = snapshot.replica_set
    primary = replica_set.primary
    successor = members.find_member(snapshot, chosen)
    if primary is successor:
        raise PlanError(f"{chosen} is already the Primary: give another member with --to")
    rivals = [m for m in replica_set.members if m.configured and m.voting and m is not successor and m is not primary]
    highest = max((m.priority for m in rivals), default=0.0)
    steps = plan.steps
    reconfig_checks: tuple[Check, ...] = ()
    hold = snapshot.find_priority_hold(chosen)
    final_priority = hold.original_priority if hold else successor.priority
    if steps and final_priority <= highest:
        steps = _raise_priority_around(steps, snapshot, successor, highest + 1, final_priority)
    elif steps and hold:
        title = f"restore the priority of {chosen} to {final_priority:g}"
        steps = (members.make_priority_step(title, snapshot, successor, final_priority), *steps)
    if steps != plan.steps:
        reconfig_checks = (*members.check_reconfig_permission(replica_set), members.check_config_versions(replica_set))
    return replace(
        plan,
        title=f"{plan.title} in favour of {chosen}",
        checks=(
            *plan.checks,
            _check_eligible(candidates, chosen, soon),
            _check_stays_primary(replace(successor, priority=final_priority), rivals),
            _check_priority_limit(highest),
            _check_election_timeout(replica_set.election_timeout_s),
            *(check for check in reconfig_checks if not check.ok),
        ),
        steps=steps,
        notes=(*([f"This ends the hold of {chosen}: {hold.describe()}"] if hold else ()), *plan.notes),
        overridden_hold_owner=hold.owner if hold and hold.owner != format_user_at_host() else "",
        state_fingerprint=(*plan.state_fingerprint, *members.make_state_fingerprint(snapshot)),
    )


def _raise_priority_around(
    steps: tuple[Step, ...], snapshot: Snapshot, member: Member, priority: float, final_priority: float
) -> tuple[Step, ...]:
    name = member.name
    original = f"{member.priority:g}"
    before = members.get_member_configs(snapshot)
    during = members.replace_member_config(before, member.address, priority=priority)
    term = snapshot.replica_set.term
    title = f"raise the priority of {name} to {priority:g} for the handover (now {original})"
    first = members.make_reconfig_step(title, f"{name} has priority {priority:g}", before, during, term=term)
    title = f"restore the priority of {name} to {final_priority:g}"
    after = members.replace_member_config(before, member.address, priority=final_priority)
    last = members.make_reconfig_step(title, f"{name} has priority {final_priority:g}", during, after)
    last = replace(last, undo=None, undo_proof=None, undo_note="this step already restores the previous value")
    return first, *steps, last


def _check_eligible(candidates: list[Successor], chosen: str, soon: list[str]) -> Check:
    match = next(candidate for candidate in candidates if candidate.member == chosen)
    return Check(
        name=f"chosen successor {chosen}",
        ok=match.is_eligible,
        actual=match.rejection_reason or "can take over",
        expected="can take over",
        fix="choose another member with --to, or leave that option out",
        is_warning_only=not match.is_eligible and chosen in soon,
    )


def _check_stays_primary(successor: Member, rivals: list[Member]) -> Check:
    higher = [m for m in rivals if m.priority > successor.priority and not m.hidden and not m.arbiter]
    return Check(
        name=f"members with a higher priority than {successor.name}",
        ok=not higher,
        actual=", ".join(f"{m.name} with {m.priority:g}" for m in higher) or "none",
        expected=f"none above {successor.priority:g}",
        fix=f"otherwise run `set-priority {successor.name}` first",
    )


def _check_priority_limit(highest: float) -> Check:
    return Check(
        name="highest priority of the other members",
        ok=highest + 1 <= MAX_PRIORITY,
        actual=f"{highest:g}",
        expected=f"at most {MAX_PRIORITY - 1:g}",
        fix="lower that priority with `set-priority`, or leave out --to",
    )


def _check_election_timeout(timeout_s: float) -> Check:
    # A member with a higher priority than the Primary calls an election after this time: step down before that.
    return Check(
        name="election timeout",
        ok=timeout_s >= HANDOVER_DURATION_S,
        actual=f"{timeout_s:g} s",
        expected=f"at least {HANDOVER_DURATION_S:g} s, the time for the handover",
        fix="leave out --to",
    )
