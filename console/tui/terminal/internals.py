"""Everything that is imported from private parts of Textual: check these names when its version changes."""

from textual._compositor import ChopsUpdate, CompositorUpdate, LayoutUpdate
from textual._context import active_message_pump
from textual._queue import Queue
from textual._styles_cache import StylesCache
from textual._xterm_parser import XTermParser
from textual.keys import _character_to_key as character_to_key
from textual.message import Message
from textual.message_pump import MessagePump

__all__ = [
    "ChopsUpdate",
    "CompositorUpdate",
    "LayoutUpdate",
    "XTermParser",
    "active_message_pump",
    "character_to_key",
    "forget_removed_widgets",
    "is_idle",
]


def forget_removed_widgets() -> None:
    """Empty a cache of colours, whose keys keep the drawn lines of up to a thousand widgets in memory."""
    StylesCache.get_inner_outer.cache_clear()


def is_idle(node: MessagePump) -> bool:
    """Whether a widget, screen or app has handled all its messages, and waits for the next one or has ended."""
    queue: Queue[Message | None] = node._message_queue
    return node._closed or (queue.empty() and bool(queue.ready_event._waiters))
