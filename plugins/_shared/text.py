"""Formats raw answers and times."""

import base64
import json
import time
from collections.abc import Awaitable, Callable, Iterable, Mapping
from datetime import UTC, datetime
from typing import Any

from console.api import RawDocument


def format_json(value: Any) -> str:
    return json.dumps(value, indent=2, ensure_ascii=False, default=str)


def format_rows(rows: Iterable[tuple[str, Mapping[str, str]]]) -> str:
    """One block per row, with its name and one column per line; empty columns are left out."""
    blocks = []
    for name, row in rows:
        filled = {column: value for column, value in row.items() if value}
        width = max(map(len, filled), default=0)
        blocks.append("\n".join([name, *(f"  {column:<{width}}  {value}" for column, value in filled.items())]))
    return "\n\n".join(blocks)


async def fetch_raw_document(
    title: str, fetch: Callable[[], Awaitable[str]], problems: tuple[type[Exception], ...]
) -> RawDocument:
    """An answer with its duration in the title, or the error if it is one of `problems`."""
    started_s = time.monotonic()
    try:
        text = await fetch()
    except problems as problem:
        return RawDocument(title=title, problem=str(problem))
    return RawDocument(title=f"{title}  in {1000 * (time.monotonic() - started_s):.0f} ms", text=text)


def format_response(status: int, headers: Mapping[str, str], body: bytes, limit_bytes: int) -> str:
    """Status, headers and body; JSON is indented, and base64 content is also shown decoded."""
    head = [f"HTTP {status}", *(f"{name}: {value}" for name, value in headers.items()), ""]
    if len(body) > limit_bytes:
        return "\n".join([*head, body[:limit_bytes].decode("utf-8", "replace"), f"(cut after {limit_bytes} bytes)"])
    try:
        content = json.loads(body)
    except ValueError, RecursionError:
        return "\n".join([*head, body.decode("utf-8", "replace") or "(the body is empty or was not read)"])
    lines = [*head, format_json(content)]
    if isinstance(content, dict) and content.get("format") == "base64" and isinstance(content.get("content"), str):
        try:
            lines += ["", "decoded content:", format_json(json.loads(base64.b64decode(content["content"])))]
        except ValueError, RecursionError:
            lines += ["", "the content cannot be decoded"]
    return "\n".join(lines)


def format_rfc3339(at: datetime) -> str:
    """A time in UTC with at most six decimals, as in RFC 3339 and RFC 5424."""
    return at.astimezone(UTC).isoformat().replace("+00:00", "Z")
