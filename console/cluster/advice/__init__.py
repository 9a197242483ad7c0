"""Whether to scale out or up, and by how much, so that the cluster carries its peak with one node lost."""

from collections.abc import Callable, Iterable
from functools import partial

from console.cluster.advice.advice import Advice
from console.cluster.advice.members import lag, more_members
from console.cluster.advice.nodes import cache, memory, vendor
from console.cluster.advice.servers import more_balancers, more_servers, unknown_cpu_use
from console.cluster.base.duration import span
from console.cluster.sizing import Sizing
from console.cluster.snapshot import Snapshot
from console.cluster.text import count

__all__ = ["Advice", "advise"]

ENOUGH_S = 300.0
"""A peak seen over less time than this does not prove that a cluster is large enough."""


def advise(snapshot: Snapshot, sizing: Sizing | None = None, users: int | None = None) -> tuple[Advice, ...]:
    """Every recommendation, the most urgent first; the last entry names the peak that they are based on."""
    rules: tuple[Callable[[Snapshot], Iterable[Advice]], ...] = (
        more_members,
        more_servers,
        more_balancers,
        memory,
        cache,
        lag,
        partial(vendor, sizing=sizing, users=users),
        unknown_cpu_use,
    )
    found = [advice for rule in rules for advice in rule(snapshot)]
    return (*found, _basis(snapshot, enough=not found))


def _basis(snapshot: Snapshot, *, enough: bool) -> Advice:
    load = snapshot.load
    if load.peak_requests_s is None:
        return Advice(subject=snapshot.cluster, says="No peak has been seen yet: it is unknown whether this is enough.")
    over = f"watched for {span(load.over_s)}" + (" only" if load.over_s < ENOUGH_S else "")
    sessions = "an unknown number of sessions" if load.peak_sessions is None else count(load.peak_sessions, "session")
    peak = f"the peak was {load.peak_requests_s:.0f} requests/s and {sessions}, {over}"
    if not load.peak_requests_s:
        says = "No traffic was seen: it is unknown whether this is enough."
    elif load.over_s < ENOUGH_S:
        says = "Watch for longer, with --for: this is too little data."
    else:
        says = "This is enough for the peak." if enough else "This advice is based on the peak seen so far."
    return Advice(subject=snapshot.cluster, says=says, because=(peak,))
