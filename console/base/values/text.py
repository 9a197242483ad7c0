"""Makes text from the network safe to show, and formats counts and lists."""

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import datetime
from enum import Enum
from functools import cache, partial
from operator import attrgetter, is_
from types import NoneType
from typing import Any, get_args, get_origin
lazy from difflib import get_close_matches

from msgspec.structs import replace

from console.base.values.immutable import Immutable, get_field_types
from console.base.values.masking import has_password, mask_passwords
from console.base.values.reason import Reason, ReasonCode

MAX_TEXT_LENGTH = 200
MAX_GRANT_TEXT_LENGTH = 500
"""The limit for a text that ends with the command that grants a missing role: a part of that command is of no use."""
MAX_QUOTED_LENGTH = 80
"""The limit for a text that a person has typed, when an error repeats it."""
MAX_DIGITS = 18
"""The most digits that `parse_digits` accepts, because Python refuses to convert very long numbers."""
MAX_LISTED_NAMES = 4

# Letters and marks by category, but invisible: str.isprintable accepts them.
_INVISIBLE_CHARS = re.compile(
    "[\u034f\u115f\u1160\u17b4\u17b5\u180b-\u180f\u2800\u3164\ufe00-\ufe0f\uffa0\U000e0100-\U000e01ef]"
)
_BREAKS_TO_SPACES = str.maketrans(dict.fromkeys("\n\r\t\v\f\x85\u2028\u2029", " "))


def clean(text: str, limit: int = MAX_TEXT_LENGTH) -> str:
    """One line of at most `limit` characters without passwords; control and invisible characters are escaped."""
    # Cut before and after, because escaping makes text longer.
    line = mask_passwords(text)[: limit + 1]
    if not line.isprintable() or _INVISIBLE_CHARS.search(line):
        line = "".join(map(_escape, line.translate(_BREAKS_TO_SPACES)))
    return line if len(line) <= limit else line[: limit - 1] + "…"


def shorten_middle(text: str, limit: int) -> str:
    """Cut the middle out of a text, to at most `limit` characters. Programs often put the reason of an error last."""
    if len(text) <= limit:
        return text
    kept = max(0, limit - 1)
    head = kept // 2
    return f"{text[:head]}…{text[len(text) - (kept - head) :]}"


def make_printable(text: str) -> str:
    """The text with its line breaks; control and invisible characters are escaped."""
    plain = text.isprintable() and not _INVISIBLE_CHARS.search(text)
    return text if plain else "".join(c if c == "\n" else _escape(c) for c in text)


def parse_digits(text: str) -> int | None:
    """The number in a text of digits 0 to 9; None for any other text, and if it has more than 18 digits."""
    return int(text) if len(text) <= MAX_DIGITS and text.isascii() and text.isdecimal() else None


def format_name_suggestion(typed: str, names: Iterable[str]) -> str:
    """Return `did you mean 'drain'? ` with the nearest name, or an empty text if none is near."""
    nearest = get_close_matches(typed, list(names), n=1)
    return f"did you mean '{nearest[0]}'? " if nearest else ""


def pluralize(number: int, singular: str, plural: str = "") -> str:
    """Return a number with its noun: `1 member`, `2 members`. Give `plural` if it is irregular."""
    return f"{number} {inflect(number, singular, plural or f'{singular}s')}"


def format_count_with_verb(number: int) -> str:
    """Return a number with its verb: `1 is`, `2 are`."""
    return pluralize(number, "is", "are")


def inflect(number: int, singular: str, plural: str) -> str:
    """The word that agrees with a number, without the number."""
    return singular if number == 1 else plural


def join_names(names: Iterable[str], conjunction: str = "and") -> str:
    """Sorted names without duplicates: `db1, db2 and db3`."""
    *first, last = sorted(set(names)) or ["none"]
    return f"{', '.join(first)} {conjunction} {last}" if first else last


def format_grouped_by_value(values: Mapping[str, object]) -> str:
    """Names by value: `db1 and db2 7, db3 8`."""
    groups: dict[str, list[str]] = {}
    for name, value in values.items():
        groups.setdefault(str(value), []).append(name)
    return ", ".join(f"{join_names(names)} {value}" for value, names in sorted(groups.items()))


def sanitize[ValueT](value: ValueT) -> ValueT:
    """Apply `clean` to every text in nested immutable values and tuples; returns the same object if all are safe."""
    return _sanitize(value)  # type: ignore[no-any-return]


def _sanitize(value: Any) -> Any:
    kind: Any = type(value)
    return _choose_sanitizer(kind)(value)


@cache
def _choose_sanitizer(kind: type) -> Callable[[Any], Any]:
    """Return the function that sanitizes values of this type."""
    if issubclass(kind, Enum):
        return _keep
    if issubclass(kind, str):
        return _sanitize_text
    if issubclass(kind, tuple):
        return _sanitize_tuple
    if issubclass(kind, Immutable):
        fields = get_field_types(kind)
        texts = tuple(name for name, hint in fields.items() if hint in (str, Reason))
        others = tuple(name for name, hint in fields.items() if name not in texts and _may_contain_text(hint))
        limit = getattr(kind, "max_text_length", MAX_TEXT_LENGTH)
        return partial(_sanitize_fields, _make_getter(texts), texts, others, limit)
    return _keep


def _keep(value: Any) -> Any:
    return value


def _sanitize_text(text: str, limit: int = MAX_TEXT_LENGTH) -> str:
    if _is_safe(text):
        return text
    if not isinstance(text, Reason):
        return clean(text, limit)
    if text.code is ReasonCode.CONFIGURATION:  # its fix is the next step, so a long error must not cut it off
        return Reason(clean(text.problem), text.code, fix=clean(text.fix))
    if text.code is ReasonCode.MISSING_ROLE:
        limit = MAX_GRANT_TEXT_LENGTH
    return Reason(clean(text, limit), text.code)


def _sanitize_tuple(values: tuple[Any, ...]) -> tuple[Any, ...]:
    items = tuple(map(_sanitize, values))
    return values if all(map(is_, items, values, strict=True)) else items


def _sanitize_fields(
    get_texts: Callable[[Any], Iterable[str]], texts: tuple[str, ...], others: tuple[str, ...], limit: int, value: Any
) -> Any:
    """Return an Immutable with safe fields. `texts` names its string fields, and `others` those that may hold texts."""
    try:  # all texts together: there may be thousands of values, and nearly all texts are safe
        safe = _is_safe("".join(get_texts(value)))
    except TypeError:  # a plugin gave something else than a text
        safe = False
    changed = {} if safe else {name: _sanitize_field(getattr(value, name), limit) for name in texts}
    for name in others:
        before = getattr(value, name)
        after = _sanitize(before)
        if after is not before:
            changed[name] = after
    return replace(value, **changed) if changed else value


def _sanitize_field(value: Any, limit: int) -> Any:
    return _sanitize_text(value, limit) if type(value) in (str, Reason) else _sanitize(value)


def _make_getter(names: tuple[str, ...]) -> Callable[[Any], Iterable[str]]:
    """Return a function that reads these fields at once. `attrgetter` alone returns no tuple for fewer than two."""
    return attrgetter(*names) if len(names) > 1 else lambda value: [getattr(value, name) for name in names]


def _is_safe(text: str) -> bool:
    """Whether `clean` would leave it as it is; False if that is not certain."""
    return len(text) <= MAX_TEXT_LENGTH and text.isascii() and text.isprintable() and not has_password(text)


def _may_contain_text(kind: Any) -> bool:
    """Whether a value of this type may be or contain a text; True if the type is unknown."""
    if inner := get_args(kind):
        return get_origin(kind) is tuple or any(map(_may_contain_text, inner))
    return not (isinstance(kind, type) and issubclass(kind, (int, float, NoneType, Enum, datetime)))


def _escape(character: str) -> str:
    shown = character.isprintable() and not _INVISIBLE_CHARS.match(character)
    return character if shown else character.encode("unicode_escape").decode()


def abbreviate_names(names: Sequence[str]) -> str:
    """All names, or the first one and the number of the others."""
    if len(names) <= MAX_LISTED_NAMES:
        return join_names(names)
    return f"{names[0]} and {pluralize(len(names) - 1, 'other node')}"
