"""The command `topology`: request paths and failure domains."""

from typing import Any

import click

from console.base.values.text import clean
from console.cli.commands.status import read_snapshot
from console.cli.common.blocking import run_blocking
from console.cli.common.echo import echo, echo_json
from console.cli.common.settings import JSON_OPTION, get_settings, with_common_options
from console.cli.output.tables import format_row
from console.cluster.findings.database_access import list_access_findings
from console.cluster.snapshot import AppServer, Balancer, Health, Snapshot
from console.cluster.verdict.topology import (
    count_destinations,
    describe_member_state_mismatch,
    describe_server_state_mismatch,
    get_sync_source_name,
    list_failure_domains,
    sort_by_domain,
)
from console.presentation.topology import present_failure_domain, present_health_reports


@click.command()
@JSON_OPTION
@with_common_options
def topology(as_json: bool) -> None:
    """Show request paths, conflicting health checks and failure domains.

    For each failure domain it shows what would be lost with it.
    """
    snapshot = run_blocking(read_snapshot(get_settings().read_cluster_file(), with_access=True))
    if as_json:
        echo_json(make_topology_document(snapshot))
    else:
        print_topology(snapshot)


def make_topology_document(snapshot: Snapshot) -> dict[str, Any]:
    """The output of `topology --json`."""
    replica_set = snapshot.replica_set
    return {
        "cluster": snapshot.cluster,
        "at": snapshot.at.isoformat(),
        "balancers": [
            {
                "name": balancer.name,
                "domain": balancer.domain,
                "health": str(balancer.health if balancer.is_managed else Health.UNKNOWN),
                "reason": balancer.reason,
                **_describe_destinations(snapshot, balancer),
            }
            for balancer in sort_by_domain(snapshot.balancers)
        ],
        "app_servers": [
            {
                "name": server.name,
                "domain": server.domain,
                "health": str(server.health),
                "reason": server.reason,
                "balancers": _describe_pools(server),
                "database": server.database_health and str(server.database_health),
                "database_problems": [finding.message for finding in list_access_findings(snapshot, server.name)],
                "differs": describe_server_state_mismatch(snapshot, server) or "",
            }
            for server in sort_by_domain(snapshot.app_servers)
        ],
        "members": [
            {
                "name": member.name,
                "domain": member.domain,
                "state": str(member.state),
                "health": str(member.health),
                "reason": member.reason,
                "votes": member.votes,
                "sync_source": get_sync_source_name(snapshot, member) or None,
                "takes_writes": replica_set.primary is member,
                "differs": describe_member_state_mismatch(snapshot, member) or "",
            }
            for member in sort_by_domain(replica_set.members)
        ],
        "domains": [
            {
                "name": domain.name or None,
                "balancers": domain.balancers,
                "app_servers": domain.app_servers,
                "members": domain.members,
                "service_goes_on": domain.service_survives,
                "writes_go_on": domain.writes_survive,
                "says": domain.summary,
            }
            for domain in list_failure_domains(snapshot)
        ],
    }


def _describe_destinations(snapshot: Snapshot, balancer: Balancer) -> dict[str, int]:
    destinations = count_destinations(snapshot, balancer)
    return {"sends_to": destinations.serving, "of": destinations.total}


def _describe_pools(server: AppServer) -> dict[str, str]:
    """Return the administrative state and the result of the health check, by load balancer and backend."""
    return {
        f"{pool.balancer}/{pool.backend}": f"{pool.admin}/{pool.check if pool.known else 'unknown'}"
        for pool in server.entries
    }


def print_topology(snapshot: Snapshot) -> None:
    """Print one line for each node and each failure domain."""
    echo(f"{clean(snapshot.cluster)}: clients -> balancers -> application servers -> replica set")
    tiers = (
        sort_by_domain(snapshot.balancers),
        sort_by_domain(snapshot.app_servers),
        sort_by_domain(snapshot.replica_set.members),
    )
    reports = [present_health_reports(snapshot, part) for tier in tiers for part in tier]
    for title, rows in (*reports, *map(present_failure_domain, list_failure_domains(snapshot))):
        echo(clean(f"{title}: {'; '.join(map(format_row, rows))}", limit=4000))
