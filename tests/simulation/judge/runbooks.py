"""The promises about a whole runbook: it is done on every server, and a server that it returns is on trial."""

from collections.abc import Iterator, Sequence

from tests.simulation.judge.claims import Violation
from tests.simulation.judge.exceptions import NOTICEABLE_FAILURE_COUNT, STEADY_REQUESTS_PER_S
from tests.simulation.world.faults import STATUS_BY_REQUEST_FAULT, Fault
from tests.simulation.world.machines import Node
from tests.simulation.world.world import World

ROLLING_RUNBOOKS = ("rolling-restart", "rolling-update", "rolling-patch")
TRIAL_NOTICE_S = 10.0
"""A runbook has this long to notice that a returned server fails, and to take it out."""


def judge_work(name: str, before: World, world: World) -> Iterator[Violation]:
    """A rolling runbook that is done has worked on every server that had clients."""
    can_take_out = world.site.is_managed or world.site.has_flags
    if name not in ROLLING_RUNBOOKS or (name == "rolling-update" and not can_take_out):
        return
    for server in before.list_used_servers():
        if world.nodes[server.name].absence_count == server.absence_count:
            yield Violation("done", name, f"{name} was done, but {server.name} has never left")


def judge_trial(name: str, before: World, world: World, faults: Sequence[Fault]) -> Iterator[Violation]:
    """No server that has returned is left in service while it fails.

    `faults` are all that were present during the runbook. Any other than that of the server can hinder its removal.
    """
    is_counted = world.site.is_managed and world.site.requests_per_s > STEADY_REQUESTS_PER_S
    has_one_request_fault = len(faults) == 1 and faults[0].kind in STATUS_BY_REQUEST_FAULT
    if name not in ROLLING_RUNBOOKS or not is_counted or not has_one_request_fault:
        return
    server = world.nodes[faults[0].node]
    former = before.nodes[server.name]
    has_returned = server.absence_count > former.absence_count and not former.fails_requests
    if has_returned and _fails_noticeably(server) and _has_peers(server, before):
        yield Violation("on trial", name, f"{name} has left {server.name} in service, which fails since its return")


def _fails_noticeably(server: Node) -> bool:
    return server.failing_s >= TRIAL_NOTICE_S and server.failure_count >= NOTICEABLE_FAILURE_COUNT


def _has_peers(server: Node, world: World) -> bool:
    """Whether each of its backends has another server in service."""
    used = {node.name for node in world.list_used_servers()} - {server.name}
    return all(used & set(names) for names in world.site.servers_by_backend.values() if server.name in names)
