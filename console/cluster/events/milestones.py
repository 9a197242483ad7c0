"""The main events of an incident, and how long writes were stopped."""

from collections.abc import Iterator, Sequence

from console.cluster.events.kinds import LOSS_STATES_BY_KIND
from console.cluster.events.timeline_entry import TimelineEntry

RECOVERY_TEXTS = {
    "app": "application servers and pools recovered",
    "balancer": "load balancers recovered",
    "replica_set": "replica set recovered",
    "node": "hosts recovered",
}


def find_milestones(entries: Sequence[TimelineEntry]) -> Iterator[tuple[TimelineEntry, str]]:
    """The main events, each in a few words."""
    lost: dict[str, set[str]] = {}
    reported: set[str] = set()
    for entry in entries:
        if entry.kind in LOSS_STATES_BY_KIND:
            name, losses = entry.node_name, lost.setdefault(entry.tier, set())
            if entry.is_loss and name not in reported:
                reported.add(name)
                state = "stopped" if entry.stopped_by else "unknown" if entry.after == "unknown" else "lost"
                yield entry, f"{name} {state}"
            if entry.is_loss:
                losses.add(f"{entry.kind} {entry.subject}")
            elif f"{entry.kind} {entry.subject}" in losses:
                losses.remove(f"{entry.kind} {entry.subject}")
                if not losses and entry.tier in RECOVERY_TEXTS:
                    yield entry, RECOVERY_TEXTS[entry.tier]
        elif entry.kind == "primary":
            yield entry, f"{entry.after} is Primary" if entry.after else "no Primary"
        elif entry.kind == "action":
            yield entry, f"{entry.title} {entry.after}"


def describe_write_outages(entries: Sequence[TimelineEntry]) -> str:
    """How long writes were stopped, and how that was measured; empty when they were not."""
    outages: list[str] = []
    since: TimelineEntry | None = None
    for entry in entries:
        if entry.kind != "primary":
            continue
        if entry.after is None:
            since = entry
        elif entry.primary_gap_s is not None:
            if entry.primary_gap_s > 0:
                method = "from the last report of the old Primary to the first of the new one"
                outages.append(f"for {entry.primary_gap_s:.1f} s ({method})")
            since = None
        elif since is not None:
            duration_s = (entry.at - since.at).total_seconds()
            outages.append(f"for about {duration_s:.1f} s (between two snapshots of this console)")
            since = None
    if since is not None:
        outages.append(f"from t+{(since.at - entries[0].at).total_seconds():.1f} s on, no end seen")
    return f"writes stopped {', then '.join(outages)}" if outages else ""
