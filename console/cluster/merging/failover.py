"""Adds the state of their virtual addresses to the load balancers."""

from collections.abc import Mapping

from msgspec.structs import replace

from console.base.values.freshness import NOT_READ_YET_REASON
from console.base.values.reason import Reason
from console.cluster.availability.requests import MIN_CLIENT_REQUESTS_PER_S
from console.cluster.layout import Layout
from console.cluster.observed import Observation
from console.cluster.snapshot import Balancer, Health, Probe, SuccessState
from console.cluster.snapshot.failover import FailoverStatus, StandbyResult
from console.cluster.views import BalancerView, StandbysView


def add_address_change_age(view: FailoverStatus, before: FailoverStatus, elapsed_s: float) -> FailoverStatus:
    """The view, with the time since its addresses changed; `before` was read `elapsed_s` earlier."""
    if (view.held_addresses, view.is_known) != (before.held_addresses, before.is_known):
        return replace(view, address_change_age_s=0.0)
    return replace(view, address_change_age_s=_add(before.address_change_age_s, elapsed_s))


def has_site_returned(probe: Probe, before: Probe) -> bool:
    answering = SuccessState.YES, SuccessState.PARTLY
    return not probe.balancer and probe.result in answering and before.result not in answering


def has_site_recovered(probe: Probe, before: Probe) -> bool:
    return not probe.balancer and before.failure is not None and probe.failure is None


def add_failover_state(
    balancers: tuple[Balancer, ...],
    layout: Layout,
    reads: Mapping[str, Observation[FailoverStatus]],
    now_s: float,
    recovered_s: float,
) -> tuple[Balancer, ...]:
    """Return the load balancers with the state of their virtual addresses.

    `recovered_s` is when a probe of the site last stopped failing.
    """
    programs = {config.name: config.failover for config in layout.balancers if config.failover}

    def merge(name: str) -> FailoverStatus:
        if (seen := reads.get(name)) is None:
            return FailoverStatus(node=name, program=programs[name], reason=NOT_READ_YET_REASON)
        view = seen.view
        age_s = seen.get_age_s(now_s)
        if seen.is_stale(now_s, layout.stale_after_s):
            view = FailoverStatus(node=name, addresses=view.addresses, reason=Reason("its last result is too old"))
        return replace(
            view,
            program=programs[name],
            age_s=age_s,
            address_change_age_s=_add(view.address_change_age_s, age_s),
            was_read_before_recovery=seen.at_s < recovered_s,
        )

    return tuple(replace(b, failover=merge(b.name)) if b.name in programs else b for b in balancers)


def add_standby_results(
    balancers: tuple[Balancer, ...], seen: Observation[StandbysView] | None, now_s: float
) -> tuple[Balancer, ...]:
    """Return the load balancers with the results of the probes at their own addresses.

    A result ends when its load balancer is no longer up, because the next process reads its files again.
    """
    if seen is None:
        return balancers
    results = {result.node: result for result in seen.view.results}

    def add_result(balancer: Balancer, host: FailoverStatus) -> Balancer:
        result = results.get(host.node, StandbyResult(node=host.node, reason=seen.view.reason or NOT_READ_YET_REASON))
        if balancer.health is not Health.UP:
            result = StandbyResult(node=host.node, reason=Reason(f"it is {balancer.health}"))
        return replace(balancer, failover=replace(host, standby_result=replace(result, age_s=seen.get_age_s(now_s))))

    return tuple(add_result(b, b.failover) if b.failover else b for b in balancers)


def drop_faults_of_probes(view: BalancerView) -> BalancerView:
    """Return the view of a standby without faults, unless it has many errors.

    Its few errors are those of consoles or of its former clients, and reach no client now.
    """
    facts = view.facts
    if any((route.errors_s or 0.0) >= MIN_CLIENT_REQUESTS_PER_S for route in (*facts.frontends, *facts.backends)):
        return view
    facts = replace(
        facts,
        frontends=tuple(replace(route, fault=None) for route in facts.frontends),
        backends=tuple(replace(route, fault=None) for route in facts.backends),
        needs_more_readings=False,
    )
    return replace(view, facts=facts, servers=tuple(replace(entry, fault=None) for entry in view.servers))


def _add(age_s: float | None, elapsed_s: float) -> float | None:
    return None if age_s is None else age_s + elapsed_s
