"""The entries of logs, in the same form for every program."""

from datetime import datetime
from typing import Literal

from console.base.values.immutable import Immutable

Level = Literal["fatal", "error", "warning", "info", "debug"]
"""The severity of an entry."""
PROBLEM_LEVELS: tuple[Level, ...] = ("fatal", "error", "warning")
"""The levels that report a problem, the most severe first."""


class LogEntry(Immutable, kw_only=True):
    """One entry of a log, which may have several lines. Its texts are masked before the console uses them."""

    at: datetime
    """When it was logged: in UTC and by the clock of the console, whatever the host's time zone and clock are."""
    level: Level
    source: str
    """The program that wrote the message: `PHP` for a message of PHP in the log of nginx."""
    message: str
    """What happened, in one line and with the reason early; without time, level, process and client."""
    text: str = ""
    """The complete entry."""
    code: str = ""
    """What identifies this kind of message in its format, if anything does: `AH01071`."""
    peer: str = ""
    """The name or address of the other machine that the entry is about, such as an upstream server."""
    request: str = ""
    """The request that it is about, without a query: `GET /export`."""
    client: str = ""
    """The address from which that request came."""
    is_routine: bool = False
    """Whether, by its format, it only says what the console sees by itself.

    That is a change of state, or the status of a request.
    """

    @property
    def is_problem(self) -> bool:
        return self.level in PROBLEM_LEVELS


class LogExcerpt(Immutable, kw_only=True):
    """What one read has returned of one log."""

    node: str
    source: str
    """The program whose log it is: `nginx`, `kernel`."""
    location: str
    """Its file, unit or container. It identifies the log on its node."""
    entries: tuple[LogEntry, ...] = ()
    """The entries that were read, the oldest first."""
    complete_since: datetime | None = None
    """The time before which requested entries are missing because of a limit; None if none is missing."""
    skipped_bytes: int = 0
    """How much was left out, where that is known."""
    position: str = ""
    """Where the next read continues. Only its reader understands it."""
    problem: str = ""
    """Why it cannot be read, in a few words; empty if it was read."""
    fix: str = ""
