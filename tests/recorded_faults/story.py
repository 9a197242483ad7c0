"""A replay as text: what happened to the cluster and its clients, and each change of what the console shows."""

import re
from collections.abc import Iterator, Sequence

from console.cluster.verdict.verdict import assess_cluster
from console.presentation.card import list_causes, present_card
from tests.outages.clients import summarize
from tests.outages.judgement import find_outages
from tests.recorded_faults.player import Frame
from tests.recorded_faults.recording import Recording

CARD_ROWS = ("Obstacle", "Now", "Then")
NUMBER = re.compile(r"\b\d[\d.:]*")

Line = tuple[float, str, str]
"""Time, label and text."""


def write_story(recording: Recording, frames: Sequence[Frame]) -> str:
    """Times are seconds since the fault. Labels in capitals are recorded facts, which no rule can change."""
    lines = sorted((*_list_facts(recording), *_list_changes(frames)), key=lambda line: line[0])
    rows = [f"{at_s - (recording.fault_s or 0.0):6.1f}  {label:9} {text}" for at_s, label, text in lines]
    totals = [f"{kind.upper()}: {summarize(attempts)}" for kind, attempts in recording.attempts.items()]
    history = [f"history: {incident.summary}" for incident in reversed(frames[-1].incidents) if incident.is_failure]
    return "\n".join((*rows, "", *totals, *(history or ["history: no incident"]), ""))


def _list_facts(recording: Recording) -> Iterator[Line]:
    if recording.fault_s is None:
        return
    yield recording.fault_s, "FAULT", "begins"
    for at_s, host in recording.hand_work:
        yield at_s, "OPERATOR", f"works on {host}"
    for kind, attempts in recording.attempts.items():
        for first_s, last_s in find_outages(attempts):
            yield first_s, kind.upper(), "first failure"
            yield last_s, kind.upper(), "last failure"


def _list_changes(frames: Sequence[Frame]) -> Iterator[Line]:
    """A text in which only a number has changed gets no new line."""
    before: dict[str, str] = {}
    for frame in frames:
        texts = _describe(frame)
        for label, text in texts.items():
            if NUMBER.sub("", text) != NUMBER.sub("", before.get(label, "")):
                yield frame.at_s, label, text or "-"
        before = texts


def _describe(frame: Frame) -> dict[str, str]:
    snapshot = frame.snapshot
    answers = (f"{name} {answer.state}" for name, answer in snapshot.availability.by_name.items())
    causes = list_causes(snapshot)
    card = present_card(snapshot)
    quotes = (quote for evidence in snapshot.evidence for quote in evidence.quotes)
    facts = (fact for evidence in snapshot.evidence for fact in evidence.facts)
    return {
        "RUN": f"{frame.activity.action} {frame.activity.target}" if frame.activity else "",
        "verdict": ", ".join((assess_cluster(snapshot).label, *answers)),
        "causes": "; ".join(f"{cause.code} {cause.subject}" for cause in causes),
        "title": card.title.label if card else "",
        "evidence": "; ".join(f"{', '.join(piece.nodes)}: {piece.text}" for piece in (*quotes, *facts)),
        **{row.lower(): card.texts.get(row, "") if card else "" for row in CARD_ROWS},
        "incident": "; ".join(each.title for each in frame.incidents if each.is_failure and each.is_open),
    }
