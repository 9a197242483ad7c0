"""Replaces secrets in texts with `***`: known values, and unknown ones that are recognized by their place."""

import re
from collections.abc import Collection, Iterator, Mapping
from typing import Any
from urllib.parse import quote, unquote_plus

SECRET_MASK = "***"
PASSWORD_PATTERN = re.compile(
    r"""(?ix)
    (:\\?/\\?/[^\s/:@"]{0,256}:)  (?!\d{1,5}[/,]) [^\s"]{1,256} (?=@)  # up to the last @ of a URI
    | ((?:password|passwd|pwd|secret|token|api[_-]?key)(?:=|["']?[ ]?(?::|=>)[ ]?(?=["'])))
        (?:"[^"\n]{1,256}"? | '[^'\n]{1,256}'? | [^\s&;,"']+)
    | (authorization:[ ]?(?:bearer|basic)[ ]) \S+
    """
)
"""A password in a URI, after a name such as `token`, or in an authorization header.

In each of these forms, one group has the text before the password.
"""
PASSWORD_MARKS = ("@", "=", "'", '"', "ion:", "ION:")
"""A quick test before PASSWORD_PATTERN: each match contains one of these marks, and most texts contain none."""
SECRET_PARAMETER_PATTERN = re.compile(
    r"""(?i)(?<=[?&])([\w.-]{0,40}(?:token|secret|password|passwd|key|auth|signature))=([^&\s"'`]+)"""
)
"""The name and the value of a parameter whose name marks a secret."""
MIN_SECRET_LENGTH = 12
"""The shortest secret of a URL that is hidden wherever it occurs.

A shorter value may also be a name in the cluster, which must stay readable in a stored plan.
"""
SECRET_SETTING_PATTERN = re.compile(
    r"""(?im)((?<![\w-])["']?[\w-]*(?:password|passwd|secret|token|authorization|cookie|api[_-]?key)"""
    r"""["']?[ \t]*[:=][ \t]*)"""
    r"""("[^"\n]*"|'[^'\n]*'|[^\s{\[][^\n]*)"""
)
"""A secret value, found by its name; each name is matched once, so that the time stays linear."""


def mask_values(value: Any, secrets: Collection[str]) -> Any:
    """A text or a JSON value with `***` for exactly these secrets, so that a stored plan keeps all its other texts."""
    if isinstance(value, str):
        for secret in sorted(filter(None, secrets), key=len, reverse=True):  # one may contain another
            value = value.replace(secret, SECRET_MASK)
        return value
    if isinstance(value, Mapping):
        return {mask_values(key, secrets): mask_values(item, secrets) for key, item in value.items()}
    if isinstance(value, list):
        return [mask_values(item, secrets) for item in value]
    return value


def mask_settings(text: str) -> str:
    """A configuration or an HTTP header with `***` for the rest of each line whose name marks a secret."""
    return SECRET_SETTING_PATTERN.sub(rf"\1{SECRET_MASK}", text)


def has_password(text: str) -> bool:
    return any(mark in text for mark in PASSWORD_MARKS) and PASSWORD_PATTERN.search(text) is not None


def mask_passwords(text: str) -> str:
    """The text with `***` for the password of a URI, and for a value whose name marks a secret."""
    return PASSWORD_PATTERN.sub(_mask_match, text) if has_password(text) else text


def _mask_match(found: re.Match[str]) -> str:
    """Return a match of PASSWORD_PATTERN with `***` for its password. Quotes stay, so that JSON remains valid."""
    before = next(filter(None, found.groups()))
    first = found.group()[len(before)]
    quotation_mark = first if first in "\"'" else ""
    return f"{before}{quotation_mark}{SECRET_MASK}{quotation_mark}"


def mask_query(text: str) -> str:
    """The text with `***` for the secrets in its URLs."""
    return SECRET_PARAMETER_PATTERN.sub(rf"\1={SECRET_MASK}", text)


def split_query_secrets(path: str) -> tuple[str, dict[str, str]]:
    """The path without its secret parameters, and their values by name."""
    secrets = dict(SECRET_PARAMETER_PATTERN.findall(path))
    if not secrets:
        return path, {}
    base, _, query = path.partition("?")
    rest = "&".join(pair for pair in query.split("&") if pair.partition("=")[0] not in secrets)
    return f"{base}?{rest}" if rest else base, secrets


def find_query_secrets(settings: object, min_length: int = MIN_SECRET_LENGTH) -> Iterator[str]:
    """The texts to hide for a URL, or for the URLs in a table; a short value is hidden only after its name."""
    if isinstance(settings, str):
        for name, value in SECRET_PARAMETER_PATTERN.findall(settings):
            decoded = unquote_plus(value)
            for form in dict.fromkeys((value, decoded, quote(decoded, safe=""))):
                yield form if len(form) >= min_length else f"{name}={form}"
    elif isinstance(settings, dict):
        for key in ("path", "url"):
            yield from find_query_secrets(settings.get(key), min_length)
