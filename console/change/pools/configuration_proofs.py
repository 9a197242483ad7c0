"""Proofs that read the configuration of the load balancers."""

from console.change.model.proof import Proof, ProofResult
from console.change.pools.operations import BackendServer
from console.change.pools.proofs import unseen, where
from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Snapshot


class LinesRead(Immutable, Proof, tag="LinesRead"):
    """The configuration of every load balancer has this line for the server; None: no line."""

    lines: tuple[tuple[BackendServer, str | None], ...]

    @property
    def says(self) -> str:
        clauses = []
        for has in (True, False):
            if places := [place for place, line in self.lines if (line is not None) is has]:
                line = "the new line" if has else "no line"
                clauses.append(f"the configuration of {where(places)} has {line} for {places[0].server}")
        return ", ".join(clauses)

    def look(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        for place, wanted in self.lines:
            found, why = _read(snapshot, place, since_s)
            if why:
                return ProofResult(False, why, blind=True)
            if found != wanted:
                return ProofResult(False, f"{place}: found {found or 'no line'}, expected {wanted or 'no line'}")
        return ProofResult(True, self.says)


class LinesUndone(Immutable, Proof, tag="LinesUndone"):
    """No configuration has the line that the change wrote; changes by others are kept."""

    lines: tuple[tuple[BackendServer, str | None], ...]
    """The lines that the change wrote."""

    @property
    def says(self) -> str:
        places = [place for place, _ in self.lines]
        return f"the configuration of {where(places)} has the previous line for {places[0].server}"

    def look(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        for place, unwanted in self.lines:
            found, why = _read(snapshot, place, since_s)
            if why:
                return ProofResult(False, why, blind=True)
            if found == unwanted:
                return ProofResult(False, f"{place}: still {found or 'no line'}")
        return ProofResult(True, self.says)


def _read(snapshot: Snapshot, place: BackendServer, since_s: float) -> tuple[str | None, str]:
    """The current line of a server, or the reason why it is unknown."""
    if why := unseen(snapshot, place, since_s):
        return None, why
    backend = snapshot.backend(place.balancer, place.backend)
    if backend is None or backend.refuses_lines:
        why = backend.refuses_lines if backend else "no such backend"
        return None, f"cannot read the configuration of {place}: {why}"
    written = backend.line_written(place.server)
    return (written.line if written else None), ""
