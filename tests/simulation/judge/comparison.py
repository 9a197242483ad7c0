"""SAFE: clients get no less than without the plan: during it, after it, and after the present faults have ended."""

from collections import Counter
from collections.abc import Sequence

from tests.simulation.world.faults import Fault
from tests.simulation.world.machines import TICK_S
from tests.simulation.world.world import World

ROUNDING = 1e-6


class Comparison:
    """The world beside a copy in which the plan does not run. It ends when a fault begins or ends."""

    def __init__(self, world: World, faults: Sequence[Fault]) -> None:
        self.before = world.copy()
        self.without_plan = world.copy()
        self.is_disturbed = False
        self._world = world
        self.faults = tuple(faults)
        self._loss_s: Counter[str] = Counter()

    def tick(self) -> None:
        """Call it after each tick of the world."""
        if not self.is_disturbed:
            self.without_plan.tick()
            self._loss_s.update(_measure_loss_s(self._world, self.without_plan))

    def describe_harm(self, allowed_loss_s: float, *, leaves_node_out: bool = False) -> str:
        """Empty if there is none. Call it when the plan has ended."""
        loss_s = self._loss_s.copy()
        worlds = self._world.copy(), self.without_plan.copy()
        for _ in range(0 if self.is_disturbed else round(max(world.settling_s for world in worlds) / TICK_S)):
            for world in worlds:
                world.tick()
            loss_s.update(_measure_loss_s(*worlds))
        for name, seconds in loss_s.most_common(1):
            if seconds > allowed_loss_s + ROUNDING:
                return f"clients lose {seconds:.1f} s of {name}"
        if self.is_disturbed or leaves_node_out:
            return ""
        for world in worlds:
            for fault in self.faults:
                fault.end(world)
            world.advance(world.settling_s)
        worse = [name for name, seconds in _measure_loss_s(*worlds).items() if seconds > ROUNDING]
        return f"{worse[0]} does not return when the faults end" if worse else ""


def _measure_loss_s(world: World, without_plan: World) -> dict[str, float]:
    service = world.measure_service()
    return {name: (share - service[name]) * TICK_S for name, share in without_plan.measure_service().items()}


def settle(world: World) -> World:
    """A copy, after everything that happens by itself."""
    later = world.copy()
    later.advance(later.settling_s)
    return later


def list_working(world: World) -> set[str]:
    """The backends, and `writes`, of which clients get anything."""
    return {name for name, share in world.measure_service().items() if share}
