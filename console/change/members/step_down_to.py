"""step-down --to: choose the new Primary by raising its priority during the handover.

MongoDB hands over to the up-to-date member with the highest priority. Freezing the others would not work: the Primary
does not know about the freeze, hands over to a frozen member, and the set waits for an election timeout.
"""

from msgspec.structs import replace

from console.change.members import configuration as members
from console.change.members.election_proofs import CanHandOver, NewPrimary
from console.change.model.action import Parameter
from console.change.model.plan import Check, Plan, PlanError, Step
from console.cluster.analysis.whatif import Candidate
from console.cluster.snapshot import Member, MemberState, Snapshot

MOST_PRIORITY = 1000.0
HANDOVER_S = 8.0
"""Time from the raised priority to the step-down: a heartbeat, a check, and new sync sources of the others."""

PARAMETER = Parameter(
    name="to",
    kind=str,
    default="",
    says="Member that becomes Primary; if empty, the election decides",
)


def successors(snapshot: Snapshot) -> tuple[str, ...]:
    """The secondaries, which may be chosen while there is a Primary; the plan checks whether they can take over."""
    replica_set = snapshot.replica_set
    return tuple(m.name for m in replica_set.members if m.state is MemberState.SECONDARY and replica_set.primary)


def chosen(snapshot: Snapshot, to: str) -> str:
    """The name of the chosen member; empty if none. Raises PlanError with the closest name."""
    return members.find(snapshot, to).name if to else ""


def first(candidates: list[Candidate], to: str) -> list[Candidate]:
    """The candidates, with the chosen one first."""
    return sorted(candidates, key=lambda candidate: candidate.member != to)


def in_favour_of(plan: Plan, snapshot: Snapshot, to: str, candidates: list[Candidate], soon: list[str]) -> Plan:
    """The step-down plan, extended so that the chosen member becomes Primary and all priorities are restored."""
    primary, successor = snapshot.replica_set.primary, members.find(snapshot, to)
    if primary is successor:
        raise PlanError(f"{to} is already the Primary: give another member with --to")
    rivals = [
        m for m in snapshot.replica_set.members if m.configured and m.voting and m is not successor and m is not primary
    ]
    highest = max((m.priority for m in rivals), default=0.0)
    steps = tuple(_only_to(step, to) for step in plan.steps)
    if steps and successor.priority <= highest:
        steps = _raise_priority_around(steps, snapshot, successor, highest + 1)
    return replace(
        plan,
        title=f"{plan.title} in favour of {to}",
        checks=(
            *plan.checks,
            _able_check(candidates, to, soon),
            _stays_check(successor, rivals),
            _raise_check(highest),
            _time_check(snapshot.replica_set.election_timeout_s),
        ),
        steps=steps,
        fingerprint=(*plan.fingerprint, *members.fingerprint(snapshot)),
        notes=(*plan.notes, *(_notes(successor, highest) if len(steps) > 1 else ())),
    )


def _only_to(step: Step, to: str) -> Step:
    proof = step.proof
    return (
        replace(step, expects=CanHandOver(to), proof=replace(proof, to=to)) if isinstance(proof, NewPrimary) else step
    )


def _raise_priority_around(
    steps: tuple[Step, ...], snapshot: Snapshot, member: Member, priority: float
) -> tuple[Step, ...]:
    name, usual, before = member.name, f"{member.priority:g}", members.lines(snapshot)
    during, term = members.with_values(before, member.address, priority=priority), snapshot.replica_set.term
    does = f"raise the priority of {name} to {priority:g} for the handover (now {usual})"
    first = members.reconfigured(does, f"{name} has priority {priority:g}", before, during, term=term)
    does = f"restore the priority of {name} to {usual}"
    last = members.reconfigured(does, f"{name} has priority {usual}", during, before)
    last = replace(last, undo=None, undone=None, undo_says="this step already restores the previous value")
    return first, *steps, last


def _able_check(candidates: list[Candidate], to: str, soon: list[str]) -> Check:
    found = next((candidate for candidate in candidates if candidate.member == to), None)
    return Check(
        says=f"chosen successor {to}",
        ok=found is not None and found.eligible,
        value=(found.why or "can take over") if found else "not a candidate",
        limit="can take over",
        warns=found is not None and not found.eligible and to in soon,
    )


def _stays_check(successor: Member, rivals: list[Member]) -> Check:
    higher = [m for m in rivals if m.priority > successor.priority and not m.hidden and not m.arbiter]
    return Check(
        says=f"members with a higher priority than {successor.name}",
        ok=not higher,
        value=", ".join(f"{m.name} with {m.priority:g}" for m in higher) or "none",
        limit=f"none above {successor.priority:g}",
        fix=f"otherwise run `set-priority {successor.name}` first",
    )


def _raise_check(highest: float) -> Check:
    return Check(
        says="highest priority of the other members",
        ok=highest + 1 <= MOST_PRIORITY,
        value=f"{highest:g}",
        limit=f"at most {MOST_PRIORITY - 1:g}",
    )


def _time_check(timeout_s: float) -> Check:
    # A member with a higher priority than the Primary calls an election after this time: step down before that.
    return Check(
        says="election timeout",
        ok=timeout_s >= HANDOVER_S,
        value=f"{timeout_s:g} s",
        limit=f"at least {HANDOVER_S:g} s, the time for the handover",
    )


def _notes(successor: Member, highest: float) -> tuple[str, ...]:
    return (
        f"The configuration changes twice: {successor.name} has priority {highest + 1:g} during the handover and "
        f"{successor.priority:g} again afterwards. Each change takes about 2 s and does not interrupt writes.",
    )
