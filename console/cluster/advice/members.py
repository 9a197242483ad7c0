"""Advice on the replica set: how many members, where, and whether they keep up."""

from collections.abc import Iterator

from console.cluster.advice.advice import (
    SCALE_OUT_REASON,
    WRITE_SCALING_NOTE,
    Advice,
    spell_count,
    suggest_checking,
    suggest_spare_action,
)
from console.cluster.analysis.candidates import LAG_LIMIT_S
from console.cluster.base.duration import format_span
from console.cluster.diagnoses.requirements import MIN_MEMBERS
from console.cluster.snapshot import Health, Member, Snapshot
from console.cluster.text import inflect, join_names

MAX_VOTES = 7


def advise_on_members(snapshot: Snapshot) -> Iterator[Advice]:
    """Three or more with data, an odd number of votes, and no failure domain that holds the majority."""
    replica_set = snapshot.replica_set
    data_voters = [m for m in replica_set.members if m.voting and m.data_bearing]
    name, total = replica_set.title, len(data_voters)
    if not replica_set.members:
        return
    missing = [m for m in replica_set.members if m.voting and not m.up]
    unknown = [m.name for m in missing if m.health is Health.UNKNOWN]
    up, votes, majority = replica_set.voters_up, replica_set.votes, replica_set.majority
    reason = f"{up} of {votes} votes {inflect(up, 'is', 'are')} known to be up; a majority needs {majority}"
    if down := [m.name for m in missing if m.name not in unknown]:
        yield Advice(subject=name, message=f"Bring {join_names(down)} back before you add anything.", reasons=(reason,))
    if unknown:
        yield Advice(subject=name, message=suggest_checking(unknown), reasons=(reason,))
    if total < MIN_MEMBERS:
        yield Advice(
            subject=name,
            message=f"Add {spell_count(MIN_MEMBERS - total, 'data-bearing member')} in other failure domains.",
            reasons=(f"{MIN_MEMBERS} are needed to tolerate the loss of one, the set has {total}", SCALE_OUT_REASON),
            action=suggest_spare_action("add-secondary", (spare.name for spare in snapshot.spare_members)),
        )
    elif replica_set.votes % 2 == 0:
        can_add = replica_set.votes < MAX_VOTES - 1
        yield Advice(
            subject=name,
            message="Add one voting member." if can_add else "Remove one vote.",
            reasons=(
                f"{replica_set.votes} votes tolerate only as many losses as {replica_set.votes - 1}; "
                "if the set splits into halves, neither has a majority",
            ),
            action=suggest_spare_action("add-secondary", (spare.name for spare in snapshot.spare_members))
            if can_add
            else "",
        )
    elif domain := _find_critical_domain(data_voters):
        yield Advice(
            subject=name,
            message=f"Move a member out of {domain}, or add two elsewhere.",
            reasons=(f"if {domain} fails, the other members have no majority",),
        )


def advise_on_lag(snapshot: Snapshot) -> Iterator[Advice]:
    """Members that do not keep up with the Primary need faster hardware."""
    lags = [(m.lag_s, m.name) for m in snapshot.replica_set.members if m.up and not m.delay_s and m.lag_s is not None]
    lagging = [(lag_s, name) for lag_s, name in lags if lag_s > LAG_LIMIT_S]
    if lagging:
        max_lag_s, slowest = max(lagging)
        yield Advice(
            subject=snapshot.replica_set.title,
            message=f"Give {join_names(name for _, name in lagging)} faster disks or more CPUs, "
            "unless the cause is temporary.",
            reasons=(f"{slowest} is {format_span(max_lag_s)} behind", WRITE_SCALING_NOTE),
        )


def _find_critical_domain(voters: list[Member]) -> str:
    """The failure domain whose loss leaves no majority; empty if there is none."""
    domains = {m.domain for m in voters if m.domain}
    majority = len(voters) // 2 + 1
    return next((d for d in sorted(domains) if sum(m.domain != d for m in voters) < majority), "")
