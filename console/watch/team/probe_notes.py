"""Tells the other consoles how often this one probes, and reads the same of them."""

import asyncio
import math
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Annotated
from uuid import uuid4

import msgspec

from console.base.values.immutable import Immutable
from console.cluster.availability.team_probes import ProbeSchedule
from console.cluster.merging.observation_store import ObservationStore
from console.ports.bundled_replica_set import ShowsNotes
from console.ports.protocols import Refused
from console.watch.team.summaries import compute_digest

FORMAT_VERSION = 1
MIN_INTERVAL_S = 2.0
IDLE_INTERVAL_S = 30.0
"""How long the note of an idle console lasts, and how often that console reads while it has seen no other one.

Its probes can only become more frequent. In both cases, old knowledge therefore subtracts too few successes.
"""
FIRST_NOTE_DELAY_S = 5.0
"""The wait before the first note. A short command has ended by then, and so opens no further connection."""


class ProbeNote(Immutable, kw_only=True):
    """What one console shows to the others."""

    version: int
    console_id: str
    intervals_s: dict[str, Annotated[float, msgspec.Meta(ge=1)]]
    """The intervals of the probes that succeed, by `identify_probe`."""


class ProbeNotes:
    """The two loops in which one console shows its note, and reads those of the others.

    Each call of the replica set may fail, and is then only repeated.
    """

    def __init__(
        self,
        store: ObservationStore,
        list_own_intervals: Callable[[], Mapping[str, float]],
        get_interval_s: Callable[[], float],
        is_idle: Callable[[], bool],
    ) -> None:
        self._store = store
        self._list_own_intervals = list_own_intervals
        self._get_interval_s = get_interval_s
        self._is_idle = is_idle
        self._console_id = uuid4().hex
        self._alone_until_s = -math.inf
        """Until when an idle console relies on a read that has found no other console."""
        self._first_read_requested = asyncio.Event()

    def request_first_read(self) -> None:
        """Let the first read begin now.

        Call it in a pause between two readings of the counters, in which nothing waits for the replica set.
        """
        self._first_read_requested.set()

    async def read_once(self, port: ShowsNotes, probes: Sequence[str]) -> None:
        await self._first_read_requested.wait()
        await self._read(port, probes)

    async def read_forever(self, port: ShowsNotes, probes: Sequence[str]) -> None:
        with suppress(TimeoutError):
            await asyncio.wait_for(self._first_read_requested.wait(), FIRST_NOTE_DELAY_S)
        while True:
            if not self._is_idle() or time.monotonic() >= self._alone_until_s:
                await self._read(port, probes)
            await asyncio.sleep(self._interval_s)

    async def show_forever(self, port: ShowsNotes) -> None:
        await asyncio.sleep(FIRST_NOTE_DELAY_S)
        while True:
            earliest_s = time.monotonic() + MIN_INTERVAL_S
            if self._are_probes_counted and (intervals := self._list_own_intervals()):
                with suppress(Refused):
                    note = encode_note(self._store.layout.cluster, self._console_id, intervals)
                    await port.show_note(note, IDLE_INTERVAL_S if self._is_idle() else self._interval_s)
            await asyncio.sleep(earliest_s - time.monotonic())

    @property
    def _interval_s(self) -> float:
        return max(MIN_INTERVAL_S, self._get_interval_s())

    @property
    def _are_probes_counted(self) -> bool:
        """Whether the counters of a load balancer include the probes.

        In access logs, probes are known by their user agent.
        """
        return any(view.is_managed and not view.facts.is_counted_in_logs for view in self._store.balancers.values())

    async def _read(self, port: ShowsNotes, probes: Sequence[str]) -> None:
        if not self._are_probes_counted:
            return
        with suppress(Refused):
            schedules = decode_notes(await port.list_notes(), self._store.layout.cluster, probes)
            others = tuple(schedule for schedule in schedules if schedule.console_id != self._console_id)
            self._store.set_team_probes(others, time.monotonic())
            self._alone_until_s = -math.inf if others else time.monotonic() + IDLE_INTERVAL_S


def identify_probe(cluster: str, probe: str) -> str:
    """Return a digest that stands for a probe of a cluster.

    Several clusters can share a replica set. The name of a probe may be a URL, which no note is to show.
    """
    return compute_digest(f"{cluster}\n{probe}".encode())[:12]


def encode_note(cluster: str, console_id: str, intervals_s: Mapping[str, float]) -> str:
    by_id = {identify_probe(cluster, probe): interval_s for probe, interval_s in intervals_s.items()}
    return msgspec.json.encode(ProbeNote(version=FORMAT_VERSION, console_id=console_id, intervals_s=by_id)).decode()


def decode_notes(texts: Iterable[str], cluster: str, probes: Sequence[str]) -> Iterator[ProbeSchedule]:
    """The schedules of these probes. A damaged note, or one in another format, is ignored."""
    notes: dict[str, ProbeNote] = {}
    for text in texts:
        with suppress(msgspec.DecodeError, RecursionError, UnicodeError):
            note = msgspec.json.decode(text, type=ProbeNote)
            if note.version == FORMAT_VERSION:
                notes[note.console_id] = note
    for note in notes.values():
        for probe in probes:
            if interval_s := note.intervals_s.get(identify_probe(cluster, probe)):
                yield ProbeSchedule(console_id=note.console_id, probe=probe, interval_s=interval_s)
