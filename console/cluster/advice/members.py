"""Advice on the replica set: how many members, where, and whether they keep up."""

from collections.abc import Iterator

from console.cluster.advice.advice import SAFER, WRITES, Advice, check_first, count_in_words, prepared
from console.cluster.analysis.candidates import LAG_LIMIT_S
from console.cluster.base.duration import span
from console.cluster.diagnoses.requirements import MEMBERS
from console.cluster.snapshot import Health, Member, Snapshot
from console.cluster.text import form, join_names

VOTES_MOST = 7


def more_members(snapshot: Snapshot) -> Iterator[Advice]:
    """Three or more with data, an odd number of votes, and no failure domain that holds the majority."""
    replica_set = snapshot.replica_set
    full = [m for m in replica_set.members if m.voting and m.data_bearing]
    name, holding = replica_set.title, len(full)
    if not replica_set.members:
        return
    missing = [m for m in replica_set.members if m.voting and not m.up]
    unseen = [m.name for m in missing if m.health is Health.UNKNOWN]
    up, votes, majority = replica_set.voters_up, replica_set.votes, replica_set.majority
    because = f"{up} of {votes} votes {form(up, 'is', 'are')} known to be up; a majority needs {majority}"
    if down := [m.name for m in missing if m.name not in unseen]:
        yield Advice(subject=name, says=f"Bring {join_names(down)} back before you add anything.", because=(because,))
    if unseen:
        yield Advice(subject=name, says=check_first(unseen), because=(because,))
    if holding < MEMBERS:
        yield Advice(
            subject=name,
            says=f"Add {count_in_words(MEMBERS - holding, 'data-bearing member')} in other failure domains.",
            because=(f"{MEMBERS} are needed to tolerate the loss of one, the set has {holding}", SAFER),
            action=prepared("add-secondary", (spare.name for spare in snapshot.spare_members)),
        )
    elif replica_set.votes % 2 == 0:
        more = replica_set.votes < VOTES_MOST - 1
        yield Advice(
            subject=name,
            says="Add one voting member." if more else "Remove one vote.",
            because=(
                f"{replica_set.votes} votes tolerate only as many losses as {replica_set.votes - 1}; "
                "if the set splits into halves, neither has a majority",
            ),
            action=prepared("add-secondary", (spare.name for spare in snapshot.spare_members)) if more else "",
        )
    elif lone := _domain_that_decides(full):
        yield Advice(
            subject=name,
            says=f"Move a member out of {lone}, or add two elsewhere.",
            because=(f"if {lone} fails, the other members have no majority",),
        )


def lag(snapshot: Snapshot) -> Iterator[Advice]:
    """Members that do not keep up with the Primary need faster hardware."""
    found = [(m.lag_s, m.name) for m in snapshot.replica_set.members if m.up and not m.delay_s and m.lag_s is not None]
    late = [(lag_s, name) for lag_s, name in found if lag_s > LAG_LIMIT_S]
    if late:
        most_s, most = max(late)
        yield Advice(
            subject=snapshot.replica_set.title,
            says=f"Give {join_names(name for _, name in late)} faster disks or more CPUs, "
            "unless the cause is temporary.",
            because=(f"{most} is {span(most_s)} behind", WRITES),
        )


def _domain_that_decides(voters: list[Member]) -> str:
    """The failure domain without which no majority is left, where the others could hold one; empty when none does."""
    domains = {m.domain for m in voters if m.domain}
    majority = len(voters) // 2 + 1
    return next((d for d in sorted(domains) if sum(m.domain != d for m in voters) < majority), "")
