"""The period that the charts show, and its samples from the recording."""

import time
from collections.abc import Sequence
from datetime import datetime, timedelta
from operator import attrgetter

from msgspec.structs import replace

from console.base.system.error import OperatorError
lazy from console.cluster.history.samples import Sample
lazy from console.watch.recording.reader import Recording

TIME_SPAN_LABELS = {900: "15 min", 3600: "1 h", 6 * 3600: "6 h", 86400: "24 h", 7 * 86400: "7 days"}
"""The label of each period, by its length in seconds."""
SHORTEST_SPAN_S = min(TIME_SPAN_LABELS)
GROWING_SPANS_S = (60, 120, 300, 600)
"""The periods for a young console: until its data fills 15 minutes, the charts show the first that holds it."""
RELOAD_INTERVAL_S = 600.0
"""How often the recording is read again. It is less than the time for which a session keeps its own samples."""


def format_span(span_s: float) -> str:
    return TIME_SPAN_LABELS.get(int(span_s), f"{span_s / 60:g} min")


def format_chart_title(span_s: float) -> str:
    return f"LAST {format_span(span_s).upper()}"


class ChartHistory:
    """The chosen period and its recorded samples, which the charts of all screens share."""

    def __init__(self) -> None:
        self.span_s = SHORTEST_SPAN_S
        self.recorded: tuple[Sample, ...] = ()
        self.revision = 0
        """A number that changes whenever the period or the recorded samples do."""
        self._loaded_s: float | None = None

    def fit_span_s(self, samples: Sequence[Sample]) -> int:
        """The period that is drawn: a longer one as chosen, the shortest one growing with the data."""
        age_s = samples[-1].at_s - samples[0].at_s if samples and self.span_s == SHORTEST_SPAN_S else self.span_s
        return next((span_s for span_s in GROWING_SPANS_S if span_s >= age_s), self.span_s)

    @property
    def is_outdated(self) -> bool:
        """Whether the session will soon forget samples that the charts show."""
        is_old = self._loaded_s is not None and time.monotonic() - self._loaded_s > RELOAD_INTERVAL_S
        return is_old and self.span_s > SHORTEST_SPAN_S

    def select_next_span(self) -> None:
        self.span_s = next((span_s for span_s in TIME_SPAN_LABELS if span_s > self.span_s), SHORTEST_SPAN_S)
        self.revision += 1

    def load(self, recording: Recording, end: datetime, end_s: float) -> None:
        """Read the period before `end`, which is `end_s` by the clock of the charts; call it in a thread."""
        span_s = self.span_s
        offset_s = end_s - end.timestamp()
        self._loaded_s = time.monotonic()
        try:
            samples = recording.read_samples(end - timedelta(seconds=span_s), end)
        except OperatorError:  # the recorder reports its problems; the charts then show what this session has seen
            samples = []
        if span_s == self.span_s:
            self.recorded = tuple(replace(sample, at_s=sample.at_s + offset_s) for sample in samples)
            self.revision += 1

    def combine_samples(self, recent: Sequence[Sample]) -> tuple[Sample, ...]:
        """The recorded and these recent samples, oldest first; the last recent one ends the period."""
        if not recent:
            return ()
        end_s = recent[-1].at_s
        earlier = (sample for sample in self.recorded if end_s - self.span_s < sample.at_s < end_s)
        return tuple(sorted((*earlier, *recent), key=attrgetter("at_s")))
