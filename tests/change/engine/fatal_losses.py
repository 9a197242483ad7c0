"""How close a cluster in memory really is to an outage. This does not use the console's snapshots.

The short time in which a member does not seek election after its step-down is left out.
"""

from collections.abc import Collection

from console.api import Admin
from tests.memory import World

ELECTABLE_LAG_S = 10.0


def list_servers(world: World) -> list[str]:
    return sorted({name for balancer in world.balancers.values() for _, name in balancer.admin_states})


def count_fatal_losses(world: World) -> dict[str, int]:
    """How many further losses stop requests, writes and the virtual address: 0 if it has stopped, at most 2."""
    answering = [name for name in world.balancers if world.is_up(name)]
    backends = {(name, backend) for name in answering for backend, _ in world.balancers[name].weights}
    running = {name for name in world.members if world.is_up(name)}
    survives_a_loss = all(_takes_writes(world, running - {name}) for name in running)
    is_working = _takes_writes(world, running) and world.primary not in world.backup_locked_members
    return {
        "requests": min(2, min((_count_serving(world, *backend) for backend in backends), default=0)),
        "writes": 1 + survives_a_loss if is_working else 0,
        "the virtual address": len(set(answering) - set(world.vrrp_election.stopped_hosts)),
    }


def _count_serving(world: World, balancer: str, backend: str) -> int:
    own = world.balancers[balancer]
    ready = (key for key, admin in own.admin_states.items() if key[0] == backend and admin is Admin.READY)
    return sum(own.weights[key] > 0 and world.is_up(key[1]) for key in ready)


def _takes_writes(world: World, running: Collection[str]) -> bool:
    """Whether these members can elect a Primary, and acknowledge a majority write."""
    configs = {name: world.find_config(name) for name in world.members}
    voters = {name for name, config in configs.items() if config.votes and not config.newly_added}
    copies = voters.intersection(running) - world.stale_members - world.syncing_members - world.backup_locked_members
    has_candidate = any(configs[name].priority and world.lag_s.get(name, 0.0) <= ELECTABLE_LAG_S for name in copies)
    return has_candidate and len(copies) > len(voters) // 2
