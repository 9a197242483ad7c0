"""The requirements of a fault-tolerant deployment; each one that is not met is a finding."""

from collections.abc import Iterable, Iterator

from console.cluster.diagnoses.finding import NextStep, Rank, Scope, diagnosis, in_order, info, run_diagnoses, warning
from console.cluster.diagnoses.pools import places
from console.cluster.diagnoses.steps import (
    add_spare_member,
    add_spare_server,
)
from console.cluster.snapshot import Finding, Health, Member, Snapshot
from console.cluster.text import are, count, form, join_names

SECTION = "Requirements"
APP_SERVERS = 2
BALANCERS = 2
MEMBERS = 3


def check(snapshot: Snapshot) -> tuple[Finding, ...]:
    """Every requirement that the deployment does not meet, or that cannot be verified."""
    return in_order(run_diagnoses(Scope.REQUIREMENT, snapshot))


@diagnosis(
    "requires-app-servers",
    warning=Rank.DEPLOYMENT + 30,
    step="add an application server",
    preferred_steps=(add_spare_server,),
    scope=Scope.REQUIREMENT,
)
def app_servers(snapshot: Snapshot) -> Iterator[Finding]:
    """At least two application servers are behind a load balancer."""
    there = sum(bool(server.pools) for server in snapshot.app_servers)
    if there < APP_SERVERS:
        servers = count(there, "application server")
        says = f"{servers} behind a load balancer: {APP_SERVERS} are needed to tolerate the loss of one."
        yield warning(snapshot.cluster, says)


@diagnosis("requires-balancers", warning=Rank.DEPLOYMENT + 40, step="add a load balancer", scope=Scope.REQUIREMENT)
def balancers(snapshot: Snapshot) -> Iterator[Finding]:
    """At least two load balancers; one alone is a single point of failure."""
    there = len(snapshot.balancers)
    if there < BALANCERS:
        says = f"{count(there, 'load balancer')}: {BALANCERS} are needed to tolerate the loss of one."
        yield warning(snapshot.cluster, says)


@diagnosis(
    "requires-members",
    warning=Rank.DEPLOYMENT + 20,
    step="add a member",
    preferred_steps=(add_spare_member,),
    scope=Scope.REQUIREMENT,
)
def members(snapshot: Snapshot) -> Iterator[Finding]:
    """At least three voting members hold the data."""
    there = sum(member.data_bearing for member in _voting(snapshot))
    if there < MEMBERS and snapshot.replica_set.known:
        says = f"{count(there, 'voting member')} with data: {MEMBERS} are needed to tolerate the loss of one."
        yield warning(snapshot.replica_set.title, says)


@diagnosis(
    "requires-odd-votes",
    warning=Rank.DEPLOYMENT + 70,
    step="add a member, or remove one",
    scope=Scope.REQUIREMENT,
)
def odd_votes(snapshot: Snapshot) -> Iterator[Finding]:
    """The number of votes is odd, so that no split leaves two equal halves."""
    votes = snapshot.replica_set.votes
    if votes and votes % 2 == 0:
        says = f"There are {votes} votes, an even number: if the set splits into halves, neither has a majority."
        yield warning(snapshot.replica_set.title, says)


@diagnosis(
    "requires-no-arbiter",
    warning=Rank.DEPLOYMENT + 10,
    step="replace {subject} with a full member",
    scope=Scope.REQUIREMENT,
)
def no_arbiter(snapshot: Snapshot) -> Iterator[Finding]:
    """No arbiter takes the place of a member that holds the data."""
    for member in snapshot.replica_set.members:
        if member.arbiter:
            says = f"{member.name} is an arbiter: it votes but holds no data. Replace it with a data-bearing member."
            yield warning(member.name, says)


@diagnosis(
    "requires-domains",
    warning=Rank.DEPLOYMENT + 100,
    step="add `domain` to the nodes in the cluster file",
    scope=Scope.REQUIREMENT,
)
def domains_declared(snapshot: Snapshot) -> Iterator[Finding]:
    """Every node has a failure domain in the cluster file."""
    nameless = [node.name for node in snapshot.nodes if not node.domain]
    if nameless:
        tables = form(len(nameless), "its [[nodes]] table", "their [[nodes]] tables")
        says = f"No failure domain is set for {join_names(nameless)}. Add `domain` to {tables}."
        yield warning(snapshot.cluster, says)


@diagnosis(
    "requires-separate-domains",
    warning=Rank.DEPLOYMENT + 60,
    step="move nodes to other failure domains",
    scope=Scope.REQUIREMENT,
)
def separate_domains(snapshot: Snapshot) -> Iterator[Finding]:
    """Members do not share a failure domain, and application servers do not all share one."""
    for domain, names in _by_domain(_voting(snapshot)).items():
        if len(names) > 1:
            says = f"{join_names(names)} are all in {domain}: they may fail together."
            yield warning(snapshot.replica_set.title, says)
    declared = {server.domain for server in snapshot.app_servers if server.domain}
    if len(declared) == 1 and len(snapshot.app_servers) > 1:
        says = f"All application servers are in {join_names(declared)}: they may fail together."
        yield warning(snapshot.cluster, says)


@diagnosis(
    "requires-domain-loss",
    warning=Rank.DEPLOYMENT + 50,
    step="move a member out of {subject}",
    scope=Scope.REQUIREMENT,
)
def domain_loss(snapshot: Snapshot) -> Iterator[Finding]:
    """A majority of the votes is left after the loss of any one failure domain."""
    replica_set = snapshot.replica_set
    for domain, names in _by_domain(_voting(snapshot)).items():
        left = replica_set.votes - len(names)
        if left < replica_set.majority:
            says = (
                f"If {domain} fails ({join_names(names)}), {left} of {replica_set.votes} votes "
                f"{form(left, 'is', 'are')} left and {are(replica_set.majority)} needed: writes would stop."
            )
            yield warning(domain, says)


@diagnosis(
    "requires-health-check",
    warning=Rank.DEPLOYMENT + 80,
    step="add a health check for {subject} to the load balancer",
    scope=Scope.REQUIREMENT,
)
def health_checks(snapshot: Snapshot) -> Iterator[Finding]:
    """A health check on each load balancer for each server."""
    for server in snapshot.app_servers:
        unchecked = [pool for pool in server.pools if not pool.checked]
        if unchecked:
            says = f"{server.name} has no health check in {places(unchecked)}."
            yield warning(server.name, says)


@diagnosis(
    "requires-check-of-body",
    warning=Rank.DEPLOYMENT + 90,
    info=Rank.NOTICE + 110,
    step="let the health check of {subject} test the body",
    scope=Scope.REQUIREMENT,
)
def check_of_body(snapshot: Snapshot) -> Iterator[Finding]:
    """A health check that tests the body: the status may be 200 even if the database does not answer.

    Info: it is unknown whether it does.
    """
    for server in snapshot.app_servers:
        status_only = [pool for pool in server.pools if pool.checked and pool.check_reads_body is False]
        unseen = [pool for pool in server.pools if pool.checked and pool.check_reads_body is None]
        if status_only:
            says = (
                f"The health check of {server.name} in {places(status_only)} tests only the status code, "
                "which may be 200 even if the database does not answer."
            )
            yield warning(server.name, says)
        if unseen:
            says = f"It is unknown whether the health check of {server.name} in {places(unseen)} tests the body."
            yield info(server.name, says)


def _add_shell(_: Finding, snapshot: Snapshot) -> NextStep | None:
    configured = any(node.shell for node in snapshot.nodes)
    return None if configured else NextStep(says="add a [shell] table to the cluster file")


@diagnosis(
    "requires-monitoring",
    info=Rank.NOTICE + 120,
    step="test the SSH connections",
    preferred_steps=(_add_shell,),
    scope=Scope.REQUIREMENT,
)
def monitoring(snapshot: Snapshot) -> Iterator[Finding]:
    """This console can read every host."""
    unseen = [node.name for node in snapshot.nodes if node.health is not Health.UP]
    if unseen:
        says = f"This console cannot read the {form(len(unseen), 'host', 'hosts')} of {join_names(unseen)}."
        yield info(snapshot.cluster, says)


def _voting(snapshot: Snapshot) -> list[Member]:
    return [member for member in snapshot.replica_set.members if member.voting]


def _by_domain(things: Iterable[Member]) -> dict[str, list[str]]:
    names: dict[str, list[str]] = {}
    for thing in things:
        if thing.domain:
            names.setdefault(thing.domain, []).append(thing.name)
    return names
