"""Finds the operating system's own error texts, such as `Too many open files`, in the message of a program."""

import errno
import os
import re
from functools import cache


def find_system_error(text: str) -> str | None:
    """Return the first error text of the system in this text, or None if there is none."""
    found = _compile_pattern().search(text)
    return found.group() if found else None


@cache
def _compile_pattern() -> re.Pattern[str]:
    texts = sorted(map(os.strerror, errno.errorcode), key=len, reverse=True)  # one may begin with another
    return re.compile("|".join(map(re.escape, texts)))
