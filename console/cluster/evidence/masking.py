"""Makes the text of a log safe to show and to store: without secrets, printable, and of limited length.

A secret is recognized by its place or its form. Programs cut long lines, so no rule needs the end of what it masks.
"""

import json
import re
from collections.abc import Callable, Collection
from functools import lru_cache
from urllib.parse import quote, quote_plus

from msgspec.structs import replace

from console.base.values.masking import SECRET_MASK
from console.base.values.text import make_printable, shorten_middle
from console.cluster.evidence.credential_masking import mask_after_groups, mask_credentials, remove_colours
from console.cluster.evidence.document_masking import mask_documents
from console.cluster.evidence.log_entries import LogEntry
from console.cluster.evidence.name_masking import PASSWORD_NAMES, TOKEN_NAMES

MAX_TEXT_LENGTH = 8000
MAX_MESSAGE_LENGTH = 500
MAX_FIELD_LENGTH = 200
MIN_SECRET_PART_LENGTH = 6
"""The shortest beginning or end of a secret that is masked. A shorter one is also found in ordinary words."""
CUT_PATTERN = re.compile(r"""$|["'\n…]|\.\.\.""")
"""What follows the place where a program has cut a text."""
INVALID_BYTES = {0xDC00 + byte: f"\\x{byte:02x}" for byte in range(0x80, 0x100)}
"""The printable form of each invalid byte, by the character that the error handler `surrogateescape` gives it."""

ARGUMENTS_PATTERN = re.compile(r"((?:\(\d++\)|\[internal function\]): [^\s(]++|PHP ++\d++\. [^\s(]++)\((?!\)).*")
CUT_ARGUMENTS_PATTERN = re.compile(r"\A[^'(\n]*+'(?:, .*)?\)$", re.MULTILINE)
DUPLICATE_KEY_PATTERN = re.compile(r"(?m)(dup key: |Duplicate entry |Key \([^()]*+\)=).*?(?= in [^\s:]++:\d++$|$)")
ENCODED_URL_PATTERN = re.compile(r"""(?i)(%3A%2F%2F)[^\s"']++""")
QUERY_PATTERN = re.compile(r"\?(?<=\S\?)\S++|#(?<=[a-z/]#)(?=[A-Za-z/])\S++")
"""The query of a URL, or its fragment."""
CLOSING_PUNCTUATION = "\"'`)]},;:"
HEADER_PATTERN = re.compile(r"""(?i)((?:authorization|cookie)["'\]]? ?(?:=>|[:=]) ?).+|(bearer )[\w.~+/=-]{8,}""")
SECRET_NAMES = (*PASSWORD_NAMES, *TOKEN_NAMES, "-key")
ELEMENT_VALUE_PATTERN = re.compile(rf"(?i)(<[\w:-]{{0,30}}(?:{'|'.join(SECRET_NAMES)})>)(?:<!\[CDATA\[.*|[^<]++)")
SESSION_FILE_PATTERN = re.compile(r"(sess_)\w[\w-]*+(?>(?:,[\w-]++)*)")
WEB_TOKEN_PATTERN = re.compile(r"eyJ[\w.-]{8,}")
PATH_SEGMENT_PATTERN = re.compile(r"/(?<!:/.)([\w+=~%-]{16,}+)(?=(\.\w)?)", re.ASCII)
LONG_WORD_PATTERN = re.compile(r"\b[A-Za-z0-9]{24,}+", re.ASCII)
DIGIT_BEFORE_LETTER_PATTERN = re.compile(r"\d[A-Za-z]")
SHORT_SYLLABLE_PATTERN = re.compile(r"[a-z][A-Z](?![a-z]{2})")
UNBROKEN_PATTERN = re.compile(r"(?=[A-Za-z]{0,11}\d)[A-Za-z0-9]{12}")

Rule = tuple[tuple[str, ...], re.Pattern[str], str | Callable[[re.Match[str]], str]]
"""Marks, pattern and replacement. To save time, a pattern is only tried on a text that has one of its marks."""


def mask_entry(entry: LogEntry, secrets: Collection[str] = ()) -> LogEntry:
    """The entry with all its texts masked; only `text` keeps its line breaks."""
    known = tuple(secrets)
    return replace(
        entry,
        source=_mask_field(entry.source, known),
        message=_mask_field(entry.message, known, MAX_MESSAGE_LENGTH),
        text=mask_log_text(entry.text, known),
        code=_mask_field(entry.code, known),
        peer=_mask_field(entry.peer, known),
        client=_mask_field(entry.client, known),
        request=_mask_field(entry.request, known),
    )


def mask_log_text(text: str, secrets: Collection[str] = ()) -> str:
    """A program's text, printable and with `***` for these secrets, queries, tokens, arguments and documents."""
    text = remove_colours(_shorten(text, MAX_TEXT_LENGTH))
    for secret in _list_encoded_forms(tuple(secrets)):
        text = _mask_secret(text, secret)
    if not (text.isascii() and text.replace("\n", "").isprintable()):
        text = make_printable(text.translate(INVALID_BYTES).replace("\t", "    "))
    text = _apply(LINE_RULES, mask_documents(text))
    text = _apply(WORD_RULES, mask_credentials(text))
    return _shorten(LONG_WORD_PATTERN.sub(_mask_long_word, text), MAX_TEXT_LENGTH)


def mask_command(text: str, secrets: Collection[str] = ()) -> str:
    """A command with `***` where a log would have it for a secret. Its documents and queries are its work, and stay."""
    for secret in _list_encoded_forms(tuple(secrets)):
        text = text.replace(secret, SECRET_MASK)
    text = mask_credentials(HEADER_PATTERN.sub(mask_after_groups, text))
    rules = tuple(rule for rule in WORD_RULES if rule[1] is not QUERY_PATTERN)
    return LONG_WORD_PATTERN.sub(_mask_long_word, _apply(rules, text))


def mask_recorded_text(text: str) -> str:
    """A quote, or a sentence of the console with a quote, that an earlier version has masked with fewer rules."""
    return mask_credentials(remove_colours(_shorten(text, MAX_TEXT_LENGTH)))


def _apply(rules: tuple[Rule, ...], text: str) -> str:
    lowered = text.lower()
    for marks, pattern, replacement in rules:
        for mark in marks:
            if mark in lowered:
                text = pattern.sub(replacement, text)
                break
    return text


def _mask_field(text: str, secrets: tuple[str, ...], limit: int = MAX_FIELD_LENGTH) -> str:
    return _mask_line(text[:MAX_TEXT_LENGTH], secrets, limit) if text else ""


@lru_cache(maxsize=256)
def _mask_line(text: str, secrets: tuple[str, ...], limit: int) -> str:
    return shorten_middle(" ".join(mask_log_text(text, secrets).split()), limit)


def _shorten(text: str, limit: int) -> str:
    return text if len(text) <= limit else text[: limit - 1] + "…"


@lru_cache(maxsize=8)
def _list_encoded_forms(secrets: tuple[str, ...]) -> list[str]:
    """Return each secret as it is, and as URLs and JSON encode it.

    The longest comes first, because one may contain another.
    """
    forms = set()
    for secret in filter(None, secrets):
        raw = secret.encode(errors="replace")
        in_json = json.dumps(secret)[1:-1]
        forms |= {secret, quote(raw, safe=""), quote_plus(raw), in_json, in_json.replace("/", "\\/")}
    return sorted(forms, key=len, reverse=True)


def _mask_secret(text: str, secret: str) -> str:
    """Mask a secret, and also its beginning before a cut, and its end at the start of the text."""
    text = text.replace(secret, SECRET_MASK)
    if secret[:MIN_SECRET_PART_LENGTH] in text or secret[-MIN_SECRET_PART_LENGTH:] in text:
        for length in range(len(secret) - 1, MIN_SECRET_PART_LENGTH - 1, -1):
            if secret[:length] in text:
                text = re.sub(f"{re.escape(secret[:length])}(?={CUT_PATTERN.pattern})", SECRET_MASK, text)
            if text.startswith(secret[-length:]):
                text = SECRET_MASK + text[length:]
    return text


def _mask_query(found: re.Match[str]) -> str:
    word = found.group()
    query = word.rstrip(CLOSING_PUNCTUATION)
    return word[0] + SECRET_MASK + word[len(query) :] if len(query) > 1 else word


def _mask_path_segment(found: re.Match[str]) -> str:
    """Mask a segment of a path if it looks like a token.

    The name of a file often has a long number, such as `collection-7-1234567890123.wt`, and is no token.
    """
    segment, extension = found.groups()
    is_token = _looks_random(segment) or (not extension and UNBROKEN_PATTERN.search(segment))
    return f"/{SECRET_MASK}" if is_token else found.group()


def _mask_long_word(found: re.Match[str]) -> str:
    return SECRET_MASK if _looks_random(found.group()) else found.group()


def _looks_random(word: str) -> bool:
    """Whether a word looks like a token.

    Names such as `OAuth2AuthenticationException` change less often between digits, capitals and small letters.
    """
    return len(DIGIT_BEFORE_LETTER_PATTERN.findall(word)) >= 2 or len(SHORT_SYLLABLE_PATTERN.findall(word)) >= 3


LINE_RULES: tuple[Rule, ...] = (
    (("): ", "function]: ", "php  "), ARGUMENTS_PATTERN, rf"\1({SECRET_MASK})"),
    (("'",), CUT_ARGUMENTS_PATTERN, SECRET_MASK),
    (("dup", "key ("), DUPLICATE_KEY_PATTERN, mask_after_groups),
    (("authorization", "cookie", "bearer"), HEADER_PATTERN, mask_after_groups),
)
"""The rules that are applied before WORD_RULES, because another rule could mask the word by which they find a secret.
"""
WORD_RULES: tuple[Rule, ...] = (
    (("%3a%2f%2f",), ENCODED_URL_PATTERN, mask_after_groups),
    (("?", "://"), QUERY_PATTERN, _mask_query),
    (("<",), ELEMENT_VALUE_PATTERN, mask_after_groups),
    (("sess_",), SESSION_FILE_PATTERN, mask_after_groups),
    (("eyj",), WEB_TOKEN_PATTERN, SECRET_MASK),
    (("/",), PATH_SEGMENT_PATTERN, _mask_path_segment),
)
