"""The time of one run: it moves the world, begins and ends the faults, and writes the story."""

import asyncio
import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Set
from contextlib import contextmanager
from copy import copy
from math import inf

from tests.simulation.judge.claims import Caveat, Violation
from tests.simulation.judge.comparison import Comparison
from tests.simulation.judge.purposes import NodeState
from tests.simulation.world.faults import Fault
from tests.simulation.world.machines import TICK_S
from tests.simulation.world.world import World

MAX_FAULTS = 2


class Timeline:
    def __init__(self, world: World) -> None:
        self.world = world
        self.story: list[str] = []
        self.violation: Violation | None = None
        """The first one, which ends the story."""
        self.counts: Counter[str] = Counter()
        """What has occurred."""
        self.disturbed_s = -inf
        """When a fault last began or ended."""
        self.changed_s = 0.0
        """The same, but also for the operator's changes, and for what clients get."""
        self.former_state_by_run: dict[str, NodeState] = {}
        """What the rollback of each run must restore."""
        self.caveats_by_run: dict[str, tuple[Caveat, ...]] = {}
        """A recovery shows the notes of its run again, but a stored note has no code."""
        self.tally_by_time = {0.0: copy(world.tally), world.now_s: copy(world.tally)}
        """What clients had got at the end of each tick."""
        self.begun_faults: list[Fault] = []
        self._end_s_by_fault: dict[Fault, float] = {}
        self._step_count = 0
        self._triggers: list[tuple[int, Callable[[], None]]] = []
        self._comparisons: list[Comparison] = []
        self._service = world.measure_service()

    @property
    def faults(self) -> list[Fault]:
        return [fault for fault in self._end_s_by_fault if fault.is_present(self.world)]

    def tell(self, text: str) -> None:
        if not self.violation:
            self.story.append(f"{self.world.now_s:5.0f} s  {text}")

    def report(self, violations: Iterable[Violation]) -> None:
        if not self.violation and (violation := next(iter(violations), None)):
            self.tell(f'VIOLATION of "{violation.promise}": {violation.text}')
            self.violation = violation

    def schedule(self, after_steps: int, happen: Callable[[], None]) -> None:
        if after_steps:
            self._triggers.append((self._step_count + after_steps, happen))
        else:
            happen()

    def count_step(self) -> None:
        self._step_count += 1
        for step, happen in self._triggers:
            if step == self._step_count:
                happen()

    def begin_fault(self, fault: Fault) -> None:
        if len(self.faults) < MAX_FAULTS and not fault.is_present(self.world):
            fault.begin(self.world)
            self._end_s_by_fault[fault] = self.world.now_s + fault.duration_s
            self.begun_faults.append(fault)
            self.counts[f"fault {fault.kind}"] += 1
            self._repeat_without_plan(fault, fault.begin)
            self.disturb(f"fault: {fault.describe()}")

    def end_fault(self, fault: Fault) -> None:
        fault.end(self.world)
        if not fault.is_present(self.world):
            self._repeat_without_plan(fault, fault.end)
            self.disturb(f"ends: {fault.describe()}")

    def _repeat_without_plan(self, fault: Fault, happen: Callable[[World], None]) -> None:
        for comparison in self._comparisons:
            happen(comparison.without_plan)
            comparison.later_faults.append(fault)

    def disturb(self, text: str) -> None:
        self.tell(text)
        self.disturbed_s = self.changed_s = self.world.now_s
        for comparison in self._comparisons:
            comparison.is_disturbed = True

    @contextmanager
    def compare(self, hidden: Set[str]) -> Iterator[Comparison]:
        """With a world in which nothing of this block happens."""
        comparison = Comparison(self.world, self.faults, hidden)
        self._comparisons.append(comparison)
        try:
            yield comparison
            comparison.finish()
        finally:
            self._comparisons.remove(comparison)
            self.changed_s = self.world.now_s

    async def run_forever(self) -> None:
        """The sleep is so short that the world moves first in each step of the clock, before anything reads it."""
        began_s = time.monotonic() - self.world.now_s
        while True:
            await asyncio.sleep(0.008)
            while self.world.now_s + TICK_S <= round(time.monotonic() - began_s, 2):
                self._tick()

    def _tick(self) -> None:
        world = self.world
        self._end_s_by_fault = {fault: self._end_s_by_fault[fault] for fault in self.faults}
        for fault, end_s in self._end_s_by_fault.items():
            if end_s == world.now_s:
                self.end_fault(fault)
        world.tick()
        world.send_traffic()
        self.tally_by_time[world.now_s] = copy(world.tally)
        for comparison in self._comparisons:
            comparison.tick()
        if (service := world.measure_service()) != self._service:
            self._service = service
            self.changed_s = world.now_s
            self.tell("clients: " + ", ".join(f"{name} {share:.0%}" for name, share in service.items()))
