"""How often the virtual addresses would reach a load balancer that works, if one holder after another fails.

1. The load balancer fails while its host keeps running, which is the harder case. All its checks then fail.
2. If the holder withdraws, the host with the highest priority takes the address, whether it can serve clients or not.
3. Otherwise, that host must also preempt, and its priority must be above what is left of the holder's.

Example: lb1 has 100, lb2 has 99, and a check has the weight -20. It already fails on lb2, so lb1 stays with 80 to 79.
"""

from console.cluster.fault_tolerance.machine_loss import count_servers_after_move
from console.cluster.routing.virtual_addresses import VirtualAddress, list_virtual_addresses
from console.cluster.snapshot import Health, Snapshot


def count_spare_balancers(snapshot: Snapshot) -> int:
    limits = [count_takeovers(snapshot, shared) for shared in list_virtual_addresses(snapshot)]
    return max(0, min([len(_list_working(snapshot)) - 1, *limits]))


def count_takeovers(snapshot: Snapshot, shared: VirtualAddress, without: str = "") -> int:
    """For one address, after the host `without` has left the election."""
    working = _list_working(snapshot)
    routers = {
        host.node: router for host in shared.list_candidates(without) if (router := host.find_router(shared.address))
    }
    priorities = {name: router.current_priority for name, router in routers.items()}

    def elect(names: list[str]) -> str:
        """With equal priorities, the one that does not work may win."""
        return max(names, key=lambda name: (priorities[name], name not in working), default="")

    holder = elect([name for name in shared.holders if name in routers] or list(routers))
    serving_count = 0
    while holder in working:
        serving_count += 1
        working.remove(holder)
        if routers[holder].withdraws_after_failure:
            del priorities[holder]
            holder = elect(list(priorities))
        else:
            priorities[holder] = routers[holder].lowest_priority
            holder = elect([holder, *(name for name in priorities if routers[name].preempts)])
    return max(0, serving_count - 1)


def _list_working(snapshot: Snapshot) -> list[str]:
    """Without those that lack a server in a backend that works on another load balancer."""
    counts = count_servers_after_move(snapshot, set(), holders={balancer.name for balancer in snapshot.balancers})
    served = {backend for (_, backend), count in counts.items() if count}
    running = (balancer for balancer in snapshot.balancers if balancer.health is Health.UP and balancer.can_take_over)
    return [b.name for b in running if all(counts.get((b.name, name)) for name in served.intersection(b.backend_names))]
