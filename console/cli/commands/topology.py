"""The command `topology`: request paths and failure domains."""

from typing import Any

import click

from console.cli.commands.status import look, waited
from console.cli.common.echo import echo, echo_json
from console.cli.common.settings import JSON_DOCUMENT, settings, shared
from console.cluster.assessment.topology import (
    domains,
    in_domains,
    member_contradiction,
    sends_to,
    server_contradiction,
    sync_source,
)
from console.cluster.snapshot import AppServer, Snapshot
from console.cluster.text import clean, count


@click.command()
@JSON_DOCUMENT
@shared
def topology(as_json: bool) -> None:
    """Show request paths, conflicting health checks and failure domains.

    For each failure domain it shows what would be lost with it.
    """
    document = topology_document(waited(look(settings().file())))
    if as_json:
        echo_json(document)
        return
    for line in topology_lines(document):
        echo(clean(line, limit=1000))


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


def topology_lines(document: dict[str, Any]) -> list[str]:
    """`topology` as lines of text."""
    lines = [f"{document['cluster']}: clients -> balancers -> application servers -> replica set"]
    for one in document["balancers"]:
        sends = f"sends to {one['sends_to']} of {one['of']} servers"
        lines.append(f"balancer {one['name']}{_in(one)}: {_with(one['health'], one)}, {sends}")
    for one in document["app_servers"]:
        pools = [f"{place} {says}" for place, says in one["balancers"].items()] or ["in no pool"]
        database = f"database connection {one['database'] or 'not reported'}"
        says = f"{_with(one['health'], one)}; {', '.join(pools)}; {database}"
        lines.append(f"application server {one['name']}{_in(one)}: {says}{_differs(one)}")
    for one in document["members"]:
        way = "accepts writes" if one["takes_writes"] else f"sync source: {one['sync_source'] or 'none'}"
        votes = count(one["votes"], "vote")
        lines.append(f"member {one['name']}{_in(one)}: {_with(one['state'], one)}, {votes}, {way}{_differs(one)}")
    for one in document["domains"]:
        there = ", ".join((*one["balancers"], *one["app_servers"], *one["members"]))
        what = f"if {one['name']} is lost ({there})" if one["name"] else there
        lines.append(f"{what}: {one['says']}")
    return lines


def _in(one: dict[str, Any]) -> str:
    return f" in {one['domain']}" if one["domain"] else ""


def _with(word: str, one: dict[str, Any]) -> str:
    return f"{word} ({one['reason']})" if one["reason"] else word


def _differs(one: dict[str, Any]) -> str:
    return f"; CONFLICT: {one['differs']}" if one["differs"] else ""
