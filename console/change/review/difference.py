"""Says in one sentence why a plan that was shown is no longer the current one."""

from collections.abc import Iterable, Iterator

from console.change.engine.confirmation import describe_worsening
from console.change.values.plan import Plan
from console.cluster.snapshot import AppServer, Balancer, Health, Member, Snapshot

MAX_CAUSES = 2


def explain_difference(shown: Plan, latest: Plan, before: Snapshot, now: Snapshot) -> str | None:
    """Return a sentence such as `app3 went down, so this plan is now unsafe.`; None if it can still be confirmed."""
    if not shown.is_repeated_by(latest):
        if dict(shown.state_fingerprint).get("Primary") != dict(latest.state_fingerprint).get("Primary"):
            primary = now.replica_set.primary
            cause = f"{primary.name} became Primary" if primary else "The Primary was lost"
            return f"{cause}, so this plan has changed."
        if shown.has_state_of(latest):
            return "The cluster has changed, so the steps of this plan are different now."
        return f"The cluster has changed: {_join(shown.list_differences(latest))}."
    if latest.blocking_checks:
        return f"This plan would now be refused: {latest.blocking_checks[0].describe()}."
    if not (worsening := describe_worsening(shown, latest)):
        return None
    causes = list(_list_losses(shown, latest, before, now))
    is_routine_no_more = shown.impact.is_routine and latest.impact.needs_name
    if causes and (latest.impact.is_worse_than(shown.impact) or is_routine_no_more):
        grade = "riskier" if latest.impact.description == shown.impact.description else latest.impact.description
        return f"{_join(causes)}, so this plan is now {grade}."
    return f"The cluster has changed: {worsening}."


def _list_losses(shown: Plan, latest: Plan, before: Snapshot, now: Snapshot) -> Iterator[str]:
    """Yield a clause for each lost node, in a tier that this plan affects and that has less in service than before."""
    then = shown.impact
    if latest.impact.before.servers_up < then.before.servers_up and then.after.votes_up == then.before.votes_up:
        yield from _list_health_losses((*before.balancers, *before.app_servers), (*now.balancers, *now.app_servers))
        for server in now.app_servers:
            old = before.find_app_server(server.name)
            if old and old.is_serving and not server.is_serving and server.health is old.health:
                yield f"{server.name} went out of service"
    if latest.impact.before.votes_up < then.before.votes_up and then.after.servers_up == then.before.servers_up:
        yield from _list_health_losses(before.replica_set.members, now.replica_set.members)


def _list_health_losses(
    before: Iterable[AppServer | Balancer | Member], now: Iterable[AppServer | Balancer | Member]
) -> Iterator[str]:
    was_up = {node.name for node in before if node.health is Health.UP}
    for node in now:
        if node.name in was_up and node.health is not Health.UP:
            yield f"{node.name} {'went down' if node.health is Health.DOWN else 'can no longer be read'}"


def _join(causes: list[str]) -> str:
    more = len(causes) - MAX_CAUSES
    return f"{'; '.join(causes[:MAX_CAUSES])} (and {more} more)" if more > 0 else " and ".join(causes)
