"""Advice on the data disks of members, with the days until they are full."""

from collections.abc import Iterator
from math import ceil

from console.cluster.advice.advice import Advice
from console.cluster.advice.headroom import MAX_CAPACITY_USAGE
from console.cluster.base.bytesize import format_bytes
from console.cluster.base.duration import format_rounded_duration
from console.cluster.sizing import GIB
from console.cluster.snapshot import Member, Snapshot
from console.cluster.snapshot.traffic import DiskGrowth
from console.cluster.text import pluralize

MIN_DAYS_UNTIL_FULL, PLANNING_HORIZON_DAYS, MAX_SHOWN_DAYS = 30, 180, 1000
MIN_GROWTH_FACTOR, MAX_GROWTH_FACTOR = 1.5, 4.0
"""Limits of the recommended size: a burst of writes must not lead to a huge disk, which cannot shrink."""


def advise_on_disks(snapshot: Snapshot) -> Iterator[Advice]:
    """A larger disk for members that have little space or time left."""
    for member in snapshot.replica_set.members:
        growth, used, total = _find_growth(snapshot, member), member.disk_used_bytes or 0, member.disk_bytes or 0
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


def list_disk_forecasts(snapshot: Snapshot) -> Iterator[Advice]:
    """The recorded growth of the disks that are large enough."""
    for member in snapshot.replica_set.members:
        growth = _find_growth(snapshot, member)
        if growth and not _needs_space(member, growth) and (forecast := describe_growth(member, growth)):
            yield Advice(member.name, f"The data disk of {member.name} {forecast}.")


def describe_growth(member: Member, growth: DiskGrowth) -> str:
    """Completes "The disk …"; empty while its size is unknown."""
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
