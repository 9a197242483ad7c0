"""The parts of the dashboard fit into every size, the most important first."""

from collections.abc import Callable
from itertools import product

import pytest

from console.tui.screens.dashboard.layout import (
    PANEL_SHRINK_DELAY_S,
    HeightStabilizer,
    compute_narrow_layout,
    compute_wide_layout,
)

LINES = {"balancer": 4, "app": 5, "replica_set": 5, "node": 11}
BESIDE = ("balancer", "app", "replica_set")


@pytest.mark.parametrize("arrange", [compute_wide_layout, compute_narrow_layout])
def test_the_parts_take_exactly_the_room(arrange: Callable[..., dict[str, int]]) -> None:
    for room, findings, grid in product(range(12, 80), (0, 1, 4, 60), (0, 3, 50)):
        found = arrange(room, LINES, findings, grid)
        assert sum(height for name, height in found.items() if name not in BESIDE) == room, (room, findings, grid)
        assert min(found.values()) >= 0


def test_a_small_terminal_shows_all_tiers_the_worst_finding_and_the_current_values() -> None:
    found = compute_narrow_layout(21, LINES, 4, 0)
    assert [found[tier] for tier in BESIDE] == [4, 5, 5]
    assert found["findings"] >= 3
    assert found["trends"] == 1


def test_a_large_terminal_shows_every_part() -> None:
    assert all(compute_wide_layout(37, LINES, 2, 3).values())


def test_a_part_grows_at_once_and_shrinks_after_a_while() -> None:
    steady = HeightStabilizer()
    assert [steady.get_height("findings", lines, now_s) for lines, now_s in ((2, 0.0), (5, 1.0), (3, 2.0))] == [2, 5, 5]
    assert steady.get_height("findings", 3, 1.0 + PANEL_SHRINK_DELAY_S) == 3
