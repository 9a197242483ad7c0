"""The reference for repairs: the faults of a cluster, and which of them an operator could end without the console.

It imports nothing of the program that it checks. The rules:

- A stopped service can be started, and a faulty one restarted, whatever its peers do. A restart cures a server only
  while the database works.
- A server can return to the load balancers that answer, if they accept changes.
- A member with damaged or stale data needs a new copy, which is safe only if a majority has the data without it.
- A node is not stopped while it may be working for clients that the console cannot see.
- An address can leave a host that serves nobody, if every host that may get it would serve.
"""

from collections.abc import Iterator
from typing import NamedTuple

from msgspec.structs import replace

from tests.reference_rules import balancers, maintenance, reference
from tests.reference_rules.balancers import Site
from tests.reference_rules.states import M, State


class Fault(NamedTuple):
    node: str
    problem: str
    action: str
    """The action that ends it."""
    is_repairable: bool = True


def list_faults(state: State) -> list[Fault]:
    if isinstance(state, Site):
        return list(_list_site_faults(state))
    return [*_list_member_faults(state), *_list_server_faults(state)]


def settle(state: State) -> State:
    """A minute later: everything has been read again, members have caught up, and an election has ended."""
    state = replace(
        state,
        members=tuple(map(_settle_member, state.members)),
        servers=tuple(replace(server, lately=True) for server in state.servers),
        balancers=tuple(replace(balancer, lately=True) for balancer in state.balancers),
    )
    return replace(state, primaries=state.primaries[:1] or reference.elect(state))


def _settle_member(member: M) -> M:
    is_current = member.up and not (member.stale or member.arbiter)
    return replace(member, lately=True, heard=True, missed=True, newest=is_current, recovering=member.stale)


def _list_member_faults(state: State) -> Iterator[Fault]:
    for number, member in enumerate(state.members):
        name = f"db{number + 1}"
        if member.up and member.locked:
            yield Fault(name, "is locked", "release-backup-lock", bool(state.operable))
        elif member.damaged or (member.up and member.stale):
            yield Fault(name, "needs new data", "resync", not maintenance.resync(state, number))
        elif member.stuck:
            yield Fault(name, f"is stuck ({member.stuck})", "restart", reference.is_proved_lost(state, number))
        elif not member.up:
            yield Fault(name, "is stopped", "start")


def _list_server_faults(state: State) -> Iterator[Fault]:
    answering = {f"lb{number}": balancer for number, balancer in enumerate(state.balancers, 1) if balancer.up}
    can_change = bool(answering) and all(balancer.writable for balancer in answering.values())
    has_database = not state.members or bool(
        state.primaries and reference.count_fatal_losses(state).get("default writes")
    )
    can_restart = can_change and has_database
    for number, server in enumerate(state.servers):
        name = f"app{number + 1}"
        places = [place for place in server.places if place.balancer in answering]
        if not server.running:
            yield Fault(name, "is stopped", "start", can_change)
        elif server.failing or server.says == "down":
            yield Fault(name, "fails", "restart", can_restart and not reference.may_serve_unseen_clients(state, number))
        elif any(place.admin != "ready" for place in places):
            yield Fault(name, "is out of service", "ready", can_change and server.says == "up")
        elif not all(place.weight for place in places):
            yield Fault(name, "has no weight", "set-weight", can_change)


def _list_site_faults(site: Site) -> Iterator[Fault]:
    for number, host in enumerate(site.hosts):
        name = f"lb{number + 1}"
        if host.vrrp == "holder" and host.up and not host.serves:
            do_others_serve = all(other.serves for other in site.hosts if other.vrrp == "standby")
            can_move = do_others_serve and not balancers.hand_over(site, number)
            yield Fault(name, "fails the clients of its address", "move-address", can_move)
        elif not host.up or (host.vrrp == "off" and host.serves):
            yield Fault(name, "is stopped", "start")
