"""A plan as the model sees it: the site after each operation, and what that takes away."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from console.base.values.immutable import Immutable
from console.cluster.fault_tolerance.impact import Risk
from console.cluster.routing.serving import BackendKey, group_by_backend
from console.cluster.site_model.readings import State
from console.cluster.site_model.servers import ServerGroup
from console.cluster.site_model.site import Site
from console.cluster.snapshot import Health, Member, ReplicaSet, ServiceState, Snapshot

NO_BACKEND: BackendKey = ("", "")


class Change(Immutable, kw_only=True):
    """A planned change, with everything that decides about its grade."""

    before: Snapshot
    moments: Sequence[Snapshot]
    """The predicted snapshot after each operation."""
    tier: str = "app"
    """The tier whose numbers describe it if it takes nothing away."""
    restarted: frozenset[str] = frozenset()
    """The nodes that it stops only to start them again."""
    absence_s: float = 0.0
    """For how long the members that it stops are planned to be down; 0 if that is not known."""
    is_brief: bool = False
    """Whether the change ends with the plan, although the target is not restarted."""
    risks: Sequence[Risk] = ()
    reassurance: str = ""
    """A text about what the change leaves as it is. It replaces the numbers if the change takes nothing away."""


class Duty(NamedTuple):
    """Something that a node may do for clients now. A change that ends one takes something away."""

    tier: str
    node: str
    kind: str
    backend: BackendKey = NO_BACKEND
    weight: int = 0


def list_ended_duties(before: Site, after: Site) -> set[Duty]:
    """Return the duties that nodes have before a change, but not after it; none if it takes nothing away.

    Unknown is not failing, so only a node that is proved lost has no duties.
    """
    ended: set[Duty] = set()
    if changes_members(before, after):
        duties = set(_list_member_duties(before)) - set(_list_member_duties(after))
        ended |= {duty for duty in duties if not before.members[duty.node].is_lost}
    if not before.members:
        stopped = _list_stopped_member_nodes(after.snapshot) - _list_stopped_member_nodes(before.snapshot)
        ended |= {Duty("replica_set", name, "runs") for name in stopped}
    if changes_request_path(before, after):
        duties = set(_list_balancer_duties(before)) - set(_list_balancer_duties(after))
        ended |= {duty for duty in duties if duty.node not in _find_replaceable_balancers(before)}
        ended |= set(_list_ended_server_duties(before, after))
    return ended


def changes_members(before: Site, after: Site) -> bool:
    return before.snapshot.replica_set is not after.snapshot.replica_set


def changes_request_path(before: Site, after: Site) -> bool:
    """Whether the servers or the load balancers differ."""
    earlier = before.snapshot
    later = after.snapshot
    return earlier.app_servers is not later.app_servers or earlier.balancers is not later.balancers


def _list_ended_server_duties(before: Site, after: Site) -> Iterator[Duty]:
    """Yield the duties of application servers that a change ends.

    The routes of a load balancer that the change stops do not count, because its clients get those of its peer.
    """
    if not group_by_backend(before.snapshot):
        yield from (Duty("app", name, "runs") for name in after.stopped_servers - before.stopped_servers)
    later_by_name = {name: later for later in after.server_groups for name in later.names}
    for group in before.server_groups:
        successors = {later.names: later for name in group.names if (later := later_by_name.get(name))}
        if successors.get(group.names) == group:
            continue
        duties = _list_group_duties(group)
        removed = group.names.difference(*successors)
        yield from (duty._replace(node=name) for name in removed for duty in duties)
        for later in successors.values():
            for duty in duties - _list_group_duties(later):
                balancer, _ = duty.backend
                if _is_running(after.snapshot, balancer):
                    yield from (duty._replace(node=name) for name in group.names & later.names)


def _list_group_duties(group: ServerGroup) -> set[Duty]:
    """Return the duties that each server of a group has, without its name. A weight concerns only new clients."""
    if group.reading.state is State.STOPPED:
        return set()
    return {
        Duty("app", "", clients, route.backend, route.weight if clients == "new" else 0)
        for route in group.routes
        for clients in route.answered_clients
    }


def _is_running(snapshot: Snapshot, name: str) -> bool:
    balancer = snapshot.find_balancer(name)
    return balancer is not None and balancer.health is Health.UP


def _list_member_duties(site: Site) -> Iterator[Duty]:
    """Yield the duties of the members. A Primary without a majority is about to step down, so it counts as none."""
    replica_set = site.snapshot.replica_set
    primary = replica_set.primary if replica_set.voters_up >= replica_set.majority else None
    for member in replica_set.members:
        if member.name in site.members and site.members[member.name].state is not State.STOPPED:
            applies_by_kind = {
                "runs": True,
                "answers": member.health is Health.UP,
                "votes": member.voting,
                "can be elected": member.priority > 0,
                "stays Primary": member is primary and not _is_outranked(member, replica_set),
                "is Primary": member is primary,
            }
            yield from (Duty("replica_set", member.name, kind) for kind, applies in applies_by_kind.items() if applies)


def _list_stopped_member_nodes(snapshot: Snapshot) -> set[str]:
    """Return the member nodes whose service is stopped. The cluster file names them even if the set cannot be read."""
    members = (node for node in snapshot.nodes if "member" in node.roles and not node.is_spare)
    return {node.name for node in members if node.service_state is ServiceState.STOPPED}


def _is_outranked(primary: Member, replica_set: ReplicaSet) -> bool:
    """Whether another member has a higher priority than the Primary.

    A member that is down counts too, so that its return is not taken for a new election.
    """
    return any(member.configured and member.priority > primary.priority for member in replica_set.members)


def _list_balancer_duties(site: Site) -> Iterator[Duty]:
    for entrance in (entrance for entrance in site.entrances if entrance.address):
        contenders = {contender.name for contender in entrance.contenders}
        for name in entrance.balancers:
            if site.balancers[name].state is not State.STOPPED:
                yield Duty("balancer", name, "runs")
                if name in contenders:
                    yield Duty("balancer", name, f"can take {entrance.address}")


def _find_replaceable_balancers(site: Site) -> set[str]:
    """Return the load balancers that are proved to serve nobody, provided that a peer can take their place."""
    lost = {name for name, reading in site.balancers.items() if reading.is_lost}
    contenders = {contender.name for entrance in site.entrances for contender in entrance.contenders}
    return lost if contenders - lost else set()
