"""The peak of a backend, for a console that has just started and for an open one."""

import pytest
from msgspec.structs import replace

from console.cluster.history.backend_sessions import BackendSessionPeaks
from console.cluster.history.samples import RETENTION_S, SAMPLE_INTERVAL_S
from console.cluster.snapshot import BalancerFacts, Route
from console.cluster.snapshot.traffic import MIN_PEAK_WINDOW_S
from console.cluster.views import BalancerView
from tests.memory.views import make_balancer_view
from tests.memory.world import World

YEAR_S = 365 * 86400


def make_view(sessions: int, *, queue: int = 0, highest: int | None = None, uptime_s: int = YEAR_S) -> BalancerView:
    world = World()
    world.balancers["lb1"].sessions["app", "app1"] = sessions
    facts = BalancerFacts(backends=(Route(name="app", queue=queue, highest_sessions=highest),))
    return replace(make_balancer_view(world, "lb1"), facts=facts, uptime_s=uptime_s)


def find_peak(*readings: tuple[float, BalancerView]) -> int:
    peaks = BackendSessionPeaks(0.0, SAMPLE_INTERVAL_S, RETENTION_S)
    for at_s, view in readings:
        peaks.add_if_due(view, at_s)
    return next(load.peak_sessions for load in peaks.loads if load.backend == "app")


def test_each_early_reading_counts_with_its_queue() -> None:
    assert find_peak((0.0, make_view(2)), (1.1, make_view(7, queue=3)), (2.2, make_view(1))) == 10


def test_a_peak_is_forgotten_with_the_samples() -> None:
    assert find_peak((0.0, make_view(9)), (RETENTION_S - 1, make_view(1))) == 9
    assert find_peak((0.0, make_view(9)), (RETENTION_S + 1, make_view(1))) == 1


@pytest.mark.parametrize(
    ("seen", "highest", "uptime_s", "peak"),
    [(6, 900, YEAR_S, 12), (6, 8, YEAR_S, 8), (0, 900, YEAR_S, 0), (0, 30, 600, 30), (6, None, 600, 6)],
)
def test_a_new_console_uses_what_the_load_balancer_has_counted(
    seen: int, highest: int | None, uptime_s: int, peak: int
) -> None:
    view = make_view(seen, highest=highest, uptime_s=uptime_s)
    assert find_peak((0.0, view)) == peak
    assert find_peak((0.0, view), (MIN_PEAK_WINDOW_S, view)) == seen
