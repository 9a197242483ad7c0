"""Which questions the one confirmation of a runbook answers."""

import pytest

from console.change.runbook.confirmation import is_covered
from console.change.runbook.dry_run import DryRunStage
from console.change.runbook.operator import StageQuestion, StageTask
from console.change.runbook.tables import StageTable
from console.change.values.plan import Plan

PLAN = Plan(title="Reboot app3", target="app3", cluster="shop")
TASK = StageTask(key="1", stage=StageTable(name="Reboot"), values={})
RISK = "It would not come back from a reboot. app3: unknown directive"


@pytest.mark.parametrize(("shown_risk", "risk", "expected"), [("", "", True), (RISK, RISK, True), ("", RISK, False)])
def test_the_risk_of_a_reboot_is_covered_only_if_it_was_shown(shown_risk: str, risk: str, expected: bool) -> None:
    shown = DryRunStage(key=TASK.key, title="Reboot", status="ok", plan=PLAN, reboot_risks=shown_risk)
    question = StageQuestion(kind="plan", task=TASK, message="", plan=PLAN, warning=risk)
    assert is_covered([shown], question) is expected
