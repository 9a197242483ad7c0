"""Encodes the body of a record: plain JSON values, without secrets, of limited size."""

import hashlib
import math
import re
from collections.abc import Mapping
from typing import Any

import rfc8785

MAX_BODY_BYTES = 64 * 1024
MAX_RECORD_BYTES = 2**20
"""The largest record that is read, and the limit for one that must stay whole."""
TEXT_LENGTH_LIMITS = (4096, 1024, 256, 64)
"""Limits for each text of a body that is too large, in characters; the first that is sufficient applies."""
MAX_LIST_ITEMS = 100
"""Limit for each list of a body that is too large."""
TRUNCATION_MARKER = re.compile(r"… \(\d+ (characters|items), sha256 [0-9a-f]{64}\)$")
MAX_SAFE_INTEGER = 2**53 - 1
"""The largest integer that every JSON parser reads exactly."""


def to_json_value(value: Any) -> Any:
    """A value as plain JSON types; other types become text."""
    if value is None or isinstance(value, bool):
        return value
    if isinstance(value, int):
        return int(value) if abs(value) <= MAX_SAFE_INTEGER else str(int(value))
    if isinstance(value, float):
        return float(value) if math.isfinite(value) else str(value)
    if isinstance(value, Mapping):
        return {_to_text(key): to_json_value(item) for key, item in value.items()}
    if isinstance(value, list | tuple | set | frozenset):
        return [to_json_value(item) for item in value]
    return _to_text(value)


def encode_body(body: Mapping[str, Any]) -> bytes:
    """Canonical bytes of a body; texts that are too long are cut, with length and digest added."""
    encoded = rfc8785.dumps(body)
    for limit in TEXT_LENGTH_LIMITS:
        if len(encoded) <= MAX_BODY_BYTES:
            return encoded
        encoded = rfc8785.dumps(_truncate(body, limit))
    if len(encoded) <= MAX_BODY_BYTES:
        return encoded
    detail = rfc8785.dumps(body.get("detail"))
    marker = {"cut": f"({len(detail)} bytes, sha256 {hashlib.sha256(detail).hexdigest()})"}
    return rfc8785.dumps({**_truncate({**body, "detail": None}, TEXT_LENGTH_LIMITS[-1]), "detail": marker})


def encode_whole_body(body: Mapping[str, Any]) -> bytes:
    """Canonical bytes of a record that a resume needs whole. Raises ValueError if it is too large."""
    encoded = rfc8785.dumps(body)
    if len(encoded) > MAX_RECORD_BYTES:
        size = f"the plan takes {len(encoded) // 1024} KiB, and a record may have {MAX_RECORD_BYTES // 1024} KiB"
        raise ValueError(f"{size}. List fewer `backends` in the cluster file")
    return encoded


def is_truncated(value: Any) -> bool:
    """Whether `encode_body` has truncated a part of this value."""
    if isinstance(value, Mapping):
        return any(is_truncated(item) for item in value.values())
    if isinstance(value, list):
        return any(is_truncated(item) for item in value)
    return isinstance(value, str) and TRUNCATION_MARKER.search(value) is not None


def _to_text(value: Any) -> str:
    if isinstance(value, bytes | bytearray):
        return value.decode("utf-8", "backslashreplace")
    return str(value).encode("utf-8", "backslashreplace").decode("utf-8")


def _truncate(value: Any, limit: int) -> Any:
    if isinstance(value, str) and len(value) > limit:
        digest = hashlib.sha256(value.encode("utf-8")).hexdigest()
        return f"{value[:limit]}… ({len(value)} characters, sha256 {digest})"
    if isinstance(value, Mapping):
        return {key: _truncate(item, limit) for key, item in value.items()}
    if isinstance(value, list):
        kept = [_truncate(item, limit) for item in value[:MAX_LIST_ITEMS]]
        if len(value) > MAX_LIST_ITEMS:
            digest = hashlib.sha256(rfc8785.dumps(value)).hexdigest()
            kept.append(f"… ({len(value)} items, sha256 {digest})")
        return kept
    return value
