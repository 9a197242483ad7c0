"""What would keep an application server from following a change of the replica set."""

from collections.abc import Iterable, Iterator

from msgspec.structs import replace

from console.cluster.findings.finding import FindingRank, register_requirement
from console.cluster.replication.database_access import (
    find_missing_option,
    find_only_member,
    find_recent_access,
    group_by_fault,
    list_broken_paths,
    list_servers_with_clients,
    name_servers,
)
from console.cluster.snapshot import Finding, Severity, Snapshot

DOCS_SECTION_TITLE = "Requirements"


@register_requirement(
    "server-cannot-reach-member",
    title="An application server cannot reach a member",
    warning=FindingRank.NOT_FAULT_TOLERANT + 1,
    step="correct DNS, /etc/hosts or the firewall",
)
def detect_broken_paths(snapshot: Snapshot) -> Iterator[Finding]:
    """On an application server, the name of a member does not resolve, or its port does not answer."""
    answers = find_recent_access(snapshot)
    broken_by_server = {each.server: list_broken_paths(each, snapshot.replica_set) for each in answers}
    faults = ((server, " and ".join(broken)) for server, broken in broken_by_server.items())
    template = "{servers} {fault}: requests can wait for such a member, and fail if it is Primary."
    for finding in _report(faults, template):
        yield replace(finding, faults=tuple(broken_by_server[finding.subject]))


@register_requirement(
    "connection-string-one-member",
    title="A connection string names only one member",
    warning=FindingRank.NOT_FAULT_TOLERANT + 2,
    step="add all members and the name of the set to the string",
)
def detect_single_members(snapshot: Snapshot) -> Iterator[Finding]:
    """The application's connection string names only one of several members."""
    members = ((each.server, find_only_member(each, snapshot.replica_set)) for each in find_recent_access(snapshot))
    faults = ((server, member.name) for server, member in members if member)
    yield from _report(faults, "The connection string on {servers} names only {fault}: requests fail without it.")


@register_requirement(
    "connection-string-does-not-wait",
    title="Requests do not wait for a new Primary",
    info=FindingRank.NOT_FAULT_TOLERANT + 3,
    step="add the option to the connection string",
)
def detect_missing_options(snapshot: Snapshot) -> Iterator[Finding]:
    """The application's driver needs an option to wait for a new Primary, and its connection string lacks it."""
    faults = ((each.server, find_missing_option(each, snapshot.replica_set)) for each in find_recent_access(snapshot))
    template = "The connection string on {servers} lacks `{fault}`: requests can fail during an election."
    yield from _report(faults, template, Severity.INFO)


@register_requirement(
    "database-access-not-checked",
    title="A server's access to the database was not checked",
    info=FindingRank.NOTICE,
    step="run `watchkeeper config test` and `config roles`",
)
def detect_unchecked_access(snapshot: Snapshot) -> Iterator[Finding]:
    """The console cannot test whether a server reaches the members, or cannot read its connection string."""
    unread = [each for each in find_recent_access(snapshot) if each.paths_problem or each.strings_problem]
    serving = list_servers_with_clients(snapshot) if unread else set()
    faults = ((each.server, each.paths_problem or each.strings_problem) for each in unread if each.server in serving)
    yield from _report(faults, "The access of {servers} to the database was not checked: {fault}.", Severity.INFO)


def list_access_findings(snapshot: Snapshot, server: str) -> list[Finding]:
    """All findings of this module about one server."""
    if all(access.server != server for access in find_recent_access(snapshot)):
        return []
    detectors = (detect_broken_paths, detect_single_members, detect_missing_options, detect_unchecked_access)
    return [finding for detect in detectors for finding in detect(snapshot) if server in finding.nodes]


def _report(
    faults: Iterable[tuple[str, str | None]], template: str, severity: Severity = Severity.WARNING
) -> Iterator[Finding]:
    """One finding for all servers with the same fault."""
    for fault, servers in group_by_fault(faults).items():
        message = template.format(servers=name_servers(servers), fault=fault)
        yield Finding(code="", severity=severity, subject=servers[0], message=message, nodes=tuple(servers))
