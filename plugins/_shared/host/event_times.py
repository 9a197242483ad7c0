"""The times of events on a host, whose clock may differ from that of the console."""

from datetime import UTC, datetime

from console.api import Immutable

SECONDS = r"(\d{1,10}(?:\.\d+)?)"


class Clock(Immutable, kw_only=True):
    """The clock of a host at the end of a read. Times of the host are seconds since 1970."""

    now_s: float
    ahead_s: float
    period_s: float

    def is_in_period(self, time_s: float) -> bool:
        return self.now_s - self.period_s <= time_s <= self.now_s + 1

    def to_console_time(self, time_s: float) -> datetime:
        return datetime.fromtimestamp(min(time_s, self.now_s) - self.ahead_s, UTC)


def compare_clocks(host_s: float, sent_s: float, received_s: float, period_s: float) -> Clock:
    """Return the clock of a host, from a time that it has read during a request.

    A host whose time lies within the request has no measurable offset, so its events keep their time.
    """
    ahead_s = 0 if sent_s <= host_s <= received_s else round(host_s - received_s)
    return Clock(now_s=host_s, ahead_s=ahead_s, period_s=period_s)


def parse_time(text: str) -> float:
    """The seconds of an ISO time with a zone; 0 for anything else, which is before every period."""
    try:
        return max(0.0, datetime.fromisoformat(text).timestamp())
    except ValueError, OverflowError:
        return 0.0
