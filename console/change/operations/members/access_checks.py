"""Refuses a change of the members that would cut an application server off from the database.

Only new harm refuses: a server that has clients, and can use the Primary now, could not after one of the steps. Every
other fault is a warning, so that a path that was already broken never prevents a repair.
"""

from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from console.base.values.abridged import Abridged
from console.base.values.text import pluralize
from console.change.operations.members.operations import Reconfigure
from console.change.values.plan import Check, Step
from console.cluster.prediction import simulate_new_primary
from console.cluster.replication.database_access import (
    describe_broken_path,
    describe_useless_string,
    find_newest_access,
    find_only_member,
    group_by_fault,
    list_broken_paths,
    list_servers_with_clients,
    list_visible_members,
    name_servers,
)
from console.cluster.snapshot import ReplicaSet, Snapshot
from console.cluster.snapshot.database_access import AccessQuery, DatabaseAccess

PATHS_CHECK = Check(
    name="paths to the members",
    ok=False,
    actual="",
    expected="open from every server",
    fix="correct DNS, /etc/hosts or the firewall",
)
STRINGS_CHECK = Check(
    name="connection strings",
    ok=False,
    actual="",
    expected="several members",
    fix="name all members and the replica set there",
)

Faults = Iterable[tuple[str, str | None]]
"""Pairs of a server and the rest of a sentence about it. The text is empty without a fault."""
Risks = Sequence[tuple[DatabaseAccess, ReplicaSet]]
"""Each server that must keep its access, with each state in which it must."""


def make_access_query(steps: Sequence[Step]) -> AccessQuery | None:
    """What to ask the servers before these steps; None if they cannot affect a member."""
    operations = [step.op for step in steps]
    if any(op.moves_primary or op.list_reconfigured_members() for op in operations):
        added: set[str] = set()
        for op in operations:
            if isinstance(op, Reconfigure):
                added |= {config.address for config in op.after} - {config.address for config in op.before}
        return AccessQuery(new_addresses=tuple(sorted(added)))
    return next((AccessQuery(stopped_node=op.stopped_service) for op in operations if op.stopped_service), None)


def check_database_access(snapshot: Snapshot, steps: Sequence[Step]) -> Iterator[Check]:
    """Check the servers' paths to the members and their connection strings; not if no server can be asked."""
    query = make_access_query(steps)
    if query is None or (query.stopped_node and not snapshot.find_member_of_service(query.stopped_node)):
        return
    if answers := find_newest_access(snapshot, query.new_addresses):
        states = list(_predict_states(snapshot, steps))
        risks = [
            (access, state.replica_set) for state in states for access in _list_protected(answers, snapshot, state)
        ]
        yield _check_paths(answers, risks, snapshot, states[-1].replica_set)
        if any(access.strings or access.strings_problem for access in answers):
            yield _check_strings(answers, risks, snapshot)


def _check_paths(answers: Sequence[DatabaseAccess], risks: Risks, snapshot: Snapshot, after: ReplicaSet) -> Check:
    if harm := _describe(_list_needed_paths(risks, snapshot.replica_set)):
        return replace(PATHS_CHECK, actual=harm)
    broken = _describe((access.server, fault) for access in answers for fault in list_broken_paths(access, after))
    if warning := broken or _describe_unread(snapshot, ((each.server, each.paths_problem) for each in answers)):
        return _make_warning(PATHS_CHECK, warning, is_fault=bool(broken))
    count = sum(not access.paths_problem for access in answers)
    return replace(PATHS_CHECK, ok=True, actual=f"tested on {_format_share(count, snapshot)}", fix="")


def _check_strings(answers: Sequence[DatabaseAccess], risks: Risks, snapshot: Snapshot) -> Check:
    if harm := _describe((access.server, describe_useless_string(access, state)) for access, state in risks):
        return replace(STRINGS_CHECK, actual=harm)
    members = ((access.server, find_only_member(access, snapshot.replica_set)) for access in answers)
    single = _describe((server, f"can connect only through {member.name}") for server, member in members if member)
    if warning := single or _describe_unread(snapshot, ((each.server, each.strings_problem) for each in answers)):
        return _make_warning(STRINGS_CHECK, warning, is_fault=bool(single))
    count = sum(bool(access.strings) for access in answers)
    return replace(STRINGS_CHECK, ok=True, actual=f"read on {_format_share(count, snapshot)}", fix="")


def _list_needed_paths(risks: Risks, before: ReplicaSet) -> Faults:
    """Yield the broken paths to the members that a server needs: the Primary, and each new member.

    A driver can block on each member that it knows.
    """
    known = {member.address for member in list_visible_members(before)}
    for access, state in risks:
        if access.is_outside_container:
            continue
        for member in list_visible_members(state):
            fault = describe_broken_path(access, member.address)
            if member.address not in known:
                yield access.server, fault
            elif fault and member is state.primary:
                yield access.server, f"{fault}, which would become Primary"


def _list_protected(answers: Sequence[DatabaseAccess], before: Snapshot, after: Snapshot) -> list[DatabaseAccess]:
    """The servers that must keep their access. None if more have it afterwards: that is a repair."""
    if after.replica_set.primary is None:  # the impact of the plan states that outage
        return []
    connected = [access for access in answers if _has_access(access, before.replica_set)]
    if sum(_has_access(access, after.replica_set) for access in answers) > len(connected):
        return []
    serving = list_servers_with_clients(after)
    return [access for access in connected if access.server in serving]


def _has_access(access: DatabaseAccess, replica_set: ReplicaSet) -> bool:
    primary = replica_set.primary
    if primary is None:
        return False
    return not describe_broken_path(access, primary.address) and not describe_useless_string(access, replica_set)


def _predict_states(snapshot: Snapshot, steps: Sequence[Step]) -> Iterator[Snapshot]:
    """The cluster after each step, and after the election that new priorities cause."""
    first_preferred = _find_preferred_address(snapshot.replica_set)
    for step in steps:
        snapshot = step.op.predict_snapshot(snapshot)
        preferred = _find_preferred_address(snapshot.replica_set)
        if step.op.list_reconfigured_members() and preferred and preferred != first_preferred:
            yield replace(snapshot, replica_set=simulate_new_primary(snapshot.replica_set, preferred))
        else:
            yield snapshot


def _find_preferred_address(replica_set: ReplicaSet) -> str | None:
    electable = [member for member in replica_set.members if member.electable or member.writable]
    return max(electable, key=lambda member: (member.priority, member.writable)).address if electable else None


def _make_warning(check: Check, text: str, *, is_fault: bool) -> Check:
    warning = replace(check, actual=text, is_warning_only=True)
    return warning if is_fault else replace(warning, expected=Abridged(check.expected), fix="")


def _describe(faults: Faults) -> str:
    return "; ".join(f"{name_servers(servers)} {fault}" for fault, servers in group_by_fault(faults).items())


def _describe_unread(snapshot: Snapshot, problems: Faults) -> str | None:
    """Return which servers with clients were not checked, with the first reason only; `check` lists all."""
    serving = list_servers_with_clients(snapshot)
    unread = {server: problem for server, problem in problems if problem and server in serving}
    return f"not checked on {name_servers(list(unread))}: {next(iter(unread.values()))}" if unread else None


def _format_share(count: int, snapshot: Snapshot) -> str:
    return f"{count} of {pluralize(len(snapshot.app_servers), 'server')}"
