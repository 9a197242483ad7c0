"""The JSON documents of `status`, `check` and `events`."""

from typing import Any

from console.cluster.events.timeline_entry import TimelineEntry
from console.cluster.snapshot import (
    AppServer,
    Availability,
    Balancer,
    FaultTolerance,
    Finding,
    Health,
    Hold,
    Lease,
    Member,
    Node,
    Probe,
    Snapshot,
    Traffic,
)
from console.cluster.snapshot.failover import FailoverStatus
from console.cluster.snapshot.repair import Repair
from console.cluster.verdict.next_step import suggest_next_step
from console.cluster.verdict.verdict import assess_cluster
from console.presentation.evidence import evidence_to_json


def status_to_json(snapshot: Snapshot) -> dict[str, Any]:
    """Return the document that `status --json` prints."""
    replica_set = snapshot.replica_set
    primary = replica_set.primary
    return {
        "cluster": snapshot.cluster,
        "at": snapshot.at.isoformat(),
        "environment": snapshot.environment,
        "tolerates": fault_tolerance_to_json(snapshot.fault_tolerance),
        **availability_to_json(snapshot),
        "probes": [_probe_to_json(probe) for probe in snapshot.probes],
        "app_servers": [_server_to_json(server) for server in snapshot.app_servers],
        "balancers": [_balancer_to_json(balancer) for balancer in snapshot.balancers],
        "replica_set": {
            "name": replica_set.name,
            "term": replica_set.term,
            "config_version": replica_set.config_version,
            "primary": primary.name if primary else None,
            "votes": replica_set.votes,
            "majority": replica_set.majority,
            "members": [_member_to_json(member) for member in replica_set.members],
        },
        "nodes": [_node_to_json(node) for node in snapshot.nodes],
        "findings": [finding_to_json(finding, snapshot) for finding in snapshot.findings],
        "lease": snapshot.lease and _lease_to_json(snapshot.lease),
        "lease_reason": snapshot.lease_error,
        "holds": [_hold_to_json(hold) for hold in snapshot.holds],
        "holds_reason": snapshot.holds_problem,
    }


def availability_to_json(snapshot: Snapshot) -> dict[str, Any]:
    """Return the verdict, and whether requests and writes succeed, as `status`, `check` and `fleet` print them."""
    answers = {name: _answer_to_json(answer) for name, answer in snapshot.availability.by_name.items()}
    verdict = assess_cluster(snapshot)
    return {"verdict": str(verdict.condition), "switching_primary": bool(verdict.switch_label), "service": answers}


def _answer_to_json(answer: Availability) -> dict[str, Any]:
    return {
        "result": str(answer.result),
        "state": answer.state,
        "evidence": answer.evidence,
        "age_s": round_number(answer.age_s),
        "outcomes": _traffic_to_json(answer.traffic),
    }


def _traffic_to_json(traffic: Traffic | None) -> dict[str, Any] | None:
    if traffic is None or not traffic.window_s:
        return None
    return {
        "window_s": round_number(traffic.window_s),
        "succeeded": traffic.succeeded,
        "failed": traffic.failed,
        "refused": traffic.refused,
        "retried": traffic.retried,
        "abandoned": traffic.abandoned,
        "waiting": traffic.waiting,
        "response_ms": round_number(traffic.response_ms),
    }


def fault_tolerance_to_json(tolerance: FaultTolerance) -> dict[str, int]:
    counts = {"app_servers": tolerance.app_servers, "members": tolerance.members, "balancers": tolerance.balancers}
    return counts if tolerance.machines is None else counts | {"machines": tolerance.machines}


def finding_to_json(finding: Finding, snapshot: Snapshot) -> dict[str, Any]:
    """One finding, with its next step."""
    return {
        "code": finding.code,
        "severity": str(finding.severity),
        "subject": finding.subject,
        "says": finding.message,
        "mend": finding.fix_action,
        "cause": finding.cause and {"code": finding.cause[0], "subject": finding.cause[1]},
        "next": _step_to_json(finding, snapshot),
        "evidence": None if finding.cause else evidence_to_json(snapshot.find_evidence(finding)),
    }


def _step_to_json(finding: Finding, snapshot: Snapshot) -> dict[str, Any]:
    step = suggest_next_step(finding, snapshot)
    repair = step.repair or Repair(finding=finding.key)
    return {
        "says": step.label,
        "action": step.action,
        "target": step.target if step.action else "",
        "runbook": step.runbook,
        "parameters": dict(repair.parameters),
        "grade": repair.grade,
        "instruction": repair.instruction,
        "hosts": list(repair.hosts),
        "obstacle": repair.obstacle,
        "then": repair.outlook,
    }


def change_to_json(change: TimelineEntry) -> dict[str, Any]:
    """One line of `events --json`."""
    return {
        "at": change.at.isoformat(),
        "kind": change.kind,
        "tier": change.tier,
        "subject": change.subject,
        "before": change.before,
        "after": change.after,
        "says": change.message,
    }


def _server_to_json(server: AppServer) -> dict[str, Any]:
    return {
        "name": server.name,
        "address": server.address,
        "domain": server.domain,
        "health": str(server.health),
        "reason": server.reason,
        "latency_ms": round_number(server.latency_ms),
        "response_ms": round_number(server.response_ms),
        "age_s": round_number(server.age_s),
        "pools": [
            {
                "balancer": pool.balancer,
                "backend": pool.backend,
                "admin": str(pool.admin),
                "status": str(pool.check),
                "check": pool.check_says,
                "serving": pool.serving,
                "backup": pool.backup,
                "agent_check": pool.agent,
                "unresolved": pool.unresolved,
                "state_source": pool.state_source,
                "weight": pool.weight,
                "sessions": pool.sessions,
                "queue": pool.queue,
                "fault": pool.fault and str(pool.fault),
                "symptom": pool.traffic and pool.traffic.symptom and str(pool.traffic.symptom),
                "saturated": pool.saturated,
                "outcomes": _traffic_to_json(pool.traffic),
            }
            for pool in server.entries
        ],
    }


def _balancer_to_json(balancer: Balancer) -> dict[str, Any]:
    return {
        "name": balancer.name,
        "plugin": balancer.plugin,
        "managed": balancer.is_managed,
        "health": str(balancer.health if balancer.is_managed else Health.UNKNOWN),
        "reason": balancer.reason,
        "version": balancer.version,
        "uptime_s": balancer.uptime_s,
        "age_s": round_number(balancer.age_s),
        "failover": balancer.failover and _failover_to_json(balancer.failover),
    }


def _failover_to_json(host: FailoverStatus) -> dict[str, Any]:
    return {"role": host.role, "reason": host.reason, "addresses": [*host.addresses], "held": [*host.held_addresses]}


def _probe_to_json(probe: Probe) -> dict[str, Any]:
    return {
        "name": probe.name,
        "result": str(probe.result),
        "reason": probe.reason,
        "latency_ms": round_number(probe.latency_ms),
        "age_s": round_number(probe.age_s),
    }


def _member_to_json(member: Member) -> dict[str, Any]:
    progress = member.progress
    return {
        "name": member.name,
        "address": member.address,
        "domain": member.domain,
        "state": str(member.state),
        "health": str(member.health),
        "reason": member.reason,
        "votes": member.votes,
        "priority": member.priority,
        "hidden": member.hidden,
        "delay_s": member.delay_s,
        "lag_s": round_number(member.lag_s),
        "ping_ms": round_number(member.ping_ms),
        "sync_source": member.sync_source,
        "progress": progress
        and {
            "copied_bytes": progress.copied_bytes,
            "total_bytes": progress.total_bytes,
            "failed_attempts": progress.failed_attempts,
            "remaining_s": round_number(progress.remaining_s),
            "phase": str(progress.phase),
            "bytes_per_s": round_number(progress.bytes_per_s),
        },
        "version": member.version,
        "age_s": round_number(member.age_s),
    }


def _node_to_json(node: Node) -> dict[str, Any]:
    return {
        "name": node.name,
        "address": node.address,
        "roles": list(node.roles),
        "domain": node.domain,
        **({"machine": node.machine} if node.machine else {}),
        "cpus": node.cpus,
        "memory_bytes": node.memory_bytes,
        "disk_bytes": node.disk_bytes,
        "load1": node.load1,
        "health": str(node.health),
        "reason": node.reason,
        "age_s": round_number(node.age_s),
    }


def _lease_to_json(lease: Lease) -> dict[str, Any]:
    return {
        "owner": lease.owner,
        "run": lease.run,
        "says": lease.says,
        "reason": lease.reason,
        "fence": lease.fence,
        "left_s": round_number(lease.left_s),
    }


def _hold_to_json(hold: Hold) -> dict[str, Any]:
    return {
        "target": hold.target,
        "admin": str(hold.admin),
        "owner": hold.owner,
        "reason": hold.reason,
        "says": hold.describe(),
        "since": hold.since.isoformat(),
        "until": hold.until and hold.until.isoformat(),
    }


def round_number(value: float | None) -> float | None:
    """Round to three decimal places, as in all JSON documents."""
    return None if value is None else round(value, 3)
