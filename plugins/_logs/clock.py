"""The time zone of a host, and how far its clock is from that of the console."""

from collections.abc import Sequence
from contextlib import suppress
from datetime import UTC, datetime, timedelta, tzinfo
from zoneinfo import ZoneInfo

CLOCK_COMMAND = "$(date '+%s.%N %z') $(readlink /etc/localtime)"
TOLERANCE_S = 0.25


class HostClock:
    """Until it is measured, it is the clock of the console in UTC."""

    def __init__(self) -> None:
        self.zone: tzinfo = UTC
        self.offset = timedelta()
        """How far the host is ahead."""

    @property
    def now(self) -> datetime:
        return datetime.now(UTC) + self.offset

    def measure(self, readings: Sequence[str], sent_s: float, received_s: float) -> None:
        """Take the output of CLOCK_COMMAND from the start and the end of a command. Raises ValueError.

        The offset changes only if it is disproved: a slow connection must not move the entries of a correct clock.
        """
        started, utc_offset, zone_path = readings[0].split(" ", 2)
        lowest_s = float(readings[-1].split()[0]) - received_s
        highest_s = float(started) - sent_s
        known = (0.0, self.offset.total_seconds())
        possible = (offset_s for offset_s in known if lowest_s - TOLERANCE_S <= offset_s <= highest_s + TOLERANCE_S)
        self.offset = timedelta(seconds=next(possible, lowest_s))  # the answer is faster than the login
        self.zone = _find_zone(utc_offset, zone_path.rpartition("zoneinfo/")[2], self.now)


def _find_zone(utc_offset: str, name: str, now: datetime) -> tzinfo:
    """Only a named zone is also right for entries from before a change to summer time."""
    fixed = datetime.strptime(utc_offset, "%z").tzinfo or UTC
    with suppress(KeyError, ValueError, OSError):
        if now.astimezone(ZoneInfo(name)).utcoffset() == fixed.utcoffset(None):
            return ZoneInfo(name)
    return fixed
