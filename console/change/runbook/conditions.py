"""Conditions that a stage can check or wait for; each is a pure function of a snapshot."""

from collections.abc import Callable, Mapping
from functools import partial

from console.change.model.plan import Check
from console.cluster.analysis.candidates import LAG_LIMIT_S
from console.cluster.analysis.redundancy import quorum, serving
from console.cluster.base.freshness import FRESH_S, fresh
from console.cluster.snapshot import Health, MemberState, Result, Severity, Snapshot

Condition = Callable[[Snapshot], Check]
TargetCondition = Callable[[Snapshot, str, str], Check]
"""Of a snapshot, the name of a target, and the boot ID of its host when the runbook reached it."""


def _all_servers_serve(snapshot: Snapshot) -> Check:
    servers = [server for server in snapshot.app_servers if server.pools]
    well = [server for server in servers if server.serving and fresh(server.age_s)]
    wrong = ", ".join(server.name for server in servers if server not in well)
    if not wrong and snapshot.service.requests.failing:
        return _check_answer("requests", snapshot)
    return Check(
        says="application servers in service",
        ok=bool(servers) and len(well) == len(servers),
        value=f"{len(well)} of {len(servers)}" + (f", not {wrong}" if wrong else ""),
        limit=f"all, seen within {FRESH_S:g} s",
    )


def _all_members_replicate(snapshot: Snapshot) -> Check:
    members = [member for member in snapshot.replica_set.members if member.configured]
    well = [
        member
        for member in members
        if member.health is Health.UP
        and member.state in (MemberState.PRIMARY, MemberState.SECONDARY)
        and (member.writable or (member.lag_s is not None and member.lag_s <= LAG_LIMIT_S))
    ]
    wrong = ", ".join(f"{member.name} {member.state}" for member in members if member not in well)
    if not wrong and snapshot.service.writes.failing:
        return _check_answer("writes", snapshot)
    return Check(
        says="members that are PRIMARY or up to date",
        ok=bool(members) and len(well) == len(members),
        value=f"{len(well)} of {len(members)}" + (f", not {wrong}" if wrong else ""),
        limit=f"all, lag at most {LAG_LIMIT_S:g} s",
    )


def _one_primary(snapshot: Snapshot) -> Check:
    leading = [member.name for member in snapshot.replica_set.members if member.writable]
    return Check(says="Primary", ok=len(leading) == 1, value=", ".join(leading) or "none", limit="exactly one")


def _no_primary(snapshot: Snapshot) -> Check:
    writable = any(member.writable for member in snapshot.replica_set.members)
    return Check(says="Primary", ok=not writable, value=_one_primary(snapshot).value, limit="none")


def _one_member_can_fail(snapshot: Snapshot) -> Check:
    left = quorum(snapshot.replica_set).members
    return Check(says="members that can fail while writes continue", ok=left >= 1, value=str(left), limit="at least 1")


def _one_server_can_fail(snapshot: Snapshot) -> Check:
    left = max(0, serving(snapshot) - 1)
    return Check(
        says="application servers that can fail while service continues",
        ok=left >= 1,
        value=str(left),
        limit="at least 1",
    )


def _nothing_critical(snapshot: Snapshot) -> Check:
    found = [finding.says for finding in snapshot.findings if finding.severity is Severity.CRITICAL]
    found = found or [answer.evidence for answer in snapshot.service.answers.values() if answer.failing]
    value = "; ".join(found) or "none"
    return Check(says="critical findings", ok=not found, value=value, limit="none")


def _check_answer(name: str, snapshot: Snapshot) -> Check:
    answer = snapshot.service.answers[name]
    return Check(says=f"{name} succeed", ok=answer.result is Result.YES, value=answer.describe(), limit="yes")


def _all_balancers_answer(snapshot: Snapshot) -> Check:
    wrong = [b.name for b in snapshot.balancers if b.health is not Health.UP or not fresh(b.age_s)]
    return Check(
        says="load balancers that answer",
        ok=bool(snapshot.balancers) and not wrong,
        value=f"not {', '.join(wrong)}" if wrong else f"all {len(snapshot.balancers)}",
        limit=f"all, seen within {FRESH_S:g} s",
    )


def _host_answers(snapshot: Snapshot, target: str, boot_id: str) -> Check:
    node = snapshot.node(target)
    if node is None or not node.shell:
        return Check(
            says=f"host of {target}", ok=True, value="not read: no shell is configured for it", limit="answers"
        )
    if node.health is not Health.UP:
        value = f"{node.health}: {node.reason or 'no reason given'}"
        return Check(says=f"host of {target}", ok=False, value=value, limit="answers")
    value = f"answers; rebooted: {_rebooted(snapshot, target, boot_id).value}" if boot_id else "answers"
    return Check(says=f"host of {target}", ok=True, value=value, limit="answers")


def _rebooted(snapshot: Snapshot, target: str, boot_id: str) -> Check:
    node = snapshot.node(target)
    now = node.boot_id if node else ""
    value = "yes" if now != boot_id else "no, its boot ID is unchanged"
    if not now or not boot_id:
        value = f"unknown, its boot ID {'cannot be read' if not now else 'was not read before'}"
    return Check(
        says=f"host of {target} rebooted", ok=bool(now and boot_id) and now != boot_id, value=value, limit="yes"
    )


CONDITIONS: Mapping[str, Condition] = {
    "every app server serves": _all_servers_serve,
    "every member replicates": _all_members_replicate,
    "one primary": _one_primary,
    "no primary": _no_primary,
    "one member can fail": _one_member_can_fail,
    "one app server can fail": _one_server_can_fail,
    "nothing critical": _nothing_critical,
    "every balancer answers": _all_balancers_answer,
    "requests succeed": partial(_check_answer, "requests"),
    "writes succeed": partial(_check_answer, "writes"),
    "a member may be lost": _one_member_can_fail,
    "an app server may be lost": _one_server_can_fail,
}
"""By the name that runbooks use; the last two are the older names of `one … can fail`."""
REBOOTED = "the host was rebooted"
TARGET_CONDITIONS: Mapping[str, TargetCondition] = {"the host answers": _host_answers, REBOOTED: _rebooted}
"""Conditions of the current target: only within an `each`."""
