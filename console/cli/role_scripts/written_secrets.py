"""Finds the secrets that are written into a cluster file, in settings that take a text instead of a reference."""

import re
from collections.abc import Iterator
from urllib.parse import unquote

from console.base.secrets import hide_secrets, list_secret_values
from console.base.toml.textfile import parse_toml
from console.base.values.masking import MIN_SECRET_LENGTH
from console.cluster.evidence.credential_masking import mask_credentials
from console.cluster.evidence.name_masking import mask_named_values

WORD_PATTERN = re.compile(r"[A-Za-z][a-z]{0,14}\d{0,2}|\d{1,4}")
"""A harmless part of a webhook's path, such as `events` or `v2`.

Any other part may be its token: chat services have no other login.
"""
COMMENTED_URL_PATTERN = re.compile(r"""#\s*url\s*=\s*["']([^"']*)""")
WEBHOOK_FIX = 'write {token} in place of the secret part, and add token = { file = "…" }'
FIX_BY_KEY = {
    "uri": 'give a login as `username` and password = { file = "…" }, and use a TLS key without a password',
    "path": 'give that parameter as secret_query.NAME = { file = "…" }',
    "url": "use an address without it",
}
OTHER_FIX = "keep it in a file that only its users can read, and name that file, or a script that reads it"


def list_written_secrets(text: str) -> list[str]:
    """Return the place of each written secret with its fix, and without its value."""
    problems = list(_check_table(parse_toml(text), ""))
    if not problems and any(map(_has_commented_secret, text.splitlines())):
        return ["a comment: delete the secret from it"]
    return problems


def _check_table(table: dict[str, object], path: str) -> Iterator[str]:
    is_webhook = path == "recording.webhook." or table.get("plugin") == "webhook"
    for key, value in table.items():
        if isinstance(value, dict):
            yield from _check_table(value, f"{path}{key}.")
        elif isinstance(value, list):
            for index, inner in enumerate(value):
                if isinstance(inner, dict):
                    yield from _check_table(inner, f"{path}{key}[{index}].")
            if _has_secret_argument(" ".join(word for word in value if isinstance(word, str))):
                yield f"{path}{key}: {OTHER_FIX}"
        elif not isinstance(value, str):
            continue
        elif is_webhook and key == "url" and (_has_token(value) or _has_secret(value)):
            yield f"{path}{key}: {WEBHOOK_FIX}"
        elif _has_secret(f"{key}={value}"):
            yield f"{path}{key}: {FIX_BY_KEY.get(key, OTHER_FIX)}"


def _has_secret(text: str) -> bool:
    """Whether a text has a secret. Short secrets of this console do not count: they may be names in the cluster."""
    secrets = [secret for secret in list_secret_values() if len(secret) >= MIN_SECRET_LENGTH]
    text = text.replace("{token}", " ")
    return hide_secrets(text, secrets) != text


def _has_secret_argument(command: str) -> bool:
    return _has_secret(command) or mask_named_values(mask_credentials(command)) != command


def _has_token(url: str) -> bool:
    after_host = re.sub(r"^\w+://[^/?]*", "", url)
    words = re.findall(r"[A-Za-z0-9]+", unquote(after_host))
    return not all(map(WORD_PATTERN.fullmatch, words))


def _has_commented_secret(line: str) -> bool:
    return _has_secret(line.partition("#")[2]) or any(map(_has_token, COMMENTED_URL_PATTERN.findall(line)))
