"""Advice on the replica set: how many members, where, and whether they keep up."""

from collections.abc import Iterator

from console.cluster.advice.advice import (
    SCALE_OUT_REASON,
    WRITE_SCALING_NOTE,
    Advice,
    format_count_as_word,
    suggest_checking_unknown_nodes,
    suggest_using_spare_node,
)
from console.cluster.analysis.candidates import MAX_CAUGHT_UP_LAG_S
from console.cluster.base.duration import format_rounded_duration
from console.cluster.diagnoses.requirements import MIN_MEMBERS, find_critical_domains
from console.cluster.snapshot import Health, Snapshot
from console.cluster.text import inflect, join_names

MAX_VOTES = 7


def advise_on_members(snapshot: Snapshot) -> Iterator[Advice]:
    """Three or more with data, an odd number of votes, and no failure domain that holds the majority."""
    replica_set = snapshot.replica_set
    name, total = replica_set.title, sum(m.voting and m.data_bearing for m in replica_set.members)
    if not replica_set.members:
        return
    missing = [m for m in replica_set.members if m.voting and not m.up]
    unknown = [m.name for m in missing if m.health is Health.UNKNOWN]
    up, votes, majority = replica_set.voters_up, replica_set.votes, replica_set.majority
    reason = f"{up} of {votes} votes {inflect(up, 'is', 'are')} known to be up; a majority needs {majority}"
    if down := [m.name for m in missing if m.name not in unknown]:
        yield Advice(name, f"Bring {join_names(down)} back before you add anything.", reasons=(reason,))
    if unknown:
        yield Advice(name, suggest_checking_unknown_nodes(unknown), reasons=(reason,))
    action = suggest_using_spare_node("add-secondary", (spare.name for spare in snapshot.spare_members))
    if total < MIN_MEMBERS:
        message = f"Add {format_count_as_word(MIN_MEMBERS - total, 'data-bearing member')} in other failure domains."
        reason = f"{MIN_MEMBERS} are needed to tolerate the loss of one, the set has {total}"
        yield Advice(name, message, reasons=(reason, SCALE_OUT_REASON), action=action)
    elif votes % 2 == 0:
        tolerance = f"{votes} votes tolerate only as many losses as {votes - 1}"
        reason = f"{tolerance}; if the set splits into halves, neither has a majority"
        if votes < MAX_VOTES - 1:
            yield Advice(name, "Add one voting member.", reasons=(reason,), action=action)
        else:
            yield Advice(name, "Remove one vote.", reasons=(reason,))
    elif domain := min(find_critical_domains(replica_set), default=""):
        reason = f"if {domain} fails, the other members have no majority"
        yield Advice(name, f"Move a member out of {domain}, or add two elsewhere.", reasons=(reason,))


def advise_on_lag(snapshot: Snapshot) -> Iterator[Advice]:
    """Members that do not keep up with the Primary need faster hardware."""
    lags = [(m.lag_s, m.name) for m in snapshot.replica_set.members if m.up and not m.delay_s and m.lag_s is not None]
    lagging = [(lag_s, name) for lag_s, name in lags if lag_s > MAX_CAUGHT_UP_LAG_S]
    if lagging:
        max_lag_s, slowest = max(lagging)
        names = join_names(name for _, name in lagging)
        message = f"Give {names} faster disks or more CPUs, unless the cause is temporary."
        reason = f"{slowest} is {format_rounded_duration(max_lag_s)} behind"
        yield Advice(snapshot.replica_set.title, message, reasons=(reason, WRITE_SCALING_NOTE))
