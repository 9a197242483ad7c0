"""The snapshot of the whole cluster, and its findings."""

from datetime import datetime, timedelta
from typing import Literal

from msgspec import field

from console.base.values.freshness import NOT_READ_YET_REASON
from console.base.values.identity_cache import cache_by_identity
from console.base.values.immutable import Immutable, Uncompared
from console.base.values.reason import NO_REASON, Reason, WithReasons
from console.base.values.text import pluralize
from console.base.values.times import format_time, format_time_of_day
from console.cluster.snapshot.activity import Activity, Effect
from console.cluster.snapshot.evidence import Evidence
from console.cluster.snapshot.installation import Installation
from console.cluster.snapshot.node import Node
from console.cluster.snapshot.pools import AppServer, Backend, Balancer, PoolChanges
from console.cluster.snapshot.questions import Inspection, Question
from console.cluster.snapshot.readiness import AcceptedRisk, RebootReport
from console.cluster.snapshot.repair import Repair
from console.cluster.snapshot.replica_set import Member, ReplicaSet, SpareMember
from console.cluster.snapshot.service import ConsoleState, ServiceAvailability
from console.cluster.snapshot.services import list_service_nodes, list_stopped_providers
from console.cluster.snapshot.states import Admin, ServiceState, Severity
from console.cluster.snapshot.traffic import Load, Probe


class Finding(Immutable, kw_only=True):
    """One named diagnosis: what is wrong, with which node, and what that means."""

    code: str
    severity: Severity
    subject: str
    message: str
    title: str = ""
    """A title with measured values. If it is short enough, it replaces the title that is declared for the code."""
    fix_action: str = field(default="", name="fix")
    """The action that fixes it, e.g. `drain app2`; empty if there is none."""
    cause: tuple[str, str] | None = None
    """The key of the finding of which this one is a consequence; only a cause has a next step."""
    nodes: tuple[str, ...] = ()
    """The nodes on which the fault shows, if the subject does not name them.

    Examples are the holder of an address, or all servers that share the fault.
    """
    return_count: int = 0
    """How often a recurring fault has returned."""
    is_paused: bool = False
    """Whether a recurring fault is between two of its outages."""
    run_effect: Effect = Effect.OTHER
    """What the unfinished run in this finding would do to the subject, if it were resumed."""
    faults: tuple[str, ...] = ()
    """A lasting text for each fault, where the same code and subject can stand for different faults."""

    @property
    def key(self) -> tuple[str, str]:
        """The code and the subject, which together identify the finding."""
        return self.code, self.subject


class FaultTolerance(Immutable, kw_only=True):
    """How many more nodes of each tier can be lost before requests or writes fail."""

    app_servers: int = 0
    members: int = 0
    balancers: int = 0
    machines: int | None = None
    """How many whole machines can be lost, whichever they are; None if each machine has one role."""
    must_clients_switch: bool = False
    """Whether clients must find another load balancer themselves after a loss, because there is no virtual address."""
    are_balancers_known: bool = True
    """Whether the load balancers can be counted.

    False if the load balancer is not managed; `balancers` is then 0, and is not shown.
    """

    @property
    def lowest_count(self) -> int:
        """The lowest of the counts for servers, members and machines.

        Load balancers count only as part of a machine.
        """
        return min(count for count in (self.app_servers, self.members, self.machines) if count is not None)

    @property
    def description(self) -> str:
        counts = {"application server": self.app_servers, "member": self.members, "load balancer": self.balancers}
        if not self.are_balancers_known:
            del counts["load balancer"]
        if self.machines is not None:
            counts["machine"] = self.machines
        return ", ".join(pluralize(count, noun) for noun, count in counts.items())

    @property
    def short_description(self) -> str:
        if self.machines is not None:
            return pluralize(self.machines, "machine")
        balancers = f"{self.balancers} lb, " if self.are_balancers_known else ""
        return f"{balancers}{self.app_servers} app, {self.members} db"


class Lease(Immutable, kw_only=True):
    """The right to change this cluster, stored in the replica set; one run at a time holds it."""

    owner: str
    """The user and the host: `ann@bastion1`."""
    run: str
    says: str
    """The change that is running, and its progress."""
    activity: Activity | None = None
    """The action, target and effect of the running change; None if they were not stored."""
    reason: str
    fence: int
    """A number that rises each time the lease is granted."""
    ours: bool = False
    left_s: Uncompared[float]
    """Seconds until it expires."""


class SetChange(Immutable, kw_only=True):
    """The newest change that caused an election or a reconfiguration."""

    what: str
    by: str
    """The user and the host: `ann@bastion1`."""
    run: str
    at: datetime
    finished: bool
    """Whether its run has ended; False while it runs, and after it was interrupted."""
    ago_s: Uncompared[float]
    """Seconds since then, both by the clock of the replica set."""


class PlannedStop(Immutable, kw_only=True):
    """Who has stopped the service of a node, why, and when."""

    owner: str
    reason: str
    since: datetime

    def describe(self, now: datetime | None = None) -> str:
        """Return a text such as `stopped by ann@bastion1 at 02:00 UTC: disk swap`; `now` is as in `format_time`."""
        return f"{self.describe_origin(now)}: {self.reason}"

    def describe_origin(self, now: datetime | None = None) -> str:
        return f"stopped by {self.owner} at {format_time(self.since, 'minutes', now)}"


class Hold(Immutable, kw_only=True):
    """The note for other operators why a node is out of service, and until when."""

    target: str
    admin: Admin
    owner: str
    reason: str
    since: datetime
    until: datetime | None
    """When it should be back in service; None: no end."""
    stopped: bool = False
    """Whether the service of the node was stopped, too. The action `start` then ends the hold."""
    later_stop: PlannedStop | None = None
    """A stop of the service that was made during this hold. `start` then ends only that stop."""
    fault: str = ""
    """What the node failed when it was taken out: `requests` or `health check`; empty if it worked."""
    is_downtime: bool = False
    """Whether the hold is a part of a planned downtime, in which a runbook takes all servers out."""
    is_persisted: bool = False
    """Whether a downtime of version 0.7.0 has disabled the server in the configuration, without a mark."""
    dns_backends: tuple[str, ...] = ()
    """The backends in which DNS had given the server a slot. It can lose these while it is stopped. Those of another
    server of its service are `server/backend`."""
    key_marks: tuple[str, ...] = ()
    """The checksums of the key files with which the server was in service until this hold; empty if unknown."""

    @property
    def stop(self) -> PlannedStop | None:
        """The stop of the node's service; None if no operator has stopped it."""
        return PlannedStop(owner=self.owner, reason=self.reason, since=self.since) if self.stopped else self.later_stop

    def describe(self, now: datetime | None = None) -> str:
        """Return who has taken the node out of service, when, until when, and why.

        Example: `drained by ann@bastion1 at 02:00 UTC, until 2026-11-24 02:00 UTC: kernel`. `now` is as in
        `format_time`.
        """
        if self.stopped and self.stop:
            return self.stop.describe(now)
        stop = f"; {self.later_stop.describe(now)}" if self.later_stop else ""
        since = format_time(self.since, "minutes", now)
        until = f"until {format_time(self.until, 'minutes', now)}" if self.until else "no end time"
        change = {Admin.DRAIN: "drained", Admin.MAINT: "put into maintenance", Admin.READY: "set to ready"}[self.admin]
        return f"{change} by {self.owner} at {since}, {until}: {self.reason or 'no reason given'}{stop}"


class PriorityHold(Immutable, kw_only=True):
    """The note for all operators why the priority of a member was lowered, and which one it gets back."""

    address: str
    original_priority: float
    lowered_priority: float
    owner: str
    reason: str
    since: datetime
    earlier_lowered_priority: float | None = None
    """The lowered priority of the hold that this one replaces.

    The member keeps it if the run ends early, or is rolled back.
    """
    ends_with_start: bool = False
    """Whether a stop has lowered the priority, so that `start` restores it. Otherwise only `unfreeze` does."""

    def explains(self, priority: float) -> bool:
        """Whether a console has set this priority. Any other value is a later decision of the site."""
        return priority in (self.lowered_priority, self.earlier_lowered_priority)

    def describe(self, now: datetime | None = None) -> str:
        """Return who has lowered the priority, when and why.

        Example: `priority lowered from 2 by ann@bastion1 at 02:00 UTC: kernel`. `now` is as in `format_time`.
        """
        since = format_time(self.since, "minutes", now)
        return f"priority lowered from {self.original_priority:g} by {self.owner} at {since}: {self.reason}"


class Bar(Immutable, kw_only=True):
    """A member that cannot be elected for a while: a console stepped it down or froze it."""

    address: str
    until: datetime


class Approval(Immutable, kw_only=True):
    """A runbook's request for the approval of a second operator."""

    id: str
    """The run of the runbook, and the stage: `1a2b3c4d/2`."""
    owner: str
    """The operator who requests it: the user and the host."""
    says: str
    reason: str
    since: datetime
    by: str = ""
    """The operator who answered."""
    agreed: bool | None = None
    """Whether that operator has agreed; None until there is an answer."""

    @property
    def run(self) -> str:
        """The run of the runbook."""
        return self.id.partition("/")[0]


class Snapshot(WithReasons, kw_only=True):
    """The state of the whole cluster at one time."""

    cluster: str
    environment: str = ""
    at: Uncompared[datetime]
    app_servers: tuple[AppServer, ...] = ()
    balancers: tuple[Balancer, ...] = ()
    replica_set: ReplicaSet = field(default_factory=ReplicaSet)
    nodes: tuple[Node, ...] = ()
    fault_tolerance: FaultTolerance = field(default=FaultTolerance(), name="tolerance")
    availability: ServiceAvailability = field(default=ServiceAvailability(), name="service")
    probes: tuple[Probe, ...] = ()
    console_state: ConsoleState = field(default=ConsoleState(), name="console")
    findings: tuple[Finding, ...] = ()
    spare_servers: tuple[AppServer, ...] = ()
    """Application servers that are prepared and in no pool."""
    spare_members: tuple[SpareMember, ...] = ()
    lease: Lease | None = None
    """The lease that a run holds now; None if it is free, or unknown (see `lease_error`)."""
    expired_lease: Lease | None = None
    """A lease that has expired without a release, so the change of its holder may be unfinished."""
    lease_error: Reason = NO_REASON
    """Why the lease cannot be read; empty if it can."""
    installations: tuple[Installation, ...] = ()
    holds: tuple[Hold, ...] = ()
    holds_problem: str = ""
    """Why holds, freezes and approvals are unknown, and only as last read; empty if they are known."""
    downtime_run_state: Literal["", "running", "stopped", "ended"] = ""
    """The state of the runbook that has begun a planned downtime; empty if there is none, or if that is unknown."""
    pool_changes: PoolChanges = PoolChanges()
    persists_changes: bool = True
    """Whether changes are written to the configuration of the load balancers.

    False if the cluster file says that a tool owns that configuration.
    """
    election_freezes: tuple[Bar, ...] = ()
    priority_holds: tuple[PriorityHold, ...] = ()
    """All stored holds on priorities; `find_priority_hold` gives those that are in effect."""
    approvals: tuple[Approval, ...] = ()
    load: Uncompared[Load] = Load()
    last_replica_set_change: SetChange | None = field(default=None, name="last_set_change")
    inspections: tuple[Inspection, ...] = ()
    evidence: tuple[Evidence, ...] = ()
    """What the hosts show about the most important causes.

    It is added after the findings are made, so it cannot change them.
    """
    repairs: tuple[Repair, ...] = ()
    """The planned next steps for the most important causes; added like the evidence."""
    reboot_reports: tuple[RebootReport, ...] = ()
    accepted_risks: tuple[AcceptedRisk, ...] = ()

    @property
    def has_been_read(self) -> bool:
        """Whether anything has been read at least once."""
        tiers = (self.app_servers, self.balancers, self.replica_set.members, self.nodes)
        return not any(tiers) or any(part.age_s is not None for tier in tiers for part in tier)

    @property
    def managed_balancers(self) -> tuple[Balancer, ...]:
        """The load balancers that the console manages.

        Only their health is observed, and only they can be counted, changed or lost.
        """
        return tuple(balancer for balancer in self.balancers if balancer.is_managed)

    @property
    def unmanaged_balancer(self) -> Balancer | None:
        """The load balancer that the console does not manage, or None. A site that has one has no other."""
        return next((balancer for balancer in self.balancers if not balancer.is_managed), None)

    @property
    def may_count_requests(self) -> bool:
        """Whether the load balancers count requests or sessions, or may do so once they have been read."""
        entries = (entry for server in self.app_servers for entry in server.entries)
        is_counted = any(entry.requests is not None or entry.sessions is not None for entry in entries)
        return is_counted or not any(server.entries for server in self.app_servers)

    @property
    def lease_expiry_text(self) -> str:
        """Until when the lease is valid; empty if it is free."""
        if self.lease is None:
            return ""
        return f"lease until {format_time_of_day(self.at + timedelta(seconds=self.lease.left_s))} unless renewed"

    def find_app_server(self, name: str) -> AppServer | None:
        return _index_servers(self.app_servers).get(name)

    def find_member(self, name: str) -> Member | None:
        """The member of that name or address, or None."""
        return next((m for m in self.replica_set.members if name in (m.name, m.address)), None)

    def get_inspection[AnswerT](self, question: Question[AnswerT]) -> Inspection[AnswerT]:
        """Return the latest answer to a question. Before the first answer, the inspection is pending."""
        request = question.request
        found = (inspection for inspection in self.inspections if inspection.request == request)
        return next(found, Inspection(request=request, problem=NOT_READ_YET_REASON))

    def list_inspections[AnswerT](self, kind: type[Question[AnswerT]]) -> list[Inspection[AnswerT]]:
        """Return the latest answers to all questions with the topic of this type."""
        return [inspection for inspection in self.inspections if inspection.request.topic is kind.topic]

    def has_recent_answer(self, question: Question) -> bool:
        age_s = self.get_inspection(question).age_s
        return age_s is not None and age_s < question.max_age_s

    def find_evidence(self, finding: Finding) -> Evidence | None:
        """The evidence on a finding, or on its cause; None if no host was asked."""
        key = finding.cause or finding.key
        return next((evidence for evidence in self.evidence if evidence.finding == key), None)

    def find_repair(self, finding: Finding) -> Repair | None:
        return next((repair for repair in self.repairs if repair.finding == finding.key), None)

    def find_reboot_report(self, node: str) -> RebootReport | None:
        return _index_reboot_reports(self.reboot_reports).get(node)

    def get_member_name(self, address: str) -> str:
        """The name of the member at an address; the address itself if there is none."""
        member = self.find_member(address)
        return member.name if member else address

    def find_balancer(self, name: str) -> Balancer | None:
        return next((balancer for balancer in self.balancers if balancer.name == name), None)

    def find_backend(self, balancer: str, name: str) -> Backend | None:
        found = self.find_balancer(balancer)
        return found.find_backend(name) if found else None

    def find_installation(self, name: str) -> Installation | None:
        return next((installation for installation in self.installations if installation.node == name), None)

    def find_priority_hold(self, name: str) -> PriorityHold | None:
        """Return the hold on the priority of a member, if it is in effect.

        A hold counts only while the priority is lowered, because any program can restore the priority.
        """
        member = self.find_member(name)
        if member is None:
            return None
        own = (hold for hold in self.priority_holds if hold.address == member.address)
        return next((hold for hold in own if hold.explains(member.priority)), None)

    def find_hold(self, name: str) -> Hold | None:
        return next((hold for hold in self.holds if hold.target == name), None)

    def find_planned_stop(self, name: str) -> PlannedStop | None:
        """The recorded stop of a node, or of a service that it shares; None if there is none."""
        names = (name, *(node.name for node in list_stopped_providers(self.nodes, name)))
        return next((hold.stop for hold in map(self.find_hold, names) if hold and hold.stop), None)

    def find_member_of_service(self, name: str) -> Member | None:
        """The member that stops with this node: itself, or one that shares its service."""
        return next(filter(None, map(self.find_member, list_service_nodes(self.nodes, name))), None)

    def find_server_of_service(self, name: str) -> AppServer | None:
        return next(filter(None, map(self.find_app_server, list_service_nodes(self.nodes, name))), None)

    def find_balancer_of_service(self, name: str) -> Balancer | None:
        return next(filter(None, map(self.find_balancer, list_service_nodes(self.nodes, name))), None)

    def is_unused_spare(self, node: Node) -> bool:
        """Whether a node is a spare that has not joined. The cluster file may still call it a spare afterwards."""
        name = node.name
        return node.is_spare and not (self.find_app_server(name) or self.find_member(name) or self.find_balancer(name))

    def is_being_changed(self, name: str) -> bool:
        """Whether a running change has this target. Load balancers and their backends then differ for a moment."""
        activity = self.lease.activity if self.lease else None
        return activity is not None and name in list_service_nodes(self.nodes, activity.target)

    def may_be_changed(self, server: str) -> bool:
        """Whether a running change may set the state of this server.

        A change of another server or of a member cannot.
        """
        if self.lease is None:
            return False
        target = self.lease.activity.target if self.lease.activity else ""
        is_other_node = self.find_app_server(target) or self.find_member(target)
        return not is_other_node or self.is_being_changed(server) or self.find_balancer_of_service(target) is not None

    def is_stopped_as_planned(self, name: str) -> bool:
        """Whether an operator has stopped this node, and its service does not run.

        The record of a stop is not enough, because it stays if the service is started by other means.
        """
        node = self.find_node(name)
        return bool(self.find_planned_stop(name)) and not (node and node.service_state is ServiceState.RUNNING)

    def find_node(self, name: str) -> Node | None:
        return _index_nodes(self.nodes).get(name)


@cache_by_identity
def _index_servers(servers: tuple[AppServer, ...]) -> dict[str, AppServer]:
    """Return the servers by name, because callers look up each of thousands. Of equal names, the first counts."""
    return {server.name: server for server in reversed(servers)}


@cache_by_identity
def _index_nodes(nodes: tuple[Node, ...]) -> dict[str, Node]:
    return {node.name: node for node in reversed(nodes)}


@cache_by_identity
def _index_reboot_reports(reports: tuple[RebootReport, ...]) -> dict[str, RebootReport]:
    return {report.node: report for report in reports}
