"""Chooses the evidence of the hosts that an incident keeps."""

from collections.abc import Hashable
from datetime import datetime
from typing import NamedTuple

from msgspec.structs import replace

from console.cluster.incidents.incident import Incident
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.evidence import Evidence

MAX_CANDIDATES = 20


class _Candidate(NamedTuple):
    evidence: Evidence
    """The newest evidence that begins with this quote or fact."""
    shown_s: float


class EvidenceKeeper:
    """Keeps the quote and the fact that came first for the longest time of one incident.

    The first reading may come before the errors, and the last one after the repair.
    """

    def __init__(self, incident: Incident) -> None:
        self._by_quote: dict[Hashable, _Candidate] = {}
        self._by_fact: dict[Hashable, _Candidate] = {}
        self._updated_at: datetime | None = None
        if incident.host_evidence:
            self._add(incident.host_evidence, incident.duration_s)

    def update(self, incident: Incident, snapshot: Snapshot) -> Evidence | None:
        """Note the present evidence on its cause, and return the best so far."""
        on_cause = (finding for finding in snapshot.findings if finding.subject in incident.cause.subjects)
        ranked = sorted(on_cause, key=lambda finding: finding.code != incident.cause.code)
        if current := next(filter(None, map(snapshot.find_evidence, ranked)), None):
            is_over = all(problem.ended_at for problem in incident.problems)
            elapsed_s = abs(snapshot.at - (self._updated_at or snapshot.at)).total_seconds()
            self._add(current, 0.0 if is_over else elapsed_s)
        self._updated_at = snapshot.at
        if not self._by_quote:
            return None
        quoted = max(self._by_quote.values(), key=lambda candidate: _rate_quote(candidate, incident))
        measured = max(self._by_fact.values(), key=lambda candidate: _rate_fact(candidate, incident))
        return replace(quoted.evidence, facts=measured.evidence.facts)

    def _add(self, evidence: Evidence, shown_s: float) -> None:
        for candidates, pieces in ((self._by_quote, evidence.quotes), (self._by_fact, evidence.facts)):
            key = evidence.finding[1], (_remove_digits(pieces[0].text), pieces[0].nodes) if pieces else None
            earlier = candidates.pop(key, None)
            if len(candidates) >= MAX_CANDIDATES:
                briefest, _ = min(candidates.items(), key=lambda item: item[1].shown_s)
                del candidates[briefest]
            candidates[key] = _Candidate(evidence, shown_s + (earlier.shown_s if earlier else 0.0))


def has_same_statements(first: Evidence | None, second: Evidence | None) -> bool:
    """Whether they differ at most in numbers, which change with each read and are not worth a write to the disk."""
    return _collect_statements(first) == _collect_statements(second)


def _rate_quote(candidate: _Candidate, incident: Incident) -> tuple[float, ...]:
    """Return how good the quotes of a candidate are; higher is better.

    The cause can become more precise; evidence on the present one counts more than that on a former one.
    """
    quotes = candidate.evidence.quotes
    is_certain = any(not quote.is_doubtful for quote in quotes)
    return is_certain, candidate.evidence.finding[1] in incident.cause.subjects, bool(quotes), candidate.shown_s


def _rate_fact(candidate: _Candidate, incident: Incident) -> tuple[float, ...]:
    return bool(candidate.evidence.facts), candidate.evidence.finding[1] in incident.cause.subjects, candidate.shown_s


def _collect_statements(evidence: Evidence | None) -> set[object]:
    if evidence is None:
        return set()
    return {
        (evidence.finding, bool(evidence.read_log_count)),
        *((quote.source, _remove_digits(quote.text), quote.nodes, quote.is_doubtful) for quote in evidence.quotes),
        *((fact.source, _remove_digits(fact.text), fact.nodes) for fact in (*evidence.facts, *evidence.changes)),
        *((unread.source, unread.nodes) for unread in evidence.unread),
    }


def _remove_digits(text: str) -> str:
    return "".join(character for character in text if not character.isdigit())
