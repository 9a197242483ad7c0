"""What clients lack now according to the model of the site, and how much of it an action would restore.

1. There is an outage if something is missing in the likeliest world, and what clients get does not contradict that.
2. An action restores what is missing there before it, and works after it. The other worlds decide among equals.
3. The path of the requests and the database count separately too, so the first of two needed steps restores something.

Example: lb1 is out for maintenance, and lb2 loses power. Only with `start lb1` does a world have clients.
"""

from collections import Counter
from collections.abc import Set
from typing import NamedTuple

from console.cluster.routing.downtime import is_closed_to_new_clients
from console.cluster.site_model.readings import State, World, list_untested_servers
from console.cluster.site_model.site import WRITES, Service, Site, read_site
from console.cluster.site_model.worlds import Doubt, list_doubts, list_server_doubts, list_worlds
from console.cluster.snapshot import AppServer, Snapshot, SuccessState
from console.cluster.snapshot.outcomes import add_up


class Lack(NamedTuple):
    """One thing that is missing: `writes`, or the `address`, the `servers` or the `answers` of that name."""

    kind: str
    name: str = ""


class Gain(NamedTuple):
    """How many lacks an action ends. What clients get counts first."""

    likeliest: int = 0
    """The lacks of writes and answers that it ends in the likeliest world."""
    total: int = 0
    """The same, summed over all worlds."""
    prerequisites: int = 0
    """The lacks of addresses and servers that it ends, summed over all worlds."""


class Outage:
    """What clients lack now. As a condition, it is false if they lack nothing."""

    def __init__(self, snapshot: Snapshot) -> None:
        self.site = read_site(snapshot)
        self._assumed = {**_assume_failing_servers(snapshot), **_assume_working_servers(self.site)}
        self.lacks = {lack for lack in _list_lacks(self.site.serve(self._assumed)) if _is_credible(lack, self.site)}

    def __bool__(self) -> bool:
        return bool(self.lacks)

    def list_lacking(self, kind: str) -> set[str]:
        return {lack.name for lack in self.lacks if lack.kind == kind}

    def measure_gain(self, after: Snapshot, repaired: Set[str]) -> Gain:
        """What is restored in the predicted snapshot, if the `repaired` nodes work there.

        The other load balancers keep their states, because the results of their tests are from before the action.
        """
        later = read_site(after)
        balancers = {name: reading.possible_states[0] for name, reading in self.site.balancers.items()}
        gains = []
        for doubted in list_worlds(self._list_doubts()):
            world = {**balancers, **doubted, **self._assumed}
            before = _list_lacks(self.site.serve(world))
            left = _list_lacks(later.serve({**world, **dict.fromkeys(repaired, State.WORKS)}))
            gain = Counter(lack.kind for lack in (before - left) & self.lacks)
            gain.subtract(lack.kind for lack in left - before)
            gains.append(gain)
        for_clients = [gain["writes"] + gain["answers"] for gain in gains]
        return Gain(for_clients[0], sum(for_clients), sum(gain["address"] + gain["servers"] for gain in gains))

    def _list_doubts(self) -> list[Doubt]:
        """Return the nodes whose states are doubtful.

        That includes a member that is starting, which may work at any moment.
        """
        site = self.site
        starting = (Doubt((name,), (each.state, State.WORKS)) for name, each in site.members.items() if each.is_waiting)
        return [*list_doubts(site.members), *starting, *list_doubts(site.balancers), *list_server_doubts(site)]


def _assume_failing_servers(snapshot: Snapshot) -> World:
    """The servers in use, if all requests get errors, the database does not explain that, and nothing is counted."""
    lacks_database = bool(snapshot.replica_set.members) and not snapshot.replica_set.has_primary
    do_all_fail = snapshot.availability.requests.result is SuccessState.NO
    if snapshot.unmanaged_balancer and do_all_fail and not lacks_database:
        return dict.fromkeys(list_untested_servers(snapshot), State.FAILING)
    return {}


def _assume_working_servers(site: Site) -> World:
    """The servers that only wait for the database, and those with a fault that most of their clients do not meet."""
    snapshot = site.snapshot
    do_all_fail = snapshot.availability.requests.result is SuccessState.NO
    world: dict[str, State] = {}
    for group in site.server_groups:
        may_answer = not do_all_fail and any("new" in route.answered_clients for route in group.routes)
        if group.reading.is_waiting:
            world |= dict.fromkeys(group.names, State.WORKS)
        elif may_answer and group.reading.state in (State.FAILING, State.DOWN):
            servers = filter(None, map(snapshot.find_app_server, group.names))
            world |= {server.name: State.WORKS for server in servers if _answers_most_requests(server)}
    return world


def _answers_most_requests(server: AppServer) -> bool:
    return add_up([entry.traffic for entry in server.known_pool_entries if entry.traffic]).failure_ratio < 1 / 2


def _list_lacks(service: Service) -> set[Lack]:
    unanswered = service.stopped_backends if service.has_database else {pool.backend for pool in service.pools}
    return {
        *([Lack("writes")] if WRITES in service.stopped_writes else ()),
        *(Lack("address", address) for address in service.closed_addresses),
        *(Lack("servers", backend) for backend in service.stopped_backends),
        *(Lack("answers", backend) for backend in unanswered),
    }


def _is_credible(lack: Lack, site: Site) -> bool:
    """Whether a lack is real.

    It is not if clients are seen to get that thing, or if a planned downtime has taken it away.
    """
    snapshot = site.snapshot
    if lack.kind == "writes":
        return snapshot.availability.writes.result is not SuccessState.YES
    if is_closed_to_new_clients(snapshot):
        return False
    if snapshot.availability.requests.result is not SuccessState.YES:
        return True
    service = site.serve({})
    return not service.closed_addresses and lack.name in service.stopped_backends
