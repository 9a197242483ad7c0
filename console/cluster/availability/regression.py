"""The one rule for "it got worse": during a run, between the stages of a runbook, and after a change.

It compares what clients get now with what they got before. Service is worse if

1. the answer for requests or writes is worse: some fail instead of none, all instead of some, or they fail instead of
   waiting; or
2. a bad outcome is frequent, its odds have tripled, and chance does not explain that; or
3. a server in service has a new symptom that the totals hide, because its requests are retried.

Example: 3 % of the requests failed before, and 80 % fail now. Both answers are "partly", so rule 1 finds nothing.
The odds have risen from 3:97 to 80:20, so service is worse by rule 2.
"""

from collections.abc import Collection, Iterator
from math import sqrt
from typing import Any, Self

import msgspec

from console.base.values.immutable import Immutable
from console.cluster.availability.comparison import OUTLIER_FACTOR, list_symptoms
from console.cluster.snapshot import Availability, Snapshot, SuccessState, Symptom, Traffic

MIN_STANDARD_ERRORS = 3
"""The standard errors by which two high shares must differ.

A run compares many times, so a smaller difference would appear by chance.
"""
STORED_COUNTS = ("succeeded", "failed", "refused", "delayed", "retried", "unanswered")

_SEVERITY = {SuccessState.YES: 0, SuccessState.NOT_MEASURED: 0, SuccessState.PARTLY: 1, SuccessState.NO: 2}
_SYMPTOM_WORDS = {
    Symptom.RETRIES: "fails requests, which are retried",
    Symptom.REFUSALS: "refuses requests",
    Symptom.WAITING: "keeps requests waiting",
}


class ServiceOutcomes(Immutable, kw_only=True):
    """What clients get at one moment. Runbooks store it in the journal."""

    answers: dict[str, Availability]
    """Whether `requests` and `writes` succeed, by these names."""
    faults: dict[str, str]
    """What is wrong with each faulty server that gets requests, by its name; empty for one that is recovering."""

    @classmethod
    def from_snapshot(cls, snapshot: Snapshot) -> Self:
        faults: dict[str, str] = {}
        for server in snapshot.app_servers:
            for entry in (entry for entry in server.entries if entry.fault and entry.serving):
                faults.setdefault(server.name, "")
                if (traffic := entry.traffic) and traffic.symptom and not traffic.is_recovering:
                    symptom = Symptom.REFUSALS if 2 * traffic.turned_away > traffic.failed else traffic.symptom
                    faults[server.name] = f"{server.name} {_SYMPTOM_WORDS.get(symptom, 'fails requests')}"
        return cls(answers=snapshot.availability.by_name, faults=faults)

    def encode(self) -> dict[str, Any]:
        """Plain values, and only those that a later comparison needs."""
        stored: dict[str, Any] = {"faulty": sorted(self.faults)}
        for name, answer in self.answers.items():
            traffic = msgspec.to_builtins(answer.traffic)
            counts = {key: traffic[key] for key in STORED_COUNTS if traffic[key]}
            stored[name] = {"result": str(answer.result), "waits": answer.is_waiting, **counts}
        return stored

    @classmethod
    def decode(cls, stored: Any) -> Self | None:
        """Return the outcomes that `encode` has stored; None if they are missing or damaged."""
        try:
            answers = {
                name: Availability(
                    result=SuccessState(stored[name]["result"]),
                    is_waiting=bool(stored[name]["waits"]),
                    traffic=msgspec.convert(stored[name], Traffic),
                )
                for name in ("requests", "writes")
            }
            return cls(answers=answers, faults=dict.fromkeys(stored["faulty"], ""))
        except KeyError, TypeError, ValueError, msgspec.ValidationError:
            return None


def list_regressions(before: ServiceOutcomes, now: ServiceOutcomes, ignored: Collection[str] = ()) -> list[str]:
    """What has got worse, as clauses; `ignored` may name `requests` or `writes`."""
    answers = {name: answer for name, answer in now.answers.items() if name not in ignored}
    regressions = [
        _describe_answer(name, answer)
        for name, answer in answers.items()
        if _is_answer_worse(before.answers.get(name, Availability()), answer)
    ]
    if regressions or "requests" not in answers or answers["requests"].is_failing:
        return regressions
    return [fault for name, fault in now.faults.items() if fault and name not in before.faults]


def list_worse_outcomes(before: Traffic, now: Traffic) -> Iterator[Symptom]:
    """The bad outcomes that have become clearly more frequent, the worst first (rule 2).

    It compares odds, because a share of 40 % cannot triple.
    """
    frequent_before = set(list_symptoms(before, Traffic()))
    for symptom in list_symptoms(now, Traffic()):
        old_share = min(1.0, before.count(symptom) / max(1, before.attempts))
        new_share = min(1.0, now.count(symptom) / max(1, now.attempts))
        have_odds_tripled = new_share * (1 - old_share) >= OUTLIER_FACTOR * old_share * (1 - new_share)
        mean_share = (old_share + new_share) / 2
        standard_error = sqrt(mean_share * (1 - mean_share) * (1 / max(1, before.attempts) + 1 / max(1, now.attempts)))
        may_be_chance = symptom in frequent_before and new_share - old_share <= MIN_STANDARD_ERRORS * standard_error
        if have_odds_tripled and not may_be_chance:
            yield symptom


def _is_answer_worse(before: Availability, now: Availability) -> bool:
    if _rank(now) != _rank(before):
        return _rank(now) > _rank(before)
    is_comparable = now.result is SuccessState.PARTLY and before.traffic.attempts > 0
    # Refusals that have failed are errors. The others are usual ones, which come in bursts.
    return is_comparable and bool(set(list_worse_outcomes(before.traffic, now.traffic)) - {Symptom.REFUSALS})


def _rank(answer: Availability) -> tuple[int, bool]:
    """The rank of an answer; higher is worse (rule 1)."""
    return _SEVERITY[answer.result], answer.is_failing and not answer.is_waiting


def _describe_answer(name: str, answer: Availability) -> str:
    subject = f"some {name}" if answer.result is SuccessState.PARTLY else name
    return f"{subject} {'wait' if answer.is_waiting else 'fail'} ({answer.evidence})"
