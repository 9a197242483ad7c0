"""The main events of an incident, and how long writes were stopped."""

from collections.abc import Iterator, Sequence

from console.cluster.events.timeline_entry import GONE, Entry

WHOLE = {
    "app": "application servers and pools recovered",
    "balancer": "load balancers recovered",
    "replica_set": "replica set recovered",
    "node": "hosts recovered",
}


def milestones(entries: Sequence[Entry]) -> Iterator[tuple[Entry, str]]:
    """The main events, each in a few words."""
    lost: dict[str, set[str]] = {}
    named: set[str] = set()
    for entry in entries:
        if entry.kind in GONE:
            name, there = entry.about, lost.setdefault(entry.tier, set())
            if entry.gone and name not in named:
                named.add(name)
                yield (
                    entry,
                    f"{name} {'stopped' if entry.by else 'unknown' if entry.after == 'unknown' else 'lost'}",
                )
            if entry.gone:
                there.add(f"{entry.kind} {entry.subject}")
            elif f"{entry.kind} {entry.subject}" in there:
                there.remove(f"{entry.kind} {entry.subject}")
                if not there and entry.tier in WHOLE:
                    yield entry, WHOLE[entry.tier]
        elif entry.kind == "primary":
            yield entry, f"{entry.after} is Primary" if entry.after else "no Primary"
        elif entry.kind == "action":
            yield entry, f"{entry.title} {entry.after}"


def writes(entries: Sequence[Entry]) -> str:
    """How long writes were stopped, and how that was measured; empty when they were not."""
    stood: list[str] = []
    since: Entry | None = None
    for entry in entries:
        if entry.kind != "primary":
            continue
        if entry.after is None:
            since = entry
        elif entry.gap_s is not None:
            if entry.gap_s > 0:
                stood.append(
                    f"for {entry.gap_s:.1f} s (from the last report of the old Primary to the first of the new one)"
                )
            since = None
        elif since is not None:
            lasted_s = (entry.at - since.at).total_seconds()
            stood.append(f"for about {lasted_s:.1f} s (between two snapshots of this console)")
            since = None
    if since is not None:
        stood.append(f"from t+{(since.at - entries[0].at).total_seconds():.1f} s on, no end seen")
    return f"writes stopped {', then '.join(stood)}" if stood else ""
