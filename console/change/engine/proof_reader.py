"""Evaluates the proof of a running step, with what one snapshot cannot show: old workers, and a service that exits."""

import time

from console.base.secrets import hide_secrets
from console.change.engine.live_cluster import LiveCluster
from console.change.operations.nodes.failed_start import ServiceExitDetector
from console.change.values.proof import Proof, ProofResult
from console.cluster.snapshot import Snapshot
from console.watch.polling.inspector import VERIFICATION_READ_INTERVAL_S

POLL_DELAY_AFTER_REFUSAL_S = 1.0
"""Age that data must exceed after a refused operation: an earlier poll may still show the state before it."""


class ProofEvaluator:
    """The repeated evaluation of one proof, on data read after `began_s` only."""

    snapshot: Snapshot
    """The snapshot of the last evaluation."""

    def __init__(
        self,
        proof: Proof,
        cluster: LiveCluster,
        began_s: float,
        deadline_s: float,
        exits: ServiceExitDetector | None = None,
    ) -> None:
        self.service_exited = False
        """Whether the last evaluation has found that the service has exited."""
        self._proof = proof
        self._cluster = cluster
        self._began_s = began_s
        self._exits = exits
        self._monitor = proof.make_monitor(cluster.plugins, deadline_s)

    async def evaluate(self, *, sessions_ended: bool = False) -> ProofResult:
        """The present result; with `sessions_ended`, the operator has accepted that requests fail."""
        poller = self._cluster.poller
        snapshot = poller.snapshot() if self._proof.quotes_findings else poller.observe()
        since_s = time.monotonic() - self._began_s
        self.snapshot = snapshot
        self.service_exited = False
        if question := self._proof.question:
            poller.inspector.request(question, VERIFICATION_READ_INTERVAL_S)
        if self._monitor:
            result = await self._monitor.evaluate(snapshot, since_s, sessions_ended=sessions_ended)
        else:
            result = self._proof.evaluate(snapshot, since_s)
        if self._exits and (failure := self._exits.describe_exit(snapshot)) and not result.is_satisfied:
            self.service_exited = True
            return ProofResult(False, hide_secrets(failure, self._cluster.secrets), is_permanent_failure=True)
        return result


def is_satisfied(result: ProofResult) -> bool:
    return result.is_satisfied
