"""The tags that no visible secondary has during or after a plan, so that reads which require them would fail.

The configuration does not show whether a client selects by a tag. One that names a purpose exists for that, and gets a
warning. One that names a place is lost in almost every plan of its site, and gets only a note among the details.
"""

import re
from collections.abc import Iterator, Sequence

from console.base.values.abridged import Abridged
from console.base.values.text import join_names
from console.change.operations.members.long_writes import find_step_down
from console.change.operations.members.operations import Reconfigure
from console.change.planning.draft import Draft, Remark
from console.change.values.plan import Check, Plan, Step
from console.cluster.prediction import simulate_member_absence, simulate_new_primary
from console.cluster.replication.successors import list_successors
from console.cluster.snapshot import Member, MemberState, ReplicaSet, Snapshot

Tag = tuple[str, str]

PLACE_KEY_PATTERN = re.compile(
    r"(dc|az|data.?cent(er|re)|rack|row|room|zone|region|site|loc|location|city|country|provider|cloud|domain|host)"
    r".?(name|id)?$",
    re.IGNORECASE,
)
MIN_LABELLED_MEMBERS = 3
"""The number of members from which a key only tells them apart, if each has its own value for it."""
FALLBACK_FIX = "give another secondary such a tag, or let those clients use secondaryPreferred"


def warn_of_lost_tags(draft: Draft) -> Iterator[Remark]:
    snapshot = draft.snapshot
    plan = draft.plan
    replica_set = snapshot.replica_set
    if not any(member.tags for member in replica_set.members) or not any(map(_may_take_secondary, plan.steps)):
        return
    states = [snapshot]
    for step in plan.steps:
        states.append(step.op.predict_snapshot(states[-1]))
    offered = [_collect_tags(state.replica_set) for state in states]
    lost = offered[0] - set.intersection(*offered)
    places = {tag for tag in lost if _is_place(replica_set, tag)}
    if places:
        yield Abridged(f"Tags of places: {_describe_loss(places, offered[-1])}.")
    if not (purposes := lost - places):
        return
    yield Check(
        name=f"tags of {join_names(m.name for m in _list_secondaries(replica_set) if purposes & set(m.tags))}",
        ok=False,
        actual=_describe_loss(purposes, offered[-1]),
        expected=Abridged("also on another secondary"),
        fix=_suggest_successor(snapshot, plan) or FALLBACK_FIX,
        is_warning_only=True,
    )


def _may_take_secondary(step: Step) -> bool:
    return step.op.interrupts_service or isinstance(step.op, Reconfigure)


def _list_secondaries(replica_set: ReplicaSet) -> Sequence[Member]:
    return [m for m in replica_set.members if m.up and m.state is MemberState.SECONDARY and not m.hidden]


def _collect_tags(replica_set: ReplicaSet) -> set[Tag]:
    return {tag for member in _list_secondaries(replica_set) for tag in member.tags}


def _is_place(replica_set: ReplicaSet, tag: Tag) -> bool:
    key, value = tag
    values = [dict(member.tags)[key] for member in replica_set.members if key in dict(member.tags)]
    is_label = len(set(values)) == len(values) >= MIN_LABELLED_MEMBERS
    is_domain = any(member.domain == value for member in replica_set.members)
    return is_label or is_domain or bool(PLACE_KEY_PATTERN.search(key))


def _describe_loss(tags: set[Tag], final_tags: set[Tag]) -> str:
    names = join_names((f"{key}={value}" for key, value in sorted(tags)), "or")
    when = "during the run" if tags <= final_tags else "afterwards"
    return f"no secondary has {names} {when}, so any reads that require such a secondary would fail"


def _suggest_successor(snapshot: Snapshot, plan: Plan) -> str | None:
    """Return the fix that names a successor with which the tags stay; None if there is none."""
    if find_step_down(plan.steps) is None:
        return None
    replica_set = snapshot.replica_set
    eligible = {candidate.member for candidate in list_successors(snapshot) if candidate.is_eligible}
    highest = max((member.priority for member in replica_set.members if member.name in eligible), default=0.0)
    needed = {tag for tag in _collect_tags(replica_set) if not _is_place(replica_set, tag)}
    for member in replica_set.members:
        if member.name not in eligible or member.priority < highest:
            continue
        after = simulate_new_primary(replica_set, member.address)
        if any(step.op.stopped_service for step in plan.steps):
            after = simulate_member_absence(after, {plan.target})
        if needed <= _collect_tags(after):
            return f"choose another successor with `step-down --to {member.name}`"
    return None
