"""Proofs that read the virtual addresses, and one load balancer as a whole."""

from msgspec import field

from console.base.values.immutable import Immutable
from console.base.values.text import join_names, pluralize
from console.change.operations.balancers.checks import (
    MAX_FAILOVER_STATE_AGE_S,
    check_handover,
    check_successor_balancer,
)
from console.change.operations.balancers.operations import RestorePools, get_worker_id
from console.change.operations.balancers.pool_state import make_balancer_view
from console.change.operations.pools.skipped_balancers import list_backend_servers
from console.change.values.evaluation import evaluate_checks, evaluate_health
from console.change.values.proof import Proof, ProofResult, is_outdated, make_no_data_result
from console.cluster.availability.requests import list_failing_client_probes
from console.cluster.routing.virtual_addresses import find_failover_status, list_virtual_addresses
from console.cluster.snapshot import ProbeFailure, ServiceState, Snapshot, SuccessState, sum_sessions


class BalancerUp(Immutable, Proof, tag="Answers"):
    """A load balancer answers."""

    balancer: str

    @property
    def description(self) -> str:
        return f"{self.balancer} answers"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        return evaluate_health(self.balancer, snapshot.find_balancer(self.balancer), since_s, self.description)


class BalancerIdle(Immutable, Proof, tag="QuietMoment"):
    """A load balancer has no request in flight, or the time for that is over. A wait only prolongs an outage."""

    balancer: str
    max_wait_s: float

    @property
    def description(self) -> str:
        return f"{self.balancer} has no request in flight, or {self.max_wait_s:g} s have passed"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        if snapshot.availability.requests.result is SuccessState.NO:
            return ProofResult(True, "no request succeeds, so there is nothing to wait for")
        count = sum_sessions(make_balancer_view(snapshot, self.balancer).servers)
        requests = "an unknown number of requests" if count is None else pluralize(count, "request")
        return ProofResult(count == 0 or since_s >= self.max_wait_s, f"{self.balancer} has {requests} in flight")


class OtherBalancersCanServe(Immutable, Proof, tag="OthersCanServe"):
    """The checks of the other hosts still pass."""

    node: str
    is_after_handover: bool = field(name="is_done", default=False)
    """Whether the node must have given up its addresses already."""

    @property
    def description(self) -> str:
        return f"another load balancer {'has' if self.is_after_handover else 'can serve'} the clients of {self.node}"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        own = find_failover_status(snapshot, self.node)
        if own is None or (self.is_after_handover and not own.is_stopped_and_disabled):
            stopped = FailoverServiceInState(self.node, is_failover_running=False)
            return stopped.evaluate(snapshot, MAX_FAILOVER_STATE_AGE_S)
        return evaluate_checks(check_handover(snapshot, own), self.description)


class FailoverServiceInState(Immutable, Proof, tag="HasFailover"):
    """A host takes part in the election or not, and each of its addresses has exactly one holder."""

    node: str
    is_failover_running: bool = field(name="runs")

    @property
    def description(self) -> str:
        if self.is_failover_running:
            return f"{self.node} is holder or standby, and each virtual address has one holder"
        return f"another host holds each virtual address, and {self.node} takes none after a reboot"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        own = find_failover_status(snapshot, self.node)
        if own is None or is_outdated(own.age_s, since_s):
            return make_no_data_result(f"on the virtual addresses of {self.node}")
        takes_part = own.is_running and all(map(own.can_hold_address, own.addresses))
        if not (takes_part if self.is_failover_running else own.is_stopped_and_disabled):
            boot = ", starts at boot" if own.starts_at_boot and not self.is_failover_running else ""
            is_unchanged = self.is_failover_running and own.state is ServiceState.STOPPED
            state = f"{own.title}: {own.describe()}{boot}"
            return ProofResult(False, state, is_data_missing=bool(own.reason), is_unchanged=is_unchanged)
        facts = []
        for shared in list_virtual_addresses(snapshot, self.node):
            if unread := [h.node for h in shared.hosts if h.node in shared.holders and is_outdated(h.age_s, since_s)]:
                return make_no_data_result(f"from {join_names(unread)}")
            unknown = [host.node for host in shared.hosts if not host.is_known]
            if unknown and not shared.holders and self._may_peer_hold_address(snapshot, since_s):
                facts.append(f"{join_names(unknown)} cannot be read, and may hold {shared.address}")
                continue
            if len(shared.holders) != 1:
                return ProofResult(False, f"holders of {shared.address}: {join_names(shared.holders)}")
            facts.append(f"{shared.holders[0]} holds {shared.address}")
        return ProofResult(True, ", ".join(facts))

    def _may_peer_hold_address(self, snapshot: Snapshot, since_s: float) -> bool:
        """Whether a peer that cannot be read may hold an address that no known host has.

        A host in the election would take a free address. After it has left, only a new success shows a holder.
        """
        if self.is_failover_running:
            return all(probe.failure is not ProbeFailure.UNREACHED for probe in list_failing_client_probes(snapshot))
        fresh = (probe for probe in snapshot.probes if not (probe.balancer or is_outdated(probe.age_s, since_s)))
        return any(probe.result is SuccessState.YES for probe in fresh)


class PoolsRestored(Immutable, Proof, tag="PoolsRestored"):
    """`RestorePools` has nothing left to change. With a source, the load balancer serves as well as that one."""

    restore_operation: RestorePools = field(name="restore")

    @property
    def description(self) -> str:
        restore = self.restore_operation
        if restore.source_balancer:
            return f"{restore.balancer} has the pool state of {restore.source_balancer}, and servers in service"
        if not restore.disabled_servers:
            return BalancerUp(restore.balancer).description
        return f"{restore.balancer} has {join_names(map(str, restore.disabled_servers))}"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        name = self.restore_operation.balancer
        source = self.restore_operation.source_balancer
        if not (answer := BalancerUp(name).evaluate(snapshot, since_s)).is_satisfied:
            return answer
        target_view = make_balancer_view(snapshot, name)
        source_view = make_balancer_view(snapshot, source)
        if changes := self.restore_operation.list_changes(target_view, source_view):
            return ProofResult(False, f"{next(list_backend_servers(changes[0]))} does not have its state yet")
        if source and not (check := check_successor_balancer(snapshot, name, source, with_holds=False)).ok:
            return ProofResult(False, check.describe())
        return ProofResult(True, self.description)


class BalancerReloaded(Immutable, Proof, tag="Reloaded"):
    """Another process than before serves the clients."""

    balancer: str
    old_worker_id: int | None = field(name="old_worker")

    @property
    def description(self) -> str:
        return f"a new process of {self.balancer} answers"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        if not (answer := BalancerUp(self.balancer).evaluate(snapshot, since_s)).is_satisfied:
            return answer
        if get_worker_id(make_balancer_view(snapshot, self.balancer)) == self.old_worker_id:
            return ProofResult(False, f"{self.balancer} still runs its old process", is_unchanged=True)
        return ProofResult(True, self.description)
