"""Grades a change, once, after its steps are final. No other code gives or changes a grade.

Invariant: a change is safe only if no moment of it makes any world worse, and each tier from which it takes something
would also survive one more loss. A fault that is already there does not count against it.

1. It is unsafe if a tier from which it takes something would not work, or if data of the application is lost.
2. It is degraded if such a tier would not survive the loss of one more node, or newly not that of a machine or failure
   domain. The same holds if the peak would overload a server, the oplog is too short, or connections break.
3. It is degraded if clients get less in some world (harm.py), or if its action knows another risk.
4. Otherwise it is safe, also during an outage.
5. A degraded change is routine if it only loses a spare, its node is to return, and no other node is missing.

Example: three members vote. Stopping one leaves two, and the next loss would stop writes, so it is degraded by
rule 2, and routine by rule 5. Stopping a second one is unsafe by rule 1.
With five voting members, the first stop is safe.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence, Set
from typing import NamedTuple

from msgspec.structs import replace

from console.base.values.abridged import Abridged, abridge
from console.base.values.text import inflect, join_names, pluralize
from console.cluster.fault_tolerance.absence import check_absent_members, describe_oplog
from console.cluster.fault_tolerance.capacity import PeakLoad, risks_overload
from console.cluster.fault_tolerance.change import Change, Duty, changes_request_path, list_ended_duties
from console.cluster.fault_tolerance.descriptions import describe_members, describe_peak, describe_servers
from console.cluster.fault_tolerance.harm import describe_harm
from console.cluster.fault_tolerance.impact import Impact, Risk, RiskKind, SafetyGrade, find_worst_impact
from console.cluster.fault_tolerance.other_faults import list_missing_nodes
from console.cluster.fault_tolerance.site_numbers import measure_next_loss, measure_redundancy
from console.cluster.fault_tolerance.tolerance import count_tolerated_losses
from console.cluster.replication.reachability import describe_broken_links
from console.cluster.site_model.readings import State
from console.cluster.site_model.site import Site, read_site
from console.cluster.site_model.worlds import find_worst_members, list_worst_worlds
from console.cluster.snapshot import AppServer, Balancer, Health, Member
from console.cluster.snapshot.machines import list_shared_machines

OUTAGE_SUBJECT_BY_TIER = {"app": "service", "replica_set": "writes"}
HARMLESS_PREFIX = "nothing gets worse; "
TIERS = ("app", "replica_set", "balancer")


class _Moment(NamedTuple):
    """The site during a change, and what has been taken from it."""

    site: Site
    ended_duties: Set[Duty]
    tiers: Sequence[str]
    """The tiers that lose a duty or a node."""


def grade_change(change: Change, returning_node: str = "") -> Impact:
    """The impact at the moment that takes most away, with the harm and the risks of the whole change.

    `returning_node` is the one that it takes out of service only for a time.
    """
    before = read_site(change.before)
    sites = [read_site(moment) for moment in change.moments] or [before]
    worst = _find_worst_moment(before, sites)
    impacts = [_grade_tier(change, before, worst, tier) for tier in worst.tiers or [change.tier]]
    impact = replace(find_worst_impact(impacts), is_temporary=change.is_brief)
    if len(impacts) > 1:
        impact = replace(impact, summary="; ".join(each.summary for each in impacts))
    if impact.is_harmless and change.reassurance:
        impact = replace(impact, summary=change.reassurance, considerations=())
    risks = list(change.risks)
    if impact.grade is not SafetyGrade.UNSAFE:
        harms = (describe_harm(before, site, change.restarted) for site in sites if site is not before)
        if harm := next(filter(None, harms), ""):
            risks.append(Risk(RiskKind.CLIENT_HARM, harm))
    impact = add_risks(impact, risks)
    if returning_node and impact.grade is SafetyGrade.DEGRADED and not impact.names_harm:
        missing = list_missing_nodes(before, returning_node)
        return replace(impact, is_routine=not missing, missing_nodes=missing)
    return impact


def _find_worst_moment(before: Site, sites: Sequence[Site]) -> _Moment:
    """Return the last moment that ends the most duties.

    If none ends any, return the first one with the most absent nodes, or else the end of the change.
    """
    duties_by_site = {site: list_ended_duties(before, site) for site in reversed(sites)}
    absent_by_site = {site: _list_absent_nodes(before, site) for site in sites}
    worst = max(duties_by_site, key=lambda site: len(duties_by_site[site]))
    emptiest = max(absent_by_site, key=lambda site: len(absent_by_site[site]))
    duties = duties_by_site[worst]
    absent = absent_by_site[emptiest]
    tiers = {duty.tier for duty in duties} | set(absent.values())
    return _Moment(emptiest if absent and not duties else worst, duties, [tier for tier in TIERS if tier in tiers])


def _list_absent_nodes(before: Site, after: Site) -> dict[str, str]:
    """The tier of each node that has been stopped, or has left the election for an address."""
    absent: dict[str, str] = {}
    if changes_request_path(before, after):
        absent |= dict.fromkeys(_list_contenders(before) - _list_contenders(after), "balancer")
        absent |= dict.fromkeys(after.stopped_servers - before.stopped_servers, "app")
    for name, reading in after.members.items():
        if reading.state is State.STOPPED and before.members.get(name, reading) != reading:
            absent[name] = "replica_set"
    return absent


def _grade_tier(change: Change, before: Site, moment: _Moment, tier: str) -> Impact:
    after = moment.site
    ended = {duty for duty in moment.ended_duties if duty.tier == tier}
    if tier == "app":
        return _grade_servers(before, after, ended)
    if tier == "replica_set":
        return _grade_members(before, after, ended, change.absence_s)
    return _grade_balancers(before, after, ended)


def _grade_servers(before: Site, after: Site, ended: Set[Duty]) -> Impact:
    """Grade what a change does to the application servers.

    Only the backends that lose a server count, but on each load balancer, because any of them may get the clients.
    """
    now = measure_redundancy(before.snapshot)
    then = measure_redundancy(after.snapshot)
    further = measure_next_loss(after.snapshot, "app")
    exposed = _describe_domain_risks(before, after, "app")
    is_at_risk = bool(exposed) or then.peak_load.is_overloaded or risks_overload(before.snapshot, after.snapshot)
    # If the next loss empties a backend, the load of the other backends would suggest that service continues.
    further_peak = further.peak_load if further.servers_up or further.backup_server_count else PeakLoad()
    impact = Impact(
        grade=_choose_grade(then.servers_up, is_at_risk=is_at_risk),
        summary=describe_servers(then) if now.are_servers_known else "unknown: no load balancer can be read",
        before=now,
        after=then,
        after_next_loss=further,
        considerations=(*describe_peak(after.snapshot, then.peak_load, further_peak), *exposed),
        names_harm=then.peak_load.is_overloaded,
    )
    if not ended:
        is_empty = now.are_servers_known and not then.servers_up
        outage = f"{then.weakest_backend or 'a backend'} is already without a healthy server"
        return _mark_harmless(impact, outage if is_empty else impact.summary)
    world = list_worst_worlds(after)[0]
    left = min(len(after.backends.serve(world, key).working) for key in {duty.backend for duty in ended})
    impact = replace(impact, grade=_choose_grade(left, is_at_risk=is_at_risk))
    if left <= then.servers_up:
        return impact
    summary = f"{pluralize(left, 'server')} will serve in its place; {then.weakest_backend} already has fewer"
    return impact if then.servers_up > 1 else replace(impact, summary=summary)


def _grade_members(before: Site, after: Site, ended: Set[Duty], absence_s: float) -> Impact:
    now = measure_redundancy(before.snapshot)
    then = measure_redundancy(after.snapshot)
    further = measure_next_loss(after.snapshot, "replica_set")
    exposed = _describe_domain_risks(before, after, "replica_set")
    oplog_checks = check_absent_members(before.snapshot, after.snapshot, absence_s)
    may_not_catch_up = not all(check.ok for check in oplog_checks.values())
    is_at_risk = bool(exposed) or not further.can_write or may_not_catch_up
    impact = Impact(
        grade=_choose_grade(2 if then.can_write else 0, is_at_risk=is_at_risk),
        summary=describe_members(then),
        before=now,
        after=then,
        after_next_loss=further,
        considerations=(
            *exposed,
            *describe_broken_links(after.snapshot.replica_set).values(),
            *(describe_oplog(name, check, absence_s) for name, check in oplog_checks.items()),
        ),
        names_harm=may_not_catch_up,
    )
    keeps_quorum = (then.can_write or not now.can_write) and then.tolerated_losses >= now.tolerated_losses
    if ended or not keeps_quorum:
        return impact
    return _mark_harmless(impact, impact.summary if then.can_write else "too few members work already")


def _grade_balancers(before: Site, after: Site, ended: Set[Duty]) -> Impact:
    """Grade what a change does to the load balancers.

    The move of an address breaks connections, so it is never safe while its holder may serve anybody.
    """
    then = measure_redundancy(before.snapshot)
    outage = replace(then, servers_up=0, serving_weight_fraction=0.0)
    has_standby = count_tolerated_losses(after, "balancer") > 0
    moved = [entrance for entrance in before.entrances if set(entrance.holders) - _list_contenders(after)]
    summary = _describe_fronts(before, after)
    impact = Impact(
        grade=SafetyGrade.SAFE if has_standby and not moved else SafetyGrade.DEGRADED,
        summary=summary if has_standby else f"{summary}; no other load balancer is left as standby",
        before=then,
        after=then,
        after_next_loss=then if has_standby else outage,
        names_harm=bool(moved),
    )
    if not ended:
        useless = [
            name for name in _list_contenders(before) - _list_contenders(after) if before.balancers[name].is_lost
        ]
        return _mark_harmless(impact, f"{join_names(useless)} can serve no client; {summary}" if useless else summary)
    if any(after.serve(world).closed_addresses for world in list_worst_worlds(after)):
        summary = "no other load balancer can take the clients: service stops"
        return replace(impact, grade=SafetyGrade.UNSAFE, summary=summary, after=outage, after_next_loss=outage)
    return impact


def _list_contenders(site: Site) -> set[str]:
    return {contender.name for entrance in site.entrances for contender in entrance.contenders}


def _describe_fronts(before: Site, after: Site) -> str:
    fronts = after.serve({}).fronts
    moved = [each for each in before.entrances if each.holders and not set(each.holders) & set(fronts[each.address])]
    if not moved:
        return f"clients stay on {join_names(name for names in fronts.values() for name in names)}"
    successors = join_names([name for each in moved for name in fronts[each.address]] or ["another host"], "or")
    holders = (before.snapshot.find_balancer(name) for each in moved for name in each.holders)
    is_down = all(holder and holder.health is Health.DOWN for holder in holders)
    move = f"{join_names(each.address for each in moved)} {inflect(len(moved), 'moves', 'move')} to {successors}"
    return move if is_down else f"{move}, and requests in flight break"


def _choose_grade(working_count: int, *, is_at_risk: bool) -> SafetyGrade:
    if not working_count:
        return SafetyGrade.UNSAFE
    return SafetyGrade.DEGRADED if working_count == 1 or is_at_risk else SafetyGrade.SAFE


def _mark_harmless(impact: Impact, present_state: str) -> Impact:
    """The impact of a change that takes nothing away. If its tier is weak or down, the summary says why it is safe."""
    summary = impact.summary if impact.grade is SafetyGrade.SAFE else HARMLESS_PREFIX + present_state
    return replace(impact, grade=SafetyGrade.SAFE, summary=summary, is_harmless=True, names_harm=False)


def _describe_domain_risks(before: Site, after: Site, tier: str) -> tuple[str, ...]:
    """What the loss of one failure domain or machine would stop after the change, but not before."""
    if before is after:
        return ()
    fatal: list[str] = []
    for name, domain, nodes in _list_domains_and_machines(after):
        # A domain that is already named includes its machines.
        if domain not in fatal and not _survives(after, tier, nodes) and _survives(before, tier, nodes):
            fatal.append(name)
    return (f"the loss of {join_names(fatal, 'or')} would then stop {OUTAGE_SUBJECT_BY_TIER[tier]}",) if fatal else ()


def _list_domains_and_machines(site: Site) -> Iterator[tuple[str, str, Set[str]]]:
    """Yield the name, the failure domain and the nodes of each failure domain and each shared machine."""
    snapshot = site.snapshot
    parts: list[AppServer | Balancer | Member] = [
        *snapshot.balancers,
        *snapshot.app_servers,
        *snapshot.replica_set.members,
    ]
    names_by_domain: defaultdict[str, set[str]] = defaultdict(set)
    for part in parts:
        names_by_domain[part.domain].add(part.name)
    yield from ((domain, domain, names) for domain, names in names_by_domain.items() if domain)
    for machine in list_shared_machines(snapshot.nodes):
        yield machine.name, machine.main_node.domain, machine.node_names


def _survives(site: Site, tier: str, lost: Set[str]) -> bool:
    down = dict.fromkeys(lost, State.DOWN)
    if tier == "replica_set":
        return not site.serve({**find_worst_members(site), **down}).stopped_writes
    services = (site.serve({**world, **down}) for world in list_worst_worlds(site))
    return all(service.pools and all(pool.working for pool in service.pools) for service in services)


def add_risks(impact: Impact, risks: Sequence[Risk]) -> Impact:
    """The impact with these risks.

    In the summary, a harm comes first, and replaces numbers that would only reassure. A weakness follows the numbers.
    """
    if not risks:
        return impact
    kinds = {risk.kind for risk in risks}
    ignored = {RiskKind.SIDE_EFFECT, RiskKind.OMISSION} if impact.is_harmless else {RiskKind.SIDE_EFFECT}
    harms = kinds - ignored
    grade = _grade_risks(impact, harms)
    numbers = impact.summary
    if impact.grade is SafetyGrade.SAFE and RiskKind.CLIENT_HARM in kinds:
        numbers = ""
    elif impact.is_harmless and RiskKind.SIDE_EFFECT in kinds:
        numbers = f"apart from that, {numbers}"
    elif grade is not impact.grade:
        numbers = numbers.removeprefix(HARMLESS_PREFIX)
    trailing = (RiskKind.WEAKNESS, RiskKind.OMISSION)
    clauses = [
        *(risk.text for risk in risks if risk.kind not in trailing),
        *([numbers] if numbers else []),
        *(risk.text for risk in risks if risk.kind in trailing),
    ]
    deleted = tuple(name for risk in risks for name in risk.deleted)
    return replace(
        impact,
        grade=grade,
        summary=Abridged("; ".join(clauses), "; ".join(filter(None, map(abridge, clauses)))),
        is_irreversible=impact.is_irreversible or RiskKind.IRREVERSIBLE in kinds or bool(deleted),
        deleted=(*impact.deleted, *deleted),
        exposed_nodes=(*impact.exposed_nodes, *(name for risk in risks for name in risk.exposed_nodes)),
        names_harm=impact.names_harm or bool(harms),
        is_routine=impact.is_routine and not harms,
    )


def _grade_risks(impact: Impact, harms: Set[RiskKind]) -> SafetyGrade:
    if RiskKind.DATA_LOSS in harms:
        return SafetyGrade.UNSAFE
    return SafetyGrade.DEGRADED if impact.grade is SafetyGrade.SAFE and harms else impact.grade
