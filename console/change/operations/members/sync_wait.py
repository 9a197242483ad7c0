"""The three answers of a wait for an initial sync, for `add-secondary`, `resync`, and a start that meets one.

1. It is advancing while the member copies, builds indexes, applies the oplog, or reduces its lag.
2. It cannot succeed if the member's process has ended, its key is refused, it is too stale, or it was removed.
3. Otherwise it stands still. A lost source or a silent host is of this kind, because MongoDB continues afterwards.
   So is the stop by an operator.

Example: the source db2 is stopped. The wait goes on, and names `start db2`. If db4 itself exits, the wait ends.
"""

from msgspec.structs import replace

from console.base.values.duration import format_rounded_duration
from console.base.values.reason import ReasonCode
from console.base.values.text import join_names
from console.change.values.proof import ProofResult, is_outdated, make_no_data_result
from console.cluster.replication.reachability import find_members_with_wrong_key, is_unreachable_by_all
from console.cluster.replication.successors import MAX_CAUGHT_UP_LAG_S
from console.cluster.snapshot import Health, Member, MemberState, ServiceState, Snapshot
lazy from console.cluster.findings.steps import describe_disk_repair, has_full_data_disk
lazy from console.cluster.findings.sync_progress import describe_sync, explain_standstill, is_syncing

RESTART_GRACE_S = 15.0
"""How long a fault must last, so that a restart of the member does not end the wait."""
START_GRACE_S = 60.0
"""How long a member may report no progress. It reports none until it has the configuration and the users."""
STARTING_STATES = (MemberState.STARTUP, MemberState.REMOVED, MemberState.UNKNOWN)
"""How a member without data and users appears before its sync begins."""
CAUSE_CODES = ("disk-nearly-full", "member-name-wrong", "member-restarting", "host-down")
"""The findings on the member that can explain why it is slow, or will fail."""


def evaluate_sync(snapshot: Snapshot, name: str, member: Member | None, since_s: float, stale_fix: str) -> ProofResult:
    """Whether the member has copied all data and caught up; `since_s` is also how long the wait has lasted.

    `stale_fix` is how it gets a new copy once this run has ended.
    """
    if member is None or not member.configured:
        is_removed = snapshot.replica_set.primary is not None and since_s >= RESTART_GRACE_S
        return ProofResult(False, f"{name} is not in the configuration", is_permanent_failure=is_removed)
    if not (member.health is Health.UP or is_syncing(member)) and (stop := snapshot.find_planned_stop(name)):
        return ProofResult(False, f"{name} was {stop.describe(snapshot.at)}. Its sync begins again with `start {name}`")
    if cause := _explain_impossible(snapshot, member, since_s, stale_fix):
        return ProofResult(False, f"the sync of {name} cannot succeed: {cause}", is_permanent_failure=True)
    if member.health is Health.UP and is_outdated(member.age_s, since_s):
        return make_no_data_result(f"from {name}")
    if member.health is Health.UP and member.state in (MemberState.SECONDARY, MemberState.PRIMARY):
        return _evaluate_lag(member)
    message, is_advancing = _describe_state(snapshot, member, since_s)
    if is_advancing and not member.progress:  # a new member briefly reports REMOVED, like one with a wrong name
        return ProofResult(False, message, is_advancing=True)
    causes = [f.message for f in snapshot.findings if f.subject == member.name and f.code in CAUSE_CODES]
    return ProofResult(False, ". ".join([message, *causes[:1]]), is_advancing=is_advancing)


def evaluate_unplanned_sync(snapshot: Snapshot, member: Member, since_s: float) -> ProofResult:
    """Return the progress of an initial sync that follows a start.

    The member had not finished one, or its data is gone.
    """
    result = evaluate_sync(snapshot, member.name, member, since_s, f"run `resync {member.name}`")
    return replace(result, is_copying=not result.is_permanent_failure)


def _describe_state(snapshot: Snapshot, member: Member, since_s: float) -> tuple[str, bool]:
    """The message for a member that is not SECONDARY yet, and whether it is advancing."""
    name = member.name
    if progress := describe_sync(snapshot.replica_set, member):
        return f"{name} is {progress}", not explain_standstill(snapshot.replica_set, member)
    if is_syncing(member):  # without its progress, nothing shows that its copy may be thrown away
        return f"{name} is in its initial sync; its progress is unknown: {member.reason or 'none is reported'}", True
    if member.health is Health.UP and member.state is MemberState.RECOVERING:
        activity = "applies the writes that it lacks" if member.sync_source else "has no member to copy from"
        return f"{name} is RECOVERING, and {activity}", bool(member.sync_source)
    if _is_starting(member) and since_s < START_GRACE_S:
        return f"{name} has started, and prepares its sync", True
    if _is_starting(member):
        return f"{name} has not begun its sync{_describe_peer_reports(member)}. See `watchkeeper logs {name}`", False
    if member.health is Health.UP:
        return f"{name} is {member.state}", False
    reports = "" if is_unreachable_by_all(member) else _describe_peer_reports(member)
    return f"{name} does not answer: {member.reason or 'no new data yet'}{reports}", False


def _evaluate_lag(member: Member) -> ProofResult:
    if member.lag_s is None:
        return ProofResult(False, f"{member.name} is {member.state}, lag unknown", is_data_missing=True)
    state = f"{member.name} is {member.state}, {format_rounded_duration(member.lag_s)} behind"
    excess_s = member.lag_s - MAX_CAUGHT_UP_LAG_S - member.delay_s
    if excess_s <= 0:
        return ProofResult(True, state)
    if member.catch_up_rate is None:
        return ProofResult(False, state, is_advancing=True)
    if member.catch_up_rate <= 0:
        return ProofResult(False, f"{state}, and is not catching up. See `watchkeeper logs {member.name}`")
    left = format_rounded_duration(max(1.0, excess_s / member.catch_up_rate))
    return ProofResult(False, f"{state}, and is catching up: about {left} left", is_advancing=True)


def _explain_impossible(snapshot: Snapshot, member: Member, since_s: float, stale_fix: str) -> str | None:
    name = member.name
    if since_s < RESTART_GRACE_S:
        return None
    if member.too_stale:
        return f"it is too stale, as the writes that it lacks are no longer in any oplog. For a new copy, {stale_fix}"
    node = snapshot.find_node(name)
    if node and node.data_disk and has_full_data_disk(snapshot, name):
        problem = f"its mongod has ended, and its data disk is full: {node.data_disk.describe()}"
        return f"{problem}. First {describe_disk_repair(node)}"
    if _has_exited(snapshot, member):
        disk = f"; on its data disk, {node.data_disk.describe()}" if node and node.data_disk else ""
        return f"its mongod has ended{disk}. `watchkeeper logs {name}` shows why"
    peers = find_members_with_wrong_key(snapshot.replica_set).get(name)
    if peers and not member.progress:
        fix = "Give it the key file or cluster certificate of the other members, and restart it"
        return f"it fails to authenticate with {join_names(peers)}. {fix}"
    return None


def _has_exited(snapshot: Snapshot, member: Member) -> bool:
    """Whether the member's mongod has ended.

    Its port is then closed, no member has heard of it for a while, and nothing is about to start it.
    """
    if member.reason.code is not ReasonCode.CONNECTION_REFUSED or not is_unreachable_by_all(member):
        return False
    node = snapshot.find_node(member.name)
    activity = snapshot.lease.activity if snapshot.lease else None
    is_being_restarted = activity and activity.target == member.name and activity.effect.stops_service
    if is_being_restarted or (node and node.service_state is ServiceState.RUNNING):
        return False
    return all(view.heartbeat_age_s is None or view.heartbeat_age_s >= RESTART_GRACE_S for _, view in member.seen_by)


def _is_starting(member: Member) -> bool:
    """Whether the member has not begun its sync yet. It refuses every login until it has copied the users."""
    has_no_users = member.reason.code is ReasonCode.LOGIN_REFUSED
    return has_no_users or (member.health is Health.UP and member.state in STARTING_STATES)


def _describe_peer_reports(member: Member) -> str:
    reported = next((f"{view.state}: {view.says}" for _, view in member.seen_by if view.says), "")
    return f"; other members report {reported}" if reported else ""
