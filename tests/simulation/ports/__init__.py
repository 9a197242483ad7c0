"""The plugin `simulated`: the plugin `memory`, with the simulated world behind it."""

from tests.simulation.ports import balancer, hosts, replica_set

PROVIDES = {
    "balancer": balancer.Balancer,
    "health": balancer.Health,
    "probe": balancer.Probe,
    "failover": balancer.Failover,
    "shell": hosts.Shells,
    "facts": hosts.HostFacts,
    "service": hosts.Service,
    "application": hosts.Application,
    "size": hosts.Resizer,
    "replica_set": replica_set.ReplicaSet,
}
