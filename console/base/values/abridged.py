"""A text of a plan that has a shorter wording for the short form."""

from typing import Self

from console.base.values.caveat import Caveat, CaveatCode


class Abridged(Caveat):
    """A text of a plan that also carries a shorter wording. Ordinary strings are always shown in full.

    The string itself is the full text, which is stored, hashed and printed for scripts. It has a code only if it names
    an exception to what the plan promises.
    """

    __slots__ = ("label", "short")
    short: str
    """The wording for the short form of a plan; empty for background, which is only shown among the details.

    It is never empty for a loss, a risk or a missing check.
    """
    label: str
    """The label, such as `Primary`, of a note that is shown among the figures of the impact; empty for other texts."""

    def __new__(cls, text: str, short: str = "", *, label: str = "", code: CaveatCode | None = None) -> Self:
        abridged = super().__new__(cls, text, code)
        abridged.short = short
        abridged.label = label
        return abridged


def abridge(text: str) -> str:
    return text.short if isinstance(text, Abridged) else text
