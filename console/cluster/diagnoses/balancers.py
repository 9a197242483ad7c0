"""Findings on load balancers."""

from collections.abc import Iterator

from console.cluster.base.freshness import awaited, reason_of
from console.cluster.diagnoses.finding import Rank, critical, diagnosis, info, warning
from console.cluster.diagnoses.steps import (
    start_subject,
)
from console.cluster.service.requests import loses_clients
from console.cluster.snapshot import Finding, Health, Snapshot

SECTION = "Load balancers"


@diagnosis(
    "balancer-down",
    critical=Rank.OUTAGE + 40,
    warning=Rank.REDUNDANCY + 90,
    step="start the load balancer on {subject}",
    preferred_steps=(start_subject,),
    advice="start it",
)
def balancer_down(snapshot: Snapshot) -> Iterator[Finding]:
    """It is down; critical if no other load balancer answers, or if an address of the clients fails."""
    alone = not any(balancer.health is Health.UP for balancer in snapshot.balancers)
    for balancer in snapshot.balancers:
        if balancer.health is Health.DOWN:
            says = f"{balancer.name} is down: {reason_of(balancer)}."
            yield (critical if alone or loses_clients(balancer.name, snapshot) else warning)(balancer.name, says)


@diagnosis(
    "balancer-unknown",
    critical=Rank.OUTAGE + 41,
    warning=Rank.REDUNDANCY + 100,
    step="test the connection to {subject}",
    preferred_steps=(start_subject,),
    advice="`watchkeeper config test`",
    from_silence=True,
)
def balancer_unknown(snapshot: Snapshot) -> Iterator[Finding]:
    """It does not answer this console; it may still serve clients. Critical if no other one answers."""
    alone = not any(balancer.health is Health.UP or awaited(balancer) for balancer in snapshot.balancers)
    for balancer in snapshot.balancers:
        if balancer.health is Health.UNKNOWN and not awaited(balancer):
            says = f"The state of {balancer.name} is unknown: {reason_of(balancer)}."
            yield (critical if alone else warning)(balancer.name, says)


@diagnosis(
    "balancer-reloaded",
    info=Rank.NOTICE + 30,
    step="check that drained servers are still drained",
    advice="check drained servers",
)
def balancer_reloaded(snapshot: Snapshot) -> Iterator[Finding]:
    """It was reloaded or restarted since the console was opened."""
    for balancer in snapshot.balancers:
        if balancer.reloads:
            times = "once" if balancer.reloads == 1 else f"{balancer.reloads} times"
            says = (
                f"{balancer.name} was reloaded or restarted {times} since this console started: "
                "states that were set at run time before that are lost."
            )
            yield info(balancer.name, says)


@diagnosis(
    "balancer-read-only",
    info=Rank.NOTICE + 90,
    step="allow changes on the socket of {subject}",
    advice="[installation](installation.md#haproxy-socket)",
)
def balancer_read_only(snapshot: Snapshot) -> Iterator[Finding]:
    """It can be read but not changed."""
    for balancer in snapshot.balancers:
        if balancer.writable is False:
            because = f": {balancer.writable_reason}" if balancer.writable_reason else ""
            says = f"{balancer.name} is read-only for this console{because}."
            yield info(balancer.name, says)
