"""The reference for load balancers with one virtual address, from RFC 5798 and HAProxy's management guide.

- A host that stops VRRP gives the address up, whether or not another one takes it. A host in FAULT takes none.
- A host with a higher priority takes the address from a running one only if it preempts.
- A new HAProxy process has every server in its configured state, and serves whoever reaches it.
"""

from collections.abc import Iterator
from itertools import product
from typing import Literal

from msgspec import Struct

from tests.reference_rules.reference import YES
from tests.reference_rules.states import B, Place, S, State


class Host(Struct, frozen=True, kw_only=True, repr_omit_defaults=True):
    """The host of one load balancer; the first has the highest priority."""

    vrrp: Literal["holder", "standby", "fault", "off", "unknown"]
    up: bool = True
    closed: bool = False
    """It has the second server in maintenance."""
    valid: bool = True
    """Its configuration can be loaded."""
    banned: bool = False
    """The servers refuse its connections."""
    expired: bool = False
    """Clients would reject its certificate."""
    process: int = 1

    @property
    def serves(self) -> bool:
        return self.up and not (self.banned or self.expired)


class Site(State, frozen=True, kw_only=True):
    hosts: tuple[Host, ...] = ()
    preempts: bool = True


def list_sites(count: int) -> Iterator[Site]:
    """Every site with this number of hosts in which the election has ended."""
    variants = ({}, {"closed": True}, {"up": False}, {"valid": False})
    kinds = [Host(vrrp=vrrp, **more) for vrrp in ("holder", "standby", "fault", "off", "unknown") for more in variants]
    kinds += [Host(vrrp="holder", banned=True), Host(vrrp="standby", banned=True), Host(vrrp="standby", expired=True)]
    for hosts, preempts in product(product(kinds, repeat=count), (True, False)):
        able = [host.vrrp for host in hosts if host.vrrp in ("holder", "standby")]
        if not able or "holder" in (able[:1] if preempts else able):
            yield Site(hosts=hosts, preempts=preempts)


def to_pools(site: Site) -> State:
    def list_places(closes: bool) -> Iterator[Place]:
        for number, host in enumerate(site.hosts, 1):
            admin = "maint" if closes and host.closed else "ready"
            yield Place(balancer=f"lb{number}", backend="app", admin=admin, check="down" if host.banned else "up")

    servers = tuple(S(places=tuple(list_places(closes))) for closes in (False, True))
    return State(servers=servers, balancers=tuple(B(up=host.up) for host in site.hosts))


def list_holders(site: Site) -> list[Host]:
    return [host for host in site.hosts if host.vrrp == "holder"]


def hand_over(site: Site, target: int) -> str:
    own, holders = site.hosts[target], list_holders(site)
    if own.vrrp == "unknown" or len(holders) != 1:
        return "there is no single known holder"
    if own.vrrp == "holder":
        holders = [host for host in site.hosts if host.vrrp in ("standby", "unknown")]
    if not holders or not all(host.up and host.vrrp != "unknown" for host in holders):
        return "the address may end on no host, or on one that does not serve"
    if not own.banned and any(host.banned for host in holders):
        return "the address may end on a host that reaches no server"
    if own.up and any(host.expired for host in holders):
        return "clients would reject the next holder"
    return "a server in maintenance gets clients" if any(own.closed and not host.closed for host in holders) else YES


def move_address(site: Site, target: int) -> str:
    return hand_over(site, target) if site.hosts[target].vrrp in ("holder", "unknown") else YES


def restart(site: Site, target: int) -> str:
    return hand_over(site, target) if site.hosts[target].up else "it is already stopped"


def stop(site: Site, target: int) -> str:
    own = site.hosts[target]
    return YES if not own.up and own.vrrp in ("off", "unknown") else hand_over(site, target)


def start(site: Site, target: int) -> str:
    own = site.hosts[target]
    return "nothing is known to be stopped" if own.up and own.vrrp == "unknown" else YES


def reload(site: Site, target: int) -> str:
    return YES if site.hosts[target].up and site.hosts[target].valid else "it is stopped, or its file has an error"
