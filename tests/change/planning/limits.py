"""Snapshots and plans for the tests of the limits of checks."""

from functools import cache, partial
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from console.change.planning import planner
from console.change.values.plan import Plan
from console.cluster.snapshot import Health, Snapshot
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.watch.instances.plugin_instances import PluginInstances
from tests.cluster.pictures import (
    calm,
    with_balancer,
    with_member,
    with_node,
    with_server,
    with_spare,
    with_spare_server,
)
from tests.cluster.replica_sets import with_lost
from tests.memory import cluster_file

CALM = with_spare(calm())
ALONE = with_lost(with_lost(CALM, "db1"), "db3")
UNKNOWN, DOWN = Health.UNKNOWN, Health.DOWN
OUTSIDE = {"configured": False, "votes": 0, "priority": 0}
ADD, FORCE, HAND_OVER = "add-secondary db4", "force-reconfigure db2", "step-down db1 to=db2"


def make_plan(snapshot: Snapshot, command: str) -> Plan:
    action, target, *options = command.split(" ")
    return planner.make_plan(make_plugins(), snapshot, action, target, dict(option.split("=") for option in options))


@cache
def make_plugins() -> PluginInstances:
    """Those of the cluster in memory. The planner only asks them for the text of commands, so all nodes share them."""
    loader = PluginLoader((find_bundled_dir("plugins"),))
    text = cluster_file("model", failover=True)
    plugins = PluginInstances.from_file(ClusterFile.decode(text, Path("memory.toml"), loader))
    balancers = ["lb1", "lb2", "lb3"]
    nodes = [*balancers, *(f"{role}{number}" for role in ("db", "app") for number in range(1, 11))]
    return replace(
        plugins,
        balancers=dict.fromkeys(balancers, plugins.balancers["lb1"]),
        failover_plugins=dict.fromkeys(nodes, plugins.failover_plugins["lb1"]),
        services=dict.fromkeys(nodes, plugins.services["app1"]),
        disk_plugins=dict.fromkeys(nodes, plugins.disk_plugins["db1"]),
        size_plugins=dict.fromkeys(nodes, plugins.size_plugins["app1"]),
    )


def with_set(snapshot: Snapshot, **changes: Any) -> Snapshot:
    return replace(snapshot, replica_set=replace(snapshot.replica_set, **changes))


def judge(checks: Any, name: str) -> str:
    """The worst result of the checks with this name; many are listed only if they fail."""
    return max(
        (check.result for check in checks if check.name.startswith(name)),
        key=("ok", "warning", "failed").index,
        default="ok",
    )


SPARE, SET = partial(with_spare, CALM), partial(with_set, CALM)
DB1, DB2, DB3 = (partial(with_member, CALM, name) for name in ("db1", "db2", "db3"))
NODE, SERVER, LB2 = (
    partial(with_node, CALM, "db2"),
    partial(with_server, CALM, "app2"),
    partial(with_balancer, CALM, "lb2"),
)
SPARE_SERVER = with_spare_server(CALM)
