"""The command `topology`: request paths and failure domains."""

from typing import Any

import click

from console.cli.commands.status import look, waited
from console.cli.common.echo import echo, echo_json
from console.cli.common.settings import JSON_DOCUMENT, settings, shared
from console.cli.output.tables import format_row
from console.cluster.assessment.topology import (
    domains,
    in_domains,
    member_contradiction,
    sends_to,
    server_contradiction,
    sync_source,
)
from console.cluster.snapshot import AppServer, Snapshot
from console.cluster.text import clean
from console.presentation.topology import present_domain, present_reports


@click.command()
@JSON_DOCUMENT
@shared
def topology(as_json: bool) -> None:
    """Show request paths, conflicting health checks and failure domains.

    For each failure domain it shows what would be lost with it.
    """
    snapshot = waited(look(settings().file()))
    if as_json:
        echo_json(topology_document(snapshot))
    else:
        print_topology(snapshot)


def topology_document(snapshot: Snapshot) -> dict[str, Any]:
    """`topology --json`."""
    replica_set = snapshot.replica_set
    return {
        "cluster": snapshot.cluster,
        "at": snapshot.at.isoformat(),
        "balancers": [
            {
                "name": one.name,
                "domain": one.domain,
                "health": str(one.health),
                "reason": one.reason,
                **dict(zip(("sends_to", "of"), sends_to(snapshot, one), strict=True)),
            }
            for one in in_domains(snapshot.balancers)
        ],
        "app_servers": [
            {
                "name": one.name,
                "domain": one.domain,
                "health": str(one.health),
                "reason": one.reason,
                "balancers": _opinions(one),
                "database": one.database and str(one.database),
                "differs": server_contradiction(snapshot, one),
            }
            for one in in_domains(snapshot.app_servers)
        ],
        "members": [
            {
                "name": one.name,
                "domain": one.domain,
                "state": str(one.state),
                "health": str(one.health),
                "reason": one.reason,
                "votes": one.votes,
                "sync_source": sync_source(snapshot, one) or None,
                "takes_writes": replica_set.primary is one,
                "differs": member_contradiction(snapshot, one),
            }
            for one in in_domains(replica_set.members)
        ],
        "domains": [
            {
                "name": one.name or None,
                "balancers": one.balancers,
                "app_servers": one.app_servers,
                "members": one.members,
                "service_goes_on": one.service,
                "writes_go_on": one.writes,
                "says": one.says,
            }
            for one in domains(snapshot)
        ],
    }


def _opinions(server: AppServer) -> dict[str, str]:
    """By load balancer and backend: administrative state and result of the health check."""
    return {
        f"{pool.balancer}/{pool.backend}": f"{pool.admin}/{pool.check if pool.known else 'unknown'}"
        for pool in server.pools
    }


def print_topology(snapshot: Snapshot) -> None:
    """Print one line for each node and each failure domain."""
    echo(f"{clean(snapshot.cluster)}: clients -> balancers -> application servers -> replica set")
    tiers = in_domains(snapshot.balancers), in_domains(snapshot.app_servers), in_domains(snapshot.replica_set.members)
    reports = [present_reports(snapshot, part) for tier in tiers for part in tier]
    for title, rows in (*reports, *map(present_domain, domains(snapshot))):
        echo(clean(f"{title}: {'; '.join(map(format_row, rows))}", limit=4000))
