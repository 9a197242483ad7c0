"""Merges the reports of all members into the replica set."""

from collections import defaultdict
from collections.abc import Mapping, Sequence

from msgspec.structs import asdict, replace

from console.cluster.base.freshness import NOT_LOOKED_AT
from console.cluster.base.immutable import Immutable
from console.cluster.identity import Nodes, Roster, roster
from console.cluster.identity.address import join_address
from console.cluster.layout import Layout, NodeLine
from console.cluster.observed import Known, Observed, known
from console.cluster.snapshot import (
    Health,
    Member,
    MemberState,
    Node,
    PeerView,
    ReplicaSet,
    ServiceState,
    SetFacts,
    SpareMember,
)
from console.cluster.views import MemberConfig, MemberView, SpareView


class _Witness(Immutable, kw_only=True):
    """One member's view, its health with its age taken into account, and the member's name."""

    name: str
    view: MemberView
    now: Known

    @property
    def answers(self) -> bool:
        return self.now.health is Health.UP

    @property
    def leads(self) -> bool:
        return self.answers and self.view.itself.writable

    @property
    def authority(self) -> tuple[bool, bool, int, int]:
        return self.answers, self.leads, self.view.itself.term or 0, self.view.config_version or 0


class _Reports:
    """What the members report about themselves and about each other."""

    def __init__(self, members: Roster, witnesses: Sequence[_Witness]) -> None:
        self.own: defaultdict[str, list[_Witness]] = defaultdict(list)
        """By the member's address in the configuration: each connection to it."""
        for witness in witnesses:
            if member := members.connections.get(witness.view.address):
                self.own[member].append(witness)
        self.seen: defaultdict[str, list[tuple[_Witness, PeerView]]] = defaultdict(list)
        """By the member's address: how each member that answers sees it."""
        answering = [witness for witness in witnesses if witness.answers]
        for witness in answering:
            for peer in witness.view.peers:
                self.seen[peer.address].append((witness, peer))
        self.judge = max(answering, key=lambda w: (w.leads, w.authority, -(w.now.age_s or 0.0)), default=None)
        """The member whose report decides on the lag of all: the Primary, else one in the highest term."""


def replica_set(
    layout: Layout, nodes: Nodes, observed: Mapping[str, Observed[MemberView]], now_s: float
) -> tuple[ReplicaSet, Roster]:
    """The set by the configuration of its Primary, else by the newest one seen; and which node each member is."""
    seen = [(one.view, _counts(one, now_s, layout.stale_after_s)) for one in observed.values()]
    source = max(
        (_Witness(name="", view=view, now=now) for view, now in seen if view.config),
        key=lambda w: w.authority,
        default=None,
    )
    config = source.view.config if source else ()
    members = roster(nodes, config, [view for view, _ in seen])
    witnesses = [_Witness(name=_name(nodes, members, view), view=view, now=now) for view, now in seen]
    others = _others(nodes, members, witnesses, read=bool(config))
    if not config and not others:
        return ReplicaSet(known=not layout.role("member")), members
    trusted = sorted((w for w in witnesses if w.answers), key=lambda w: w.authority, reverse=True)
    reports = _Reports(members, witnesses)
    found = (*(_member(line, members, reports) for line in config), *others)
    votes = sum(member.voting for member in found)
    found = tuple(_judge_by_peers(member, found, reports) for member in found)
    whole = ReplicaSet(
        name=next((w.view.set_name for w in (*trusted, *witnesses) if w.view.set_name), ""),
        known=_known(config, members, witnesses),
        term=max((w.view.itself.term for w in trusted if w.view.itself.term is not None), default=None),
        config_version=source.view.config_version if source else None,
        votes=votes,
        majority=votes // 2 + 1,
        heartbeat_s=source.view.heartbeat_s if source else ReplicaSet().heartbeat_s,
        election_timeout_s=source.view.election_timeout_s if source else ReplicaSet().election_timeout_s,
        members=found,
        operable=next((w.view.operable for w in trusted if w.view.operable is not None), None),
        configurable=all(w.view.configurable for w in trusted),
        access_control=next((w.view.access_control for w in trusted if w.view.access_control is not None), None),
        write_concern=next((w.view.write_concern for w in trusted if w.view.write_concern is not None), None),
        facts=_merge_facts([w.view.facts for w in trusted]),
    )
    return whole, members


def _judge_by_peers(member: Member, members: Sequence[Member], reports: _Reports) -> Member:
    """A silent member is down if all its peers that answer report that, and they have a majority of the votes.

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


def _merge_facts(reports: Sequence[SetFacts]) -> SetFacts:
    """Each fact from the first report that has it."""
    return SetFacts(
        **{name: value for facts in reversed(reports) for name, value in asdict(facts).items() if value is not None}
    )


def _counts(one: Observed[MemberView], now_s: float, stale_after_s: float) -> Known:
    """The health of a member; unknown until its first read has ended."""
    now = known(one, one.view.itself.health, one.view.itself.reason, now_s, stale_after_s)
    first = not one.view.asked and now.health is not Health.UP and one.age_s(now_s) <= stale_after_s
    return known(None, Health.UNKNOWN, "", now_s, stale_after_s) if first else now


def _known(config: Sequence[MemberConfig], members: Roster, witnesses: Sequence[_Witness]) -> bool:
    """Every voting member was read once, and a configuration was read, or all report that they have none."""
    voters = {line.address for line in config if line.votes and not line.newly_added}
    for witness in witnesses:
        matters = not config or members.connections.get(witness.view.address) in voters
        if matters and not witness.view.asked and (witness.answers or witness.now.age_s is None):
            return False
    return bool(config) or (bool(witnesses) and all(w.answers and not w.view.set_name for w in witnesses))


def _name(nodes: Nodes, members: Roster, view: MemberView) -> str:
    member = members.connections.get(view.address)
    node = members.nodes.get(member) if member else nodes.at(view.address)
    return node.name if node else member or view.itself.address


def _others(nodes: Nodes, members: Roster, witnesses: Sequence[_Witness], *, read: bool) -> tuple[Member, ...]:
    """Processes and nodes that are not in the configuration, or every one while no configuration could be read."""
    shown = {node.name for node in members.nodes.values()} | {node.name for node in nodes if node.spare}
    found = []
    for witness in witnesses:
        # An address that does not answer and is no node may be another name of a listed member.
        stray = read and not witness.answers and nodes.at(witness.view.address) is None
        if witness.view.address not in members.connections and witness.name not in shown and not stray:
            shown.add(witness.name)
            found.append(_outside(witness, nodes.at(witness.view.address), configured=_in_a_set(witness, read)))
    for node in nodes:
        if node.name not in shown:
            address = join_address(node.address, node.port)
            reason = members.unclear.get(node.name, NOT_LOOKED_AT)
            found.append(
                Member(name=node.name, address=address, domain=node.domain, reason=reason, configured=not read)
            )
    return tuple(found)


def _in_a_set(witness: _Witness, read: bool) -> bool:
    """While no configuration could be read, a member is outside only if it reports that itself."""
    return not read and (not witness.answers or bool(witness.view.set_name))


def _outside(witness: _Witness, node: NodeLine | None, *, configured: bool) -> Member:
    address = witness.view.address
    return replace(
        _itself(address, witness),
        name=witness.name,
        address=address,
        domain=node.domain if node else "",
        configured=configured,
    )


def _member(line: MemberConfig, members: Roster, reports: _Reports) -> Member:
    node = members.nodes.get(line.address)
    its = reports.own[line.address]
    own = max(its, key=lambda w: w.authority, default=None)
    itself_at = {witness.view.address for witness in its}
    seen = reports.seen[line.address]
    seen_by = tuple((witness.name, peer) for witness, peer in seen if witness.view.address not in itself_at)
    itself = _itself(line.address, own)
    return replace(
        itself,
        name=node.name if node else line.address,
        address=line.address,
        domain=node.domain if node else "",
        votes=line.votes,
        priority=line.priority,
        hidden=line.hidden,
        arbiter=line.arbiter,
        delay_s=line.delay_s,
        newly_added=line.newly_added,
        options=line.options,
        tags=line.tags,
        believes_primary=_in_the_sets_words(members, itself.believes_primary),
        sync_source=_in_the_sets_words(members, itself.sync_source),
        lag_s=_lag_s(own, reports.judge, seen),
        seen_by=seen_by,
    )


def _in_the_sets_words(members: Roster, address: str | None) -> str | None:
    """The address by which the configuration knows a member that was called by another of its names."""
    return address and (members.member(address) or address)


def explained(members: Sequence[Member], nodes: Sequence[Node]) -> tuple[Member, ...]:
    """A stopped service explains better than any failed connection why the state of its member is unknown."""
    stopped = {node.name for node in nodes if node.service is ServiceState.STOPPED}
    return tuple(
        replace(member, reason="it does not answer, and its service is stopped")
        if member.health is Health.UNKNOWN and member.name in stopped
        else member
        for member in members
    )


def _itself(address: str, own: _Witness | None) -> Member:
    """What a member reports about itself; of one that does not answer, only its health and the reason."""
    if own is None:
        return Member(name="", address=address, reason=NOT_LOOKED_AT)
    if own.answers:
        itself = own.view.itself
        version = itself.config_version if itself.config_version is not None else own.view.config_version
        return replace(itself, health=Health.UP, age_s=own.now.age_s, config_version=version)
    state = MemberState.DOWN if own.now.health is Health.DOWN else MemberState.UNKNOWN
    return Member(
        name="",
        address=address,
        state=state,
        health=own.now.health,
        reason=own.now.reason,
        age_s=own.now.age_s,
        certificate_expired=own.view.itself.certificate_expired,
        closing_s=own.view.itself.closing_s,
    )


def _lag_s(own: _Witness | None, judge: _Witness | None, seen: Sequence[tuple[_Witness, PeerView]]) -> float | None:
    """Seconds behind, by one document: the Primary's, else that of the member in the highest term."""
    if judge is None:
        return None
    if judge is own and judge.leads:
        return 0.0
    opinion = next((peer for witness, peer in seen if witness is judge), None)
    if opinion is None:
        return own.view.itself.lag_s if own and own.answers else None
    return opinion.lag_s if opinion.health is Health.UP else None


def spare_members(
    layout: Layout, looks: Mapping[str, Observed[SpareView]], members: Roster, now_s: float
) -> tuple[SpareMember, ...]:
    """Every spare node with the role `member` that is not in the configuration."""
    joined = {node.name for node in members.nodes.values()}
    spares = (node for node in layout.role("member") if node.spare and node.name not in joined)
    return tuple(_spare(node, looks.get(node.name), layout.stale_after_s, now_s) for node in spares)


def _spare(node: NodeLine, look: Observed[SpareView] | None, stale_after_s: float, now_s: float) -> SpareMember:
    itself = look.view.itself if look else SpareMember(name=node.name, address=node.address)
    now = known(look, itself.health, itself.reason, now_s, stale_after_s)
    return replace(itself, name=node.name, domain=node.domain, health=now.health, reason=now.reason, age_s=now.age_s)
