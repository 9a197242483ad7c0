"""Groups the entries of logs that have the same message, apart from its values.

Numbers, addresses and identifiers are values. Words are not, even in brackets or quotes: `(111: Connection refused)`
and `(13: Permission denied)` are different errors, and the new one must not disappear among the old ones.
"""

import re
from functools import lru_cache

from console.cluster.evidence.log_entries import LogEntry

VALUE_PATTERN = re.compile(r"\b[^\W\d]*+\d\w*+")
"""A word with a digit in it."""
MAX_PATTERN_LENGTH = 240

GroupKey = tuple[str, str, str]


def make_group_key(entry: LogEntry) -> GroupKey:
    """Return the key that is equal for entries with the same message, apart from its values.

    The requested path is a value too, because a scanner asks for another missing file each time.
    """
    path = entry.request.partition(" ")[2].lstrip("/")
    message = entry.message.replace(f"/{path}", "/#") if path else entry.message
    return entry.source, entry.code, _replace_values(message)


@lru_cache(maxsize=1024)
def _replace_values(message: str) -> str:
    return VALUE_PATTERN.sub("#", message)[:MAX_PATTERN_LENGTH]
