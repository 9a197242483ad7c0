"""Finds secrets in the query of a URL, such as the token in `/health?token=…`."""

import re
from collections.abc import Iterator
from urllib.parse import quote, unquote_plus

SECRET_PARAMETER_PATTERN = re.compile(
    r"""(?i)(?<=[?&])([\w.-]{0,40}(?:token|secret|password|passwd|key|auth|signature))=([^&\s"'`]+)"""
)
"""The name and the value of a parameter whose name marks a secret."""
MIN_SECRET_LENGTH = 12
"""A shorter value may also be a name in the cluster, which must stay readable in a stored plan."""


def mask_query(text: str) -> str:
    """The text with `***` for the secrets in its URLs."""
    return SECRET_PARAMETER_PATTERN.sub(r"\1=***", text)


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
