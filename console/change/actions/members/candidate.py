"""The checks of a spare member before it is added to the replica set."""

from collections.abc import Iterator

from console.base.values.abridged import Abridged
from console.base.values.address import get_dns_domain, is_ip, split
from console.base.values.freshness import MAX_SPARE_MEMBER_AGE_S, describe_last_observation, get_reason
from console.base.values.reason import Reason, ReasonCode, classify
from console.base.values.text import join_names, parse_digits
from console.change.actions.members.votes import MAX_VOTERS
from console.change.operations.members.fixes import UNREAD_FIX
from console.change.operations.members.spare_version import check_version
from console.change.operations.members.sync_checks import (
    check_disk_holds_copy,
    check_oplog_covers_sync,
    check_oplog_reaches_back,
)
from console.change.values.listing import format_sizes
from console.change.values.plan import Check
from console.cluster.replication.database_access import group_by_fault
from console.cluster.snapshot import Health, Member, ReplicaSet, Snapshot, SpareMember
from console.cluster.snapshot.questions import NewMemberQuestion, get_verification

MAX_CLOCK_SKEW_S = 5.0
MAX_MEMBERS = 50
START_FIX = "start it with its address in bindIp, and with the set name, TLS settings and key file of the members"
SILENCE_FIX = "try again; if this stays, check that the hosts run, and that no firewall drops the packets"
UNTESTED_REASON = Reason("no answer from the shell of its host", ReasonCode.NO_ANSWER)


def check_spare_can_join(snapshot: Snapshot, spare: SpareMember, votes: int) -> Iterator[Check]:
    """All checks, in the order in which failures should be fixed."""
    replica_set = snapshot.replica_set
    members = [member for member in replica_set.members if member.configured]
    yield _check_active_votes(members)
    yield _check_health(spare)
    loopback = _check_loopback(members, spare)
    if spare.health is not Health.UP:  # all else about it is unknown
        yield from (() if loopback.ok else (loopback,))
        yield _check_connections(members, spare)
        return
    yield _check_set_name(spare)
    yield _check_data(spare)
    if spare.empty and spare.awaits_config:
        yield _check_databases(spare)
    yield _check_identity(members, spare)
    yield from _check_short_name(members, spare)
    yield _check_connections(members, spare)
    yield loopback
    yield check_version(replica_set.primary, spare)
    yield _check_compatibility(replica_set.primary, spare)
    yield _check_clock(spare)
    yield from check_disk_holds_copy(snapshot, spare)
    if spare.former:
        yield from check_oplog_reaches_back(replica_set, members, spare)
    else:
        yield check_oplog_covers_sync(replica_set, members)
    yield _check_set_size(members, replica_set, votes)


def check_set_can_grow(snapshot: Snapshot, spare: SpareMember, votes: int) -> Iterator[Check]:
    """Yield the checks that do not need the mongod of the spare member."""
    replica_set = snapshot.replica_set
    members = [member for member in replica_set.members if member.configured]
    yield _check_active_votes(members)
    yield from _check_short_name(members, spare)
    yield _check_loopback(members, spare)
    yield check_oplog_covers_sync(replica_set, members)
    yield _check_set_size(members, replica_set, votes)


def list_setup_checks(snapshot: Snapshot, spare: SpareMember) -> list[Check]:
    """The checks that fail as a consequence while its host is not prepared."""
    replica_set = snapshot.replica_set
    members = [member for member in replica_set.members if member.configured]
    return [
        _check_health(spare),
        _check_set_name(spare),
        _check_connections(members, spare),
        check_version(replica_set.primary, spare),
        _check_compatibility(replica_set.primary, spare),
    ]


def check_kernel(snapshot: Snapshot, spare: SpareMember) -> Iterator[Check]:
    """Yield a failed check for a kernel that is known to fail; a warning if mongod answers, perhaps by a workaround."""
    result = get_verification(snapshot.get_inspection(NewMemberQuestion(spare.name)))
    if result and result.is_passed is False:
        yield Check(
            name=f"kernel of {spare.name}",
            ok=False,
            actual=result.detail,
            expected="one that suits the version of the Primary",
            fix=result.fix,
            is_warning_only=spare.health is Health.UP,
        )


def _check_active_votes(members: list[Member]) -> Check:
    joining = [m.name for m in members if m.newly_added]
    return Check(
        name="votes of the current members",
        ok=not joining,
        actual=f"not active yet: {join_names(joining)}" if joining else "all active",
        expected="all active, as MongoDB adds one voting member at a time",
        fix=f"wait until {join_names(joining)} has copied all data",
    )


def _check_health(spare: SpareMember) -> Check:
    check = Check(
        name=f"health of {spare.name}",
        ok=spare.health is Health.UP and spare.age_s is not None and spare.age_s <= MAX_SPARE_MEMBER_AGE_S,
        actual=describe_last_observation(spare.health, spare.age_s, spare.reason),
        expected=f"up, seen within {MAX_SPARE_MEMBER_AGE_S:g} s",
        fix=UNREAD_FIX if spare.health is Health.UP else START_FIX,
    )
    return check.mark_if_unanswered(get_reason(spare), SILENCE_FIX) if spare.health is Health.UNKNOWN else check


def _check_set_name(spare: SpareMember) -> Check:
    labels = {True: "none", False: "started without --replSet", None: "unknown"}
    return Check(
        name=f"current replica set of {spare.name}",
        ok=spare.awaits_config is True and not spare.set_name,
        actual=spare.set_name or labels[spare.awaits_config],
        expected="none, and started with --replSet",
        fix="choose a host that is in no replica set" if spare.set_name else START_FIX,
    )


def _check_data(spare: SpareMember) -> Check:
    if spare.empty:
        value = "none"
    elif spare.former:
        value = "this one, its data is used again"
    else:
        value = "unknown" if spare.empty is None else "another, or one that cannot be identified"
    return Check(
        name=f"previous replica set of {spare.name}",
        ok=spare.empty is True or spare.former is True,
        actual=value,
        expected="none or this one",
        fix="otherwise empty its data directory and restart it" if spare.empty is False else UNREAD_FIX,
    )


def _check_databases(spare: SpareMember) -> Check:
    """Warn of databases that the initial sync would delete. They make the plan unsafe, as does an unread list."""
    if spare.databases is None:
        value = f"not checked: {spare.databases_problem or 'its plugin does not list them'}"
        fix = "set `data_path` of its node, and install the rules that `watchkeeper config roles` prints"
    else:
        value = format_sizes(spare.databases) or "none"
        fix = "make a backup if you need them"
    return Check(
        name=f"databases on {spare.name}",
        ok=spare.databases == (),
        actual=value,
        expected=Abridged("none, as the initial sync deletes them"),  # the impact says so
        fix=fix,
        is_warning_only=True,
    )


def _check_short_name(members: list[Member], spare: SpareMember) -> Iterator[Check]:
    """Warn of a short host name where all members have full ones.

    Clients connect to the name in the configuration, and may have another search domain than the members.
    """
    host = split(spare.address)[0]
    domains = {get_dns_domain(split(member.address)[0]) for member in members}
    if domains and all(domains) and not is_ip(host) and not get_dns_domain(host):
        yield Check(
            name=f"host name of {spare.name}",
            ok=False,
            actual=f"{host}, a short name that clients may not resolve",
            expected="a full name, like those of the members",
            fix=f"use an address such as {host}.{min(domains)}",
            is_warning_only=True,
        )


def _check_identity(members: list[Member], spare: SpareMember) -> Check:
    same = [m for m in members if spare.address == m.address or (spare.process_id and spare.process_id == m.process_id)]
    unknown = [m.name for m in members if not m.process_id]
    if same:
        value = f"already member {same[0].name}, at {same[0].address}"
    elif not spare.process_id:
        value = f"unknown, {spare.name} does not report it"
    else:
        value = f"unknown for {join_names(unknown)}" if unknown else "not a member yet"
    return Check(
        name=f"identity of {spare.address}",
        ok=not same and not unknown and bool(spare.process_id),
        actual=value,
        expected="not a member yet, under any hostname",
        fix="choose another host" if same else UNREAD_FIX,
    )


def _check_connections(members: list[Member], spare: SpareMember) -> Check:
    """Check that the host of each member can connect to the spare member.

    A test without a result refuses too, but is not reported as a closed path.
    """
    reached = dict(spare.reached_by)
    problems = dict(spare.connection_test_problems)
    closed = [m.name for m in members if reached.get(m.name) is False]
    unknown = {m.name: classify(problems.get(m.name, UNTESTED_REASON)) for m in members if m.name not in reached}
    failures = [f"{name} cannot connect" for name in closed]
    names_by_problem = group_by_fault((name, reason.problem) for name, reason in unknown.items())
    failures += [f"{join_names(names)} unknown, {problem}" for problem, names in names_by_problem.items()]
    lasting = [reason for reason in unknown.values() if reason.code is not ReasonCode.NO_ANSWER]
    if closed:
        fix = "correct DNS, the firewall or its bindIp"
    elif lasting:
        fix = lasting[0].fix or UNREAD_FIX
    else:
        fix = SILENCE_FIX
    return Check(
        name=f"connections from the members' hosts to {spare.address}",
        ok=bool(members) and not failures,
        actual="; ".join(failures) or f"{join_names(m.name for m in members)} can connect",
        expected="all can connect, tested through their [shell]",
        fix=fix,
        unread_cause=ReasonCode.NO_ANSWER if unknown and not closed and not lasting else None,
    )


def _check_loopback(members: list[Member], spare: SpareMember) -> Check:
    local = [m for m in members if _is_local(m.address)]
    is_local = _is_local(spare.address)
    named = "" if is_local else "".join(f"{m.name} is named {m.address}, " for m in local)
    fix = f"correct `address` of {spare.name} in the cluster file"
    if local and not is_local:
        fix = _suggest_host_names(local)
    return Check(
        name="members with a loopback address",
        ok=len(local) == (len(members) if is_local else 0),
        actual=f"{len(local)} of {len(members)}; {named}{spare.address} is {'one' if is_local else 'not one'}",
        expected="all or none, as MongoDB refuses a mixture",
        fix=fix,
    )


def _suggest_host_names(local: list[Member]) -> str:
    """Return how to rename the members that have loopback addresses.

    A set that was initiated without a host name calls its member `localhost`, which no other host can reach.
    """
    port = split(local[0].address)[1]
    renaming = f'c = rs.conf(); c.members[0].host = "HOST:{port}"; rs.reconfig(c)'
    if len(local) > 1:  # MongoDB accepts the new names only all at once, and that needs force
        hosts = 'c.members.forEach(m => m.host = m.host.replace(/.*:/, "HOST:"))'
        renaming = f"c = rs.conf(); {hosts}; rs.reconfig(c, {{force: true}})"
    names = join_names(member.name for member in local)
    return f"rename {names} in mongosh, with a HOST that is in its bindIp and that other hosts can reach: {renaming}"


def _check_compatibility(primary: Member | None, spare: SpareMember) -> Check:
    required = primary.compatibility if primary else ""
    return Check(
        name=f"feature compatibility version of {spare.name}",
        ok=bool(required and spare.compatibility) and _parse_version(required) <= _parse_version(spare.compatibility),
        actual=spare.compatibility or "unknown",
        expected=f"{required} or later" if required else "unknown for the Primary",
        fix="install the version of the Primary there" if required and spare.compatibility else UNREAD_FIX,
    )


def _check_clock(spare: SpareMember) -> Check:
    skew_s = spare.clock_skew_s
    return Check(
        name=f"clock of {spare.name}, compared with the Primary",
        ok=skew_s is not None and abs(skew_s) <= MAX_CLOCK_SKEW_S,
        actual="unknown" if skew_s is None else f"{abs(skew_s):.1f} s {'ahead' if skew_s > 0 else 'behind'}",
        expected=f"at most {MAX_CLOCK_SKEW_S:g} s",
        fix=UNREAD_FIX if skew_s is None else "synchronise the clocks of both hosts with NTP",
    )


def _check_set_size(members: list[Member], replica_set: ReplicaSet, votes: int) -> Check:
    voters = replica_set.votes + votes
    return Check(
        name="size of the replica set afterwards",
        ok=len(members) < MAX_MEMBERS and voters <= MAX_VOTERS,
        actual=f"{len(members) + 1} members, {voters} with a vote",
        expected=f"at most {MAX_MEMBERS} members, {MAX_VOTERS} with a vote",
        fix="use --votes 0 for more" if len(members) < MAX_MEMBERS else "remove a member first",
    )


def _parse_version(version: str) -> tuple[int, ...]:
    return tuple(number for part in version.split(".") if (number := parse_digits(part)) is not None)


def _is_local(address: str) -> bool:
    host, _ = split(address)
    return host in ("localhost", "::1") or host.startswith("127.")
