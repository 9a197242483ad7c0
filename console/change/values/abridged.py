"""A text of a plan that has a shorter wording for the short form."""

from typing import Self


class Abridged(str):
    """The full text, which is stored, hashed and printed for scripts. Ordinary strings are always shown in full."""

    __slots__ = ("label", "short")
    short: str
    """Empty: it is background, and only among the details. Never empty for a loss, a risk or a missing check."""
    label: str
    """Set for a note that is shown among the figures of the impact, such as `Primary`."""

    def __new__(cls, text: str, short: str = "", *, label: str = "") -> Self:
        abridged = super().__new__(cls, text)
        abridged.short = short
        abridged.label = label
        return abridged


def abridge(text: str) -> str:
    return text.short if isinstance(text, Abridged) else text
