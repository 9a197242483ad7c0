"""The changed lines of two versions of a file, safe to show.

A configuration file has more secrets than a log, and under any name. So beside all that is masked in logs:

1. Whatever follows a name with a word such as `key` or `salt` is masked, also where it continues on the lines below.
2. A line that is a single word is masked, because it may be a password, or a part of a key.
3. Unchanged lines are not shown.

Example: `"javascriptKey": "abc"` becomes `"javascriptKey": ***`, and `"port": 1337` stays.
"""

import re
from collections.abc import Collection, Iterator, Sequence
from difflib import SequenceMatcher

from console.base.values.masking import SECRET_MASK
from console.base.values.text import clean, pluralize
from console.cluster.evidence.masking import mask_log_text

MAX_SHOWN_LINES = 40
MAX_LINE_LENGTH = 200
MAX_COMPARED_LINES = 2000
"""The most lines from the first change to the last that are compared.

The time of a comparison can grow with the square of this number.
"""
SECRET_NAME_PATTERN = re.compile(
    r"(?i)(?:key|(?<!proxy_)(?<!cgi_)(?<!proxy)pass|pwd|secret|token|salt|pepper|credential|auth|dsn|hash|psk|webhook)"
    r"""[\w.-]*+["'\]]*+\s*+(?:=>|[:=,(>])?+\s*+"""
)
SETTING_PATTERN = re.compile(r"""[\w.-]{1,40}=[^=]|"[\w.-]{1,40}":|[\w.-]{1,40}:$|[\[<#;]|\W*$""")
"""The beginning of a single word that is a setting, a section, a comment or only punctuation."""
EMPTY_VALUE_PATTERN = re.compile(r"[|>\[{(\\+-]*")
OPEN_QUOTE_PATTERN = re.compile(r"""("{3}|'{3}|"(?!"{2})|'(?!'{2}))(?!.*\1)""")
VALUE_STARTS = ("- ", '"', "'", "<![CDATA[")
"""The beginnings of a line that has the value of the name above it, even if it is not indented."""
VALUE_ATTRIBUTE_PATTERN = re.compile(r"""(?i)\bvalue["']?\s*[=:]\s*""")
"""An attribute with a value, which may come before the name, as in `<add value="abc" key="password"/>`."""


def list_changed_lines(before: bytes, after: bytes, secrets: Collection[str] = ()) -> tuple[str, ...]:
    """Return the changed lines, masked, each with `-` or `+` and its number in its version.

    Without lines to show, one sentence says why.
    """
    old = _split_text(before)
    new = _split_text(after)
    if old is None or new is None:
        return ("(it is no UTF-8 text, so no lines are shown)",)
    start = _count_equal_lines(old, new)
    end = _count_equal_lines(old[start:][::-1], new[start:][::-1])
    old_part = old[start : len(old) - end]
    new_part = new[start : len(new) - end]
    blocks = [("replace", 0, len(old_part), 0, len(new_part))]
    if max(len(old_part), len(new_part)) <= MAX_COMPARED_LINES:
        blocks = list(SequenceMatcher(None, old_part, new_part).get_opcodes())
    changes: list[tuple[str, int]] = []
    for kind, old_from, old_to, new_from, new_to in blocks:
        if kind != "equal":
            changes += [("-", start + index) for index in range(old_from, old_to)]
            changes += [("+", start + index) for index in range(new_from, new_to)]
    if not changes:
        return ("(only the ends of its lines change)",) if before != after else ()
    lines_by_sign = {"-": old, "+": new}
    hidden_by_sign = {sign: set(_list_continued_secrets(lines)) for sign, lines in lines_by_sign.items()}
    shown = []
    for sign, index in changes[:MAX_SHOWN_LINES]:
        text = SECRET_MASK if index in hidden_by_sign[sign] else _mask_line(lines_by_sign[sign][index], secrets)
        shown.append(f"{sign}{index + 1:>4}  {text}".rstrip())
    if len(changes) > MAX_SHOWN_LINES:
        shown.append(f"(and {pluralize(len(changes) - MAX_SHOWN_LINES, 'more line')})")
    return tuple(shown)


def _split_text(content: bytes) -> list[str] | None:
    try:
        text = content.decode()
    except UnicodeDecodeError:
        return None
    return None if "\0" in text else [line.decode() for line in content.splitlines()]


def _count_equal_lines(first: Sequence[str], second: Sequence[str]) -> int:
    pairs = enumerate(zip(first, second, strict=False))
    return next((index for index, (one, other) in pairs if one != other), min(len(first), len(second)))


def _list_continued_secrets(lines: Sequence[str]) -> Iterator[int]:
    """The indexes of the lines on which the value of a secret continues: in its quotes, or below its name."""
    name_indent: int | None = None
    has_value = False
    open_quote: str | None = None
    for index, line in enumerate(lines):
        if open_quote:
            open_quote = None if open_quote in line else open_quote
            yield index
            continue
        indent = len(line) - len(line.lstrip())
        is_value = indent == name_indent and not has_value and line.lstrip().startswith(VALUE_STARTS)
        if name_indent is not None and (indent > name_indent or is_value or not line.strip()):
            yield index
            continue
        name = SECRET_NAME_PATTERN.search(line)
        name_indent = indent if name else None
        value = line[name.end() :].strip() if name else ""
        has_value = not EMPTY_VALUE_PATTERN.fullmatch(value)
        quote = OPEN_QUOTE_PATTERN.match(value)
        open_quote = quote[1] if quote else None


def _mask_line(line: str, secrets: Collection[str]) -> str:
    word = line.strip()
    if len(word.split()) == 1 and not SETTING_PATTERN.match(word):
        return SECRET_MASK
    if (name := SECRET_NAME_PATTERN.search(line)) and not EMPTY_VALUE_PATTERN.fullmatch(line[name.end() :].strip()):
        start = VALUE_ATTRIBUTE_PATTERN.search(line, endpos=name.start()) or name
        line = line[: start.end()] + SECRET_MASK
    return clean(mask_log_text(line, secrets), MAX_LINE_LENGTH)
