"""Recognizes a probe that tests no more than the health check, a static file, or another probe.

That is no fault if the application has a health check of its own, as Passwork has: only that check reaches the
application without a login. The probe then tests the way to the web server, and nothing better can be advised.
"""

from collections.abc import Iterable
from urllib.parse import urlsplit

from console.base.values.masking import split_query_secrets

REPEATED_CHECK_PROBLEM = "only repeats the health check, which may pass while clients fail"
STATIC_FILE_PROBLEM = "only gets a static file, which is also served while the application is down"
REPEATED_CHECK_FIX = (
    "set `url` to a cheap page that reads from the database, and `expect` to a text on it; "
    "if all such pages need a login, keep this probe"
)


def repeats_health_check(url: str, health_paths: Iterable[str]) -> bool:
    """Whether a probe has the path and query of a health check; tokens and a final slash make no difference."""

    def normalize(target: str) -> tuple[str, str]:
        parts = urlsplit(split_query_secrets(target)[0])
        return parts.path.rstrip("/"), parts.query

    return normalize(url) in (normalize(f"//server{path}") for path in health_paths if path)


def get_origin(url: str) -> str:
    """Return the scheme, host and port of a URL, without a port that is the default."""
    scheme, _, rest = url.lower().partition("://")
    return f"{scheme}://{rest.partition('/')[0].removesuffix(':443' if scheme == 'https' else ':80')}"
