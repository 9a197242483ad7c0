"""The action that reverses a completed change."""

from collections.abc import Callable

from msgspec.structs import replace

from console.change.model.action import Value
from console.change.model.plan import Plan
from console.change.pools.add_server import lacking
from console.change.pools.down_balancers import drop_skipped_pools
from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Admin, ServiceState, Size, Snapshot


class Reversal(Immutable, kw_only=True):
    """An action with its target and parameters, ready to be planned."""

    action: str
    target: str
    parameters: tuple[tuple[str, Value], ...] = ()

    def __str__(self) -> str:
        return " ".join((self.action, self.target, *(f"--{name} {value}" for name, value in self.parameters)))


def way_back(plan: Plan, before: Snapshot) -> Reversal | None:
    """The action that restores the state before the plan; None if there is none, or if that state was mixed."""
    found = WAYS.get(plan.action)
    back = found(plan, drop_skipped_pools(before)) if found else None
    if back is None or back.action == "drain" or plan.parameters.get("persist") != "yes":
        return back
    return replace(back, parameters=(*back.parameters, ("persist", "yes")))  # the configuration file was changed, too


def _admin(plan: Plan, before: Snapshot) -> Reversal | None:
    server = before.app_server(plan.target)
    words = {Admin.READY: "ready", Admin.DRAIN: "drain", Admin.MAINT: "maint"}
    admins = server.admins if server else frozenset()
    return Reversal(action=words[next(iter(admins))], target=plan.target) if len(admins) == 1 else None


def _weight(plan: Plan, before: Snapshot) -> Reversal | None:
    server = before.app_server(plan.target)
    weights = {pool.weight for pool in server.pools} if server else set()
    if len(weights) != 1:
        return None
    return Reversal(action=plan.action, target=plan.target, parameters=(("weight", weights.pop()),))


def _priority(plan: Plan, before: Snapshot) -> Reversal | None:
    member = before.member(plan.target)
    if member is None:
        return None
    return Reversal(action=plan.action, target=plan.target, parameters=(("priority", member.priority),))


def _size(plan: Plan, before: Snapshot) -> Reversal | None:
    node = before.node(plan.target)
    size = (node.size if node else None) or Size()
    was = {"memory": size.memory_bytes, "cpus": size.cpus, "cache": size.cache_bytes, "workers": size.workers}
    given = {name for name in was if plan.parameters.get(name)}
    if "memory" in given:  # the cache was resized with it
        given.add("cache")
    values = tuple((name, value) for name, value in was.items() if value is not None and name in given)
    return Reversal(action=plan.action, target=plan.target, parameters=values) if values else None


def _step_down(plan: Plan, before: Snapshot) -> Reversal | None:
    # Only a member named in the plan is certainly Primary now: another may have lost the role again.
    successor, primary = str(plan.parameters.get("to", "")), before.replica_set.primary
    if not successor or primary is None:
        return None
    return Reversal(action=plan.action, target=successor, parameters=(("to", primary.name),))


def _stop(plan: Plan, before: Snapshot) -> Reversal | None:
    node, server = before.node(plan.target), before.app_server(plan.target)
    was_stopped = node is not None and node.service is ServiceState.STOPPED
    # `start` makes a server ready, so it only reverses a stop of a server that was ready.
    if was_stopped or (server and not server.admins <= {Admin.READY}):
        return None
    return Reversal(action="start", target=plan.target)


def _start(plan: Plan, before: Snapshot) -> Reversal | None:
    node = before.node(plan.target)
    if node and "balancer" in node.roles:
        return None  # no action stops a load balancer
    if node and node.service is ServiceState.RUNNING:
        return _admin(plan, before)  # it was only put back into its pools
    return Reversal(action="stop", target=plan.target)


def _add_server(plan: Plan, before: Snapshot) -> Reversal | None:
    # `remove-server` would also delete the server from the pools that it was already in.
    server = before.app_server(plan.target)
    return None if server and server.pools else Reversal(action="remove-server", target=plan.target)


def _remove_server(plan: Plan, before: Snapshot) -> Reversal | None:
    # `add-server` adds the server to every pool, also to those that it was not in.
    return None if lacking(before, plan.target) else Reversal(action="add-server", target=plan.target)


def _by(action: str) -> Callable[[Plan, Snapshot], Reversal | None]:
    return lambda plan, _: Reversal(action=action, target=plan.target)


WAYS: dict[str, Callable[[Plan, Snapshot], Reversal | None]] = {
    "drain": _admin,
    "maint": _admin,
    "ready": _admin,
    "set-weight": _weight,
    "add-server": _add_server,
    "remove-server": _remove_server,
    "add-secondary": _by("remove-member"),
    "remove-member": _by("add-secondary"),
    "set-priority": _priority,
    "freeze": _by("unfreeze"),
    "step-down": _step_down,
    "resize": _size,
    "stop": _stop,
    "start": _start,
}
"""By action; an action that is missing cannot be reversed."""
