"""Application servers in the same state: there may be thousands of servers, but few different states."""

from collections.abc import Sequence
from functools import cached_property, lru_cache
from operator import attrgetter, is_

from console.cluster.base.immutable import list_compared_fields
from console.cluster.snapshot.pools import PoolMember

STATES = 10_000
"""The most states that are remembered."""

_NOT_STATE = {"server", "address", "position", "options", "sessions", "queue"}
"""Fields that differ between servers in the same state. Every other compared field is part of the state."""
_state_of_entry = attrgetter(*(name for name in list_compared_fields(PoolMember) if name not in _NOT_STATE))


class Entries(tuple[PoolMember, ...]):
    """The entries of one server in all pools; their state is determined only once."""

    @cached_property
    def state(self) -> object:
        """As `state_of`."""
        return _state(tuple(map(_state_of_entry, self)))


def renewed(before: tuple[PoolMember, ...], entries: Sequence[PoolMember]) -> Entries:
    """The entries of a server, with what is known of them from the snapshot before."""
    if not isinstance(before, Entries) or len(before) != len(entries):
        return Entries(entries)
    if all(map(is_, before, entries)):
        return before
    after = Entries(entries)
    if "state" in vars(before) and after == before:
        vars(after)["state"] = before.state
    return after


def state_of(entries: Sequence[PoolMember]) -> object:
    """The same object for entries that differ only in the server's name and address, and in numbers."""
    return entries.state if isinstance(entries, Entries) else Entries(entries).state


@lru_cache(maxsize=STATES)
def _state(_: tuple[object, ...]) -> object:
    return object()
