"""A cluster in memory for tests; the contract tests check that it behaves like a real one."""

import sys

from .balancer import MemoryBalancer, MemoryHealth
from .installation import install
from .members import MEMBERS, SPARE_MEMBERS
from .nodes import (
    MemoryDisk,
    MemoryFailover,
    MemoryHostFacts,
    MemoryNodeResizer,
    MemoryProbe,
    MemoryService,
    MemoryShells,
)
from .replica_set import MemoryReplicaSet
from .world import APP_SERVER_NAMES, BALANCERS, SPARE_SERVERS, WORLDS_BY_NAME, World, world

__all__ = ["WORLDS_BY_NAME", "MemoryBalancer", "World", "cluster_file", "world"]


def cluster_file(world: str = "default", *, failover: bool = False) -> str:
    """The text of a cluster file for a world; all tables use this plugin. `failover` adds a virtual address."""
    settings = f'plugin = "memory"\nworld = "{world}"'
    tables = [f"[{table}]\n{settings}" for table in ("replica_set", "health", "shell", "facts")]
    tables += [f'[[balancers]]\nname = "{name}"\n{settings}' for name in BALANCERS]
    tables += [f"[roles.balancer.failover]\n{settings}"] if failover else []
    inline_table = f'{{ plugin = "memory", world = "{world}" }}'
    for role, names in (("app", APP_SERVER_NAMES), ("balancer", BALANCERS), ("member", MEMBERS)):
        for name, rack in zip(names, "abc", strict=False):
            node = f'name = "{name}"\naddress = "{name}"\ndomain = "rack-{rack}"\nroles = ["{role}"]'
            node += f"\nservice = {inline_table}\nsize = {inline_table}"
            node += f"\ndisk = {inline_table}" if role == "member" else ""
            tables.append(f"[[nodes]]\n{node}")
    for role, spares in (("app", SPARE_SERVERS), ("member", SPARE_MEMBERS)):
        for name in spares:
            tables.append(f'[[nodes]]\nname = "{name}"\naddress = "{name}"\nroles = ["{role}"]\nspare = true')
    return "\n\n".join([f'name = "{world}"\nenvironment = "test"', *tables]) + "\n"


PROVIDES = {
    "replica_set": MemoryReplicaSet,
    "balancer": MemoryBalancer,
    "health": MemoryHealth,
    "shell": MemoryShells,
    "facts": MemoryHostFacts,
    "service": MemoryService,
    "size": MemoryNodeResizer,
    "disk": MemoryDisk,
    "failover": MemoryFailover,
    "probe": MemoryProbe,
}

install(sys.modules[__name__])
