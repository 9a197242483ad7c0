"""Proofs that read the virtual addresses, and one load balancer as a whole."""

from console.change.balancers.checks import MAX_FAILOVER_AGE_S, check_handover, check_successor
from console.change.balancers.operations import RestorePools, identify_worker
from console.change.balancers.pool_state import list_changes, make_view
from console.change.model.plan import describe_refusals
from console.change.model.proof import Proof, ProofResult, is_outdated, report_no_data
from console.change.pools.down_balancers import list_backend_servers
from console.cluster.analysis.virtual_addresses import find_failover, list_virtual_addresses
from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Health, Snapshot, sum_sessions
from console.cluster.text import join_names, pluralize


class BalancerUp(Immutable, Proof, tag="Answers"):
    """A load balancer answers."""

    balancer: str

    @property
    def description(self) -> str:
        return f"{self.balancer} answers"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        balancer = snapshot.balancer(self.balancer)
        if balancer is None or is_outdated(balancer.age_s, since_s):
            return report_no_data(f"from {self.balancer}")
        if balancer.health is not Health.UP:
            return ProofResult(False, f"{self.balancer} is {balancer.health}: {balancer.reason or 'no reason given'}")
        return ProofResult(True, self.description)


class QuietMoment(Immutable, Proof, tag="QuietMoment"):
    """A load balancer has no request in flight, or the time for that is over."""

    balancer: str
    max_wait_s: float

    @property
    def description(self) -> str:
        return f"{self.balancer} has no request in flight, or {self.max_wait_s:g} s have passed"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        count = sum_sessions(make_view(snapshot, self.balancer).servers)
        requests = "an unknown number of requests" if count is None else pluralize(count, "request")
        return ProofResult(not count or since_s >= self.max_wait_s, f"{self.balancer} has {requests} in flight")


class OthersCanServe(Immutable, Proof, tag="OthersCanServe"):
    """The checks of the other hosts still pass."""

    node: str
    is_done: bool = False
    """It must have given up its addresses already."""

    @property
    def description(self) -> str:
        return f"another load balancer {'has' if self.is_done else 'can serve'} the clients of {self.node}"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        own = find_failover(snapshot, self.node)
        if own is None or (self.is_done and not own.is_withdrawn):
            return HasFailover(self.node, runs=False).evaluate(snapshot, MAX_FAILOVER_AGE_S)
        failed = [check for check in check_handover(snapshot, own) if not check.ok and not check.only_warns]
        return ProofResult(not failed, describe_refusals(failed) or self.description)


class HasFailover(Immutable, Proof, tag="HasFailover"):
    """A host takes part in the election or not, and each of its addresses has exactly one holder."""

    node: str
    runs: bool

    @property
    def description(self) -> str:
        if self.runs:
            return f"{self.node} is holder or standby, and each virtual address has one holder"
        return f"another host holds each virtual address, and {self.node} takes none after a reboot"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        own = find_failover(snapshot, self.node)
        if own is None or is_outdated(own.age_s, since_s):
            return report_no_data(f"on the virtual addresses of {self.node}")
        if not (own.is_running and all(map(own.can_hold, own.addresses)) if self.runs else own.is_withdrawn):
            boot = ", starts at boot" if own.starts_at_boot and not self.runs else ""
            return ProofResult(False, f"{own.title}: {own.describe()}{boot}", no_data=bool(own.reason))
        facts = []
        for shared in list_virtual_addresses(snapshot, self.node):
            if unread := [h.node for h in shared.hosts if h.node in shared.holders and is_outdated(h.age_s, since_s)]:
                return report_no_data(f"from {join_names(unread)}")
            if len(shared.holders) != 1:
                return ProofResult(False, f"holders of {shared.address}: {join_names(shared.holders)}")
            facts.append(f"{shared.holders[0]} holds {shared.address}")
        return ProofResult(True, ", ".join(facts))


class PoolsRestored(Immutable, Proof, tag="PoolsRestored"):
    """The operation has nothing left to change; with a source, the load balancer serves as well as that one."""

    restore: RestorePools

    @property
    def description(self) -> str:
        if self.restore.source:
            return f"{self.restore.balancer} has the pool state of {self.restore.source}, and servers in service"
        return f"{self.restore.balancer} has {join_names(map(str, self.restore.closed))}"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        name, source = self.restore.balancer, self.restore.source
        if not (answer := BalancerUp(name).evaluate(snapshot, since_s)).holds:
            return answer
        if changes := list_changes(make_view(snapshot, name), make_view(snapshot, source), self.restore.closed):
            return ProofResult(False, f"{next(list_backend_servers(changes[0]))} does not have its state yet")
        if source and not (check := check_successor(snapshot, name, source, with_holds=False)).ok:
            return ProofResult(False, check.describe())
        return ProofResult(True, self.description)


class Reloaded(Immutable, Proof, tag="Reloaded"):
    """Another process than before serves the clients."""

    balancer: str
    old_worker: int | None

    @property
    def description(self) -> str:
        return f"a new process of {self.balancer} answers"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        if not (answer := BalancerUp(self.balancer).evaluate(snapshot, since_s)).holds:
            return answer
        if identify_worker(make_view(snapshot, self.balancer)) == self.old_worker:
            return ProofResult(False, f"{self.balancer} still runs its old process", unchanged=True)
        return ProofResult(True, self.description)
