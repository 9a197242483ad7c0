"""The true state of a cluster in memory, for the reference model. It does not use the console's snapshots.

As in the model's own operations, the short time in which a member does not seek election is left out.
"""

from console.api import Health
from plugins.memory import World
from tests.reference_rules import reference
from tests.reference_rules.states import B, M, Place, S, State

ELECTABLE_LAG_S = 10.0


def read_state(world: World) -> State:
    return State(
        members=tuple(_read_member(world, name) for name in world.members),
        primaries=(world.members.index(world.primary),) if world.primary else (),
        servers=tuple(_read_server(world, name) for name in list_servers(world)),
        balancers=tuple(B(up=world.is_up(name), silent=_is_silent(world, name)) for name in world.balancers),
    )


def list_servers(world: World) -> list[str]:
    return sorted({name for balancer in world.balancers.values() for _, name in balancer.admin_states})


def count_fatal_losses(world: World) -> dict[str, int]:
    """How many further losses stop requests, writes and the virtual address: 0 if it has stopped, at most 2."""
    losses = reference.count_fatal_losses(read_state(world))
    able = [name for name in world.balancers if world.is_up(name) and name not in world.vrrp_election.stopped_hosts]
    answering = [name for name in world.balancers if world.is_up(name)]
    backends = {f"service of {backend} on {name}" for name in answering for backend, _ in world.balancers[name].weights}
    return {
        "requests": min((losses.get(backend, 0) for backend in backends), default=0),
        "writes": losses.get("default writes", 0),
        "the virtual address": len(able),
    }


def _read_member(world: World, name: str) -> M:
    config = world.find_config(name)
    is_behind = name in world.stale_members | world.syncing_members
    return M(
        up=world.is_up(name),
        silent=_is_silent(world, name),
        votes=bool(config.votes),
        priority=config.priority,
        newly_added=config.newly_added,
        newest=not is_behind and world.lag_s.get(name, 0.0) <= ELECTABLE_LAG_S,
        recovering=is_behind,
        locked=name in world.backup_locked_members,
    )


def _read_server(world: World, name: str) -> S:
    health = "up" if world.is_up(name) else "down"
    places = tuple(
        Place(balancer=label, backend=key[0], admin=admin.value, weight=balancer.weights[key], check=health)
        for label, balancer in world.balancers.items()
        for key, admin in balancer.admin_states.items()
        if key[1] == name
    )
    return S(says=health, running=name not in world.stopped_nodes, places=places)


def _is_silent(world: World, name: str) -> bool:
    return world.health.get(name) is Health.UNKNOWN
