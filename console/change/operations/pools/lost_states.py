"""Finds the confirmed states of servers that a reload by another program has ended. Pure."""

from collections.abc import Collection, Mapping

from console.change.operations.pools.operations import BackendServer, SetAdminState, find_pool_member, to_backend_server
from console.change.values.operation import Operation
from console.cluster.routing.downtime import is_in_downtime
from console.cluster.snapshot import Admin, Snapshot


class ConfirmedStates:
    """The states that one run has set, and those in which it found its target out of service."""

    def __init__(self, snapshot: Snapshot, target: str) -> None:
        server = snapshot.find_app_server(target)
        entries = server.known_pool_entries if server else ()
        self._states: dict[BackendServer, Admin] = {
            to_backend_server(entry): entry.admin for entry in entries if entry.admin is not Admin.READY
        }
        self._reloads = {location: _count_reloads(snapshot, location) for location in self._states}
        """The number of reloads at which each state was last set or seen."""

    def record(self, op: Operation, before: Snapshot, *, is_refused: bool) -> None:
        """Note the states that an operation has set. After a refusal, they are unknown until the rollback sets them."""
        for location, admin in op.states if isinstance(op, SetAdminState) else ():
            self._states[location] = admin
            self._reloads[location] = _count_reloads(before, location)
            if is_refused:
                del self._states[location]

    def find_lost(self, snapshot: Snapshot) -> dict[BackendServer, Admin]:
        """Return the confirmed states that a reload has ended.

        A state that changes without a reload was set by someone on purpose, so it is not lost.
        """
        lost = {}
        for location, admin in self._states.items():
            entry = find_pool_member(snapshot, location)
            reloads = _count_reloads(snapshot, location)
            if entry is None or not entry.known or reloads == self._reloads[location]:
                continue
            if entry.admin is admin:
                self._reloads[location] = reloads
            else:
                lost[location] = admin
        return lost


def has_lost_states(snapshot: Snapshot) -> bool:
    return any(entry.lost for server in snapshot.app_servers for entry in server.known_pool_entries)


def find_lost_states(snapshot: Snapshot, servers: Collection[str]) -> dict[BackendServer, Admin]:
    """The states that these servers had before a reload made them ready."""
    entries = (e for server in snapshot.app_servers if server.name in servers for e in server.known_pool_entries)
    return {to_backend_server(entry): entry.lost for entry in entries if entry.lost}


def make_restore_operation(snapshot: Snapshot, lost: Mapping[BackendServer, Admin]) -> SetAdminState | None:
    """Return the operation that sets the lost states again; None if there is nothing to set.

    It never takes the last servers of a backend from its clients: the others may have failed since the plan.
    """
    if not lost:
        return None
    if is_in_downtime(snapshot):  # only a standby has lost them
        return SetAdminState(tuple(lost.items()), best_effort=True)
    entries = (entry for server in snapshot.app_servers for entry in server.entries)
    served = {(e.balancer, e.backend) for e in entries if e.serving and to_backend_server(e) not in lost}
    states = tuple(
        (location, admin)
        for location, admin in lost.items()
        if admin is Admin.READY or (location.balancer, location.backend) in served
    )
    return SetAdminState(states, best_effort=True) if states else None


def _count_reloads(snapshot: Snapshot, location: BackendServer) -> int:
    balancer = snapshot.find_balancer(location.balancer)
    return balancer.reloads if balancer else 0
