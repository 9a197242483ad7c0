"""The nodes of the three tiers in one line, for a screen that has no room for their tables."""

from collections.abc import Collection, Sequence
from typing import NamedTuple

from console.cluster.snapshot import Admin, AppServer, Snapshot
from console.presentation.rows import Status, StatusLevel
from console.presentation.states import STATUS_BY_HEALTH, classify_pool_member, get_shown_check
from console.presentation.tiers import is_stale, present_balancer_state, present_member_state

LEVELS_BY_URGENCY = (
    StatusLevel.FAILED,
    StatusLevel.UNKNOWN,
    StatusLevel.WARNING,
    StatusLevel.CHANGING,
    StatusLevel.OFF,
)


class StripNode(NamedTuple):
    """One node, or a count that stands for several in the same state."""

    name: str
    status: Status


def present_node_strip(snapshot: Snapshot) -> list[list[StripNode]]:
    """The nodes that are in use, by tier."""
    tiers = (
        [StripNode(balancer.name, present_balancer_state(balancer)) for balancer in snapshot.balancers],
        [StripNode(server.name, _present_server(server)) for server in snapshot.app_servers],
        [StripNode(member.name, present_member_state(member)) for member in snapshot.replica_set.members],
    )
    return [tier for tier in tiers if tier]


def count_equal_nodes(tier: Sequence[StripNode], kept_names: Collection[str]) -> list[StripNode]:
    """A shorter tier: nodes in the same state become their number, except those with the `kept_names`."""
    names_by_status: dict[Status, list[str]] = {}
    for name, status in tier:
        if name not in kept_names:
            names_by_status.setdefault(status, []).append(name)
    counts = (
        StripNode(names[0] if len(names) == 1 else f"{len(names)} {status.label}", status)
        for status, names in names_by_status.items()
    )
    return [*(node for node in tier if node.name in kept_names), *counts]


def _present_server(server: AppServer) -> Status:
    """The worst of its own health and its states in the backends."""
    states = [Status("old", StatusLevel.UNKNOWN) if is_stale(server) else STATUS_BY_HEALTH[server.health]]
    for entry in server.entries:
        check = get_shown_check(entry)
        label = check if entry.admin is Admin.READY else entry.admin
        states.append(Status(str(label), classify_pool_member(entry.admin, check)))
    return next((state for level in LEVELS_BY_URGENCY for state in states if state.severity is level), states[0])
