"""What clients have got, as they count it themselves."""

import zlib
from dataclasses import astuple, dataclass
from operator import sub

BURST_INTERVAL_S = 10.0
BURST_S = 4.0


@dataclass
class Tally:
    """The requests since the beginning, with those of the console's probes."""

    answered: int = 0
    failed: int = 0
    """Those that did not get what a working server answers."""
    test_count: int = 0
    failed_test_count: int = 0
    uncounted_tick_count: int = 0
    """In these, the console could not read the counters of a load balancer, or a new process has cleared them."""

    def add_answer(self, *, has_failed: bool, is_test: bool) -> None:
        self.answered += 1
        self.failed += has_failed
        if is_test:
            self.test_count += 1
            self.failed_test_count += has_failed

    def __sub__(self, earlier: Tally) -> Tally:
        return Tally(*map(sub, astuple(self), astuple(earlier), strict=True))


def asks_for_missing_page(now_s: float, request_number: int) -> bool:
    """Whether this request gets a 404 from any server. Half of those in a burst do, and so a fifth of all."""
    is_in_burst = now_s % BURST_INTERVAL_S < BURST_S
    return is_in_burst and zlib.crc32(str(request_number).encode()) % 100 < 50
