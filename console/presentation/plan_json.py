"""Plans and events as the JSON documents of the command line."""

from datetime import datetime
from typing import Any

from console.change.model.events import Event
from console.change.model.plan import Plan
from console.change.reports.aftercare import Aftercare
from console.cluster.analysis.whatif import Standing
from console.presentation.plans import describe_rollback, present_result
from console.presentation.status_json import round_figure


def plan_document(plan: Plan) -> dict[str, Any]:
    """`plan --json`."""
    return {
        "title": plan.title,
        "result": present_result(plan).status.word,
        "hash": plan.hash,
        "fingerprint": plan.fingerprint_hash,
        "impact": {
            "grade": str(plan.impact.grade),
            "says": plan.impact.says,
            "before": _standing(plan.impact.before),
            "after": _standing(plan.impact.after),
            "after_one_more": _standing(plan.impact.after_one_more),
            "weighed": list(plan.impact.weighed),
        },
        "preflight": [
            {
                "says": check.says,
                "result": check.result,
                "ok": check.ok or check.warns,
                "warning": check.warns and not check.ok,
                "value": check.value,
                "limit": check.requirement,
            }
            for check in plan.checks
        ],
        "notes": list(plan.notes),
        "steps": [
            {
                "does": step.does,
                "command": step.command,
                "only_if": step.expects.says if step.expects else None,
                "proof": step.proof.says,
                "undo": describe_rollback(step),
                "patience_s": step.patience_s,
            }
            for step in plan.steps
        ],
    }


def event_document(event: Event) -> dict[str, Any]:
    """One line of `run --json`."""
    return {
        "at": event.at.isoformat(),
        "run": event.run,
        "kind": str(event.kind),
        "step": event.step,
        "says": event.says,
    }


def aftercare_document(found: Aftercare, run: str, at: datetime) -> dict[str, Any]:
    """The last line of `run --json --watch-after`."""
    back = found.way_back
    return {
        "at": at.isoformat(),
        "run": run,
        "kind": "aftercare",
        "step": None,
        "says": found.says,
        "verdict": str(found.verdict),
        "watched_s": round(found.watched_s, 1),
        "measures": [
            {
                "what": measure.what,
                "before": round_figure(measure.before),
                "since": round_figure(measure.since),
                "worse": measure.worse,
            }
            for measure in found.measures
        ],
        "way_back": back and {"action": back.action, "target": back.target, "parameters": dict(back.parameters)},
    }


def _standing(standing: Standing) -> dict[str, Any]:
    return {
        "app_servers_serving": standing.serving,
        "capacity": round(standing.capacity, 3),
        "busiest_server": standing.burden.server or None,
        "busiest_share": round(standing.burden.share, 3),
        "busiest_requests_s": round_figure(standing.burden.requests_s),
        "busiest_of_session_limit": round_figure(standing.burden.of_limit),
        "busiest_of_most_seen": round_figure(standing.burden.of_seen),
        "votes_up": standing.votes_up,
        "majority": standing.majority,
        "electable": standing.electable,
        "app_servers_tolerated": max(0, standing.serving - 1),
        "members_tolerated": standing.members,
    }
