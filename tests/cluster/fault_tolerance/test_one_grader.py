"""No code outside the model of the site gives or changes a grade."""

import ast
import re
from pathlib import Path

import console
from console.cluster.fault_tolerance.impact import Impact

SOURCE = Path(console.__file__).parent
GRADER = SOURCE / "cluster" / "fault_tolerance"
GRADED_FIELDS = set(Impact.__struct_fields__) - {"before"}


def list_grading_calls(text: str) -> list[int]:
    """The lines that make an impact, or that pass a grade or a changed impact to any call."""
    lines = []
    for call in (node for node in ast.walk(ast.parse(text)) if isinstance(node, ast.Call)):
        name = ast.unparse(call.func)
        values = {keyword.arg: ast.unparse(keyword.value) for keyword in call.keywords}
        is_impact = name == "replace" and re.search(r"\bimpact$", ast.unparse(call.args[0]))
        changes_impact = is_impact and not GRADED_FIELDS.isdisjoint(values)
        if name == "Impact" or changes_impact or "SafetyGrade." in values.get("grade", ""):
            lines.append(call.lineno)
    return lines


def test_only_the_model_grades() -> None:
    paths = (path for path in SOURCE.rglob("*.py") if GRADER not in path.parents)
    assert {path.name: lines for path in paths if (lines := list_grading_calls(path.read_text()))} == {}


def test_no_action_touches_an_impact() -> None:
    """An action states its risks, and the planner grades its plan afterwards."""
    for path in (SOURCE / "change" / "actions").rglob("*.py"):
        nodes = ast.walk(ast.parse(path.read_text()))
        assert "impact" not in {getattr(node, "attr", None) or getattr(node, "arg", None) for node in nodes}, path


def test_each_way_to_change_a_grade_is_noticed() -> None:
    text = (
        "Impact()\nreplace(plan.impact, summary='')\nreplace(result, grade=SafetyGrade.SAFE)\nreplace(plan, notes=())"
    )
    assert list_grading_calls(text) == [1, 2, 3]
