"""The wait for the state that a step expects."""

from math import inf

from console.change.engine.precondition import wait_for_precondition
from tests.change.engine.rig import Rig


async def test_a_precondition_is_given_up_at_its_deadline(rig: Rig) -> None:
    assert await wait_for_precondition(rig.make_step(precondition=rig.prove_after(inf)), rig.poller) == "seen"
    assert rig.now_s == 15
