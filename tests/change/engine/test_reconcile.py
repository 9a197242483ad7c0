"""Which observed steps of an interrupted run prevent its rollback."""

import pytest
from msgspec.structs import replace

from console.change.engine.reconcile import StepState, find_rollback_blocker, observe_steps
from console.change.model.operation import Wait
from console.cluster.snapshot.activity import Effect
from tests.change.engine.rig import Rig, get_plan, make_op
from tests.change.engine.test_service_guard_rules import WORKING


async def test_the_step_that_blocks_a_rollback_is_named(rig: Rig) -> None:
    plan = replace(get_plan(), steps=(rig.make_step(op=Wait()), rig.make_step(undo=make_op()), rig.make_step()))
    observations = observe_steps(plan, 3, WORKING, 1)
    assert {seen.state for seen in observations} == {StepState.APPLIED}
    assert find_rollback_blocker(plan, observations).startswith("step 3 is applied")


@pytest.mark.parametrize(("effect", "is_blocked"), [(Effect.STOP, False), (Effect.OTHER, True)])
async def test_a_step_down_blocks_a_rollback_unless_it_only_prepared_a_stop(
    rig: Rig, effect: Effect, is_blocked: bool
) -> None:
    plan = replace(get_plan(), effect=effect, steps=(rig.make_step(op=make_op(causes_election=True)),))
    assert bool(find_rollback_blocker(plan, observe_steps(plan, 1, WORKING, 1))) is is_blocked
