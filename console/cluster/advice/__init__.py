"""Whether to scale out or up, and by how much, so that the cluster carries its peak with one node lost."""

from collections.abc import Callable, Iterable
from functools import partial

from console.cluster.advice.advice import Advice
from console.cluster.advice.disks import advise_on_disks, list_disk_forecasts
from console.cluster.advice.members import advise_on_lag, advise_on_members
from console.cluster.advice.nodes import advise_on_cache, advise_on_memory, advise_on_vendor_sizing
from console.cluster.advice.servers import advise_on_balancers, advise_on_servers, advise_on_unknown_cpu
from console.cluster.base.duration import format_rounded_duration
from console.cluster.sizing import Sizing
from console.cluster.snapshot import Snapshot
from console.cluster.text import pluralize

__all__ = ["Advice", "advise"]

MIN_OBSERVATION_TIME_S = 300.0
"""A peak seen over less time than this does not prove that a cluster is large enough."""


def advise(snapshot: Snapshot, sizing: Sizing | None = None, users: int | None = None) -> tuple[Advice, ...]:
    """Every recommendation, the most urgent first; the last entry names the peak that they are based on."""
    rules: tuple[Callable[[Snapshot], Iterable[Advice]], ...] = (
        advise_on_members,
        advise_on_disks,
        advise_on_servers,
        advise_on_balancers,
        advise_on_memory,
        advise_on_cache,
        advise_on_lag,
        partial(advise_on_vendor_sizing, sizing=sizing, users=users),
        advise_on_unknown_cpu,
    )
    results = [advice for rule in rules for advice in rule(snapshot)]
    return (*results, *list_disk_forecasts(snapshot), _describe_basis(snapshot, enough=not results))


def _describe_basis(snapshot: Snapshot, *, enough: bool) -> Advice:
    load = snapshot.load
    if load.peak_requests_per_s is None:
        return Advice(snapshot.cluster, "No peak has been seen yet: it is unknown whether this is enough.")
    window = f"watched for {format_rounded_duration(load.window_s)}" + (
        " only" if load.window_s < MIN_OBSERVATION_TIME_S else ""
    )
    count = load.peak_sessions
    sessions = "an unknown number of sessions" if count is None else pluralize(count, "session")
    peak = f"the peak was {load.peak_requests_per_s:.0f} requests/s and {sessions}, {window}"
    if not load.peak_requests_per_s:
        message = "No traffic was seen: it is unknown whether this is enough."
    elif load.window_s < MIN_OBSERVATION_TIME_S:
        message = "Watch for longer, with --for: this is too little data."
    else:
        message = "This is enough for the peak." if enough else "This advice is based on the peak seen so far."
    return Advice(snapshot.cluster, message, reasons=(peak,))
