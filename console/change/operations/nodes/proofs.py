"""Proofs that read the service, size and health of a node."""

from console.base.values.bytesize import format_exact_bytes
from console.base.values.immutable import Immutable
from console.base.values.text import join_names
from console.change.operations.members.member_state import HEALTHY_STATES
from console.change.operations.members.stop_checks import check_stop_is_safe_for_data
from console.change.operations.members.sync_wait import evaluate_unplanned_sync
from console.change.values.evaluation import evaluate_checks, evaluate_health
from console.change.values.proof import Proof, ProofResult, is_outdated, make_no_data_result
from console.cluster.fault_tolerance.site_numbers import measure_redundancy
from console.cluster.prediction import simulate_member_down
from console.cluster.replication.arbiters import stops_only_majority_writes
from console.cluster.replication.reachability import is_unreachable_by_all
from console.cluster.replication.successors import MAX_CAUGHT_UP_LAG_S, list_unready_voters
from console.cluster.site_model.failed_nodes import is_member_lost
from console.cluster.snapshot import (
    AppServer,
    Balancer,
    Health,
    Member,
    MemberState,
    ServiceState,
    Size,
    Snapshot,
    SpareMember,
)
from console.cluster.snapshot.node import format_size
from console.cluster.snapshot.questions import StopQuestion
lazy from console.cluster.findings.sync_progress import is_syncing

MAX_NAMED_PROCESSES = 3


class HasServiceState(Immutable, Proof, tag="ServiceIs"):
    """The service manager reports this state; a stopped node also no longer answers."""

    node: str
    state: ServiceState

    @property
    def description(self) -> str:
        return f"the service of {self.node} is {self.state}"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        node = snapshot.find_node(self.node)
        if node is None or is_outdated(node.service_state_age_s, since_s):
            return make_no_data_result(f"on the service of {self.node}")
        message = f"the service of {self.node} is {node.service_state_text}"
        if node.service_state is not ServiceState.STOPPED or self.state is not ServiceState.STOPPED:
            return ProofResult(node.service_state is self.state, message)
        roles = [role for role in _list_roles(snapshot) if role.name == self.node]
        # The service of a node with several roles may run only one of them.
        if not roles or any(role.health is not Health.UP for role in roles):
            return ProofResult(True, message)
        if any(is_outdated(role.age_s, since_s) for role in roles):
            return make_no_data_result(f"from {self.node}")
        facts = snapshot.get_inspection(StopQuestion(self.node)).answer
        if node.roles == ("app",) and facts and facts.process.is_port_elsewhere:
            return ProofResult(True, f"{message}; its health check is answered by another program, which keeps running")
        return ProofResult(False, f"{message}, but {self.node} still answers: check `service` in its [[nodes]] table")


class ProcessesEnded(Immutable, Proof, tag="ProcessesEnded"):
    """The service of a server is stopped, and none of its processes is left. So all are new after its next start."""

    node: str

    @property
    def description(self) -> str:
        return f"the service of {self.node} is stopped, and its processes have ended"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        result = HasServiceState(self.node, ServiceState.STOPPED).evaluate(snapshot, since_s)
        node = snapshot.find_node(self.node)
        parts = node.service_parts if node and not result.is_data_missing else ()
        if part := next((part for part in parts if part.left_process_ids), None):
            pids = join_names(map(str, part.left_process_ids[:MAX_NAMED_PROCESSES]))
            fix = "end them, and set `KillMode=mixed` in the unit"
            return ProofResult(False, f"{part.name} is stopped, but has left processes (PID {pids}): {fix}")
        return result


class NodeHasSize(Immutable, Proof, tag="SizeIs"):
    """The node has the requested size, and a member has the requested cache."""

    node: str
    size: Size

    @property
    def description(self) -> str:
        return f"size read inside {self.node}: {format_size(self.size)}"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        node = snapshot.find_node(self.node)
        if node is None or is_outdated(node.size_reading_age_s, since_s):
            return make_no_data_result(f"on the size of {self.node}")
        if node.size is None:
            reason = node.size_read_error or "no reason given"
            return ProofResult(False, f"the size of {self.node} cannot be read: {reason}")
        for name in Size.__struct_fields__:
            wanted = getattr(self.size, name)
            actual = getattr(node.size, name)
            if wanted is not None and actual != wanted:
                return ProofResult(False, f"{self.node} has {format_size(node.size)}, not yet {format_size(self.size)}")
        member = snapshot.find_member(self.node)
        cache_bytes = member.cache_bytes if member and member.health is Health.UP else None
        if cache_bytes is not None and self.size.cache_bytes not in (None, cache_bytes):
            return ProofResult(False, f"{self.node} reports a cache of {format_exact_bytes(cache_bytes)}")
        subject = f"{node.size_subject} on {self.node}"
        return ProofResult(True, f"{subject} has {format_size(self.size)}" if node.size_subject else self.description)


class ServerHealthy(Immutable, Proof, tag="Healthy"):
    """An application server passes its own health check."""

    server: str

    @property
    def description(self) -> str:
        return f"{self.server} passes its health check"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        servers = (*snapshot.app_servers, *snapshot.spare_servers)
        server = next((s for s in servers if s.name == self.server), None)
        return evaluate_health(self.server, server, since_s, self.description)


class ServerRestarted(Immutable, Proof, tag="Restarted"):
    """All units or containers of a server run, and it passes its health check. `ProcessesEnded` has held before.

    The health check alone could be answered by the web server while the application is down.
    """

    server: str

    @property
    def description(self) -> str:
        return f"{self.server} has new processes, and passes its health check"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        for proof in (HasServiceState(self.server, ServiceState.RUNNING), ServerHealthy(self.server)):
            if not (result := proof.evaluate(snapshot, since_s)).is_satisfied:
                return result
        node = snapshot.find_node(self.server)
        processes = [f"{p.name} has PID {p.process_id}" for p in (node.service_parts if node else ()) if p.process_id]
        return ProofResult(True, "; ".join([self.description, *processes]))


class MemberCaughtUp(Immutable, Proof, tag="Replicates"):
    """A member is SECONDARY or PRIMARY again and has caught up; an arbiter is ARBITER."""

    quotes_findings = True
    member: str

    @property
    def description(self) -> str:
        return f"{self.member} is SECONDARY, at most {MAX_CAUGHT_UP_LAG_S:g} s behind"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        member = snapshot.find_member(self.member)
        if member is None or is_outdated(member.age_s, since_s):
            return make_no_data_result(f"from {self.member}")
        if is_syncing(member):
            return evaluate_unplanned_sync(snapshot, member, since_s)
        working = (MemberState.ARBITER,) if member.arbiter else (MemberState.SECONDARY, MemberState.PRIMARY)
        if member.health is not Health.UP or member.state not in working:
            return ProofResult(False, f"{self.member} is {member.state}: {member.reason or member.health}")
        if member.arbiter:
            return ProofResult(True, f"{self.member} is {member.state}")
        if member.lag_s is None or member.lag_s > MAX_CAUGHT_UP_LAG_S + member.delay_s:
            lag = "unknown" if member.lag_s is None else f"{member.lag_s:.0f} s"
            return ProofResult(False, f"lag of {self.member}: {lag}")
        return ProofResult(True, f"{self.member} is {member.state}, {member.lag_s:.0f} s behind")


class MemberRejoined(Immutable, Proof, tag="Rejoined"):
    """A member takes part in the replica set again, however far behind it is."""

    quotes_findings = True
    member: str

    @property
    def description(self) -> str:
        return f"{self.member} is SECONDARY or PRIMARY"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        member = snapshot.find_member(self.member)
        if member and is_syncing(member) and not is_outdated(member.age_s, since_s):
            return evaluate_unplanned_sync(snapshot, member, since_s)
        health = evaluate_health(self.member, member, since_s, self.description)
        if member is None or not health.is_satisfied:
            return health
        if member.too_stale:
            problem = f"{self.member} is too stale to catch up and needs a full resync"
            return ProofResult(False, problem, is_permanent_failure=True)
        return ProofResult(member.state in HEALTHY_STATES, f"{self.member} is {member.state}")


class MemberCanStop(Immutable, Proof, tag="Spared"):
    """A member is not Primary, and the replica set can do without it."""

    member: str

    @property
    def description(self) -> str:
        return f"{self.member} is not Primary, and the replica set accepts writes without it"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        member = snapshot.find_member(self.member)
        if member is None or (member.votes and not _is_state_known(snapshot, member, since_s)):
            return ProofResult(False, f"no data from {self.member} for {since_s:g} s", is_data_missing=True)
        if is_member_lost(snapshot, member):
            return ProofResult(True, f"{self.member} is already lost")
        if member.writable:
            return ProofResult(False, f"{self.member} is Primary")
        result = evaluate_checks(check_stop_is_safe_for_data(snapshot, self.member), self.description)
        if not result.is_satisfied or not member.votes:
            return result
        if behind := list_unready_voters(snapshot, self.member):
            return ProofResult(False, f"down or behind, but needed without {self.member}: {join_names(behind)}")
        after = measure_redundancy(simulate_member_down(snapshot, self.member))
        if after.votes_up < after.majority:
            votes = f"{after.votes_up}, {after.majority} are needed"
            return ProofResult(False, f"votes left without {self.member}: {votes}")
        if not (after.is_majority_met or stops_only_majority_writes(snapshot.replica_set, after)):
            return ProofResult(False, f"without {self.member}, no Primary could get a majority write acknowledged")
        return ProofResult(True, self.description)


def _list_roles(snapshot: Snapshot) -> tuple[AppServer | Balancer | Member | SpareMember, ...]:
    servers = (*snapshot.app_servers, *snapshot.spare_servers)
    return (*servers, *snapshot.balancers, *snapshot.replica_set.members, *snapshot.spare_members)


def _is_state_known(snapshot: Snapshot, member: Member, since_s: float) -> bool:
    """Whether the member's state was read, or all other members have reported that it does not answer."""
    peers = [snapshot.find_member(name) for name, _ in member.seen_by] if is_unreachable_by_all(member) else [member]
    return all(peer is not None and not is_outdated(peer.age_s, since_s) for peer in peers)
