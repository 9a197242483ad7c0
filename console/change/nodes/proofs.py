"""Proofs that read the service, size and health of a node."""

from console.change.members.absence import check_data
from console.change.model.plan import refusals
from console.change.model.proof import Proof, ProofResult
from console.cluster.analysis.absence import lost, wanting
from console.cluster.analysis.candidates import LAG_LIMIT_S
from console.cluster.analysis.whatif import standing, without_member
from console.cluster.base.bytesize import exactly
from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Health, Member, MemberState, ServiceState, Size, Snapshot
from console.cluster.text import join_names


class ServiceIs(Immutable, Proof, tag="ServiceIs"):
    """The service manager reports this state."""

    node: str
    state: ServiceState

    @property
    def says(self) -> str:
        return f"the service of {self.node} is {self.state}"

    def look(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        node = snapshot.node(self.node)
        if node is None or node.service_age_s is None or node.service_age_s > since_s:
            return ProofResult(False, f"no new data on the service of {self.node} yet", blind=True)
        return ProofResult(node.service is self.state, f"the service of {self.node} is {node.service_says}")


class SizeIs(Immutable, Proof, tag="SizeIs"):
    """The node has the requested size, and a member has the requested cache."""

    node: str
    size: Size

    @property
    def says(self) -> str:
        return f"size read inside {self.node}: {size_words(self.size)}"

    def look(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        node = snapshot.node(self.node)
        if node is None or node.size_age_s is None or node.size_age_s > since_s:
            return ProofResult(False, f"no new data on the size of {self.node} yet", blind=True)
        if node.size is None:
            return ProofResult(
                False, f"the size of {self.node} cannot be read: {node.size_reason or 'no reason given'}"
            )
        for name in Size.__struct_fields__:
            wanted, found = getattr(self.size, name), getattr(node.size, name)
            if wanted is not None and found != wanted:
                return ProofResult(False, f"{self.node} has {size_words(node.size)}, not yet {size_words(self.size)}")
        member = snapshot.member(self.node)
        cache_bytes = member.cache_bytes if member and member.health is Health.UP else None
        if cache_bytes is not None and self.size.cache_bytes not in (None, cache_bytes):
            return ProofResult(False, f"{self.node} reports a cache of {exactly(cache_bytes)}")
        return ProofResult(True, self.says)


class Healthy(Immutable, Proof, tag="Healthy"):
    """An application server passes its own health check."""

    server: str

    @property
    def says(self) -> str:
        return f"{self.server} passes its health check"

    def look(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        servers = (*snapshot.app_servers, *snapshot.spare_servers)
        server = next((s for s in servers if s.name == self.server), None)
        if server is None or server.age_s is None or server.age_s > since_s:
            return ProofResult(False, f"no new data from {self.server} yet", blind=True)
        if server.health is not Health.UP:
            return ProofResult(False, f"{self.server} is {server.health}: {server.reason or 'no reason given'}")
        return ProofResult(True, self.says)


class Replicates(Immutable, Proof, tag="Replicates"):
    """A member is SECONDARY or PRIMARY again and has caught up; an arbiter is ARBITER."""

    member: str

    @property
    def says(self) -> str:
        return f"{self.member} is SECONDARY, at most {LAG_LIMIT_S:g} s behind"

    def look(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        member = snapshot.member(self.member)
        if member is None or member.age_s is None or member.age_s > since_s:
            return ProofResult(False, f"no new data from {self.member} yet", blind=True)
        working = (MemberState.ARBITER,) if member.arbiter else (MemberState.SECONDARY, MemberState.PRIMARY)
        if member.health is not Health.UP or member.state not in working:
            return ProofResult(False, f"{self.member} is {member.state}: {member.reason or member.health}")
        if member.arbiter:
            return ProofResult(True, f"{self.member} is {member.state}")
        if member.lag_s is None or member.lag_s > LAG_LIMIT_S + member.delay_s:
            lag = "unknown" if member.lag_s is None else f"{member.lag_s:.0f} s"
            return ProofResult(False, f"lag of {self.member}: {lag}")
        return ProofResult(True, f"{self.member} is {member.state}, {member.lag_s:.0f} s behind")


class Rejoined(Immutable, Proof, tag="Rejoined"):
    """A member takes part in the replica set again, however far behind it is."""

    member: str

    @property
    def says(self) -> str:
        return f"{self.member} is SECONDARY or PRIMARY"

    def look(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        member = snapshot.member(self.member)
        if member is None or member.age_s is None or member.age_s > since_s:
            return ProofResult(False, f"no new data from {self.member} yet", blind=True)
        if member.health is not Health.UP:
            return ProofResult(False, f"{self.member} is {member.health}: {member.reason or 'no reason given'}")
        if member.too_stale:
            says = f"{self.member} is too stale to catch up and needs a full resync"
            return ProofResult(False, says, final=True)
        working = (MemberState.SECONDARY, MemberState.PRIMARY, MemberState.ARBITER)
        return ProofResult(member.state in working, f"{self.member} is {member.state}")


class Answers(Immutable, Proof, tag="Answers"):
    """A load balancer answers."""

    balancer: str

    @property
    def says(self) -> str:
        return f"{self.balancer} answers"

    def look(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        balancer = snapshot.balancer(self.balancer)
        if balancer is None or balancer.age_s is None or balancer.age_s > since_s:
            return ProofResult(False, f"no new data from {self.balancer} yet", blind=True)
        if balancer.health is not Health.UP:
            return ProofResult(False, f"{self.balancer} is {balancer.health}: {balancer.reason or 'no reason given'}")
        return ProofResult(True, self.says)


class Spared(Immutable, Proof, tag="Spared"):
    """A member is not Primary, and the replica set can do without it."""

    member: str

    @property
    def says(self) -> str:
        return f"{self.member} is not Primary, and the replica set accepts writes without it"

    def look(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        member = snapshot.member(self.member)
        if member is None or (member.votes and not _known(snapshot, member, since_s)):
            return ProofResult(False, f"no data from {self.member} for {since_s:g} s", blind=True)
        if member.writable:
            return ProofResult(False, f"{self.member} is Primary")
        if failed := [check for check in check_data(snapshot, self.member) if not check.warns]:
            return ProofResult(False, refusals(failed))
        if not member.votes:
            return ProofResult(True, self.says)
        if behind := wanting(snapshot, self.member):
            return ProofResult(False, f"down or behind, but needed without {self.member}: {join_names(behind)}")
        left = standing(without_member(snapshot, self.member))
        if left.votes_up < left.majority:
            return ProofResult(False, f"votes left without {self.member}: {left.votes_up}, {left.majority} are needed")
        if not left.majority_met:
            return ProofResult(False, f"without {self.member}, no Primary could get a majority write acknowledged")
        return ProofResult(True, self.says)


def _known(snapshot: Snapshot, member: Member, since_s: float) -> bool:
    """Its state was read, or all other members have reported that it does not answer."""
    peers = [snapshot.member(name) for name, _ in member.seen_by] if lost(member) else [member]
    return all(one is not None and one.age_s is not None and one.age_s <= since_s for one in peers)


def size_words(size: Size, memory_suffix: str = " of memory") -> str:
    """`2 cpus, 4 GiB of memory`; empty if no value is set."""
    parts = (
        None if size.cpus is None else f"{size.cpus:g} cpu{'s' * (size.cpus != 1)}",
        None if size.memory_bytes is None else exactly(size.memory_bytes) + memory_suffix,
        None if size.cache_bytes is None else f"{exactly(size.cache_bytes)} of cache",
        None if size.workers is None else f"{size.workers} worker{'s' * (size.workers != 1)}",
    )
    return ", ".join(part for part in parts if part)
