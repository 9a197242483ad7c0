"""The configuration lines of a server that is added, and the notes for the operator."""

from console.change.pools.operations import BackendServer, Entry
from console.cluster.snapshot import Snapshot, WrittenLine
from console.cluster.text import listed


def line_of(
    snapshot: Snapshot, entries: tuple[Entry, ...], written: WrittenLine | None, place: BackendServer
) -> str | None:
    """The existing configuration line, or a new one in the format of the load balancer; None if unknown."""
    if written:
        return written.line
    joining = snapshot.backend(place.balancer, place.backend)
    [entry] = [entry for entry in entries if entry.place == place]
    return joining.line_of(place.server, entry.address, entry.weight) if joining else None


def joining_notes(snapshot: Snapshot, entries: tuple[Entry, ...], *, persists: bool) -> tuple[str, ...]:
    """Notes of the load balancers, and the lines that must be added so that the server survives a reload."""
    said: dict[str, list[str]] = {}
    lines: dict[tuple[str, str], list[str]] = {}
    for entry in entries:
        place = entry.place
        joining = snapshot.backend(place.balancer, place.backend)
        if joining is None:
            continue
        for note in joining.notes:
            said.setdefault(note, []).append(f"{place.backend} on {place.balancer}")
        if joining.refuses_drain:
            note = f"{joining.refuses_drain}; the server is not tested without traffic first."
            said.setdefault(note, []).append(f"{place.backend} on {place.balancer}")
        if place.server not in joining.missing and not joining.lasts and not persists:
            line = joining.line_of(place.server, entry.address, entry.weight)
            lines.setdefault((place.backend, line), []).append(place.balancer)
    notes = [f"{listed(where)}: {note}" for note, where in said.items()]
    notes += [
        f"A reload of {listed(where)} removes the server, unless you add this line to backend {backend}: {line}"
        for (backend, line), where in lines.items()
    ]
    return tuple(notes)
