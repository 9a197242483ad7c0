"""What a browser sends: messages of the terminal page, and numbers in its address."""

from typing import Annotated

import msgspec
from msgspec import Meta, Struct

TerminalDimension = Annotated[int, Meta(ge=1)]
"""A number of columns or lines."""
FontSize = Annotated[int, Meta(ge=6, le=60)]


class TerminalSize(Struct):
    """The size of the browser's terminal."""

    width: TerminalDimension
    height: TerminalDimension


class Input(Struct, tag="stdin", array_like=True):
    """`["stdin", "text"]`: input for the console."""

    text: str


class Resize(Struct, tag="resize", array_like=True):
    """A new size of the terminal: `["resize", {"width": 80, "height": 24}]`."""

    size: TerminalSize


class Ping(Struct, tag="ping", array_like=True):
    """A test of the connection, such as `["ping", "7"]`, which is answered with the same text."""

    text: str


_DECODER: msgspec.json.Decoder[Input | Resize | Ping] = msgspec.json.Decoder(Input | Resize | Ping)


def decode_message(message: str | bytes) -> Input | Resize | Ping | None:
    """The message; None if it is invalid."""
    try:
        return _DECODER.decode(message)
    except ValueError, RecursionError:
        return None


def parse_number(text: str, kind: object, default: int) -> int:
    """The number in a query parameter; `default` if it is missing or not allowed for that kind."""
    try:
        return int(msgspec.convert(text, kind, strict=False))
    except ValueError:
        return default
