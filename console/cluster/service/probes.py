"""What the failure of a probe means for clients."""

from console.cluster.service.sight import is_cut_off, is_disturbed
from console.cluster.snapshot import Probe, ProbeFailure, Result, Snapshot

MIN_CLIENT_REQUESTS_PER_S = 2.0
"""Fewer answers than this, beside those of its own probes, may all be for other consoles and for monitoring."""


def list_failing_probes(snapshot: Snapshot) -> list[Probe]:
    """The probes that fail for a reason outside this machine and its network."""
    failing = [probe for probe in snapshot.probes if probe.failure and not is_blocked(probe, snapshot)]
    if failing and (is_cut_off(snapshot) or is_disturbed(snapshot)):
        return [probe for probe in failing if probe.failure is not ProbeFailure.UNREACHED]
    return failing


def list_failing_addresses(snapshot: Snapshot) -> list[Probe]:
    """The failing probes that clients depend on: with a working address of the site, not those of load balancers."""
    site_answers = any(not probe.balancer and probe.result is Result.YES for probe in snapshot.probes)
    return [probe for probe in list_failing_probes(snapshot) if not (probe.balancer and site_answers)]


def loses_clients(balancer: str, snapshot: Snapshot) -> bool:
    """Whether an address fails that may lead to this load balancer."""
    return any(probe.balancer in ("", balancer) for probe in list_failing_addresses(snapshot))


def is_blocked(probe: Probe, snapshot: Snapshot) -> bool:
    """The probe gets no answer at all, while the counters show that clients are served at its address."""
    if probe.failure is not ProbeFailure.UNREACHED or probe.result is not Result.NO:
        return False
    # The counted clients may all use another address that leads to the same load balancers.
    if any(other.balancer == probe.balancer and other.result is Result.YES for other in snapshot.probes):
        return False
    facts = [balancer.facts for balancer in snapshot.balancers if probe.balancer in ("", balancer.name)]
    if any(route.blocked or route.fault for fact in facts for route in (*fact.frontends, *fact.backends)):
        return False
    served = sum(route.traffic.succeeded_per_s for fact in facts for route in fact.backends if route.traffic)
    return served - sum(other.traffic.succeeded_per_s for other in snapshot.probes) >= MIN_CLIENT_REQUESTS_PER_S
