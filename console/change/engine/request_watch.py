"""Lets a wait end as soon as the clients' requests show that the site works. Without them, it takes its full time."""

import time

from console.change.values.proof import is_outdated
from console.cluster.availability.proved_service import is_service_proved
from console.cluster.snapshot import Health, Snapshot
from console.watch.polling.polling import Poller


class RequestWatch:
    """The requests that clients send from now on. They count from the next reading, which is taken at once."""

    def __init__(self, poller: Poller) -> None:
        self.began_s = time.monotonic()
        self.counted_from_s = self.began_s
        """The time of the first counters that were read after it began, by the monotonic clock."""
        self.first_snapshot: Snapshot | None = None
        """The cluster with those counters."""
        self._poller = poller
        poller.request_counter_reads()

    def has_proved_service(self, snapshot: Snapshot) -> bool:
        """Whether enough requests have succeeded. Call this for each new snapshot."""
        if self.first_snapshot:
            return is_service_proved(self.first_snapshot, snapshot)
        self._look_for_first_counters()
        return False

    def _look_for_first_counters(self) -> None:
        since_s = time.monotonic() - self.began_s  # before the snapshot, so that no earlier reading passes as new
        snapshot = self._poller.observe()
        if not any(is_outdated(each.age_s, since_s) for each in snapshot.balancers if each.health is Health.UP):
            self.first_snapshot = snapshot
            self.counted_from_s = time.monotonic()
