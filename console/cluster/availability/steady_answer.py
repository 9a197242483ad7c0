"""Keeps the answer on requests from alternating between no and partly.

While nearly all requests fail, it is chance whether the last second had a success. So once no has turned into partly,
it returns only after a longer time without any success, or if the states of the nodes rule one out.

Example: all pages fail, but a cached file is served every 4 s. The answer is no until the first of these, and then
stays partly.
"""

from math import inf

from msgspec.structs import replace

from console.cluster.availability.meter import MAX_WINDOW_S
from console.cluster.availability.requests import explain_impossible_service
from console.cluster.snapshot import Availability, Snapshot, SuccessState


class AnswerSteadier:
    """Remembers one console's recent answers on requests, to keep the next one steady."""

    def __init__(self) -> None:
        self._have_all_failed = False
        """Whether all requests have failed at some time of the present fault."""
        self._succeeded_s = -inf
        """When the answer was last "partly" after that."""

    def steady(self, answer: Availability, snapshot: Snapshot, now_s: float) -> Availability:
        if not answer.is_failing:
            self._have_all_failed = False
            self._succeeded_s = -inf
        elif answer.result is SuccessState.NO:
            self._have_all_failed = True
            if now_s - self._succeeded_s < MAX_WINDOW_S and not explain_impossible_service(snapshot):
                return replace(answer, result=SuccessState.PARTLY, evidence=f"at the moment, {answer.evidence}")
        elif self._have_all_failed:
            self._succeeded_s = now_s
        return answer
