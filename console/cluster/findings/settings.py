"""Findings on how the replica set is set up: its version, its access control and its oplog."""

from collections.abc import Iterator

from console.base.values.duration import format_rounded_duration
from console.base.values.text import inflect, join_names, parse_digits
from console.cluster.findings.finding import FindingRank, NextStep, make_info, make_warning, register_diagnosis
from console.cluster.findings.replica_set import list_reachable_members
from console.cluster.findings.steps import suggest_action
from console.cluster.replication.oplog import MIN_WINDOW_S, get_full_oplog_window_s, is_window_representative
from console.cluster.snapshot import Finding, Snapshot

DOCS_SECTION_TITLE = "Replica set"
RECOMMENDED_WINDOW_S = 86_400.0


@register_diagnosis(
    "compatibility-version-behind",
    title="The feature compatibility version is behind",
    warning=FindingRank.FUTURE_RISK + 85,
    step=NextStep(label="raise-compatibility", action="raise-compatibility"),
)
def detect_old_compatibility_version(snapshot: Snapshot) -> Iterator[Finding]:
    """An upgrade is unfinished: all members run a newer series than the feature compatibility version.

    Until you raise that version, you cannot upgrade to the next series.
    """
    members = [member for member in snapshot.replica_set.members if member.configured]
    compatibility = max(filter(None, (_parse_series(m.compatibility) for m in members if m.acknowledges)), default=None)
    running = min(filter(None, (_parse_series(member.version) for member in members)), default=None)
    if compatibility is None or running is None or running <= compatibility:
        return
    old, new = (f"{major}.{minor}" for major, minor in (compatibility, running))
    message = (
        f"The feature compatibility version is {old}, but the members run {new}: a newer MongoDB will not start on "
        "this data. Once you no longer need a downgrade, run `raise-compatibility`."
    )
    if unknown := [member.name for member in members if not member.version]:
        message += f" First check the version of {join_names(unknown)}: older members would be cut off."
    yield make_warning(snapshot.replica_set.title, message)


@register_diagnosis(
    "version-end-of-life",
    title="This MongoDB version gets no security fixes",
    warning=FindingRank.FUTURE_RISK + 85,
    step=NextStep(label="upgrade-mongodb", runbook="upgrade-mongodb"),
)
def detect_end_of_life(snapshot: Snapshot) -> Iterator[Finding]:
    """Members run a series that no longer gets security fixes."""
    members = snapshot.replica_set.members
    ended = min((member.end_of_life for member in members if member.end_of_life), default=None)
    if ended and ended < snapshot.at.date():
        old = [member for member in members if member.end_of_life == ended]
        message = (
            f"{join_names(m.name for m in old)} {inflect(len(old), 'runs', 'run')} MongoDB "
            f"{join_names(m.version for m in old)}, "
            f"whose series reached its end of life on {ended}: it gets no regular security fixes. Upgrade one series "
            "at a time, and raise the feature compatibility version after each."
        )
        yield make_warning(snapshot.replica_set.title, message)


def _parse_series(version: str) -> tuple[int, int] | None:
    major, minor = map(parse_digits, f"{version}.".split(".")[:2])
    return None if major is None or minor is None else (major, minor)


@register_diagnosis(
    "no-access-control",
    title="{subject} has no access control",
    warning=FindingRank.FUTURE_RISK + 80,
    step="create users, then require a login",
)
def detect_no_access_control(snapshot: Snapshot) -> Iterator[Finding]:
    """Anyone who can connect can read and change all data."""
    replica_set = snapshot.replica_set
    if replica_set.has_access_control is False:
        name = replica_set.title
        message = (
            f"{name} has no access control: anyone who can connect to a member can read and change all data. "
            "Create the users that administrators and applications need. Then restart each member with "
            "`security.keyFile` and `security.transitionToAuth`, and again without `security.transitionToAuth`."
        )
        yield make_warning(name, message)


@register_diagnosis(
    "not-measured",
    title="A database user lacks a privilege",
    info=FindingRank.NOTICE + 2,
    step="grant the missing privilege",
)
def detect_missing_privileges(snapshot: Snapshot) -> Iterator[Finding]:
    """A database user lacks a privilege, so something is not measured; everything else works."""
    replica_set = snapshot.replica_set
    messages = []
    if missing := [entry for member in replica_set.members for entry in member.missing_privileges]:
        messages.append(
            f"Not measured, because the monitoring user lacks a privilege: {join_names(e.subject for e in missing)}. "
            f"On the Primary, run {join_names(f'`{entry.grant_command}`' for entry in missing)}."
        )
    if (probe := replica_set.facts.write_probe) and probe.refusal_reason:
        messages.append(f"The write probe cannot run: {probe.refusal_reason}.")
    if messages:
        yield make_info(replica_set.title, " ".join(messages))


def _find_shortest_window(snapshot: Snapshot) -> tuple[float, str]:
    """Return the seconds that the shortest oplog covers, and the name of its member."""
    members = filter(is_window_representative, list_reachable_members(snapshot.replica_set))
    known = [(window_s, member.name) for member in members if (window_s := get_full_oplog_window_s(member)) is not None]
    return min(known, default=(RECOMMENDED_WINDOW_S, ""))


def _suggest_resize(_: Finding, snapshot: Snapshot) -> NextStep | None:
    name = _find_shortest_window(snapshot)[1]
    return suggest_action("resize-oplog", name) if name else None


@register_diagnosis(
    "oplog-window-short",
    title="The oplog covers only a short time",
    warning=FindingRank.FUTURE_RISK + 20,
    info=FindingRank.NOTICE + 1,
    step=(_suggest_resize, "resize-oplog"),
)
def detect_short_oplog_window(snapshot: Snapshot) -> Iterator[Finding]:
    """The oplog covers only a short time, and a member that is down for longer needs a full resync.

    A warning below 1 hour, info below 24 hours.
    """
    window_s, name = _find_shortest_window(snapshot)
    if window_s >= RECOMMENDED_WINDOW_S:
        return
    message = (
        f"The oplog of {name} covers only {format_rounded_duration(window_s)}: "
        "a member that is down for longer needs a full resync. "
        f"On {name}, run `db.adminCommand({{replSetResizeOplog: 1, minRetentionHours: 24}})`. To keep that after a "
        "restart, also set `storage.oplogMinRetentionHours: 24` in its mongod.conf. The oplog then needs more disk. "
        f"`resize-oplog {name} --hours 24` checks the disk, and does both."
    )
    # The subject is the set, because the member with the shortest oplog changes by chance.
    yield (make_warning if window_s < MIN_WINDOW_S else make_info)(snapshot.replica_set.title, message)
