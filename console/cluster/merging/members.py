"""Merges the reports of all members into the replica set."""

from collections import defaultdict
from collections.abc import Mapping, Sequence

from msgspec.structs import asdict, replace

from console.base.values.address import join_address
from console.base.values.freshness import NOT_READ_YET_REASON, UNLISTED_REASON
from console.base.values.immutable import Immutable
from console.base.values.reason import NO_REASON, Reason, ReasonCode
from console.cluster.identity.members import MemberDirectory, make_member_directory
from console.cluster.identity.nodes import NodeIndex
from console.cluster.layout import Layout, NodeLine
from console.cluster.observed import HealthWithAge, Observation, assess_health
from console.cluster.snapshot import (
    Health,
    Member,
    MemberState,
    Node,
    PeerView,
    ReplicaSet,
    ReplicaSetFacts,
    ServiceState,
    SpareMember,
)
from console.cluster.views import MemberConfig, MemberView, OldDataView, SpareView

STANDALONE_REASON = "it runs without replication, because it was started without the name of the replica set"


class _Witness(Immutable, kw_only=True):
    """One member's view, its health with its age taken into account, and the member's name."""

    name: str
    view: MemberView
    aged: HealthWithAge

    @property
    def is_up(self) -> bool:
        return self.aged.health is Health.UP

    @property
    def is_primary(self) -> bool:
        return self.is_up and self.view.itself.writable

    @property
    def authority(self) -> tuple[bool, bool, int, int]:
        return self.is_up, self.is_primary, self.view.itself.term or 0, self.view.config_version or 0


class _Reports:
    """What the members report about themselves and about each other."""

    def __init__(self, roster: MemberDirectory, witnesses: Sequence[_Witness]) -> None:
        self.own: defaultdict[str, list[_Witness]] = defaultdict(list)
        """The connections to each member, by its address in the configuration."""
        for witness in witnesses:
            if member := roster.member_by_connection_address.get(witness.view.address):
                self.own[member].append(witness)
        self.by_peers: defaultdict[str, list[tuple[_Witness, PeerView]]] = defaultdict(list)
        """How the members that answer see each member, by its address."""
        answering = [witness for witness in witnesses if witness.is_up]
        for witness in answering:
            for peer in witness.view.peers:
                self.by_peers[peer.address].append((witness, peer))
        self.lag_witness = max(
            answering, key=lambda w: (w.is_primary, w.authority, -(w.aged.age_s or 0.0)), default=None
        )
        """The member whose report decides on the lag of all: the Primary, else one in the highest term."""


def merge_replica_set(
    layout: Layout, nodes: NodeIndex, observed: Mapping[str, Observation[MemberView]], now_s: float
) -> tuple[ReplicaSet, MemberDirectory]:
    """Return the replica set, and which node each member is.

    The configuration is that of the Primary, or else the newest one seen.
    """
    views = [(seen.view, _judge_member_health(seen, now_s, layout.stale_after_s)) for seen in observed.values()]
    with_config = (_Witness(name="", view=view, aged=aged) for view, aged in views if view.config)
    source = max(with_config, key=lambda w: w.authority, default=None)
    config = source.view.config if source else ()
    roster = make_member_directory(nodes, config, [view for view, _ in views])
    witnesses = [_Witness(name=_find_name(nodes, roster, view), view=view, aged=aged) for view, aged in views]
    if source and source.view.set_name:
        witnesses = [_mark_standalone(witness, roster) for witness in witnesses]
    others = _list_other_members(nodes, roster, witnesses, has_config=bool(config))
    if not config and not others:
        return ReplicaSet(is_known=not layout.role("member")), roster
    trusted = sorted((w for w in witnesses if w.is_up), key=lambda w: w.authority, reverse=True)
    reports = _Reports(roster, witnesses)
    members = (*(_merge_member(entry, roster, reports) for entry in config), *others)
    if not roster.identity_problems and all(witness.view.asked for witness in witnesses):
        members = tuple(_mark_unlisted(member, roster, reports) if config else member for member in members)
    votes = sum(member.voting for member in members)
    members = tuple(_judge_by_peers(member, members, reports) for member in members)
    replica_set = ReplicaSet(
        name=next((w.view.set_name for w in (*trusted, *witnesses) if w.view.set_name), ""),
        is_known=_is_set_known(config, roster, witnesses),
        term=max((w.view.itself.term for w in trusted if w.view.itself.term is not None), default=None),
        config_version=source.view.config_version if source else None,
        votes=votes,
        majority=votes // 2 + 1,
        heartbeat_interval_s=source.view.heartbeat_s if source else ReplicaSet().heartbeat_interval_s,
        election_timeout_s=source.view.election_timeout_s if source else ReplicaSet().election_timeout_s,
        members=members,
        has_operator_privileges=next((w.view.operable for w in trusted if w.view.operable is not None), None),
        can_reconfigure=all(w.view.configurable for w in trusted),
        has_access_control=next((w.view.access_control for w in trusted if w.view.access_control is not None), None),
        write_concern=next((w.view.write_concern for w in trusted if w.view.write_concern is not None), None),
        facts=_merge_facts([w.view.facts for w in trusted]),
    )
    return replica_set, roster


def _mark_standalone(witness: _Witness, roster: MemberDirectory) -> _Witness:
    """Return the witness with an unknown health, if its member was started without replication.

    Such a member accepts writes, but is no Primary, and has no vote. It is not called down, because that would count as
    proof that its process has ended.
    """
    view = witness.view
    if view.set_name or not witness.is_primary or view.address not in roster.member_by_connection_address:
        return witness
    itself = replace(view.itself, health=Health.UNKNOWN, reason=STANDALONE_REASON)
    aged = replace(witness.aged, health=Health.UNKNOWN, reason=STANDALONE_REASON)
    return replace(witness, view=replace(view, itself=itself), aged=aged)


def _mark_unlisted(member: Member, roster: MemberDirectory, reports: _Reports) -> Member:
    """Return the member marked as unlisted, if no node of the cluster file is this member.

    A cluster file without any member node does not need one for a member that can be read.
    """
    if not member.configured or member.address in roster.nodes:
        return member
    if reports.own[member.address]:
        return replace(member, is_unlisted=bool(roster.nodes))
    return replace(member, is_unlisted=True, reason=UNLISTED_REASON)


def _judge_by_peers(member: Member, members: Sequence[Member], reports: _Reports) -> Member:
    """Return a silent member as down, if all its peers that answer report that, and have a majority of the votes.

    A minority may be cut off together with this console, while the other members have a Primary.
    """
    if member.health is not Health.UNKNOWN or member.age_s is None:
        return member
    own_reports = (witness.view.itself for witness in reports.own[member.address])
    if any(own.health is Health.UNKNOWN and (own.process_id or own.certificate_expired) for own in own_reports):
        return member  # its process answers, although not with its status
    voters = {other.name for other in members if other.voting}
    majority = 2 * len(voters & {name for name, _ in member.seen_by}) > len(voters)
    if majority and all(peer.health is Health.DOWN for _, peer in member.seen_by):
        return replace(member, health=Health.DOWN, state=MemberState.DOWN)
    return member


def _merge_facts(reports: Sequence[ReplicaSetFacts]) -> ReplicaSetFacts:
    """Each fact from the first report that has it."""
    return ReplicaSetFacts(
        **{name: value for facts in reversed(reports) for name, value in asdict(facts).items() if value is not None}
    )


def _judge_member_health(observation: Observation[MemberView], now_s: float, stale_after_s: float) -> HealthWithAge:
    """The health of a member; unknown until its first read has ended."""
    view = observation.view
    aged = assess_health(observation, view.itself.health, view.itself.reason, now_s, stale_after_s)
    is_first_read = not view.asked and aged.health is not Health.UP and observation.get_age_s(now_s) <= stale_after_s
    return assess_health(None, Health.UNKNOWN, NO_REASON, now_s, stale_after_s) if is_first_read else aged


def _is_set_known(config: Sequence[MemberConfig], roster: MemberDirectory, witnesses: Sequence[_Witness]) -> bool:
    """Whether the set is known.

    Every voting member was read once, and a configuration was read, or all report that they have none.
    """
    voters = {entry.address for entry in config if entry.votes and not entry.newly_added}
    for witness in witnesses:
        matters = not config or roster.member_by_connection_address.get(witness.view.address) in voters
        if matters and not witness.view.asked and (witness.is_up or witness.aged.age_s is None):
            return False
    return bool(config) or (bool(witnesses) and all(w.is_up and not w.view.set_name for w in witnesses))


def _find_name(nodes: NodeIndex, roster: MemberDirectory, view: MemberView) -> str:
    member = roster.member_by_connection_address.get(view.address)
    node = roster.nodes.get(member) if member else nodes.find_by_address(view.address)
    return node.name if node else member or view.itself.address


def _list_other_members(
    nodes: NodeIndex, roster: MemberDirectory, witnesses: Sequence[_Witness], *, has_config: bool
) -> tuple[Member, ...]:
    """Processes and nodes that are not in the configuration, or every one while no configuration could be read."""
    shown = {node.name for node in roster.nodes.values()} | {node.name for node in nodes if node.spare}
    members = []
    for witness in witnesses:
        node = nodes.find_by_address(witness.view.address)
        # An address that does not answer and is no node may be another name of a listed member.
        stray = has_config and not witness.is_up and node is None
        if witness.view.address not in roster.member_by_connection_address and witness.name not in shown and not stray:
            shown.add(witness.name)
            members.append(_merge_other_member(witness, node, has_config=has_config))
    for node in nodes:
        if node.name not in shown:
            address = join_address(node.address, node.port)
            problem = roster.identity_problems.get(node.name)
            reason = Reason(problem) if problem else NOT_READ_YET_REASON
            members.append(
                Member(
                    name=node.name,
                    address=address,
                    domain=node.failure_domain,
                    reason=reason,
                    configured=not has_config,
                )
            )
    return tuple(members)


def _merge_other_member(witness: _Witness, node: NodeLine | None, *, has_config: bool) -> Member:
    """Return a member that no known configuration lists.

    While none could be read, it counts as outside only if it reports that itself.
    """
    configured = not has_config and (not witness.is_up or bool(witness.view.set_name))
    address = witness.view.address
    domain = node.failure_domain if node else ""
    reported = _make_own_report(address, witness)
    return replace(reported, name=witness.name, address=address, domain=domain, configured=configured)


def _merge_member(entry: MemberConfig, roster: MemberDirectory, reports: _Reports) -> Member:
    node = roster.nodes.get(entry.address)
    witnesses = reports.own[entry.address]
    own = max(witnesses, key=lambda w: w.authority, default=None)
    own_addresses = {witness.view.address for witness in witnesses}
    peer_views = reports.by_peers[entry.address]
    seen_by = tuple((witness.name, peer) for witness, peer in peer_views if witness.view.address not in own_addresses)
    reported = _make_own_report(entry.address, own)
    return replace(
        reported,
        name=node.name if node else entry.address,
        address=entry.address,
        domain=node.failure_domain if node else "",
        votes=entry.votes,
        priority=entry.priority,
        hidden=entry.hidden,
        arbiter=entry.arbiter,
        delay_s=entry.delay_s,
        newly_added=entry.newly_added,
        options=entry.options,
        tags=entry.tags,
        believes_primary=_to_config_address(roster, reported.believes_primary),
        sync_source=_to_config_address(roster, reported.sync_source),
        lag_s=_find_lag_s(own, reports.lag_witness, peer_views),
        seen_by=seen_by,
    )


def _to_config_address(roster: MemberDirectory, address: str | None) -> str | None:
    """Translate an alias of a member into its address in the configuration."""
    return address and (roster.find_address(address) or address)


def add_stopped_service_reasons(members: Sequence[Member], nodes: Sequence[Node]) -> tuple[Member, ...]:
    """Return the members, with the stopped service as the reason where their state is unknown.

    A stopped service explains better than any failed connection why the state of its member is unknown.
    """
    stopped = {node.name for node in nodes if node.service_state is ServiceState.STOPPED}
    return tuple(
        replace(member, reason=Reason("it does not answer, and its service is stopped", ReasonCode.NO_ANSWER))
        if member.health is Health.UNKNOWN and member.name in stopped
        else member
        for member in members
    )


def add_old_data(replica_set: ReplicaSet, observed: Mapping[str, Observation[OldDataView]]) -> ReplicaSet:
    found = {old_data.member: old_data for seen in observed.values() for old_data in seen.view.found}
    if not found:
        return replica_set
    return replace(replica_set, members=tuple(replace(m, old_data=found.get(m.name)) for m in replica_set.members))


def _make_own_report(address: str, own: _Witness | None) -> Member:
    """What a member reports about itself; of one that does not answer, only its health and the reason."""
    if own is None:
        return Member(name="", address=address, reason=NOT_READ_YET_REASON)
    if own.is_up:
        reported = own.view.itself
        version = reported.config_version if reported.config_version is not None else own.view.config_version
        return replace(reported, health=Health.UP, age_s=own.aged.age_s, config_version=version)
    state = MemberState.DOWN if own.aged.health is Health.DOWN else MemberState.UNKNOWN
    return Member(
        name="",
        address=address,
        state=state,
        health=own.aged.health,
        reason=own.aged.reason,
        age_s=own.aged.age_s,
        certificate_expired=own.view.itself.certificate_expired,
        had_backup_lock=bool(own.view.itself.backup_lock) or own.view.itself.had_backup_lock,
        rejecting_clients_for_s=own.view.itself.rejecting_clients_for_s,
    )


def _find_lag_s(
    own: _Witness | None, lag_witness: _Witness | None, peer_views: Sequence[tuple[_Witness, PeerView]]
) -> float | None:
    """Return the lag of a member from one report: the Primary's, or else that of the member in the highest term."""
    if lag_witness is None:
        return None
    if lag_witness is own and lag_witness.is_primary:
        return 0.0
    report = next((peer for witness, peer in peer_views if witness is lag_witness), None)
    if report is None:
        return own.view.itself.lag_s if own and own.is_up else None
    return report.lag_s if report.health is Health.UP else None


def merge_spare_members(
    layout: Layout, observed: Mapping[str, Observation[SpareView]], roster: MemberDirectory, now_s: float
) -> tuple[SpareMember, ...]:
    """Every spare node with the role `member` that is not in the configuration."""
    joined = {node.name for node in roster.nodes.values()}
    spares = (node for node in layout.role("member") if node.spare and node.name not in joined)
    return tuple(_merge_spare(node, observed.get(node.name), layout.stale_after_s, now_s) for node in spares)


def _merge_spare(
    node: NodeLine, observed: Observation[SpareView] | None, stale_after_s: float, now_s: float
) -> SpareMember:
    reported = observed.view.itself if observed else SpareMember(name=node.name, address=node.address)
    aged = assess_health(observed, reported.health, reported.reason, now_s, stale_after_s)
    return replace(
        reported, name=node.name, domain=node.failure_domain, health=aged.health, reason=aged.reason, age_s=aged.age_s
    )
