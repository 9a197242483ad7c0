"""The time zone of a host, and how far its clock is from that of the console."""

import re
from collections.abc import Sequence
from contextlib import suppress
from datetime import UTC, datetime, timedelta, tzinfo
from zoneinfo import ZoneInfo

from console.api import Completed
from plugins._shared.host.facts import Fact

CLOCK_SCRIPT = """unset TZ; echo "clock $(date '+%s.%N %z') $(readlink /etc/localtime)" """
TOLERANCE_S = 0.25


class LocalTime(Fact[datetime]):
    """The time of a host in its own zone."""

    def make_argv(self) -> Sequence[str]:
        return "sh", "-c", CLOCK_SCRIPT

    def parse(self, result: Completed) -> datetime:
        seconds, utc_offset, zone_path = re.findall(r"clock (\d{1,10}\.\d*)\S* (\S+) (.*)", result.stdout)[-1]
        now = datetime.fromtimestamp(float(seconds), UTC)
        return now.astimezone(_find_zone(utc_offset, zone_path.rpartition("zoneinfo/")[2], now))


class HostClock:
    """The clock and time zone of a host. Until it is measured, it is the clock of the console in UTC."""

    def __init__(self) -> None:
        self.zone: tzinfo = UTC
        self.offset = timedelta()
        """How far the host is ahead."""

    @property
    def now(self) -> datetime:
        return datetime.now(UTC) + self.offset

    def measure(self, host_time: datetime, sent_s: float, received_s: float) -> None:
        """Set the offset and the zone from a time that the host has read between two times of the console.

        The offset changes only if it is disproved: a slow connection must not move the entries of a correct clock.
        """
        lowest_s = host_time.timestamp() - received_s
        highest_s = host_time.timestamp() - sent_s
        known = (0.0, self.offset.total_seconds())
        possible = (offset_s for offset_s in known if lowest_s - TOLERANCE_S <= offset_s <= highest_s + TOLERANCE_S)
        self.offset = timedelta(seconds=next(possible, lowest_s))  # the answer is faster than the login
        self.zone = host_time.tzinfo or UTC


def _find_zone(utc_offset: str, name: str, now: datetime) -> tzinfo:
    """Return the named zone if it has this offset now, or else a zone with the fixed offset.

    Only a named zone is also right for entries from before a change to summer time.
    """
    fixed = datetime.strptime(utc_offset, "%z").tzinfo or UTC
    with suppress(KeyError, ValueError, OSError):
        if now.astimezone(ZoneInfo(name)).utcoffset() == fixed.utcoffset(None):
            return ZoneInfo(name)
    return fixed
