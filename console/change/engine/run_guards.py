"""Holds everything that watches one run: its steps, its rollback and its ending all use the same guards."""

from console.change.engine.address_guard import AddressGuard
from console.change.engine.client_proof import ClientProof, ClientResult
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.precondition import StepGate
from console.change.engine.run import Run
from console.change.engine.service_guard import ServiceGuard, is_outage_confirmed
from console.change.engine.start_watch import StartWatch
from console.change.engine.state_keeper import StateKeeper


class RunGuards:
    """The guards of one run."""

    def __init__(self, run: Run, cluster: LiveCluster, sender: StateKeeper) -> None:
        self.addresses = AddressGuard(cluster.poller, sender)
        self.service = ServiceGuard(run, cluster.poller, self.addresses)
        self.gate = StepGate(run, cluster, self.service)
        self.clients = ClientProof(cluster.poller, self.service)
        self.starts = StartWatch(run, cluster)
        self._run = run

    def record_baseline(self) -> None:
        """Make what clients get now the measure for the rest of the run."""
        self.service.record_baseline()
        self.clients.record_baseline()

    async def measure_clients(self, *, has_failed_before: bool = False) -> ClientResult:
        """What clients get now. A lasting outage that the operator has confirmed is reported, but is no failure.

        Nor is the fault that a runbook repairs with this run.
        """
        plan = self._run.plan
        is_lasting_outage = is_outage_confirmed(plan) and not plan.is_impact_temporary
        if is_lasting_outage or self._run.confirmation.is_repair:
            result = await self.clients.report_only()
        else:
            result = await self.clients.measure(plan, has_failed_before=has_failed_before)
        self._run.client_proof_note = result.note
        return result
