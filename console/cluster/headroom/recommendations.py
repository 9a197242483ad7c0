"""Whether to scale out or up, and by how much, so that the cluster carries its peak with one node lost.

No advice is based on the load average. More members add redundancy, but no write throughput.
"""

from collections.abc import Iterable, Iterator
from math import ceil

from msgspec.structs import replace

from console.base.values.bytesize import format_bytes
from console.base.values.duration import format_rounded_duration
from console.base.values.immutable import Immutable
from console.base.values.text import inflect, join_names, pluralize
from console.cluster.findings.requirements import MIN_BALANCERS, MIN_MEMBERS, MIN_SERVERS, find_critical_domains
from console.cluster.headroom.headroom import (
    MAX_CAPACITY_USAGE,
    count_needed_servers,
    estimate_cpu_use,
    list_unmeasured_nodes,
)
from console.cluster.replication.successors import MAX_CAUGHT_UP_LAG_S
from console.cluster.site_model.site import count_serving_servers
from console.cluster.sizing import (
    GIB,
    Sizing,
    SizingRow,
    add_needs,
    format_gb,
    is_size_unknown,
    list_undersized_resources,
)
from console.cluster.snapshot import Health, Member, Node, Snapshot
from console.cluster.snapshot.machines import list_machines, list_shared_machines
from console.cluster.snapshot.traffic import DiskGrowth

SCALE_OUT_REASON = "a larger node remains a single point of failure; only more nodes tolerate the loss of one"
WRITE_SCALING_NOTE = "every member applies all writes: more members add redundancy, not write throughput"
MAX_VOTES = 7
SERVERS_SUBJECT = "application servers"
CPU_MEASURING_HINT = "to measure it, add a `size` table whose plugin reads the CPU use, or run the node on its own host"
MAX_MEMORY_USAGE = 0.9
MIN_DAYS_UNTIL_FULL = 30
PLANNING_HORIZON_DAYS = 180
"""How long a recommended disk is meant to last at the recorded rate of growth."""
MAX_SHOWN_DAYS = 1000
MIN_GROWTH_FACTOR = 1.5
MAX_GROWTH_FACTOR = 4.0
"""Limits of the recommended size: a burst of writes must not lead to a huge disk, which cannot shrink."""
MIN_OBSERVATION_TIME_S = 300.0
"""The time of observation that a peak needs to prove that a cluster is large enough."""


class Advice(Immutable):
    """One recommendation or note, and what it was computed from."""

    subject: str
    message: str
    reasons: tuple[str, ...] = ()
    action: str = ""
    """The action and its target, where a prepared node makes it possible now: `add-server app4`."""


def advise(snapshot: Snapshot, sizing: Sizing | None = None, users: int | None = None) -> tuple[Advice, ...]:
    """Every recommendation, the most urgent first; the last entry names the peak that they are based on."""
    results = [
        *_advise_on_members(snapshot),
        *_advise_on_disks(snapshot),
        *_advise_on_servers(snapshot),
        *_advise_on_balancers(snapshot),
        *_advise_on_memory(snapshot),
        *_advise_on_cache(snapshot),
        *_advise_on_lag(snapshot),
        *_advise_on_vendor_sizing(snapshot, sizing, users),
        *_advise_on_unknown_cpu(snapshot),
    ]
    return (*results, *_list_disk_forecasts(snapshot), _describe_basis(snapshot, enough=not results))


def _describe_basis(snapshot: Snapshot, *, enough: bool) -> Advice:
    load = snapshot.load
    if load.peak_requests_per_s is None:
        return Advice(snapshot.cluster, "No peak has been seen yet: it is unknown whether this is enough.")
    window = f"watched for {format_rounded_duration(load.window_s)}"
    if load.window_s < MIN_OBSERVATION_TIME_S:
        window += " only"
    count = load.peak_sessions
    sessions = "an unknown number of sessions" if count is None else pluralize(count, "session")
    peak = f"the peak was {load.peak_requests_per_s:.0f} requests/s and {sessions}, {window}"
    if not load.peak_requests_per_s:
        message = "No traffic was seen: it is unknown whether this is enough."
    elif load.window_s < MIN_OBSERVATION_TIME_S:
        message = "Watch for longer, with --for: this is too little data."
    else:
        message = "This is enough for the peak." if enough else "This advice is based on the peak seen so far."
    return Advice(snapshot.cluster, message, reasons=(peak,))


def _advise_on_members(snapshot: Snapshot) -> Iterator[Advice]:
    """Yield advice on the members.

    The set needs three or more with data, an odd number of votes, and no failure domain that holds the majority.
    """
    replica_set = snapshot.replica_set
    name = replica_set.title
    total = sum(m.voting and m.data_bearing for m in replica_set.members)
    if not replica_set.members:
        return
    missing = [m for m in replica_set.members if m.voting and not m.up]
    unknown = [m.name for m in missing if m.health is Health.UNKNOWN]
    up = replica_set.voters_up
    votes = replica_set.votes
    majority = replica_set.majority
    reason = f"{up} of {votes} votes {inflect(up, 'is', 'are')} known to be up; a majority needs {majority}"
    if down := [m.name for m in missing if m.name not in unknown]:
        yield Advice(name, f"Bring {join_names(down)} back before you add anything.", reasons=(reason,))
    if unknown:
        yield Advice(name, _suggest_checking_unknown_nodes(unknown), reasons=(reason,))
    action = _suggest_using_spare_node("add-secondary", (spare.name for spare in snapshot.spare_members))
    if total < MIN_MEMBERS:
        message = f"Add {_format_count_as_word(MIN_MEMBERS - total, 'data-bearing member')} in other failure domains."
        reason = f"{MIN_MEMBERS} are needed to tolerate the loss of one, the set has {total}"
        yield Advice(name, message, reasons=(reason, SCALE_OUT_REASON), action=action)
    elif votes % 2 == 0:
        tolerance = f"{votes} votes tolerate only as many losses as {votes - 1}"
        reason = f"{tolerance}; if the set splits into halves, neither has a majority"
        if votes < MAX_VOTES - 1:
            yield Advice(name, "Add one voting member.", reasons=(reason,), action=action)
        else:
            yield Advice(name, "Remove one vote.", reasons=(reason,))
    elif domain := min(find_critical_domains(replica_set), default=""):
        reason = f"if {domain} fails, the other members have no majority"
        yield Advice(name, f"Move a member out of {domain}, or add two elsewhere.", reasons=(reason,))


def _advise_on_lag(snapshot: Snapshot) -> Iterator[Advice]:
    """Advise faster hardware for members that do not keep up with the Primary."""
    lags = [(m.lag_s, m.name) for m in snapshot.replica_set.members if m.up and not m.delay_s and m.lag_s is not None]
    lagging = [(lag_s, name) for lag_s, name in lags if lag_s > MAX_CAUGHT_UP_LAG_S]
    if lagging:
        max_lag_s, slowest = max(lagging)
        names = join_names(name for _, name in lagging)
        message = f"Give {names} faster disks or more CPUs, unless the cause is temporary."
        reason = f"{slowest} is {format_rounded_duration(max_lag_s)} behind"
        yield Advice(snapshot.replica_set.title, message, reasons=(reason, WRITE_SCALING_NOTE))


def _advise_on_servers(snapshot: Snapshot) -> Iterator[Advice]:
    """Advise enough servers to carry the peak with one of them lost, by their sessions and by their CPU use."""
    total = sum(bool(server.entries) for server in snapshot.app_servers)
    needed = count_needed_servers(snapshot)
    yield from _advise_on_idle_servers(snapshot, total)
    if total < MIN_SERVERS:
        reason = f"{MIN_SERVERS} are needed to tolerate the loss of one, the cluster has {total}"
        yield _advise_adding(snapshot, MIN_SERVERS - total, "", reason)
    elif needed is not None and needed > total:
        sessions = snapshot.load.peak_sessions or 0
        reason = (
            f"with one lost, {inflect(total - 1, 'the other one', f'each of {total - 1}')} would hold "
            f"{sessions / (total - 1):.0f} sessions at the peak of "
            f"{sessions}; more than {MAX_CAPACITY_USAGE:.0%} of their limit leaves no reserve"
        )
        yield _advise_adding(snapshot, needed - total, "", reason)
    else:
        yield from _advise_on_cpu(snapshot)


def _advise_on_balancers(snapshot: Snapshot) -> Iterator[Advice]:
    if (total := len(snapshot.balancers)) < MIN_BALANCERS and not snapshot.unmanaged_balancer:
        reason = f"{MIN_BALANCERS} are needed to tolerate the loss of one, the cluster has {total}"
        message = f"Add {_format_count_as_word(MIN_BALANCERS - total, 'load balancer')}."
        yield Advice("balancers", message, reasons=(reason,))


def _advise_on_unknown_cpu(snapshot: Snapshot) -> Iterator[Advice]:
    """How to measure application servers whose own CPU use is unknown."""
    reasons: dict[str, list[str]] = {}
    for node in list_unmeasured_nodes(snapshot) if snapshot.load.peak_requests_per_s else ():
        reasons.setdefault(node.cpu_usage_error or "its number of CPUs is unknown", []).append(node.name)
    if reasons:
        names = join_names(name for nodes in reasons.values() for name in nodes)
        yield Advice(
            subject=SERVERS_SUBJECT,
            message=f"Measure the CPU use of {names}: it is unknown, so there is no advice on CPUs.",
            reasons=(*(f"{join_names(nodes)}: {reason}" for reason, nodes in reasons.items()), CPU_MEASURING_HINT),
        )


def _advise_on_idle_servers(snapshot: Snapshot, total: int) -> Iterator[Advice]:
    idle = [s for s in snapshot.app_servers if s.entries and not s.is_serving]
    unknown = [s.name for s in idle if s.health is Health.UNKNOWN or not any(entry.known for entry in s.entries)]
    known = count_serving_servers(snapshot)
    reasons = (f"{known} of {total} {inflect(known, 'is', 'are')} known to serve in every backend",)
    if down := [s.name for s in idle if s.name not in unknown]:
        yield Advice(SERVERS_SUBJECT, f"Bring {join_names(down)} back into service.", reasons=reasons)
    if unknown:
        yield Advice(SERVERS_SUBJECT, _suggest_checking_unknown_nodes(unknown), reasons=reasons)


def _advise_on_cpu(snapshot: Snapshot) -> Iterator[Advice]:
    cpu = estimate_cpu_use(snapshot)
    if cpu and cpu.is_sufficient is None:
        problem = "the CPU use at the peak cannot be estimated from the current traffic"
        yield Advice(SERVERS_SUBJECT, f"Run this again at a busier time: {problem}.", reasons=(cpu.measurement_note,))
    elif cpu and not cpu.is_sufficient:
        larger = f", or give each {cpu.fraction_after_node_loss / MAX_CAPACITY_USAGE:.1f} times the CPUs"
        fraction = cpu.fraction_after_node_loss
        reason = f"with one lost, the others would use an estimated {fraction:.0%} of their CPUs at the peak"
        yield _advise_adding(snapshot, cpu.extra_servers_needed, larger, reason, cpu.measurement_note)


def _advise_adding(snapshot: Snapshot, number: int, alternative: str, *reasons: str) -> Advice:
    return Advice(
        subject=SERVERS_SUBJECT,
        message=f"Add {_format_count_as_word(number, 'application server')}{alternative}.",
        reasons=(*reasons, SCALE_OUT_REASON),
        action=_suggest_using_spare_node("add-server", (spare.name for spare in snapshot.spare_servers)),
    )


def _advise_on_memory(snapshot: Snapshot) -> Iterator[Advice]:
    """More memory for hosts that have hardly any left."""
    for machine in list_machines(snapshot.nodes):
        node = machine.latest_read_node
        used = node.memory_used_bytes
        total = node.memory_bytes
        if used and total and used > MAX_MEMORY_USAGE * total and node.health is Health.UP and not machine.is_spare:
            wanted = format_gb(used / MAX_CAPACITY_USAGE)
            usage = f"{format_gb(used)} of {format_gb(total)} are in use"
            message = f"Give {machine.name} {wanted} of memory."
            reason = f"{usage}; with {wanted} the usage would be {MAX_CAPACITY_USAGE:.0%}"
            action = "" if len(machine.nodes) > 1 else _suggest_resize(node)  # it would resize only one service
            yield Advice(machine.name, message, reasons=(reason,), action=action)


def _advise_on_cache(snapshot: Snapshot) -> Iterator[Advice]:
    """Advise a larger cache for members whose data does not fit. It need not fit, as long as the working set does."""
    for member in snapshot.replica_set.members:
        data = member.data_bytes
        cache = member.cache_bytes
        if data and cache and data > cache:
            node = snapshot.find_node(member.name)
            yield Advice(
                subject=member.name,
                message=f"If {member.name} reads much from disk, give it a cache of up to {format_gb(data)}.",
                reasons=(f"its cache holds {format_gb(cache)} of {format_gb(data)} of data", WRITE_SCALING_NOTE),
                action=_suggest_resize(node) if node else "",
            )


def _advise_on_vendor_sizing(snapshot: Snapshot, sizing: Sizing | None, users: int | None) -> Iterator[Advice]:
    """Compare each node with the vendor's requirements for this number of users."""
    if sizing is None:
        return
    if users is None:
        message = "Give --users N to compare the nodes with the vendor's table."
        yield Advice(snapshot.cluster, message, reasons=(sizing.source,))
    elif (row := sizing.row(users)) is None:
        message = f"Ask the vendor: the table ends at {sizing.rows[-1].users} users."
        yield Advice(snapshot.cluster, message, reasons=(sizing.source,))
    else:
        for node in snapshot.nodes:
            if "app" not in node.roles and "member" not in node.roles:
                continue
            if shortfalls := list_undersized_resources(node, row.app if "app" in node.roles else row.member):
                message = f"Enlarge {node.name}: it has {', '.join(shortfalls)}."
                reason = f"the vendor requires this for up to {row.users} users: {sizing.source}"
                yield Advice(node.name, message, reasons=(reason,), action=_suggest_resize(node))
            elif is_size_unknown(node):
                yield Advice(node.name, f"The size of {node.name} cannot be read: compare it by hand.")
        yield from _advise_on_shared_machines(snapshot, row, sizing.source)


def _advise_on_shared_machines(snapshot: Snapshot, row: SizingRow, source: str) -> Iterator[Advice]:
    """Advise enlarging each machine that is smaller than what all its servers and members need together."""
    need_by_role = {"app": row.app, "member": row.member}
    for machine in list_shared_machines(snapshot.nodes):
        needs = [need_by_role[role] for node in machine.nodes for role in node.roles if role in need_by_role]
        host = replace(machine.latest_read_node, size=None, disk_bytes=None)  # its roles may have disks of their own
        if len(needs) > 1 and (shortfalls := list_undersized_resources(host, add_needs(needs))):
            message = f"Enlarge the machine {machine.name}: it has {', '.join(shortfalls)}."
            reason = f"the vendor requires this for its roles together, for up to {row.users} users: {source}"
            yield Advice(machine.name, message, reasons=(reason,))


def _advise_on_disks(snapshot: Snapshot) -> Iterator[Advice]:
    """A larger disk for members that have little space or time left."""
    for member in snapshot.replica_set.members:
        growth = _find_growth(snapshot, member)
        used = member.disk_used_bytes or 0
        total = member.disk_bytes or 0
        if not _needs_space(member, growth):
            continue
        needed = (used + PLANNING_HORIZON_DAYS * (growth.bytes_per_day if growth else 0.0)) / MAX_CAPACITY_USAGE
        size_gib = ceil(min(max(needed, MIN_GROWTH_FACTOR * total), MAX_GROWTH_FACTOR * total) / GIB)
        node = snapshot.find_node(member.name)
        forecast = f"it {describe_growth(member, growth)}" if growth else "without a recording, its growth is unknown"
        yield Advice(
            member.name,
            f"Enlarge the data disk of {member.name} to {size_gib} GiB.",
            reasons=(f"{format_bytes(used)} of {format_bytes(total)} are in use", forecast),
            action=f"resize {member.name} --disk {size_gib}GiB" if node and node.has_disk_config else "",
        )


def _list_disk_forecasts(snapshot: Snapshot) -> Iterator[Advice]:
    """The recorded growth of the disks that are large enough."""
    for member in snapshot.replica_set.members:
        growth = _find_growth(snapshot, member)
        if growth and not _needs_space(member, growth) and (forecast := describe_growth(member, growth)):
            yield Advice(member.name, f"The data disk of {member.name} {forecast}.")


def describe_growth(member: Member, growth: DiskGrowth) -> str:
    """Return the words that complete "The disk …" with its growth; empty while its size is unknown."""
    if member.disk_bytes is None or member.disk_used_bytes is None:
        return ""
    basis = f"recorded over {format_rounded_duration(growth.span_s)}"
    if growth.bytes_per_day <= 0:
        return f"is not filling up ({basis})"
    days = (member.disk_bytes - member.disk_used_bytes) / growth.bytes_per_day
    time_left = (
        f"more than {MAX_SHOWN_DAYS} days" if days > MAX_SHOWN_DAYS else f"about {pluralize(round(days), 'day')}"
    )
    rate = f"{format_bytes(round(growth.bytes_per_day))} a day"
    return f"will be full in {'less than a day' if days < 1 else time_left}, at {rate} ({basis})"


def _find_growth(snapshot: Snapshot, member: Member) -> DiskGrowth | None:
    return next((growth for growth in snapshot.load.disk_growth_rates if growth.member == member.name), None)


def _needs_space(member: Member, growth: DiskGrowth | None) -> bool:
    if not member.disk_bytes or member.disk_used_bytes is None:
        return False
    expected_bytes = member.disk_used_bytes + MIN_DAYS_UNTIL_FULL * (growth.bytes_per_day if growth else 0.0)
    return member.disk_used_bytes > MAX_CAPACITY_USAGE * member.disk_bytes or expected_bytes > member.disk_bytes


def _suggest_using_spare_node(action: str, names: Iterable[str]) -> str:
    """The action on the first of the prepared nodes; empty when none is prepared."""
    return next((f"{action} {name}" for name in names), "")


def _suggest_checking_unknown_nodes(names: Iterable[str]) -> str:
    """Return the advice to check these nodes first. Nothing else is recommended for a node that may be up."""
    return f"Check {join_names(names)} first: the state is unknown."


def _suggest_resize(node: Node) -> str:
    """The action that changes a node's size; empty when nothing can."""
    return f"resize {node.name}" if node.size is not None else ""


def _format_count_as_word(number: int, noun: str) -> str:
    """Return a count with its noun, such as `one member` or `2 members`."""
    return f"one {noun}" if number == 1 else f"{number} {noun}s"
