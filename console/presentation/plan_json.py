"""Plans and events as the JSON documents of the command line."""

from datetime import datetime
from typing import Any

from console.change.reports.aftercare import PostChangeReport
from console.change.values.client_impact import ClientImpact
from console.change.values.events import Event
from console.change.values.plan import Plan
from console.cluster.fault_tolerance.site_numbers import Redundancy
from console.presentation.plans import describe_rollback, present_result
from console.presentation.preparation import list_instructions
from console.presentation.status_json import round_number


def plan_to_json(plan: Plan) -> dict[str, Any]:
    """Return the document that `plan --json` prints."""
    node = plan.new_node
    return {
        "title": plan.title,
        "result": present_result(plan).status.label,
        "hash": plan.hash,
        "fingerprint": plan.fingerprint_hash,
        "impact": {
            "grade": str(plan.impact.grade),
            "says": plan.impact.summary,
            "before": _redundancy_to_json(plan.impact.before),
            "after": _redundancy_to_json(plan.impact.after),
            "after_one_more": _redundancy_to_json(plan.impact.after_next_loss),
            "weighed": list(plan.impact.considerations),
        },
        "preflight": [
            {
                "says": check.name,
                "result": check.result,
                "ok": not check.is_blocking,
                "warning": check.is_warning_only and not check.ok,
                "unread": check.unread_cause is not None,
                "value": check.actual,
                "limit": check.expected_text,
            }
            for check in plan.checks
        ],
        "preparation": [
            {"says": each.text, "node": each.node or None, "lines": list(each.lines)}
            for each in list_instructions(plan)
        ],
        "notes": list(plan.notes),
        "new_node": node
        and {"file": node.cluster_file_path, "lines": node.toml_text, "writable": not node.unwritable_file_reason},
        "steps": [
            {
                "does": step.description,
                "command": step.command,
                "only_if": step.precondition.description if step.precondition else None,
                "proof": step.proof.description,
                "undo": step.undo_proof.description if step.undo_proof else step.undo_note,
                "rollback": describe_rollback(step),
                "patience_s": step.timeout_s,
            }
            for step in plan.steps
        ],
    }


def event_to_json(event: Event) -> dict[str, Any]:
    """One line of `run --json`."""
    return {
        "at": event.at.isoformat(),
        "run": event.run_id,
        "kind": str(event.kind),
        "step": event.step,
        "says": event.message,
        **({"clients": _client_impact_to_json(event.client_impact)} if event.client_impact else {}),
        **({"note": event.note} if event.note else {}),
    }


def _client_impact_to_json(impact: ClientImpact) -> dict[str, Any]:
    requests = impact.requests
    return {
        "says": impact.describe(),
        "requests": requests and requests.answered,
        "failed": requests and requests.failed,
        "waited": requests and requests.delayed,
        "longest_wait_s": round_number(requests.longest_wait_s) if requests and requests.delayed else None,
        "write_pause_s": round_number(impact.write_pause_s),
        "test_requests": impact.probes.answered,
        "failed_test_requests": impact.probes.failed,
        "not_counted": list(impact.missing_data_notes),
    }


def report_to_json(report: PostChangeReport, run: str, at: datetime) -> dict[str, Any]:
    """The last line of `run --json --watch-after`."""
    reversal = report.reversal
    return {
        "at": at.isoformat(),
        "run": run,
        "kind": "aftercare",
        "step": None,
        "says": report.summary,
        "verdict": str(report.verdict),
        "watched_s": round(report.observed_duration_s, 1),
        "measures": [
            {
                "what": metric.name,
                "before": round_number(metric.before),
                "since": round_number(metric.after),
                "worse": metric.is_worse,
                "detail": metric.detail,
            }
            for metric in report.metrics
        ],
        "way_back": reversal
        and {"action": reversal.action, "target": reversal.target, "parameters": dict(reversal.parameters)},
    }


def _redundancy_to_json(redundancy: Redundancy) -> dict[str, Any]:
    return {
        "app_servers_serving": redundancy.servers_up,
        "capacity": round(redundancy.serving_weight_fraction, 3),
        "busiest_server": redundancy.peak_load.server or None,
        "busiest_share": round(redundancy.peak_load.traffic_share, 3),
        "busiest_requests_s": round_number(redundancy.peak_load.requests_per_s),
        "busiest_of_session_limit": round_number(redundancy.peak_load.session_limit_usage),
        "busiest_of_most_seen": round_number(redundancy.peak_load.ratio_to_observed_peak),
        "votes_up": redundancy.votes_up,
        "majority": redundancy.majority,
        "electable": redundancy.electable_count,
        "app_servers_tolerated": max(0, redundancy.servers_up - 1),
        "members_tolerated": redundancy.tolerated_losses,
    }
