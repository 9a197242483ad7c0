"""The main facts about one node, for the panel that follows the selection on the dashboard.

The most important facts come first, because a small terminal has room for only a few. What the tables of the tiers show
already comes last, or is left out.
"""

from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

from rich.cells import cell_len, set_cell_size

from console.base.values.bytesize import format_bytes
from console.base.values.duration import format_rounded_duration
from console.base.values.text import inflect, join_names, pluralize
from console.cluster.findings.sync_progress import describe_sync
from console.cluster.readiness.report import Pause, assess_loss
from console.cluster.replication.oplog import get_full_oplog_window_s
from console.cluster.routing.serving import group_by_backend
from console.cluster.snapshot import AppServer, Balancer, Health, Member, Node, PoolMember, Snapshot, SpareMember
from console.cluster.snapshot.machines import find_shared_machine
from console.cluster.snapshot.node import format_size
from console.presentation.readiness import summarize_failure
from console.presentation.replication_tree import list_sync_sources
from console.presentation.rows import StatusLevel
from console.presentation.states import (
    STATUS_BY_HEALTH,
    describe_special_purpose,
    format_age,
    get_shown_check,
    present_balancer_health,
)
from console.presentation.tiers import (
    Phrase,
    TableValue,
    Usage,
    is_stale,
    present_disk_usage,
    present_impairment,
    present_server_state,
)

MAX_BACKENDS = 4
MAX_SERVERS_OF_BACKEND = 6
STATE_WIDTH = len("unknown")

Part = AppServer | Balancer | Member | SpareMember


class Fact(NamedTuple):
    """A label, and the values after it."""

    label: str
    values: Sequence[TableValue]


class NodeSummary(NamedTuple):
    """The name and role of a node, and its facts."""

    title: str
    facts: Sequence[Fact]


def summarize_node(
    snapshot: Snapshot, tier: str, name: str, last_change: str = "", pauses: Sequence[Pause] = ()
) -> NodeSummary:
    """Return the facts about a node. `pauses` are those that were measured in past takeovers, the newest first."""
    node = snapshot.find_node(name)
    part = _find_part(snapshot, tier, name)
    facts = [] if part is None else [*_list_problems(part), *_list_main_facts(snapshot, part)]
    if node:
        facts += _list_size(node, is_main_fact=not isinstance(part, Balancer))
    if isinstance(part, Member):
        facts += _list_replication(snapshot, part)
    if part is None or (part.health is Health.UP and not isinstance(part, SpareMember)):
        facts += _list_loss(snapshot, name, pauses)
    if last_change:
        facts.append(Fact("last change", [last_change]))
    if node:
        facts += _list_usage(snapshot, node)
    if part:
        facts += _list_further_facts(part)
    return NodeSummary(_make_title(name, part, node), facts)


def _find_part(snapshot: Snapshot, tier: str, name: str) -> Part | None:
    """Return the server, load balancer or member that a row shows; None for a row of the hosts."""
    parts: dict[str, Sequence[Part]] = {
        "balancer": snapshot.balancers,
        "app": (*snapshot.app_servers, *snapshot.spare_servers),
        "replica_set": (*snapshot.replica_set.members, *snapshot.spare_members),
    }
    return next((part for part in parts.get(tier, ()) if part.name == name), None)


def _make_title(name: str, part: Part | None, node: Node | None) -> str:
    """Return a title such as `db2  member in rack-b`."""
    roles = {Balancer: "load balancer", AppServer: "server", Member: "member", SpareMember: "spare member"}
    if part is None:
        return f"{node.machine_name if node else name}  host"
    return f"{name}  {roles[type(part)]}{f' in {part.domain}' if part.domain else ''}"


def _list_problems(part: Part) -> Iterator[Fact]:
    if part.health is not Health.UP:
        yield Fact("health", [STATUS_BY_HEALTH[part.health], part.reason and f" {part.reason}"])
    elif part.age_s is not None and is_stale(part):
        yield Fact("last seen", [Phrase(format_age(part.age_s), StatusLevel.UNKNOWN)])


def _list_main_facts(snapshot: Snapshot, part: Part) -> Iterator[Fact]:
    match part:
        case AppServer():
            yield from _list_backends_of_server(snapshot, part)
        case Balancer() if not part.is_managed:
            yield Fact("state", [present_balancer_health(part), "assumed to send clients to the servers that pass"])
        case Balancer():
            yield from _list_backends_of_balancer(snapshot, part)
        case Member() if part.progress:
            copied = Usage(part.progress.copied_bytes, part.progress.total_bytes, is_limit=False)
            yield Fact("initial sync", [describe_sync(snapshot.replica_set, part)])
            yield Fact("copied", [copied])
        case SpareMember():
            yield Fact("state", ["not in the replica set yet"])


def _list_backends_of_server(snapshot: Snapshot, server: AppServer) -> Iterator[Fact]:
    """Each backend with the server's state on each load balancer, its weight, and its share of the requests."""
    entries = sorted(server.entries, key=lambda entry: entry.backend)
    backends = [(backend, list(group)) for backend, group in groupby(entries, lambda entry: entry.backend)]
    for backend, own in backends[:MAX_BACKENDS]:
        states = [
            value for entry in own for value in (Phrase(entry.balancer, StatusLevel.QUIET), _present_state(entry))
        ]
        if all(entry.is_assumed for entry in own):  # the backends of a load balancer that is not managed are unknown
            yield Fact("balancer", states)
        else:
            yield Fact(f"backend {backend}", [*states, _format_weights(own), *_list_share(snapshot, own)])
    if len(backends) > MAX_BACKENDS:
        yield Fact("", [f"and {join_names(name for name, _ in backends[MAX_BACKENDS:])}"])
    if not backends:
        is_known = all(balancer.health is Health.UP for balancer in snapshot.balancers)
        yield Fact("backends", ["none" if is_known else Phrase("unknown", StatusLevel.UNKNOWN)])


def _list_backends_of_balancer(snapshot: Snapshot, balancer: Balancer) -> Iterator[Fact]:
    """The servers of each backend; one with the same servers, states and weights as the one before it is one line."""
    backends = [(key[1], pairs) for key, pairs in group_by_backend(snapshot).items() if key[0] == balancer.name]
    previous = None
    for backend, pairs in backends[:MAX_BACKENDS]:
        label = f"backend {backend}"
        contents = [(server.name, entry.state, entry.weight) for server, entry in pairs]
        if contents == previous:
            yield Fact(label, ["the same servers, states and weights"])
            continue
        previous = contents
        if len(pairs) > MAX_SERVERS_OF_BACKEND:
            pairs = sorted(pairs, key=lambda pair: pair[1].serving)
        shown = pairs[:MAX_SERVERS_OF_BACKEND]
        width = max(cell_len(server.name) for server, _ in shown)
        for server, entry in shown:
            name = set_cell_size(server.name, width)
            yield Fact(label, [name, _present_state(entry), _format_weights([entry]), *_list_share(snapshot, [entry])])
            label = ""
        if len(pairs) > len(shown):
            yield Fact("", [f"and {len(pairs) - len(shown)} more"])
    if len(backends) > MAX_BACKENDS:
        yield Fact("", [f"and the backends {join_names(name for name, _ in backends[MAX_BACKENDS:])}"])


def _present_state(entry: PoolMember) -> Phrase:
    """Return the state of a server in a backend, always of one width, so that nothing after it moves."""
    state = present_server_state(entry.admin, get_shown_check(entry))
    if not entry.known:
        state = Phrase("unknown", StatusLevel.UNKNOWN)
    elif entry.serving and entry.is_impaired:
        state = present_impairment([entry])
    level = StatusLevel.PLAIN if state.level is StatusLevel.QUIET else state.level
    return Phrase(state.text.ljust(STATE_WIDTH), level)


def _format_weights(entries: Sequence[PoolMember]) -> str:
    return f"weight {'/'.join(dict.fromkeys(str(entry.weight) for entry in entries))}"


def _list_share(snapshot: Snapshot, entries: Sequence[PoolMember]) -> Iterator[TableValue]:
    """The share of these entries in the requests of their backends; nothing if none were counted."""
    known = [entry for entry in entries if entry.known and entry.requests_s is not None]
    if total := sum(_sum_requests_per_s(snapshot, entry) for entry in known):
        yield Phrase(" share", StatusLevel.QUIET)
        yield Usage(sum(entry.requests_s or 0.0 for entry in known), total, is_limit=False)


def _sum_requests_per_s(snapshot: Snapshot, entry: PoolMember) -> float:
    """Add up the requests per second of all servers in the backend of this entry."""
    return sum(
        peer.requests_s or 0.0 for _, peer in group_by_backend(snapshot).get((entry.balancer, entry.backend), ())
    )


def _list_size(node: Node, *, is_main_fact: bool) -> Iterator[Fact]:
    """The limits that `resize` changes; without them, what the host has."""
    if node.size and (limits := format_size(node.size, is_rounded=True)):
        yield Fact("size", [limits])
    elif node.has_size_config and not node.size:
        is_read = node.size_reading_age_s is not None
        text = f"unknown: {node.size_read_error}" if is_read else "not read yet"
        yield Fact("size", [Phrase(text, StatusLevel.QUIET)])
    elif node.cpus and node.memory_bytes:
        yield Fact("size", [f"its host has {pluralize(node.cpus, 'cpu')}, {format_bytes(node.memory_bytes)} of memory"])
    elif is_main_fact:
        yield Fact("size", [Phrase(f"unknown: {node.reason}" if node.reason else "unknown", StatusLevel.QUIET)])


def _list_replication(snapshot: Snapshot, member: Member) -> Iterator[Fact]:
    if not member.configured:
        return
    sources = list_sync_sources(snapshot.replica_set)
    copies = [name for name, source in sources.items() if source == member.name]
    parts = [
        f"copies from {sources[member.name]}" if member.name in sources else "",
        "" if member.lag_s is None or member.writable else f"{format_rounded_duration(member.lag_s)} behind",
        f"{join_names(copies)} {inflect(len(copies), 'copies', 'copy')} from it" if copies else "",
    ]
    if any(parts):
        yield Fact("replication", [", ".join(filter(None, parts))])
    vote = f"yes, priority {member.priority:g}" if member.voting else "no vote, so it is never Primary"
    yield Fact("vote", [", ".join(filter(None, (vote, describe_special_purpose(member))))])


def _list_loss(snapshot: Snapshot, name: str, pauses: Sequence[Pause]) -> Iterator[Fact]:
    """Yield what would happen if the node's machine failed, as the view "what if" says it.

    Only that view asks the hosts for further tests. Without them, a loss that would be survived gets no symbol.
    """
    machine = find_shared_machine(snapshot.nodes, name)
    if row := assess_loss(snapshot, machine.name if machine else name, pauses):
        status = summarize_failure(row)
        is_untested = row.prediction.is_survived and status.severity is StatusLevel.UNKNOWN
        yield Fact(f"if {machine.name if machine else 'it'} fails", [status.label if is_untested else status])


def _list_usage(snapshot: Snapshot, node: Node) -> Iterator[Fact]:
    memory = Usage(node.memory_used_bytes, node.memory_bytes)
    for label, usage in (("host memory", memory), ("host disk", present_disk_usage(snapshot, node))):
        if usage.used is not None and usage.total:
            is_space = label == "host memory" or usage.total == node.disk_bytes
            yield Fact(label, [usage, f"of {format_bytes(int(usage.total))}" if is_space else "of the inodes"])


def _list_further_facts(part: Part) -> Iterator[Fact]:
    values: dict[str, str] = {}
    if isinstance(part, AppServer) and part.known_pool_entries and part.sessions is not None:
        values["sessions"] = str(part.sessions)
    if isinstance(part, Member):
        window_s = get_full_oplog_window_s(part)
        values["data"] = format_bytes(part.data_bytes) if part.data_bytes else ""
        values["oplog"] = "" if window_s is None else format_rounded_duration(window_s)
    if isinstance(part, Balancer) and part.failover:
        values["virtual IP"] = f"{', '.join(part.failover.addresses)}: {part.failover.describe()}"
    if not isinstance(part, AppServer):
        values["version"] = (
            f"{part.plugin} {part.version}" if isinstance(part, Balancer) and part.version else part.version
        )
    values["address"] = part.address
    return (Fact(label, [value]) for label, value in values.items() if value)
