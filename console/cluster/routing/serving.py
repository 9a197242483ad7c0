"""Which servers take traffic, and with which weight, for each backend.

Only regular servers count: a backup gets clients only when no regular server is usable, and adds no capacity.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence

from console.base.values.freshness import is_not_read_yet
from console.base.values.identity_cache import cache_by_identity
from console.base.values.reason import ReasonCode
from console.cluster.snapshot import AppServer, Fault, Health, PoolMember, Snapshot, get_pool_state_key

ServerEntry = tuple[AppServer, PoolMember]
"""A server, and its entry in one backend of one load balancer."""
BackendKey = tuple[str, str]
"""A load balancer, and one of its backends."""


def is_serving(server: AppServer, entry: PoolMember) -> bool:
    """Whether a server passes its own health check, and answers this backend's clients as a regular server.

    It must also have room for more.
    """
    is_used = entry.serving and not (entry.backup or entry.has_no_clients)
    return server.health is Health.UP and is_used and not is_faulty_or_full(server, entry)


def is_faulty_or_full(server: AppServer, entry: PoolMember) -> bool:
    return entry.saturated or find_fault(server, entry) is not None


def find_fault(server: AppServer, entry: PoolMember) -> Fault | None:
    """Return the fault of a server in one backend, or None.

    A backend without successes shows nothing, so the errors that the same program gives in another one count.
    """
    if entry.fault or (entry.traffic and entry.traffic.served):
        return entry.fault
    for other in list_faulty_entries(server.entries):
        if other.fault is Fault.ERRORS and (other.balancer, other.address) == (entry.balancer, entry.address):
            return other.fault
    return None


@cache_by_identity
def list_faulty_entries(entries: tuple[PoolMember, ...]) -> Sequence[PoolMember]:
    """Return those of one server's entries that have a fault. This is asked again for each of its backends."""
    return [entry for entry in entries if entry.fault]


def is_reached_by_peer(server: AppServer, entry: PoolMember) -> bool:
    """Whether another load balancer has it in service in this backend. Only then can a failed check blame this one."""
    others = (other for other in server.known_pool_entries if other.balancer != entry.balancer)
    return any(other.backend == entry.backend and other.serving for other in others)


def list_standby_backups(snapshot: Snapshot, key: BackendKey, entries: Iterable[ServerEntry]) -> list[ServerEntry]:
    """The backups that get the clients of a backend when no regular server is usable: the first one, or all of them."""
    usable = [entry for entry in entries if entry[1].backup and entry[1].serving and entry[0].health is not Health.DOWN]
    usable.sort(key=lambda entry: entry[1].position)
    backend = snapshot.find_backend(*key)
    return usable if backend and backend.all_backups else usable[:1]


def list_active_backups(snapshot: Snapshot, key: BackendKey) -> list[ServerEntry]:
    """The backups that get the clients of a backend now, because its load balancer uses no regular server."""
    entries = group_by_backend(snapshot).get(key, [])
    has_regular = any(entry.serving and not entry.backup for _, entry in entries)
    return [] if has_regular else list_standby_backups(snapshot, key, entries)


def group_by_backend(snapshot: Snapshot) -> Mapping[BackendKey, list[ServerEntry]]:
    """The entries of every (balancer, backend) whose load balancer answers."""
    return _group_by_backend(snapshot.app_servers)


def count_serving_by_backend(snapshot: Snapshot) -> Mapping[BackendKey, int]:
    """How many servers serve in each known backend."""
    return _count_by_backend(snapshot.app_servers)


@cache_by_identity
def group_by_state(servers: tuple[AppServer, ...]) -> Sequence[Sequence[AppServer]]:
    """The servers in groups of the same state and failure domain."""
    groups: dict[object, list[AppServer]] = {}
    for server in servers:
        key = server.health, is_not_read_yet(server), server.domain, get_pool_state_key(server.entries)
        groups.setdefault(key, []).append(server)
    return tuple(groups.values())


def find_unusual_weights(snapshot: Snapshot) -> set[str]:
    """The regular servers whose weight is not the most frequent one of a backend; empty if all are equal."""
    groups = group_by_state(snapshot.app_servers)
    entries = [(group, entry) for group in groups for entry in group[0].known_pool_entries if not entry.backup]
    counts: defaultdict[BackendKey, Counter[int]] = defaultdict(Counter)
    for group, entry in entries:
        counts[entry.balancer, entry.backend][entry.weight] += len(group)
    usual = {key: weights.most_common(1)[0][0] for key, weights in counts.items()}
    unusual = (group for group, entry in entries if entry.weight != usual[entry.balancer, entry.backend])
    return {server.name for group in unusual for server in group}


def format_weight(server: AppServer) -> str:
    """Return the weight of a server, such as `100`, or `50-100` if it differs between backends."""
    weights = {entry.weight for entry in server.known_pool_entries}
    return "-".join(map(str, sorted({min(weights), max(weights)}))) if weights else "-"


@cache_by_identity
def _group_by_backend(servers: tuple[AppServer, ...]) -> dict[BackendKey, list[ServerEntry]]:
    # The pools of a load balancer that does not answer are unknown, so they are not counted.
    pools: dict[BackendKey, list[ServerEntry]] = {}
    for server in servers:
        for entry in server.entries:
            if entry.known:
                pools.setdefault((entry.balancer, entry.backend), []).append((server, entry))
    if all(server.reason.code is ReasonCode.UNLISTED for server in servers):
        return pools
    return {key: entries for key, entries in pools.items() if not _is_dormant(entries)}


def _is_dormant(entries: Iterable[ServerEntry]) -> bool:
    """Whether a backend belongs to something else that is off, such as certbot.

    If clients do use it, its counters show errors.
    """
    return all(server.reason.code is ReasonCode.UNLISTED and entry.check is Health.DOWN for server, entry in entries)


@cache_by_identity
def _count_by_backend(servers: tuple[AppServer, ...]) -> dict[BackendKey, int]:
    counts = dict.fromkeys(_group_by_backend(servers), 0)
    for group in group_by_state(servers):
        for entry in group[0].entries:
            if (entry.balancer, entry.backend) in counts and is_serving(group[0], entry):
                counts[entry.balancer, entry.backend] += len(group)
    return counts
