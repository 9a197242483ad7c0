"""Reads the text and TOML that people write, as UTF-8 and within the limits on input."""

import re
from typing import Any, Literal

import tomli

MAX_FILE_BYTES = 1024 * 1024
MAX_NESTING_DEPTH = 20
"""How deep tables and lists may be nested; the deepest setting of this console has 6 levels."""
NESTING_TOO_DEEP_MESSAGE = f"tables and lists are nested more than {MAX_NESTING_DEPTH} deep: remove brackets or dots"
MAX_BRACKETS_AND_DOTS = 100_000
"""The limit for opening brackets and dots in a file. Each may begin a table, for which the parser needs about 1 KiB."""
DEEPLY_NESTED_KEY_PATTERN = re.compile(rf"\.(?:[\w \t-]+\.){{{MAX_NESTING_DEPTH - 1}}}")
"""A dotted key with too many parts. The parser's time and memory grow with the square of their number."""
MAX_TOKEN_LENGTH = 10_000
"""The longest number or key. The parser needs far more memory for a number than its digits do."""
LONG_TOKEN_PATTERN = re.compile(rf"\b\w{{{MAX_TOKEN_LENGTH + 1}}}")
ESCAPE_PATTERN = re.compile(r'\\[\\"]')
STRING_OR_COMMENT_PATTERN = re.compile(
    r"""(?s)"{3}.*?(?:"{3,5}|\Z)|'{3}.*?(?:'{3,5}|\Z)|"[^"\n]*"?|'[^'\n]*'?|#[^\n]*"""
)
"""A string or a comment, in a text whose escapes were removed."""
NO_BREAK_SPACES = "\u00a0\u2007\u202f"
"""Spaces that look like any other."""
REPLACEMENT_HINT_BY_CHARACTER = {
    **dict.fromkeys("\u201c\u201d\u201e\u201f\u2033", 'the typographic quote {} by "'),
    **dict.fromkeys("\u2018\u2019\u201a\u201b\u2032", "the typographic quote {} by '"),
    **dict.fromkeys(NO_BREAK_SPACES, "the no-break space by a space"),
    **dict.fromkeys("\u200b\u200c\u200d\u2060\ufeff", "the invisible character by nothing"),
}
"""Characters that word processors and web pages put into copied text, and what to replace each by."""


class TextError(ValueError):
    """A file is not readable text; the message names the line and the fix."""


def decode_text(content: bytes, *, errors: Literal["strict", "replace"] = "strict") -> str:
    """The text of a UTF-8 file, without its byte order mark and with LF at the ends of its lines. Raises TextError.

    Read a vendor's file with `errors="replace"`: its program accepts any bytes in comments and descriptions.
    """
    if b"\0" in content:  # UTF-16, or no text at all
        raise _make_encoding_error(content[: content.index(0)])
    try:
        return re.sub("\r\n?", "\n", content.decode("utf-8-sig", errors))
    except UnicodeDecodeError as error:
        raise _make_encoding_error(error.object[: error.start]) from None


def parse_toml(text: str) -> dict[str, Any]:
    """The tables of a TOML text. Raises TextError with the line, or the limit that it exceeds.

    No-break spaces are read as spaces, because nobody can see the difference.
    """
    text = text.translate(dict.fromkeys(map(ord, NO_BREAK_SPACES), " "))
    _check_structure(text)
    try:
        tables = tomli.loads(text)
        level: list[Any] = [tables]
        for _ in range(MAX_NESTING_DEPTH):
            inner = (item.values() if isinstance(item, dict) else item for item in level)
            level = [value for values in inner for value in values if isinstance(value, dict | list)]
        if not level:
            return tables
    except RecursionError:
        pass
    except ValueError as error:  # a TOMLDecodeError, or a number with thousands of digits
        raise TextError(f"not valid TOML: {error}{_make_hint(text, str(error))}") from None
    raise TextError(NESTING_TOO_DEEP_MESSAGE)


def _check_structure(text: str) -> None:
    """Raise TextError for a text that would need too much time or memory to parse."""
    lines = text.split("\n")
    has_simple_lines = all(len(line) <= MAX_TOKEN_LENGTH and line.count(".") < MAX_NESTING_DEPTH for line in lines)
    if has_simple_lines and sum(map(text.count, "[{.")) <= MAX_BRACKETS_AND_DOTS:
        return  # within the limits even with its strings and comments, which take long to remove
    structure = STRING_OR_COMMENT_PATTERN.sub(
        lambda match: "_" + "\n" * match[0].count("\n"), ESCAPE_PATTERN.sub("_", text)
    )
    if key := DEEPLY_NESTED_KEY_PATTERN.search(structure):
        line = structure.count("\n", 0, key.start()) + 1
        raise TextError(f"line {line}: {NESTING_TOO_DEEP_MESSAGE}")
    if LONG_TOKEN_PATTERN.search(structure):
        raise TextError(f"a number or key has more than {MAX_TOKEN_LENGTH:,} characters: shorten it")
    if sum(map(structure.count, "[{.")) > MAX_BRACKETS_AND_DOTS:
        raise TextError(
            f"more than {MAX_BRACKETS_AND_DOTS:,} opening brackets and dots outside of quotes: "
            "check that this is the right file, or shorten it"
        )


def _make_encoding_error(valid_start: bytes) -> TextError:
    line = valid_start.count(b"\n") + 1
    return TextError(f"line {line}: not UTF-8; save the file as UTF-8")


def _make_hint(text: str, error: str) -> str:
    """Return a hint about a character to replace in the line that an error names, or an empty text.

    Such a character looks right, so its column alone does not help.
    """
    match = re.search(r"at line (\d+)", error)
    hint = suggest_replacement(text.split("\n")[int(match[1]) - 1]) if match else ""
    return f"; {hint}" if hint else ""


def suggest_replacement(text: str) -> str:
    """Say how to replace a character that word processors and web pages put into text; empty if the text has none."""
    return next(
        (f"replace {hint.format(char)}" for char, hint in REPLACEMENT_HINT_BY_CHARACTER.items() if char in text), ""
    )
