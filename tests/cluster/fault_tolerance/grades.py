"""Grades without the checks and commands that the planner adds."""

from collections.abc import Mapping

from console.change.planning.grading import grade_plan
from console.change.values.action import Action, ParameterValue
from console.change.values.plan import Plan
from console.cluster.fault_tolerance.change import Change
from console.cluster.fault_tolerance.grade import grade_change
from console.cluster.fault_tolerance.impact import Impact
from console.cluster.snapshot import Snapshot


def assess_impact(before: Snapshot, after: Snapshot, tier: str = "app", absence_s: float = 0.0) -> Impact:
    return grade_change(Change(before=before, moments=[after], tier=tier, absence_s=absence_s))


def make_graded_plan(action: Action, snapshot: Snapshot, target: str, values: Mapping[str, ParameterValue]) -> Plan:
    return grade_plan(snapshot, action.make_plan(snapshot, target, values), action.tier)
