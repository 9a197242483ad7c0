"""The time stamps of logs."""

import re
from contextlib import suppress
from datetime import UTC, datetime, timedelta, tzinfo
from zoneinfo import ZoneInfo

MONTHS = ("Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec")
TIME_OF_DAY = r"\d\d:\d\d:\d\d(?:[.,]\d{1,9})?"
ISO_TIME = rf"\d{{4}}[-/]\d\d[-/]\d\d[T ]{TIME_OF_DAY}(?:Z| UTC| ?[+-]\d\d:?\d\d)?"
DAY_FIRST_TIME = rf"\d\d[-/ ][A-Z][a-z]{{2}}[-/ ]\d{{4}}[ :]{TIME_OF_DAY}"
SYSLOG_TIME = rf"[A-Z][a-z]{{2}} [ \d]?\d {TIME_OF_DAY}"
C_TIME = rf"[A-Z][a-z]{{2}} {SYSLOG_TIME} \d{{4}}"
DAY_FIRST_PATTERN = re.compile(r"(?P<day>\d\d)\W(?P<month>\w{3})\W(?P<year>\d{4}).(?P<time>\S+) ?(?P<zone>.*)")
MONTH_FIRST_PATTERN = re.compile(r"(?:\w{3} )?(?P<month>\w{3}) +(?P<day>\d+) (?P<time>\S+) ?(?P<year>\d*)(?P<zone>)")
PLAUSIBLE_YEARS = range(1970, 3000)
"""The years that a time stamp may have. Calculations with other times could overflow."""


class HostClock:
    """Completes time stamps with the zone and the year of their host."""

    def __init__(self, zone: tzinfo, now: datetime) -> None:
        self._zone = zone
        self.now = now.astimezone(UTC)
        self._times: dict[str, datetime | None] = {"": None}

    def parse(self, stamp: str) -> datetime | None:
        """The time in UTC; None if it is invalid."""
        if stamp not in self._times:
            self._times[stamp] = None
            with suppress(ValueError, OverflowError):
                at = self._parse(stamp)
                self._times[stamp] = at if at.year in PLAUSIBLE_YEARS else None
        return self._times[stamp]

    def _parse(self, stamp: str) -> datetime:
        found = DAY_FIRST_PATTERN.match(stamp) or MONTH_FIRST_PATTERN.match(stamp)
        if not found:
            return self._to_utc(stamp.replace("/", "-").replace(" UTC", "Z").replace(" +", "+").replace(" -", "-"))
        month = MONTHS.index(found["month"]) + 1
        day = int(found["day"])
        year = found["year"] or self._guess_year(month, day)
        return self._to_utc(f"{year}-{month:02}-{day:02}T{found['time']}", found["zone"])

    def _guess_year(self, month: int, day: int) -> int:
        tomorrow = self.now + timedelta(days=1)
        return tomorrow.year if (month, day) <= (tomorrow.month, tomorrow.day) else tomorrow.year - 1

    def _to_utc(self, iso_time: str, zone_name: str = "") -> datetime:
        """Return a time in UTC.

        In the hour that repeats when summer time ends, the later time counts unless it is in the future.
        """
        at = datetime.fromisoformat(iso_time + zone_name if zone_name.startswith(("+", "-")) else iso_time)
        if at.tzinfo:
            return at.astimezone(UTC)
        at = at.replace(tzinfo=self._find_zone(zone_name))
        later = at.replace(fold=1).astimezone(UTC)
        return later if later <= self.now else at.astimezone(UTC)

    def _find_zone(self, name: str) -> tzinfo:
        if name == "UTC":
            return UTC
        try:
            return ZoneInfo(name) if name else self._zone
        except KeyError, ValueError, OSError:
            return self._zone
