"""Where each node is: the nodes of each failure domain and shared machine, in the order of a request's path."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from console.base.values.text import join_names, pluralize
from console.cluster.findings.database_access import detect_broken_paths, detect_missing_options, detect_single_members
from console.cluster.snapshot import AppServer, Balancer, Health, Member, Snapshot
from console.cluster.snapshot.machines import find_shared_machine
from console.cluster.verdict.topology import (
    FailureDomain,
    count_destinations,
    describe_member_state_mismatch,
    describe_server_state_mismatch,
    get_sync_source_name,
)
from console.presentation.rows import Status, StatusLevel
from console.presentation.states import STATUS_BY_HEALTH, get_shown_check
from console.presentation.tiers import (
    present_balancer_state,
    present_impairment,
    present_member_state,
    present_server_state,
)

CONFLICT_STATUS = Status("checks differ", StatusLevel.WARNING)
NORMAL_STATUS = Status("", StatusLevel.OK)
ACCESS_DETECTORS = {
    "lacks an option": detect_missing_options,
    "names 1 member": detect_single_members,
    "lacks a path": detect_broken_paths,
}
"""The faults of a server's access to the database, each with its detector; the worst last."""


class PlacedNode(NamedTuple):
    """A node, and the one thing that is most worth knowing about it."""

    name: str
    status: Status
    """What is worth knowing; it has no label if there is nothing to say."""


class Place(NamedTuple):
    """One shared machine, or all other nodes of a failure domain."""

    domain: str
    machine: str
    nodes_by_tier: dict[str, list[PlacedNode]]


def list_places(snapshot: Snapshot) -> list[Place]:
    """Return the places in the order of their names, with the nodes without a failure domain last."""
    places: dict[tuple[str, str], Place] = {}
    for tier, node, status in _list_nodes(snapshot):
        machine = find_shared_machine(snapshot.nodes, node.name)
        key = node.domain, machine.name if machine else ""
        place = places.setdefault(key, Place(*key, {"balancer": [], "app": [], "replica_set": []}))
        place.nodes_by_tier[tier].append(PlacedNode(node.name, status))
    return sorted(places.values(), key=lambda place: (not place.domain, place.domain, not place.machine, place.machine))


def summarize_domains(all_domains: Sequence[FailureDomain]) -> Status:
    """Which failure domains can be lost."""
    domains = [domain for domain in all_domains if domain.name]
    answers = [domain.is_loss_tolerated for domain in domains]
    can_lose = f"can lose {answers.count(True)} of {len(answers)} domains"
    if not domains:
        return Status("the cluster file names no failure domains", StatusLevel.QUIET)
    if needed := [domain.name for domain in domains if domain.is_loss_tolerated is False]:
        return Status(f"cannot lose {join_names(needed, 'or')}", StatusLevel.WARNING)
    if None not in answers:
        return Status(f"{can_lose}, one at a time", StatusLevel.QUIET)
    if True in answers:
        return Status(f"{can_lose}; {answers.count(None)} unknown", StatusLevel.UNKNOWN)
    return Status("unknown which domains can be lost", StatusLevel.UNKNOWN)


def _list_nodes(snapshot: Snapshot) -> Iterator[tuple[str, AppServer | Balancer | Member, Status]]:
    access_faults = {
        node: fault for fault, detect in ACCESS_DETECTORS.items() for found in detect(snapshot) for node in found.nodes
    }
    for balancer in snapshot.balancers:
        yield "balancer", balancer, _present_balancer(snapshot, balancer)
    for server in snapshot.app_servers:
        yield "app", server, _present_server(snapshot, server, access_faults.get(server.name, ""))
    for member in snapshot.replica_set.members:
        yield "replica_set", member, _present_member(snapshot, member)


def _present_balancer(snapshot: Snapshot, balancer: Balancer) -> Status:
    state = present_balancer_state(balancer)
    if state.severity is not StatusLevel.OK:
        return state
    servers = count_destinations(snapshot, balancer)
    if servers.serving + servers.waiting_backups == servers.total and not servers.active_backups:
        return NORMAL_STATUS
    text = f"to {servers.serving} of {servers.total}"
    if servers.serving and servers.serving == len(servers.active_backups):
        text = f"to {pluralize(servers.serving, 'backup')}"
    return Status(text, StatusLevel.WARNING if servers.serving else StatusLevel.FAILED)


def _present_server(snapshot: Snapshot, server: AppServer, access_fault: str) -> Status:
    if server.health is not Health.UP:
        return STATUS_BY_HEALTH[server.health]
    if describe_server_state_mismatch(snapshot, server):
        return CONFLICT_STATUS
    if server.database_health is Health.DOWN:
        return Status("no database", StatusLevel.FAILED)
    if faulty := [entry for entry in server.known_pool_entries if entry.fault]:
        return Status(*present_impairment(faulty))
    if access_fault:
        return Status(access_fault, StatusLevel.WARNING)
    states = (present_server_state(entry.admin, get_shown_check(entry)) for entry in server.known_pool_entries)
    return next((Status(*state) for state in states if state.level is not StatusLevel.QUIET), NORMAL_STATUS)


def _present_member(snapshot: Snapshot, member: Member) -> Status:
    state = present_member_state(member)
    if member.health is Health.UP and describe_member_state_mismatch(snapshot, member):
        return CONFLICT_STATUS
    if state.severity is not StatusLevel.OK or member.writable:
        return state
    source = get_sync_source_name(snapshot, member)
    facts = ("" if member.voting else "no vote", f"copies from {source}" if source else state.label)
    return Status(", ".join(filter(None, facts)), StatusLevel.OK)
