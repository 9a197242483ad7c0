"""The ledger of acknowledged writes, and the gaps between them."""

from collections import deque
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

LEDGER_FILE = "ledger.tsv"
STATS_FILE = "traffic.json"
WRITE_OUTAGE_RESET_FILE = "gap_reset"
MIN_REPORTED_WRITE_OUTAGE_S = 0.3


class AcknowledgedWrite(NamedTuple):
    """One acknowledged write: its id, and when it was acknowledged."""

    entry_id: str
    monotonic_s: float  # the system's monotonic clock, comparable between processes until a reboot
    epoch_s: float  # seconds since the epoch

    def to_line(self) -> str:
        return f"{self.entry_id}\t{self.monotonic_s:.6f}\t{self.epoch_s:.6f}\n"


def read_writes(path: Path) -> Iterator[AcknowledgedWrite]:
    """Yield the writes of a ledger; an unfinished last line is left out."""
    if not path.exists():
        return
    with path.open() as lines:
        for line in lines:
            if line.endswith("\n"):
                entry_id, monotonic_s, epoch_s = line.split("\t")
                yield AcknowledgedWrite(entry_id, float(monotonic_s), float(epoch_s))


class WriteOutageTracker:
    """The times in which no write was acknowledged."""

    def __init__(self, since_monotonic_s: float | None = None) -> None:
        self.longest_s = 0.0
        self.notable: deque[dict[str, float]] = deque(maxlen=50)
        self._last_s = since_monotonic_s

    def add(self, write: AcknowledgedWrite) -> None:
        if self._last_s is not None and (gap_s := write.monotonic_s - self._last_s) > 0:
            self.longest_s = max(self.longest_s, gap_s)
            if gap_s > MIN_REPORTED_WRITE_OUTAGE_S:
                self.notable.append({"ended_at_s": round(write.epoch_s, 3), "gap_s": round(gap_s, 3)})
        self._last_s = write.monotonic_s

    def measure_longest_s(self, now_monotonic_s: float) -> float:
        """Return the longest gap, including the one that is still open."""
        open_s = 0.0 if self._last_s is None else now_monotonic_s - self._last_s
        return round(max(self.longest_s, open_s), 4)
