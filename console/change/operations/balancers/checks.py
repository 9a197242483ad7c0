"""The checks before a load balancer's host gives up its virtual addresses."""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from console.base.values.freshness import describe_age, is_fresh, is_not_read_yet
from console.base.values.reason import Reason, ReasonCode
from console.base.values.text import join_names
from console.change.operations.balancers.pool_state import (
    explain_balancer_not_ready,
    find_reenabled_server,
    make_balancer_view,
)
from console.change.operations.pools.fixes import (
    RETRY_FIX,
    describe_access_fix,
    describe_connection_fix,
    suggest_repair,
)
from console.change.values.plan import Check, PlanError
from console.cluster.remaining_traffic import STATE_LABELS
from console.cluster.replication.reachability import is_seen_up
from console.cluster.routing.virtual_addresses import (
    VirtualAddress,
    find_client_fault,
    find_failover_status,
    list_virtual_addresses,
    suggest_ending_silence,
)
from console.cluster.snapshot import Balancer, Health, Snapshot, SuccessState
from console.cluster.snapshot.failover import FailoverStatus
lazy from console.cluster.findings.unrepaired_balancers import find_unrepaired_fault

MAX_FAILOVER_STATE_AGE_S = 15.0
"""The age up to which a failover state counts. It is long, because one read is several commands on the host."""


def find_balancer(snapshot: Snapshot, name: str) -> Balancer:
    """Return the load balancer with this name. Raises PlanError if it is unknown, or not managed."""
    balancer = snapshot.find_balancer(name)
    if balancer is None:
        raise PlanError.from_unknown_name("load balancer", name, [balancer.name for balancer in snapshot.balancers])
    if not balancer.is_managed:
        raise PlanError(f"the load balancer {name} is not managed by this console: ask its owner")
    return balancer


def list_successor_balancers(snapshot: Snapshot, name: str) -> list[str]:
    """The load balancers that have, or may get, the clients of its virtual addresses while it is out of service."""
    addresses = list_virtual_addresses(snapshot, name)
    return list(dict.fromkeys(host.node for shared in addresses for host in _list_successors(shared, name)))


def check_handover(snapshot: Snapshot, own: FailoverStatus) -> tuple[Check, ...]:
    """Check that other hosts serve all addresses of this one afterwards.

    A holder gives them up even if no other host takes them.
    """
    checks = [*check_failover_controllable(own)]
    for shared in list_virtual_addresses(snapshot, own.node):
        checks += _check_address(shared, own)
    for name in list_successor_balancers(snapshot, own.node):
        checks.append(check_successor_balancer(snapshot, name, own.node))
        if own.held_addresses:
            checks += check_standby(snapshot, name)
            checks += _check_election(snapshot, name)
    if unlisted := {address for router in own.routers for address in router.addresses} - set(own.addresses):
        value = f"{join_names(unlisted)}; no other host was checked for them"
        checks.append(
            Check(name=f"other addresses of {own.title}", ok=False, actual=value, expected="none", is_warning_only=True)
        )
    return tuple(dict.fromkeys(checks))


def check_failover_controllable(own: FailoverStatus) -> Iterator[Check]:
    """Check that the state of the failover service is known, and may be changed."""
    yield _check_known(own)
    if own.forbidden:
        yield Check(
            name=f"permission to start and stop {own.title}",
            ok=False,
            actual=own.forbidden,
            expected="yes",
            fix=describe_access_fix(own.node),
        )


def check_successor_balancer(snapshot: Snapshot, name: str, source: str, *, with_holds: bool = True) -> Check:
    """Check that this load balancer serves as well as the source, and uses no server that is out of service."""
    balancer = snapshot.find_balancer(name)
    fix = f"repair {name} or its servers first; `watchkeeper check` shows the cause"
    if balancer and not is_seen_up(balancer):
        fix = suggest_repair(snapshot, balancer)
    problem = explain_balancer_not_ready(make_balancer_view(snapshot, name), make_balancer_view(snapshot, source))
    if not problem and balancer and not is_fresh(balancer.age_s):
        problem = describe_age(balancer.age_s)
    if not problem and (reopened := find_reenabled_server(snapshot, name, source, with_holds=with_holds)):
        server, admin = reopened
        problem = f"{server} is not {STATE_LABELS[admin]} there"
        fix = f"run `{admin} {server}` or `ready {server}`"
    if not problem and _drops_packets(snapshot, name) and not _drops_packets(snapshot, source):
        problem = "it drops packets for the virtual address"
        fix = f"remove vrrp_strict or no_accept from the failover configuration of {name}, then run `restart {name}`"
    value = f"no, {problem}" if problem else "yes"
    return Check(
        name=f"{name} can serve the clients",
        ok=not problem,
        actual=value,
        expected="yes",
        fix=fix,
        failure=f"{name} cannot serve the clients: {problem}" if problem else "",
    )


def check_standby(snapshot: Snapshot, name: str) -> Iterator[Check]:
    """Check by its test request that a standby would serve clients.

    A fault only warns if no holder serves them now, because nothing gets worse.
    """
    host = find_failover_status(snapshot, name)
    if host is None or (result := host.standby_result) is None or find_balancer(snapshot, name).health is not Health.UP:
        return
    title = f"test request to {name}"
    fix = f"correct that on {name}, then run `reload {name}` or `restart {name}`"
    if result.is_silent:
        fix = suggest_ending_silence(name)
    check = Check(name=title, ok=result.has_passed, actual=result.describe(), expected="answered", fix=fix)
    if is_not_read_yet(result):
        yield Check.from_failed_read(title, result.reason)
    elif result.fault and may_peer_serve(snapshot, name):
        yield check
    elif (result.age_s or 0.0) > MAX_FAILOVER_STATE_AGE_S:
        yield Check.from_failed_read(title, Reason(describe_age(result.age_s), ReasonCode.OUTDATED))
    elif result.fault:
        yield replace(check, is_warning_only=True)
    else:
        yield replace(check, is_warning_only=True, fix=f"check the certificate and the answer of {name} yourself")


def check_hang_has_ended(snapshot: Snapshot, name: str) -> Iterator[Check]:
    """Yield a failed check if a running load balancer still has the hang for which it was taken out."""
    balancer = find_balancer(snapshot, name)
    if find_unrepaired_fault(snapshot, name) and balancer.reason.code is ReasonCode.NO_ANSWER:
        fix = f"if it hangs, run `restart {name}`; otherwise {describe_connection_fix(name)}"
        yield Check(name=f"answer of {name}", ok=False, actual=balancer.reason, expected="any", fix=fix)


def check_balancer_writable(snapshot: Snapshot, name: str) -> Iterator[Check]:
    """Yield a failed check if the load balancer refuses changes, so that its pools cannot be restored.

    That is unknown while it does not answer.
    """
    balancer = find_balancer(snapshot, name)
    if balancer.health is Health.UP and balancer.writable is False:
        yield Check(
            name=f"{name} accepts changes",
            ok=False,
            actual=balancer.read_only_reason or "no",
            failure=": ".join(filter(None, (f"{name} accepts no changes", balancer.read_only_reason))),
            expected="yes",
            fix=describe_access_fix(name),
        )


def may_peer_serve(snapshot: Snapshot, standby: str) -> bool:
    """Whether another host serves its addresses. One that cannot be read may do so, unless all requests fail."""
    hosts = (host for shared in list_virtual_addresses(snapshot, standby) for host in shared.hosts)
    is_site_down = snapshot.availability.requests.result is SuccessState.NO
    holders = (host for host in hosts if host.held_addresses or not (host.is_known or is_site_down))
    return any(
        find_balancer(snapshot, host.node).health is not Health.DOWN and not find_client_fault(snapshot, host)
        for host in holders
        if host.node != standby
    )


def _drops_packets(snapshot: Snapshot, name: str) -> bool:
    host = find_failover_status(snapshot, name)
    return host is not None and host.drops_packets


def _check_election(snapshot: Snapshot, name: str) -> Iterator[Check]:
    """Warn of doubts about a successor's failover service: failing checks, or packets that it may drop.

    They refuse nothing: a planned move does not depend on priorities, because the holder leaves the election.
    """
    if (host := find_failover_status(snapshot, name)) is None:
        return
    if host.unchecked_reason:
        value = f"not checked: {host.unchecked_reason}"
        yield Check(
            name=f"{host.title} accepts packets",
            ok=False,
            actual=value,
            expected="yes",
            failure=f"it is not checked whether {host.title} accepts packets: {host.unchecked_reason}",
            is_warning_only=True,
        )
    if host.failing_checks:
        value = join_names(host.failing_checks)
        yield Check(
            name=f"failing checks of {host.title}", ok=False, actual=value, expected="none", is_warning_only=True
        )


def _check_known(host: FailoverStatus) -> Check:
    is_recent = host.age_s is not None and host.age_s <= MAX_FAILOVER_STATE_AGE_S
    value = host.describe() if is_recent or host.reason else describe_age(host.age_s)
    fix = (
        f"make its state readable; `watchkeeper config test` shows what fails on {host.node}"
        if host.reason
        else RETRY_FIX
    )
    return Check(
        name=host.title, ok=host.is_known and is_recent and not host.reason, actual=value, expected="known", fix=fix
    )


def _check_address(shared: VirtualAddress, own: FailoverStatus) -> Iterator[Check]:
    address = shared.address
    holders = shared.holders
    successors = _list_successors(shared, own.node)
    others = [host for host in shared.hosts if host.node != own.node]
    yield from map(_check_known, others if own.node in holders or not holders else successors)
    yield Check(
        name=f"holder of {address}",
        ok=len(holders) == 1,
        actual=join_names(holders),
        expected="exactly one",
        fix=_suggest_way_to_one_holder(shared),
    )
    if own.node in holders and not own.reason and not own.find_router(address):
        fix = "correct `addresses` in the cluster file" if own.is_running else f"run `start {own.node}` first"
        failure = f"{own.title} does not control {address}"
        yield Check(
            name=f"{own.title} controls {address}", ok=False, actual="no", expected="yes", fix=fix, failure=failure
        )
    states = "".join(f"; {host.title}: {host.role}" for host in others if not successors)
    yield Check(
        name=f"other hosts for {address}",
        ok=bool(successors),
        actual=join_names(host.node for host in successors) + states,
        expected="at least 1",
        fix=_suggest_standby(others),
    )


def _suggest_way_to_one_holder(shared: VirtualAddress) -> str:
    if shared.holders:
        return f"repair the network between {join_names(shared.holders)}, so that they can elect one holder"
    return _suggest_standby(shared.hosts)


def _suggest_standby(hosts: Sequence[FailoverStatus]) -> str:
    """What lets one of these hosts take an address."""
    if stopped := [host.node for host in hosts if host.is_known and not host.is_running]:
        return f"run `start {stopped[0]}` first"
    if unread := [host.node for host in hosts if not host.is_known]:
        return describe_connection_fix(unread[0])
    if hosts:
        return f"find out why {hosts[0].title} does not take it; `watchkeeper check` shows known causes"
    return "add a second load balancer with this address to the cluster file"


def _list_successors(shared: VirtualAddress, name: str) -> list[FailoverStatus]:
    candidates = shared.list_candidates(without=name)
    return candidates if name in shared.holders else [host for host in candidates if host.node in shared.holders]
