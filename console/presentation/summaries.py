"""The state of the cluster and of each tier in a few words, as the head of the dashboard has them."""

from collections.abc import Sequence

from console.base.values.text import pluralize
from console.cluster.routing.serving import group_by_state
from console.cluster.snapshot import (
    Availability,
    Balancer,
    FaultTolerance,
    Health,
    Node,
    ReplicaSet,
    ServiceAvailability,
    Snapshot,
    SuccessState,
)
from console.cluster.verdict.verdict import Condition, Verdict
from console.presentation.rows import Status, StatusLevel, format_number
from console.presentation.tiers import Phrase

ACCEPTS_WRITES = "replica set accepts writes"
LEVEL_BY_CONDITION = {
    Condition.READING: StatusLevel.CHANGING,
    Condition.HEALTHY: StatusLevel.OK,
    Condition.DEGRADED: StatusLevel.WARNING,
    Condition.CRITICAL: StatusLevel.FAILED,
    Condition.NOT_SERVING: StatusLevel.FAILED,
    Condition.NO_PRIMARY: StatusLevel.FAILED,
    Condition.NO_MAJORITY: StatusLevel.FAILED,
    Condition.UNKNOWN: StatusLevel.UNKNOWN,
}


def summarize_verdict(verdict: Verdict) -> Status:
    """Return the verdict as a status. An orderly handover of the Primary is shown as a change, and not as a fault."""
    return Status(
        verdict.label, StatusLevel.CHANGING if verdict.switch_label else LEVEL_BY_CONDITION[verdict.condition]
    )


def summarize_service(service: ServiceAvailability, *, figures: bool) -> list[Phrase]:
    """Return a phrase each for requests and writes, such as `requests ok 238/s` and `writes fail`."""
    if service.requests.state == service.writes.state == SuccessState.NOT_MEASURED:
        return [_summarize_answer("requests and writes", service.requests, figures=False)]
    requests, writes = (_summarize_answer(name, answer, figures=figures) for name, answer in service.by_name.items())
    if may_client_writes_fail(service):
        writes = Phrase(ACCEPTS_WRITES if figures else "db writable")
    return [requests, writes]


def may_client_writes_fail(service: ServiceAvailability) -> bool:
    """Whether writes succeed while requests fail, so that those of the clients may never reach the replica set."""
    return service.requests.is_failing and service.writes.result is SuccessState.YES


def list_tolerance_texts(limit: FaultTolerance) -> list[str]:
    """Return `can lose 1 balancer, 2 servers, 1 member` and shorter forms; or the machines, if they have several roles.

    The shorter forms have the tiers without a condition, and only the weakest tier.
    """
    condition = " (if clients switch)" if limit.must_clients_switch else ""
    if limit.machines is not None:
        text = f"can lose {pluralize(limit.machines, 'machine')}{condition}"
        return [text if limit.machines else "cannot lose any machine"]
    counts = {"balancer": limit.balancers, "server": limit.app_servers, "member": limit.members}
    texts = {tier: pluralize(count, tier) + (condition if tier == "balancer" else "") for tier, count in counts.items()}
    if not limit.are_balancers_known:
        del counts["balancer"]
    unconditional = [tier for tier in counts if not (condition and tier == "balancer")]
    forms = counts, unconditional, [min(reversed(counts), key=counts.__getitem__)]
    return [f"can lose {', '.join(texts[tier] for tier in form)}" for form in forms]


def count_serving(snapshot: Snapshot) -> Phrase:
    groups = group_by_state(snapshot.app_servers)
    serving = sum(len(group) for group in groups if group[0].is_serving)
    some_unknown = any(group[0].health is Health.UNKNOWN for group in groups)
    return _summarize_ratio(serving, len(snapshot.app_servers), "serving", some_unknown)


def count_seen_hosts(nodes: Sequence[Node]) -> Phrase:
    healths = [node.health for node in nodes]
    return _summarize_ratio(healths.count(Health.UP), len(nodes), "seen", Health.UNKNOWN in healths)


def count_balancers(balancers: Sequence[Balancer]) -> Phrase:
    """Count the load balancers that are up. One that runs, but lets no client in, does not count."""
    up_count = sum(balancer.health is Health.UP and balancer.accepts_clients for balancer in balancers)
    some_unknown = any(balancer.health is Health.UNKNOWN for balancer in balancers)
    return _summarize_ratio(up_count, len(balancers), "up", some_unknown)


def count_votes(replica_set: ReplicaSet) -> Phrase:
    if replica_set.members and not replica_set.is_known:
        return Phrase("not read yet", StatusLevel.UNKNOWN)
    some_unknown = any(member.health is Health.UNKNOWN for member in replica_set.members)
    votes = _summarize_ratio(replica_set.voters_up, replica_set.votes, "votes", some_unknown)
    lacks_majority = not some_unknown and replica_set.voters_up < replica_set.majority
    return Phrase(votes.text, StatusLevel.FAILED) if lacks_majority else votes


def _summarize_ratio(good: int, total: int, label: str, some_unknown: bool) -> Phrase:
    """Return a phrase such as `2 of 3 up`; it is empty if the total is 0."""
    if not total:
        return Phrase("")
    text = f"{good} of {total} {label}"
    if good == total:
        return Phrase(text, StatusLevel.QUIET)
    if some_unknown:
        return Phrase(text if good else "unknown", StatusLevel.UNKNOWN)
    return Phrase(text, StatusLevel.WARNING if good else StatusLevel.FAILED)


def _summarize_answer(name: str, answer: Availability, *, figures: bool) -> Phrase:
    """Return a phrase such as `requests ok 238/s`, `66 % of requests fail` or `requests wait, 1 failed`."""
    outcome = "wait" if answer.is_waiting else "fail"
    if name == "requests" and answer.is_waiting and answer.traffic.failed:
        outcome += f", {answer.traffic.failed} failed"
    match answer.result:
        case SuccessState.YES if answer.is_only_probed:
            return Phrase("probe ok, clients not measured" if figures else "clients not measured")
        case SuccessState.YES:
            response_ms = answer.traffic.response_ms if name == "requests" else None
            values = filter(None, (answer.headline_value, format_number(response_ms, "{:.0f} ms", "")))
            return Phrase(f"{name} ok {', '.join(values) if figures else ''}".rstrip())
        case SuccessState.PARTLY:
            share = f"{answer.headline_value} of" if answer.headline_value else "some"
            return Phrase(f"{share} {name} {outcome}", StatusLevel.FAILED)
        case SuccessState.NO:
            return Phrase(f"{name} {outcome}", StatusLevel.WARNING if answer.is_waiting else StatusLevel.FAILED)
        case SuccessState.NOT_MEASURED if answer.is_recovering:
            return Phrase(f"{name} recovering", StatusLevel.WARNING)
        case SuccessState.NOT_MEASURED:
            return Phrase(f"{name} not measured", StatusLevel.QUIET)
