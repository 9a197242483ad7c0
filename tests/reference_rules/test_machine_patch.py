"""rolling-patch on shared machines against the reference model, and mistakes in it that the model must notice."""

import pytest

from console.change.runbook import Runbook
from tests.reference_rules.machine_patch import RUNBOOK, PatchSimulation
from tests.reference_rules.operations import Violation
from tests.reference_rules.states import shared_sites

pytestmark = pytest.mark.thorough

THREE_MACHINES = next(shared_sites())


def test_three_machines_are_patched() -> None:
    assert PatchSimulation(THREE_MACHINES, RUNBOOK).run() == ""


@pytest.mark.parametrize(("role", "node"), [("app servers", "app2"), ("balancers", "lb2"), ("members", "db2")])
def test_a_role_that_is_not_stopped_is_noticed(role: str, node: str) -> None:
    runbook = Runbook.read(RUNBOOK.path)
    loop = runbook.table.stages[3]
    loop.stages = [stage for stage in loop.stages if stage.on != f"its {role}"]
    with pytest.raises(Violation, match=f"{node} runs when pw2 is rebooted"):
        PatchSimulation(THREE_MACHINES, runbook).run()


def test_a_load_balancer_that_returns_without_the_states_is_noticed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("console.change.actions.balancers.handover.make_pool_restore_steps", lambda _: ())
    with pytest.raises(Violation, match="a server gets clients too early"):
        PatchSimulation(THREE_MACHINES, RUNBOOK).run()
