"""Masks the value after a name that marks a secret, such as `bindpw=…`, `--api-key …` or `with password "…"`.

A password can have spaces, so after a colon it takes all words up to the next part of the message. The error texts of
the operating system are no values: `cannot read the password: Permission denied`.
"""

import errno
import os
import re
from collections.abc import Iterator
from enum import Enum, auto
from functools import lru_cache

from console.base.values.masking import SECRET_MASK

PASSWORD_NAMES = ("password", "passwd", "passphrase", "passcode", "pwd", "secret", "_pass", "bindpw", "rootpw")
TOKEN_NAMES = (
    *("token", "_key", "apikey", "secretkey", "masterkey", "privatekey", "accesskey", "encryptionkey", "master_hash"),
    *("sessid", "sessionid", "session_id", "_session"),
)
AMBIGUOUS_NAME_PATTERN = re.compile(r"(?:(?<!by)pass|pw|credentials?|(?<![a-z])(?:pin|t?otp|psk|auth|signature))$")
NAME_MARKS = (
    *("pass", "pw", "secret", "token", "key", "api", "master", "sess"),
    *("cred", "pin", "otp", "psk", "auth", "signature"),
)
"""Parts of words, of which each of the names above has one."""
MARK_PATTERN = re.compile(rf"(?:{'|'.join(NAME_MARKS)})[\w./-]*+")
NAME_PART_PATTERN = re.compile(r"[\w./-]++")
QUALIFIER_PATTERN = re.compile(r"_?(?:confirm|confirmation|repeat|repeated|again|hash|new|old|plain|value|base|\d)$")
"""An ending after which a name still marks a secret.

`password_confirmation` is a password, but `PasswordException` is none.
"""
PLACE_NAMES = ("file", "path", "dir")
WORD_BORDER_PATTERN = re.compile(r"(?<=[a-z])(?=Pass|Hash)|[ -]")
"""The border between two words of a name. It is not before each capital, because the error `DuplicateKey` is no key."""

QUOTE = r"""(?:\\x22|&quot;|%22|\\{0,7}["'])"""
NAME_PATTERN = re.compile(
    rf"""(?aix)
    (?P<name> [\w./-]++ (?: [ ] (?: (?<=api[ ])key | (?<=secret[ ]|master[ ])key | (?<=session[ ])id )\b )? )
    {QUOTE}? (?:\]|%5D)? (?:\[[a-z]++\])?
    (?P<separator> [ ]*+ (?: => | = | %3D | %3A | :(?!:) ) [ ]*+ | [ ] (?:(?:is|was):?[ ])? )
    """
)
SYSTEM_ERROR = f"(?i:{'|'.join(re.escape(os.strerror(number)) for number in errno.errorcode)})"
NO_VALUE_PATTERN = re.compile(rf"{SYSTEM_ERROR}|(?:YES|NO)\)|(?<=NOPASSWD: )|\{{[ *]")
"""What follows the name of a secret, but is not its value.

MySQL writes `(using password: YES)`. A sudo rule is no secret either, and documents have their own masking.
"""
SENTENCE_PATTERN = re.compile(r"(?:[A-Z][a-z/-]++|the|a|an|it|no|not|cannot) [a-z]")
QUOTED_PATTERN = re.compile(rf"({QUOTE})(?>\\.|.)*?(?:(\1)(?!\w)|$)", re.MULTILINE)
WORD = r'(?>(?:[^\s"]|"(?=\S))+)'
WORD_PATTERN = re.compile(WORD)
NEXT_PART = rf"[\w-]++[:=]|in /|[(\[{{]|{SYSTEM_ERROR}"
PHRASE_PATTERN = re.compile(rf"{WORD}(?>(?: ++(?!{NEXT_PART}){WORD})*)")
UNUSUAL_WORD_PATTERN = re.compile(r"""["']?+(?![-/.$(\[{])(?=\S{0,64}[\d!#%&*+@^])[^\s/:=]{6}(?![^\s=]{0,64}[=:]\w)""")
"""A word that has a digit or a symbol, but is no path, option, address or setting."""


class NameKind(Enum):
    """What a name says about its value."""

    PASSWORD = auto()
    TOKEN = auto()
    """A name whose value has no spaces, so a sentence after it stays."""
    AMBIGUOUS = auto()
    """A name that is also an ordinary word: `the checks did not pass: timeout`."""
    COMPOUND = auto()
    """A name that may also be a class or a host, so only an assignment counts: `passwordSalt=…`."""


def mask_named_values(text: str) -> str:
    parts = []
    position = 0
    for name in _find_names(text):
        if name.start() >= position and (value := _find_value(name)):
            opening, closing = value.groups("") or ("", "")
            parts += [text[position : value.start()], opening, SECRET_MASK, closing]
            position = value.end()
    return "".join(parts) + text[position:]


def _find_names(text: str) -> Iterator[re.Match[str]]:
    """Yield the words that may be the name of a secret. To save time, only the words with a mark are examined."""
    lowered = text.encode("ascii", "replace").decode().lower()  # `lower` alone can change the length
    if any(mark in lowered for mark in NAME_MARKS):
        backwards = lowered[::-1]
        for mark in MARK_PATTERN.finditer(lowered):
            beginning = NAME_PART_PATTERN.match(backwards, len(text) - mark.start())
            if name := NAME_PATTERN.match(text, len(text) - beginning.end() if beginning else mark.start()):
                yield name


def _find_value(name: re.Match[str]) -> re.Match[str] | None:
    kind = _classify(name["name"])
    if kind is None or NO_VALUE_PATTERN.match(name.string, name.end()) or not _has_value(name, kind):
        return None
    may_have_spaces = kind is NameKind.PASSWORD and name["separator"].endswith((": ", "= ", "> "))
    unquoted = PHRASE_PATTERN if may_have_spaces else WORD_PATTERN
    return QUOTED_PATTERN.match(name.string, name.end()) or unquoted.match(name.string, name.end())


def _has_value(name: re.Match[str], kind: NameKind) -> bool:
    def is_followed_by(pattern: re.Pattern[str]) -> bool:
        return pattern.match(name.string, name.end()) is not None

    separator = name["separator"].strip().upper()
    if separator in ("=", "=>", "%3D"):
        return True
    if kind is NameKind.COMPOUND:
        return False
    if name["name"].startswith("-"):
        return not name.string.startswith("--", name.end())
    is_path = "/" in name["name"]
    if separator.endswith((":", "%3A")):
        if kind is NameKind.AMBIGUOUS:
            return is_followed_by(UNUSUAL_WORD_PATTERN)
        return (kind is NameKind.PASSWORD and not is_path) or not is_followed_by(SENTENCE_PATTERN)
    if kind is NameKind.AMBIGUOUS or is_path:
        return False
    return is_followed_by(UNUSUAL_WORD_PATTERN) or (kind is NameKind.PASSWORD and is_followed_by(QUOTED_PATTERN))


@lru_cache(maxsize=2048)
def _classify(name: str) -> NameKind | None:
    words = WORD_BORDER_PATTERN.sub("_", name).lower()
    forms = (words, QUALIFIER_PATTERN.sub("", words))
    if any(form.endswith(PASSWORD_NAMES) for form in forms):
        return NameKind.PASSWORD
    if any(form.endswith(TOKEN_NAMES) for form in forms):
        return NameKind.TOKEN
    if AMBIGUOUS_NAME_PATTERN.search(words):
        return NameKind.AMBIGUOUS
    if not words.endswith(PLACE_NAMES) and any(part in words for part in (*PASSWORD_NAMES, *TOKEN_NAMES)):
        return NameKind.COMPOUND
    return None
