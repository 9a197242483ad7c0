"""The warnings about configuration and counters that a plan relies on, and that could not be read.

What is missing here would not refuse the plan: it would look like no stick table, no lock or no session.
"""

from collections.abc import Collection, Iterator

from msgspec.structs import replace

from console.base.values.freshness import NOT_READ_YET_REASON
from console.base.values.reason import CONNECTION_FAILURES, Reason, ReasonCode
from console.change.operations.pools.operations import find_pool_member
from console.change.operations.pools.skipped_balancers import list_backend_servers
from console.change.planning.draft import Draft
from console.change.values.plan import Check, Plan
from console.cluster.installations import has_own_key_in_outage
from console.cluster.snapshot import Health, Member, Snapshot


def check_unread_data(draft: Draft) -> Iterator[Check]:
    snapshot = draft.snapshot
    plan = draft.plan
    if plan.steps:
        yield from _check_sessions(snapshot, plan)
        yield from _check_balancer_configuration(snapshot, plan)
        yield from _check_member_measurements(snapshot, plan)
        yield from _check_installations(snapshot, plan, draft.plugins.installation_readers)


def _check_sessions(snapshot: Snapshot, plan: Plan) -> Iterator[Check]:
    """Warn if the sessions of a server were not reported.

    Some load balancers count no sessions. One that counts those of other servers has failed to report these.
    """
    entries = list_backend_servers(tuple(step.proof for step in plan.steps if step.proof.waits_for_sessions))
    for entry in dict.fromkeys(entries):
        if (own := find_pool_member(snapshot, entry)) is None or own.sessions is not None:
            continue
        peers = (peer for server in snapshot.app_servers for peer in server.known_pool_entries)
        if any(p.sessions is not None and (p.balancer, p.backend) == (entry.balancer, entry.backend) for p in peers):
            reason = f"{entry.balancer} has not reported them for the backend {entry.backend}"
            yield Check.from_failed_read(f"sessions of {entry.server}", reason)


def _check_balancer_configuration(snapshot: Snapshot, plan: Plan) -> Iterator[Check]:
    """Warn of an unread configuration of a load balancer: it shows pinned clients, and what a reload changes."""
    failed = [balancer for balancer in snapshot.balancers if balancer.facts.config_problem]
    changed = {plan.target, *(entry.balancer for entry in list_backend_servers(plan.steps))} if failed else ()
    for balancer in failed:
        if balancer.name in changed:
            yield _report_failed_read(f"configuration file of {balancer.name}", balancer.facts.config_problem)


def _check_member_measurements(snapshot: Snapshot, plan: Plan) -> Iterator[Check]:
    """Warn of unread facts that decide whether a member may be lost: write concern, backup lock and index builds."""
    replica_set = snapshot.replica_set
    target = snapshot.find_member(plan.target) if plan.effect.stops_service else None
    is_measured = any(member.backup_lock is not None for member in replica_set.members)  # not by every plugin
    if not is_measured or not (target or plan.causes_election):
        return
    if replica_set.primary and replica_set.write_concern is None:
        yield _report_missing_measurement("default write concern", replica_set.primary)
    if target and target.health is Health.UP and target.data_bearing and target.configured:
        if target.backup_lock is None:
            yield _report_missing_measurement(f"backup lock of {target.name}", target)
        if target.index_builds is None:
            yield _report_missing_measurement(f"index builds of {target.name}", target)


def _check_installations(snapshot: Snapshot, plan: Plan, servers: Collection[str]) -> Iterator[Check]:
    """Warn if an installation that the plan relies on could not be read.

    A server is compared with another one before it gets traffic, and may run background tasks until it stops.
    """
    adds_traffic = plan.effect.adds_traffic
    if plan.target not in servers or not (adds_traffic or plan.effect.stops_service):
        return
    others = [name for name in servers if name != plan.target]
    if reason := _find_installation_failure(snapshot, plan.target):
        yield Check.from_failed_read(f"installation on {plan.target}", reason)
    elif has_own_key_in_outage(snapshot, plan.target):
        return
    elif adds_traffic and others:
        failures = [failure for name in others if (failure := _find_installation_failure(snapshot, name))]
        if len(failures) == len(others):
            yield Check.from_failed_read("installations on the other servers", failures[0])


def _find_installation_failure(snapshot: Snapshot, server: str) -> str | None:
    """Return why a server's installation was not read.

    It is None if the server has answered, also if a file is missing or may not be read.
    """
    installation = snapshot.find_installation(server)
    if installation is None:
        return NOT_READ_YET_REASON
    errors = (item.read_error for item in installation.items)
    return installation.reason or next((error for error in errors if error.code in CONNECTION_FAILURES), None)


def _report_missing_measurement(name: str, member: Member) -> Check:
    if member.missing_privileges:
        fix = "`watchkeeper config roles` prints the current roles"
        reason = Reason("the monitoring user lacks a privilege", ReasonCode.MISSING_ROLE, fix=fix)
    else:
        reason = Reason(f"no answer from {member.name}", ReasonCode.NO_ANSWER)
    return _report_failed_read(name, reason)


def _report_failed_read(name: str, reason: str) -> Check:
    """Return the warning for a failed read, which usually needs a typed name.

    What the installed permissions never allow needs none: a name for every plan would become a habit.
    """
    check = Check.from_failed_read(name, reason)
    is_denied = check.unread_cause in (ReasonCode.PERMISSION_DENIED, ReasonCode.MISSING_ROLE)
    return replace(check, unread_cause=None) if is_denied else check
