"""The events that the webhook has not accepted yet. They are stored, so that a restart of the recorder loses none."""

import hashlib
from collections.abc import Callable
from pathlib import Path
from typing import Any, Literal

import msgspec

from console.base.system.files import read_limited, write_atomically
from console.base.values.text import pluralize
from console.watch.recording.codec import encode

FOLDER = "waiting-events"
MAX_FILE_BYTES = 2**20
"""The largest file, which is enough for more than a thousand usual events."""
MAX_RETRY_S = 3600.0
"""How long an event is retried. One that the receiver never accepts must not block the later ones for ever."""


class WaitingEvent(msgspec.Struct, kw_only=True):
    """One event that is still to be sent.

    It has nothing of the webhook's settings, because a restart may correct them.
    """

    document: dict[str, Any]
    """The CloudEvent without evidence."""
    line: str
    """The event as one line, for a chat."""
    evidence_data: dict[str, Any] = {}
    """Further keys of the document's `data`, for a receiver that accepts evidence."""
    evidence_lines: tuple[str, ...] = ()
    retry_left_s: float = MAX_RETRY_S
    """How much longer it is retried. The time in which no recorder runs does not count."""


class _EventFile(msgspec.Struct):
    version: Literal[1]
    events: list[WaitingEvent]


class WaitingEvents:
    """The waiting events of one cluster, the oldest first.

    If their file cannot be written, they last for this process.
    """

    def __init__(self, state_dir: Path, cluster: str, log: Callable[[str], None]) -> None:
        self.path = state_dir / FOLDER / f"{hashlib.sha256(cluster.encode()).hexdigest()[:16]}.json"
        self.events: list[WaitingEvent] = []
        self._log = log

    def load(self) -> None:
        """Take over the events of the last recorder."""
        try:
            self.events[:0] = msgspec.json.decode(read_limited(self.path, MAX_FILE_BYTES), type=_EventFile).events
        except FileNotFoundError:
            pass
        except (OSError, ValueError, RecursionError) as error:
            fix = "`watchkeeper timeline` lists the incidents"
            self._log(f"webhook: cannot read {self.path}: {error}. Its events are not sent; {fix}")

    def add(self, event: WaitingEvent) -> None:
        self.events.append(event)
        self.save()

    def remove(self, event: WaitingEvent) -> None:
        """Remove an event, if it is still there. It may have been dropped while it was sent."""
        self.events = [other for other in self.events if other is not event]
        self.save()

    def count_wait(self, duration_s: float) -> None:
        for event in self.events:
            event.retry_left_s -= duration_s

    def save(self) -> None:
        """Write the events to their file.

        If the file would exceed its limit, the oldest events are dropped: the newest say what is true now.
        """
        count = len(self.events)
        while len(content := encode(_EventFile(1, self.events))) > MAX_FILE_BYTES:
            del self.events[0]
        if dropped := count - len(self.events):
            self._log(f"webhook: too many events wait; dropped {pluralize(dropped, 'event')}. Check the receiver")
        try:
            if self.events:
                for folder in (self.path.parent.parent, self.path.parent):
                    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
                write_atomically(self.path, content)
            else:
                self.path.unlink(missing_ok=True)
        except OSError as error:
            self._log(f"webhook: cannot write {self.path}: {error.strerror}. Correct that, or a restart loses events")
