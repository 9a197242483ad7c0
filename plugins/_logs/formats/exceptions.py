"""One form for the exceptions and errors of PHP, whichever log has them."""

from collections.abc import Sequence
from typing import NamedTuple


class LoggedException(NamedTuple):
    """One exception of a chain."""

    class_name: str
    text: str
    place: str


def add_exceptions(message: str, chain: Sequence[LoggedException]) -> str:
    """The message with the original cause, which is the last of the chain.

    A message that only repeats the outer exception is replaced by it. The cause comes last, because a message that is
    too long for the screen keeps its end.
    """
    outer = chain[0]
    cause = format_exception(*chain[-1])
    if not outer.text or outer.text not in message:
        return f"{message}: {cause}"
    return cause if len(chain) == 1 else f"{format_exception(*outer)}; caused by {cause}"


def format_exception(class_name: str, text: str, place: str) -> str:
    """Return a text such as `RuntimeException: no session in index.php:15`.

    Namespace and directory are left out, because they would push the reason off a card.
    """
    message = ": ".join(filter(None, (class_name.rpartition("\\")[2], text)))
    return f"{message} in {place.rpartition('/')[2]}" if place else message
