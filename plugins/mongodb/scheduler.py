"""Takes the measurements of one member when they are due, and keeps their results."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence
from datetime import timedelta
from typing import Any

from bson.errors import BSONError
from msgspec.structs import replace

from console.api import MALFORMED, Immutable, Member, MissingPrivilege, ReplicaSetFacts, Traffic, WriteConcern

from .client import Client
from .configuration import Document
from .documents import PRIMARY_STATE, SECONDARY_STATE, get_process_id
from .earlier_readings import EarlierReadings
from .errors import DRIVER_ERRORS, UNAUTHORIZED_CODE, get_error_code, is_connection_error
from .kept_client import ConnectionTurns

MEASURE_INTERVAL_S = 60.0
"""The greatest age of a result.

A refused command is also repeated only after this time, because each refusal is a line in the server's log.
"""
RETRY_DELAY_S = 10.0
"""A measurement that has timed out is repeated after this time, so that it does not delay every read."""
URGENT_MEASURE_INTERVAL_S = 3.0
"""How old a result may be while writes depend on it."""


class MeasurementResults:
    """What is known about one server process; `member` and `replica_set` go into the snapshot as they are."""

    def __init__(self) -> None:
        self.member = Member(name="", address="")
        self.replica_set = ReplicaSetFacts()
        self.write_concern: WriteConcern | None = None
        self.first_write_delay: timedelta | None = None
        """The time from the first commit of its term to that of a client's write."""
        self.probe_totals = Traffic()
        """The write probes of this console, which the counters of the server include."""
        self.index_work_count: int | None = None
        """The progress of the index builds of its initial sync."""
        self.oplog_limit_bytes = 0
        self.hello: Document = {}
        self.status: Document = {}
        self.previous_status: Document = {}
        self.server_status: Document = {}
        self.earlier = EarlierReadings()

    def update(self, **fields: Any) -> None:
        """Set fields of the member."""
        self.member = replace(self.member, **fields)


class Measurement(Immutable):
    """A function that reads some values, and when it runs."""

    read: Callable[[Client, MeasurementResults], Awaitable[None]]
    subject: str
    """What is not measured if the privilege is missing."""
    max_age_s: float = 10.0
    """How old its result may be in a complete read."""
    is_urgent: Callable[[MeasurementResults], bool] | None = None
    """Whether it is taken every `urgent_interval_s` at present, and not only once a minute."""
    urgent_interval_s: float = URGENT_MEASURE_INTERVAL_S
    depends_on_term: bool = True
    """Whether an election makes it due. Others are not repeated then, because the proof of a step-down would wait."""


class MeasurementScheduler:
    """The measurements of one member. A failure does not affect its health, and the last values are kept."""

    def __init__(
        self, measurements: Sequence[Measurement], build_grant: Callable[[], str], turns: ConnectionTurns
    ) -> None:
        self.results = MeasurementResults()
        self._measurements = measurements
        self._build_grant = build_grant
        self._turns = turns
        self._taken_s: dict[str, float] = {}
        self._paused_until_s: dict[str, float] = {}
        self._lock = asyncio.Lock()
        self._is_stopped = False

    async def measure(self, client: Client, hello: Document, status: Document, *, complete: bool) -> bool:
        """Take the measurements that are due; returns whether a compared value has changed.

        Calls that wait at the same time share each measurement, so that they do not pile up behind a slow member.
        """
        asked_s = time.monotonic()
        async with self._lock:  # another read waits for these values too: a plan needs them
            before = self._values
            self._store_answers(hello, status)
            for measurement in self._measurements:
                if self._taken_s.get(measurement.subject, asked_s) > asked_s:
                    continue
                if self._is_due(measurement, complete) and not await self._take(measurement, client):
                    break
            return self._values != before

    def stop(self) -> None:
        """Begin no further measurement, because the end of the console would wait for it."""
        self._is_stopped = True

    def mark_all_due(self) -> None:
        """Take every measurement again with the next read."""
        self._taken_s.clear()

    @property
    def _values(self) -> object:
        return self.results.member, self.results.replica_set, self.results.write_concern

    def _store_answers(self, hello: Document, status: Document) -> None:
        if get_process_id(hello) != get_process_id(self.results.hello):
            self.results = MeasurementResults()
            self._taken_s = {}
            self._paused_until_s = {}
        results = self.results
        if any(status.get(key) != results.status.get(key) for key in ("myState", "term")):
            is_election = {status.get("myState"), results.status.get("myState")} <= {PRIMARY_STATE, SECONDARY_STATE}
            for measurement in self._measurements:
                if measurement.depends_on_term or not is_election:
                    self._taken_s.pop(measurement.subject, None)
            self._paused_until_s = {}
            results.replica_set = ReplicaSetFacts()
            results.first_write_delay = None
        results.hello = hello
        results.previous_status = results.status
        results.status = status

    def _is_due(self, measurement: Measurement, complete: bool) -> bool:
        now_s = time.monotonic()
        if self._is_stopped or now_s < self._paused_until_s.get(measurement.subject, now_s):
            return False
        age_s = now_s - self._taken_s.get(measurement.subject, float("-inf"))
        if age_s >= (measurement.max_age_s if complete else MEASURE_INTERVAL_S):
            return True
        try:
            is_urgent = measurement.is_urgent
            return age_s >= measurement.urgent_interval_s and is_urgent is not None and is_urgent(self.results)
        except MALFORMED:
            return False

    async def _take(self, measurement: Measurement, client: Client) -> bool:
        """Take one measurement; returns whether the member has answered."""
        subject = measurement.subject
        now_s = time.monotonic()
        missing = [entry for entry in self.results.member.missing_privileges if entry.subject != subject]
        try:
            async with self._turns.take():
                await measurement.read(client, self.results)
        except (BSONError, *DRIVER_ERRORS, *MALFORMED) as error:
            if is_connection_error(error):
                self._paused_until_s[subject] = now_s + (
                    URGENT_MEASURE_INTERVAL_S if measurement.is_urgent else RETRY_DELAY_S
                )
                return False
            if get_error_code(error) == UNAUTHORIZED_CODE:
                self._paused_until_s[subject] = now_s + MEASURE_INTERVAL_S
                missing.append(MissingPrivilege(subject=subject, grant_command=self._build_grant()))
        self._taken_s[subject] = now_s
        self.results.update(missing_privileges=tuple(sorted(missing, key=lambda entry: entry.subject)))
        return True
