"""Describes a load balancer that the console does not manage in the same terms as any other.

1. A cluster file with application servers and no load balancer gets an implicit one, with one backend. Every server
   that is no spare is ready there. A plugin that keeps flags on the servers reports such a backend itself.
2. The load balancer is assumed to check the servers, with the same result as this console.

Example: app2 fails its health check. Its entry is then down, so it no longer counts as serving.
"""

from collections.abc import Sequence

from msgspec.structs import replace

from console.base.values.reason import Reason
from console.cluster.layout import Layout
from console.cluster.snapshot import Admin, AppServer, Backend, Balancer, Health, PoolMember

IMPLICIT_BALANCER_NAME = "external"
IMPLICIT_BACKEND_NAME = "app"
NOT_MANAGED_REASON = Reason("the load balancer is not managed")


def make_assumed_entry(balancer: str, server: str, address: str) -> PoolMember:
    """A ready server, of which the load balancer reports nothing."""
    return PoolMember(
        balancer=balancer,
        backend=IMPLICIT_BACKEND_NAME,
        server=server,
        address=address,
        admin=Admin.READY,
        check=Health.UNKNOWN,
        check_says="assumed to equal the server's own health check",
        is_assumed=True,
        weight=1,
        sessions=None,
        queue=0,
        errors=None,
        requests=None,
        dynamic=False,
    )


def add_implicit_balancer(
    layout: Layout, servers: Sequence[AppServer], balancers: tuple[Balancer, ...]
) -> tuple[Sequence[AppServer], tuple[Balancer, ...]]:
    """Return the servers and the load balancers, with an implicit one if the cluster file has none."""
    used = set() if balancers else {node.name for node in layout.role("app") if not node.spare}
    if not used:
        return servers, balancers
    name = IMPLICIT_BALANCER_NAME
    while name in layout.names:
        name += "-lb"
    balancer = Balancer(
        name=name,
        is_managed=False,
        health=Health.UP,
        backend_names=(IMPLICIT_BACKEND_NAME,),
        pools=(Backend(name=IMPLICIT_BACKEND_NAME, lasts=True, refuses_lines=NOT_MANAGED_REASON),),
        age_s=min((server.age_s for server in servers if server.age_s is not None), default=None),
    )
    pooled = [
        replace(server, entries=(make_assumed_entry(name, server.name, server.address),))
        if server.name in used
        else server
        for server in servers
    ]
    return pooled, (balancer,)


def assume_checks(servers: Sequence[AppServer], balancers: Sequence[Balancer]) -> Sequence[AppServer]:
    """Return the servers, with this console's health check as the result of the unmanaged load balancer's check."""
    if all(balancer.is_managed for balancer in balancers):
        return servers

    def assume(server: AppServer) -> AppServer:
        entries = (replace(e, check=server.health) if e.is_assumed and e.known else e for e in server.entries)
        return replace(server, entries=tuple(entries))

    return [assume(server) for server in servers]
