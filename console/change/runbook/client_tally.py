"""What clients have got during a runbook, in the words of a single change."""

from collections.abc import Callable, Iterator

from msgspec.structs import replace

from console.change.journal import Journal
from console.change.runbook.cluster_state import capture_state
from console.change.runbook.measurements import add_requests, count_requests, decode_cluster_state, list_cluster_states
from console.change.runbook.operator import RunbookEvent
from console.change.runbook.progress import RunbookProgress
from console.change.values.client_impact import ClientImpact, ServiceReading, compare_readings, read_service
from console.cluster.snapshot import Snapshot, Traffic


class ClientTally:
    """Adds up the periods of a run. Those between its changes count too: an election can fall into one."""

    def __init__(self, first_reading: ServiceReading, earlier: ClientImpact | None = None) -> None:
        """Begin at the first reading. `earlier` has the requests from the start of a resumed run until then."""
        self._earlier = earlier or ClientImpact()
        self._first_reading = first_reading
        self._last_reading = first_reading
        self._periods: list[ClientImpact] = []
        self._waiting_count = first_reading.count_waiting((self._earlier.requests or Traffic()).waiting)

    @classmethod
    def begin(cls, journal: Journal, progress: RunbookProgress, snapshot: Snapshot) -> ClientTally:
        """The tally of a run that starts or is resumed now. Raises JournalError."""
        records = journal.read_records(progress.first_record_number) if progress.reached_stages else ()
        states = list(list_cluster_states(r for r in records if r.run_or_runbook_id == progress.id))
        now = decode_cluster_state(capture_state(snapshot))
        earlier = count_requests([*states, now and replace(now, is_after_resume=True)])
        return cls(read_service(snapshot), earlier)

    def add_event(self, event: RunbookEvent, get_snapshot: Callable[[], Snapshot]) -> None:
        """End a period at the end of each change, at the beginning of each stage, and wherever the run can end."""
        change = event.action_event.client_impact if event.action_event else None
        if change or event.kind in ("stage", "problem", "stopped", "finished"):
            self.add_period(read_service(get_snapshot()), change)

    def add_period(self, reading: ServiceReading, change: ClientImpact | None = None) -> None:
        """End a period. A `change` that ends it has measured more than two readings can."""
        period = compare_readings(self._last_reading, reading)
        self._periods.append(replace(change, election=change.election or period.election) if change else period)
        self._last_reading = reading
        waiting_after_change = change.requests.waiting if change and change.requests else 0
        self._waiting_count = reading.count_waiting(max(self._waiting_count, waiting_after_change))

    @property
    def summary(self) -> str:
        """What clients got, such as `none of 1804 requests failed`; empty if there is nothing to report."""
        return self.summarize_until(self._last_reading)

    def summarize_until(self, reading: ServiceReading) -> str:
        """The summary with the requests up to this reading, because one stage can take hours."""
        return "; ".join(filter(None, (self._describe_requests(reading), *self._describe_writes())))

    def count_until(self, reading: ServiceReading) -> ClientImpact:
        """The requests from the start of the run up to this reading, and those that still wait then."""
        whole = add_requests([self._earlier, compare_readings(self._first_reading, reading)])
        return whole.with_waiting(reading.count_waiting(self._waiting_count))

    def _describe_requests(self, last_reading: ServiceReading) -> str:
        whole = self.count_until(last_reading)
        notes = {note for period in (whole, *self._periods) for note in period.missing_data_notes}
        return replace(
            whole,
            missing_data_notes=tuple(sorted(notes)),
            ended_sessions=tuple(clause for period in self._periods for clause in period.ended_sessions),
            outage=", ".join(dict.fromkeys(period.outage for period in self._periods if period.outage)),
        ).summary

    def _describe_writes(self) -> Iterator[str]:
        pauses = [period for period in self._periods if period.write_pause_s]
        if pauses:
            longest = max(pauses, key=lambda period: period.write_pause_s or 0.0)
            pause = ClientImpact(time_without_primary_s=longest.write_pause_s or 0.0, write_gap_s=longest.write_gap_s)
            yield pause.summary + (f", the longest of {len(pauses)} pauses" if len(pauses) > 1 else "")
        if any(period.election and not period.write_pause_s for period in self._periods):
            yield "a pause of writes was not measured"
        yield from dict.fromkeys(period.write_failure for period in self._periods)
