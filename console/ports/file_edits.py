"""Lets a plugin tell the engine on which hosts an operation has edited a file, for the site's `after_edit` command."""

from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from contextvars import ContextVar

CommandSender = Callable[[Sequence[str]], Awaitable[None]]
"""Runs a command on one host, with the rights of the edit. Raises Refused or Unclear."""

_edited_hosts = ContextVar[dict[str, CommandSender] | None]("edited_hosts", default=None)
_after_edit = ContextVar[Sequence[str]]("after_edit", default=())


@contextmanager
def collect_edited_hosts() -> Iterator[dict[str, CommandSender]]:
    """Collect the hosts on which the block edits a file, by name. The edits of tasks that it starts count too."""
    hosts: dict[str, CommandSender] = {}
    token = _edited_hosts.set(hosts)
    try:
        yield hosts
    finally:
        _edited_hosts.reset(token)


def report_edit(host: str, send_command: CommandSender) -> None:
    """Record that a file of a host has got a new text."""
    if (hosts := _edited_hosts.get()) is not None:
        hosts[host] = send_command


def announce_after_edit(argv: Sequence[str]) -> AbstractContextManager[object]:
    """Return a block in which plugins that list the permissions for an edit also list those for this command."""
    return _after_edit.set(argv)


def get_after_edit() -> Sequence[str]:
    """Return the site's `after_edit` command without its last argument, the reason; empty if the site has none."""
    return _after_edit.get()
