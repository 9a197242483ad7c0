"""Masks the documents and lists in a text, because any of their keys and values may be a secret."""

import re

from console.base.values.masking import SECRET_MASK

QUOTE = r"""(?:\\x22|&quot;|\\*+["'])"""
"""A quotation mark, also as nginx and HTML escape it."""
START_PATTERN = re.compile(rf"\{{\s*+(?:{QUOTE}|[\w$.-]++ ?[:=])|\[\s*+{QUOTE}|(?:Array|array|Object)\s++\(")
"""The start of a document: JSON, also escaped or without quotes, or the dump of an array or object."""
SYMBOL_PATTERN = re.compile(r"""(?<= )(["'])[][{},]\1(?=,? |[.\n]|$)""")
"""A single character that a parser quotes, as in `Unclosed '{' on line 12`."""
TOKEN_PATTERN = re.compile(r"""\\.|"(?>(?:\\.|[^"])*)"?|'(?>(?:\\.|[^'])*)'?|[][{}()]""")
SHAPE_PATTERN = re.compile(r"(?>(?:[\w$.?]++: |[][?{}, ])+)")
"""A query whose values have been removed already: `{login: ?}`."""
REST_PATTERN = re.compile(r"""(?m)^.*(?:\w\\?":\\?["{\[\d]|",\\?"|"\}).*""")
"""A line with the rest of a document whose beginning was cut off."""


def mask_documents(text: str) -> str:
    """Return the text with each document and list masked. A document without an end takes the rest of the text."""
    parts = []
    position = 0
    while start := START_PATTERN.search(text, position):
        if start.start() and SYMBOL_PATTERN.match(text, start.start() - 1):
            parts.append(text[position : start.end()])
            position = start.end()
            continue
        end = _find_end(text, start.start())
        document = text[start.start() : end]
        is_shape = "?" in document and SHAPE_PATTERN.fullmatch(document)
        parts += [text[position : start.start()], document if is_shape else f"{{{SECRET_MASK}}}"]
        position = end
    text = "".join(parts) + text[position:]
    return REST_PATTERN.sub(_mask_rest, text) if '":' in text or '","' in text or '"}' in text else text


def _mask_rest(found: re.Match[str]) -> str:
    line = found.group()
    return SECRET_MASK if REST_PATTERN.match(SYMBOL_PATTERN.sub("", line)) else line


def _find_end(text: str, start: int) -> int:
    """Return the position after the document that begins at `start`.

    It is the end of the text where values have no plain quotes, because their brackets cannot be told from those of the
    document.
    """
    if text[start].isalpha() or "&quot;" in text:
        return len(text)
    depth = 0
    for token in TOKEN_PATTERN.finditer(text, start):
        match token.group():
            case "{" | "[" | "(":
                depth += 1
            case "}" | "]" | ")":
                depth -= 1
            case escaped if escaped.startswith("\\"):
                break
        if not depth:
            return token.end()
    return len(text)
