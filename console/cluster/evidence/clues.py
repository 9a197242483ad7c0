"""What a host reports besides its logs."""

from datetime import datetime
from enum import StrEnum
from typing import Literal

from console.base.values.immutable import Immutable


class ClueKind(StrEnum):
    """What a clue is about."""

    EXIT = "exit"
    """How a process ended, or that it is suspended."""
    RESOURCE = "resource"
    """Something is used up now."""
    CHANGE = "change"
    """A boot, a start, a stop, a reload, an upgrade of a package, or a changed file."""
    OPERATION = "operation"
    """Slow operations of a member."""
    LISTENER = "listener"
    """The port of the node is open only on a loopback address, or belongs to another program."""


class Resource(StrEnum):
    """What a service can run out of."""

    SPACE = "space"
    INODES = "inodes"
    MEMORY = "memory"
    OPEN_FILES = "open files"
    WORKERS = "workers"
    TASKS = "tasks"
    CPU = "cpu"


class Clue(Immutable, kw_only=True):
    """One measured fact about a host."""

    kind: ClueKind
    source: str
    """What has reported it: `systemd`, `dpkg`, `df`."""
    subject: str
    """The unit, package, file or file system. Clues of several hosts with the same kind and subject are the same."""
    text: str
    """A short clause without node and time: `php8.2-fpm was restarted`."""
    at: datetime | None = None
    """When it happened, by the clock of the console; None for a present state."""
    resource: Resource | None = None
    """What is used up, or for lack of what the process ended."""
    is_own_failure: bool = False
    """Whether the process ended by an error of its own, and not by a signal from outside."""
    is_running_again: bool = False
    is_hidden_crash_loop: bool = False
    """Whether a process manager within its service has started its processes again.

    With `is_own_failure`, they keep ending.
    """
    restart_count: int = 0
    """How often the process was started again automatically before this end, whether or not it runs now."""
    open_files_limit: int | None = None
    """The limit with which an ended process would start again."""
    is_main: bool = True
    """Whether the clue is about the node's own programs.

    Otherwise it is about another unit or package of the host, which they may not use.
    """
    change: Literal["", "start", "files"] = ""
    """`start`: a program of the node was started or reloaded. `files`: something that it then loads was changed."""
    unit_to_stop: str = ""
    """A unit that has a port which the node needs, and that no node of the cluster uses."""


class HostClues(Immutable, kw_only=True):
    """The clues of one node."""

    node: str
    clues: tuple[Clue, ...] = ()
    problem: str = ""
    """Why the host could not be asked."""
