"""Enlarges one part of the dashboard to the room of all. The history and the selected node have screens instead."""

from collections.abc import Mapping

TITLE_BY_ENLARGEABLE_PART = {
    "balancer": "balancers",
    "app": "servers",
    "replica_set": "members",
    "node": "hosts",
    "trends": "charts",
}
"""The title of each part that can be enlarged, in the order in which Tab goes through them."""
CONTAINER_BY_PART = {"balancer": "tiers", "app": "tiers", "replica_set": "tiers", "node": "below", "trends": "middle"}


def find_neighbour(part: str, step: int) -> str:
    """The next part, or with a step of -1 the previous one. The first follows the last."""
    parts = list(TITLE_BY_ENLARGEABLE_PART)
    return parts[(parts.index(part) + step) % len(parts)]


def enlarge_part(heights: Mapping[str, int], part: str, room: int) -> dict[str, int]:
    """The heights with all room for this part. The card and NOW stay, so that no fault or change goes unnoticed."""
    kept = {name: heights[name] for name in ("findings", "now")}
    height = room - sum(kept.values())
    return dict.fromkeys(heights, 0) | kept | {part: height, CONTAINER_BY_PART[part]: height}
