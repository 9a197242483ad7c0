"""Names the sessions that the steps of a plan will end.

A plan is not safe where such sessions are known or likely. Otherwise it has a note.
"""

from msgspec.structs import replace

from console.change.operations.pools.ended_sessions import SessionEnding, list_session_endings
from console.change.values.plan import Check, Plan, merge_checks
from console.cluster.fault_tolerance.impact import RiskKind
from console.cluster.snapshot import Snapshot


def warn_of_ended_sessions(snapshot: Snapshot, plan: Plan) -> Plan:
    """The same plan, with a warning or a note for each rule that its steps trigger."""
    entries = (entry for server in snapshot.app_servers for entry in server.entries)
    if not (any(b.facts.reload_limit for b in snapshot.balancers) or any(e.backup_ending_rule for e in entries)):
        return plan
    endings: list[SessionEnding] = []
    for step in plan.steps:
        endings += list_session_endings(snapshot, step.op)
        if step.op.new_admin_state:
            snapshot = step.op.predict_snapshot(snapshot)
    warnings = [
        Check(name=each.subject, ok=False, actual=each.clause, expected="kept", fix=each.fix, is_warning_only=True)
        for each in endings
        if each.is_expected
    ]
    warned = {check.name for check in warnings}
    notes = dict.fromkeys(f"{each.clause}." for each in endings if each.subject not in warned)
    if warnings:
        plan = plan.add_risk(RiskKind.CLIENT_HARM, "it ends open sessions")
    return replace(plan, checks=tuple(merge_checks(plan.checks, warnings)), notes=(*plan.notes, *notes))
