"""The requirements of a fault-tolerant deployment; each one that is not met is a finding."""

from collections.abc import Iterator, Sequence

from console.base.values.text import format_count_with_verb, inflect, join_names, pluralize
from console.cluster.findings.accepted_risks import mark_if_accepted
from console.cluster.findings.finding import (
    DiagnosisScope,
    FindingRank,
    NextStep,
    make_info,
    make_warning,
    register_requirement,
    run_diagnoses,
    sort_findings,
)
from console.cluster.findings.pools import join_backend_names
from console.cluster.findings.steps import suggest_adding_member, suggest_adding_server
from console.cluster.snapshot import Finding, Health, ReplicaSet, Snapshot
from console.cluster.snapshot.machines import get_machine_name

DOCS_SECTION_TITLE = "Requirements"
MIN_SERVERS = 2
MIN_BALANCERS = 2
MIN_MEMBERS = 3


def check_requirements(snapshot: Snapshot) -> tuple[Finding, ...]:
    """Every requirement that the deployment does not meet, or that cannot be verified."""
    unmet = run_diagnoses(DiagnosisScope.REQUIREMENT, snapshot)
    return sort_findings(mark_if_accepted(finding, snapshot) for finding in unmet)


@register_requirement(
    "requires-app-servers",
    title="There are too few application servers",
    warning=FindingRank.NOT_FAULT_TOLERANT + 30,
    step=(suggest_adding_server, "add an application server"),
)
def detect_too_few_servers(snapshot: Snapshot) -> Iterator[Finding]:
    """Fewer than two application servers are behind a load balancer."""
    total = sum(bool(server.entries) for server in snapshot.app_servers)
    if total < MIN_SERVERS and all(balancer.health is Health.UP for balancer in snapshot.balancers):
        servers = pluralize(total, "application server")
        text = f"{servers} behind a load balancer: {MIN_SERVERS} are needed to tolerate the loss of one."
        yield make_warning(snapshot.cluster, text)


@register_requirement(
    "requires-balancers",
    title="There are too few load balancers",
    warning=FindingRank.NOT_FAULT_TOLERANT + 30,
    step="add a load balancer",
)
def detect_too_few_balancers(snapshot: Snapshot) -> Iterator[Finding]:
    """There are fewer than two load balancers. One alone is a single point of failure."""
    total = len(snapshot.balancers)
    if total < MIN_BALANCERS and not snapshot.unmanaged_balancer:
        text = f"{pluralize(total, 'load balancer')}: {MIN_BALANCERS} are needed to tolerate the loss of one."
        yield make_warning(snapshot.cluster, text)


@register_requirement(
    "requires-members",
    title="There are too few voting members with data",
    warning=FindingRank.NOT_FAULT_TOLERANT + 20,
    step=(suggest_adding_member, "add a member"),
)
def detect_too_few_members(snapshot: Snapshot) -> Iterator[Finding]:
    """Fewer than three voting members hold the data."""
    total = sum(member.voting and member.data_bearing for member in snapshot.replica_set.members)
    if total < MIN_MEMBERS and snapshot.replica_set.is_known:
        text = f"{pluralize(total, 'voting member')} with data: {MIN_MEMBERS} are needed to tolerate the loss of one."
        yield make_warning(snapshot.replica_set.title, text)


@register_requirement(
    "requires-machines",
    title="The {subject} are on too few machines",
    warning=FindingRank.NOT_FAULT_TOLERANT + 45,
    step="move one of the {subject} to another machine",
)
def detect_too_few_machines(snapshot: Snapshot) -> Iterator[Finding]:
    """Servers or load balancers run on fewer than two machines, or voting members on fewer than three."""
    servers = [server.name for server in snapshot.app_servers if server.entries]
    members = [member.name for member in snapshot.replica_set.members if member.voting and member.data_bearing]
    yield from _check_machine_count(snapshot, "application servers", servers, MIN_SERVERS)
    yield from _check_machine_count(snapshot, "load balancers", [b.name for b in snapshot.balancers], MIN_BALANCERS)
    yield from _check_machine_count(snapshot, "voting members", members, MIN_MEMBERS)


def _check_machine_count(snapshot: Snapshot, tier: str, names: Sequence[str], minimum: int) -> Iterator[Finding]:
    machines = {get_machine_name(snapshot.nodes, name) for name in names}
    if len(machines) < minimum <= len(names):
        where = f"{pluralize(len(machines), 'machine')} ({join_names(machines)})"
        text = f"The {len(names)} {tier} are on {where}: {minimum} machines are needed to tolerate the loss of one."
        yield make_warning(tier, text)


@register_requirement(
    "requires-odd-votes",
    title="The number of votes is even",
    warning=FindingRank.NOT_FAULT_TOLERANT + 70,
    step="add a member, or remove one",
)
def detect_even_voter_count(snapshot: Snapshot) -> Iterator[Finding]:
    """The number of votes is even, so a network split can leave two halves without a majority."""
    votes = snapshot.replica_set.votes
    if votes and votes % 2 == 0:
        text = f"There are {votes} votes, an even number: if the set splits into halves, neither has a majority."
        yield make_warning(snapshot.replica_set.title, text)


@register_requirement(
    "requires-no-arbiter",
    title="{subject} is an arbiter: it votes but holds no data",
    warning=FindingRank.NOT_FAULT_TOLERANT + 10,
    step="replace {subject} with a full member",
)
def detect_arbiter(snapshot: Snapshot) -> Iterator[Finding]:
    """The replica set has an arbiter in place of a member that holds the data."""
    for member in snapshot.replica_set.members:
        if member.arbiter:
            text = f"{member.name} is an arbiter: it votes but holds no data. Replace it with a data-bearing member."
            yield make_warning(member.name, text)


@register_requirement(
    "requires-domains",
    title="Some nodes have no failure domain",
    warning=FindingRank.NOT_FAULT_TOLERANT + 100,
    step="add `domain` to the nodes in the cluster file",
)
def detect_missing_failure_domains(snapshot: Snapshot) -> Iterator[Finding]:
    """A node has no failure domain in the cluster file."""
    missing = {node.machine_name for node in snapshot.nodes if not node.domain}
    if missing:
        tables = inflect(len(missing), "its [[nodes]] table", "their [[nodes]] tables")
        text = f"No failure domain is set for {join_names(missing)}. Add `domain` to {tables}."
        yield make_warning(snapshot.cluster, text)


@register_requirement(
    "requires-separate-domains",
    title="Several nodes are in one failure domain",
    warning=FindingRank.NOT_FAULT_TOLERANT + 60,
    step="move nodes to other failure domains",
)
def detect_shared_failure_domain(snapshot: Snapshot) -> Iterator[Finding]:
    """Several members share a failure domain, or all application servers are in the same one."""
    for domain, names in _group_voters_by_domain(snapshot.replica_set).items():
        if len(names) > 1:
            text = f"{join_names(names)} are all in {domain}: they may fail together."
            yield make_warning(snapshot.replica_set.title, text, faults=[f"{join_names(names)} in {domain}"])
    declared = {server.domain for server in snapshot.app_servers if server.domain}
    if len(declared) == 1 and len(snapshot.app_servers) > 1:
        text = f"All application servers are in {join_names(declared)}: they may fail together."
        yield make_warning(snapshot.cluster, text)


@register_requirement(
    "requires-domain-loss",
    title="Writes would stop if {subject} failed",
    warning=FindingRank.NOT_FAULT_TOLERANT + 50,
    step="move a member out of {subject}",
)
def detect_critical_failure_domain(snapshot: Snapshot) -> Iterator[Finding]:
    """The loss of one failure domain would leave the replica set without a majority of the votes."""
    replica_set = snapshot.replica_set
    for domain, names in find_critical_domains(replica_set).items():
        left = replica_set.votes - len(names)
        text = (
            f"If {domain} fails ({join_names(names)}), {left} of {replica_set.votes} votes "
            f"{inflect(left, 'is', 'are')} left and {format_count_with_verb(replica_set.majority)} needed: "
            "writes would stop."
        )
        yield make_warning(domain, text)


@register_requirement(
    "requires-health-check",
    title="{subject} has no health check",
    warning=FindingRank.NOT_FAULT_TOLERANT + 80,
    step="add a health check for {subject} to the load balancer",
)
def detect_server_without_health_check(snapshot: Snapshot) -> Iterator[Finding]:
    """A load balancer has no health check for one of its servers."""
    for server in snapshot.app_servers:
        if unchecked := [entry for entry in server.entries if entry.lacks_check]:
            yield make_warning(server.name, f"{server.name} has no health check in {join_backend_names(unchecked)}.")


@register_requirement(
    "requires-check-of-body",
    title="Checks of {subject} may test only the status",
    warning=FindingRank.NOT_FAULT_TOLERANT + 90,
    info=FindingRank.NOTICE + 2,
    step="add `http-check expect string TEXT` to the backends of {subject}",
)
def detect_check_ignoring_body(snapshot: Snapshot) -> Iterator[Finding]:
    """A load balancer's health check tests only the status, which may be 200 even if the database does not answer.

    Info if the console cannot tell whether the check also tests the body.
    """
    for server in snapshot.app_servers:
        checked = [entry for entry in server.entries if entry.checked and not entry.is_assumed]
        status_only = [entry for entry in checked if entry.check_reads_body is False]
        unknown = [entry for entry in checked if entry.check_reads_body is None]
        if status_only:
            text = (
                f"The health check of {server.name} in {join_backend_names(status_only)} tests only the status code, "
                "which may be 200 even if the database does not answer."
            )
            yield make_warning(server.name, text)
        if unknown:
            check = f"the health check of {server.name} in {join_backend_names(unknown)}"
            yield make_info(server.name, f"It is unknown whether {check} tests the body.")


def _suggest_adding_shell(_: Finding, snapshot: Snapshot) -> NextStep | None:
    configured = any(node.has_shell for node in snapshot.nodes)
    return None if configured else NextStep(label="add a [shell] table to the cluster file")


@register_requirement(
    "requires-monitoring",
    title="This console cannot read every host",
    info=FindingRank.NOTICE + 2,
    step=(_suggest_adding_shell, "test the SSH connections"),
)
def detect_unmonitored_hosts(snapshot: Snapshot) -> Iterator[Finding]:
    """There is a host that this console cannot read."""
    unknown = {node.machine_name for node in snapshot.nodes if node.health is not Health.UP}
    if unknown:
        text = f"This console cannot read the {inflect(len(unknown), 'host', 'hosts')} of {join_names(unknown)}."
        yield make_info(snapshot.cluster, text)


def find_critical_domains(replica_set: ReplicaSet) -> dict[str, list[str]]:
    """The failure domains whose loss leaves no majority of the votes, each with its voting members."""
    spare_votes = replica_set.votes - replica_set.majority
    return {domain: names for domain, names in _group_voters_by_domain(replica_set).items() if len(names) > spare_votes}


def _group_voters_by_domain(replica_set: ReplicaSet) -> dict[str, list[str]]:
    names: dict[str, list[str]] = {}
    for member in replica_set.members:
        if member.voting and member.domain:
            names.setdefault(member.domain, []).append(member.name)
    return names
