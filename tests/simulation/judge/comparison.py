"""SAFE: clients get no less than without the plan: during it, after it, and after the present faults have ended."""

from collections import Counter
from collections.abc import Container, Mapping, Sequence, Set
from itertools import combinations

from tests.simulation.world.faults import Fault
from tests.simulation.world.machines import TICK_S
from tests.simulation.world.world import World

ROUNDING = 1e-6
View = frozenset[str]
"""The nodes whose hidden faults are overlooked."""


class Comparison:
    """The world beside a copy in which the plan does not run, but the same faults begin and end."""

    def __init__(self, world: World, faults: Sequence[Fault], hidden: Set[str] = frozenset()) -> None:
        """The console may know any of the faults of the `hidden` nodes, so a harm must show in every view."""
        self.before = world.copy()
        self.without_plan = world.copy()
        self.faults = tuple(faults)
        self.later_faults: list[Fault] = []
        """Those that have begun or ended since."""
        self.is_disturbed = False
        """SAFE promises nothing about the time after that."""
        self.outage_s: dict[str, float] = {}
        """For how long each service has been stopped now."""
        self.total_loss_s: Counter[str] = Counter()
        """Without any exception, and also after a disturbance."""
        self._world = world
        views = (View(names) for count in range(len(hidden) + 1) for names in combinations(sorted(hidden), count))
        self._loss_s_by_view: dict[View, Counter[str]] = {view: Counter() for view in views}
        self._ends = world, self.without_plan
        self._exposed: list[str] = []
        self._is_exposed_anyway = bool(world.list_exposed_servers())

    def tick(self) -> None:
        """Call it after each tick of the world."""
        self.without_plan.tick()
        service = self._world.measure_service()
        self.outage_s = {name: self.outage_s.get(name, 0.0) + TICK_S for name, share in service.items() if not share}
        self.total_loss_s += Counter(_measure_loss_s(self._world, self.without_plan, View()))
        if not self.is_disturbed:
            self._record(self._world, self.without_plan)

    def finish(self) -> None:
        """Add the time until nothing happens by itself any more. Call it once, when the plan has ended."""
        self._ends = self._world.copy(), self.without_plan.copy()
        for _ in range(0 if self.is_disturbed else round(max(world.settling_s for world in self._ends) / TICK_S)):
            for world in self._ends:
                world.tick()
            self._record(*self._ends)
        for world in () if self.is_disturbed else self._ends:
            for fault in self.faults:
                fault.end(world)
            world.advance(world.settling_s)

    @property
    def exposed_server(self) -> str:
        """The first one that has got clients against a downtime or its version, and only by the plan."""
        return next(iter(self._exposed), "")

    def describe_harm(self, allowed_loss_s: Mapping[str, float], may_stay_out: Container[str] = ()) -> str:
        """Empty if there is none. The services that `may_stay_out` need not return when the faults end."""
        harms = [self._describe_harm(view, allowed_loss_s, may_stay_out) for view in self._loss_s_by_view]
        return harms[0] if all(harms) else ""

    def _describe_harm(self, view: View, allowed_loss_s: Mapping[str, float], may_stay_out: Container[str]) -> str:
        for name, seconds in self._loss_s_by_view[view].most_common():
            if seconds > allowed_loss_s.get(name, 0.0) + ROUNDING:
                return f"clients lose {seconds:.1f} s of {name}"
        for name, seconds in () if self.is_disturbed else _measure_loss_s(*self._ends, view).items():
            if seconds > ROUNDING and name not in may_stay_out:
                return f"{name} does not return when the faults end"
        return ""

    def _record(self, world: World, without_plan: World) -> None:
        for view, loss_s in self._loss_s_by_view.items():
            loss_s.update(_measure_loss_s(world, without_plan, view))
        self._is_exposed_anyway = self._is_exposed_anyway or bool(without_plan.list_exposed_servers())
        if not (self._is_exposed_anyway or self._exposed):
            self._exposed = world.list_exposed_servers()


def _measure_loss_s(world: World, without_plan: World, view: View) -> dict[str, float]:
    service = world.measure_service(view)
    return {name: (share - service[name]) * TICK_S for name, share in without_plan.measure_service(view).items()}


def settle(world: World) -> World:
    """A copy, after everything that happens by itself."""
    later = world.copy()
    later.advance(later.settling_s)
    return later


def list_working(world: World) -> set[str]:
    """The backends, and `writes`, of which clients get anything."""
    return {name for name, share in world.measure_service().items() if share}
