"""The heights of the parts of the dashboard. Those of the tiers depend only on the terminal and the number of nodes."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

TIERS = ("balancer", "app", "replica_set")
"""The tiers in the order in which a request passes them."""
FIXED_LINES = 4
"""The lines that are always taken: header, verdict, the recent incident, and the keys."""
FRAME_HEIGHT = 2
MIN_TITLE_WIDTHS = {"balancer": 27, "replica_set": 36}
FURTHER_SERVER_COLUMNS_WIDTH = 12
"""The width of the servers' response time and sessions, which get free room first."""
MIN_CHART_HEIGHT = 4
MIN_WIDTH_FOR_HOSTS_BESIDE_HISTORY = 180
MIN_SELECTION_HEIGHT = 5
USUAL_SELECTION_HEIGHT = 13
"""The height of the selected node's panel, which its facts fill.

A card can take these lines. The panel grows only in a high terminal.
"""
MAX_SELECTION_HEIGHT = 18
MAX_NARROW_SELECTION_HEIGHT = 8
MIN_NARROW_ROOM_FOR_HISTORY = 8
"""The room from which a narrow screen has the history. With less, the last change is shown below the verdict."""


class PanelSize(NamedTuple):
    """One part of the screen; a part without room for `min_height` lines is hidden."""

    name: str
    min_height: int
    preferred_height: int


def compute_tier_widths(width: int, essential: Mapping[str, int]) -> dict[str, int]:
    """The widths of the tiers side by side; empty if their columns and titles would not fit."""
    widths = {tier: max(essential[tier] + FRAME_HEIGHT, MIN_TITLE_WIDTHS.get(tier, 0)) for tier in TIERS}
    free = width - sum(widths.values())
    if free < 0:
        return {}
    widths["app"] += min(free, FURTHER_SERVER_COLUMNS_WIDTH)
    free = width - sum(widths.values())
    widths["balancer"] += free // 10
    widths["replica_set"] += free // 2
    return widths | {"app": width - widths["balancer"] - widths["replica_set"]}


def compute_tier_heights(
    height: int, lines: Mapping[str, int], spares: Mapping[str, int], *, side_by_side: bool
) -> dict[str, int]:
    """Return the height of each tier, and of all as `tiers`.

    A quarter of the terminal is left for card, notices and tour.
    """
    room = height - FIXED_LINES - height // 4
    if side_by_side:
        return dict.fromkeys((*TIERS, "tiers"), min(max(lines.values()), room, max(8, height * 2 // 5)))
    heights = share_lines(room, lines, spares)
    return heights | {"tiers": sum(heights.values())}


def share_lines(room: int, lines: Mapping[str, int], spares: Mapping[str, int]) -> dict[str, int]:
    """The heights of tiers below each other, as equal as their rows allow. Spares get their lines last."""
    heights = dict.fromkeys(TIERS, 0)
    for _ in range(min(room, sum(lines.values()))):
        short = (tier for tier in TIERS if heights[tier] < lines[tier])
        heights[min(short, key=lambda tier: (heights[tier] >= lines[tier] - spares.get(tier, 0), heights[tier]))] += 1
    return heights


def compute_panel_heights(
    room: int, lines: Mapping[str, int], *, wide: bool, is_beside: bool = False, taken: int = 0
) -> dict[str, int]:
    """Return the heights of the parts below the tiers, from the lines of their contents.

    The card and NOW take their lines from the selected node and the charts, so that the other parts keep their places.
    Only when those are used up, the hosts and then the history give way. With `is_beside`, these two are side by side.
    `taken` is the number of lines that notices and the tour have for a while, which the last part gives up.
    """
    border = FRAME_HEIGHT if wide else 1
    heights = {}
    left = room
    for part in (PanelSize("findings", 1, lines["findings"]), PanelSize("now", 1 + border, lines["now"] + border)):
        height = min(left, part.preferred_height)
        heights[part.name] = height if lines[part.name] and height >= part.min_height else 0
        left -= heights[part.name]
    selection = min(left, MIN_SELECTION_HEIGHT) if left >= border else 0
    left -= selection
    calm_room = room + taken
    grid = min(lines["grid"] + border, calm_room // 3) if lines["grid"] else 0
    heights["grid"] = _fit(grid, left, 1 + border)
    left -= heights["grid"]
    history, hosts = _divide_lower_part(calm_room - grid, lines["node"], wide=wide, is_beside=is_beside)
    if is_beside:
        below = _fit(history - taken, left, 2 + border)
        heights |= {"events": below, "node": below if hosts else 0, "below": below}
    else:
        heights["events"] = _fit(history, left, 1 + border)
        heights["node"] = _fit(hosts - taken, left - heights["events"], 2 + border)
        heights["below"] = heights["events"] + heights["node"]
    middle = selection + left - heights["below"]
    if wide:
        return heights | {"middle": middle, "selection": middle, "trends": middle}
    selection = min(middle, MAX_NARROW_SELECTION_HEIGHT)
    return heights | {"middle": middle, "selection": selection, "trends": middle - selection}


def _divide_lower_part(room: int, host_lines: int, *, wide: bool, is_beside: bool) -> tuple[int, int]:
    """The heights of the history and the hosts of a cluster without a card."""
    if not wide:
        return (room // 3 if room >= MIN_NARROW_ROOM_FOR_HISTORY else 0), 0
    selection = max(USUAL_SELECTION_HEIGHT, min(room * 2 // 5, MAX_SELECTION_HEIGHT))
    if is_beside:
        height = max(room * 2 // 5, room - selection)
        return height, min(host_lines, height)
    hosts = min(host_lines, room * 3 // 8)
    return max(room // 5, room - hosts - selection), hosts


def _fit(height: int, room: int, min_height: int) -> int:
    return min(height, room) if min(height, room) >= min_height else 0


def allocate_heights(room: int, parts: Sequence[PanelSize]) -> dict[str, int]:
    """Give each part its minimum height, in this order, then its preferred height."""
    heights = {part.name: part.min_height for part in parts}
    room -= sum(heights.values())
    for part in parts:
        extra = max(0, min(room, part.preferred_height - part.min_height))
        heights[part.name] += extra
        room -= extra
    return heights
