"""Edits of one server line; every other byte of the file stays the same."""

import re
from collections.abc import Mapping

from console.api import Admin, Refused

from .upstreams import STATES, ServerLine

NAME = re.compile(r"[A-Za-z0-9_.:-]+")
ADDRESS = re.compile(r"[A-Za-z0-9_.-]+:\d{1,5}|\[[0-9A-Fa-f:.]+\]:\d{1,5}|unix:/[A-Za-z0-9_./-]+")
PARAMETER = re.compile(r"[a-z_]+(=[A-Za-z0-9_.-]+)?")
WEIGHT_MOST = 256
PARAMETERS: Mapping[Admin, str] = {Admin.READY: "", Admin.DRAIN: "drain", Admin.MAINT: "down"}
"""How a server's state is written."""


def safe_name(name: str) -> str:
    """The name itself. Raises Refused for an invalid one."""
    if not NAME.fullmatch(name):
        raise Refused(
            f"{name!r} is not a valid server or upstream name: only letters, digits, '_', '.', ':' and '-' are allowed"
        )
    return name


def statement(address: str, weight: int, options: str) -> str:
    """The line of a server in maintenance. Raises Refused for anything that is not an address or a parameter."""
    if not ADDRESS.fullmatch(address):
        raise Refused(f"{address!r} is not a valid address for nginx: expected host:port")
    for word in options.split():
        if not PARAMETER.fullmatch(word):
            raise Refused(f"the parameter {word!r} cannot be written into nginx's configuration")
    words = ["server", address, f"weight={safe_weight(weight)}", *options.split(), "down"]
    return f"{' '.join(words)};"


def safe_weight(weight: int) -> int:
    """The weight itself. Raises Refused for an invalid one."""
    if weight == 0:
        raise Refused("nginx has no weight 0: use `maint` to stop new clients")
    if not 0 < weight <= WEIGHT_MOST:
        raise Refused(f"expected a weight from 1 to {WEIGHT_MOST}, got {weight}")
    return weight


def with_admin(text: str, line: ServerLine, admin: Admin) -> str:
    """The text with the server in another administrative state."""
    wanted, written = PARAMETERS[admin], [word for word in line.words[2:] if word[0] in STATES]
    if [word for word, _, _ in written] == ([wanted] if wanted else []):
        return text
    if wanted:
        text = f"{text[: line.end - 1]} {wanted}{text[line.end - 1 :]}"
    for _, start, end in reversed(written):
        text = text[:start].rstrip(" \t") + text[end:]
    return text


def with_weight(text: str, line: ServerLine, weight: int) -> str:
    """The text with another weight of the server."""
    if weight == line.weight:
        return text
    written = [word for word in line.words if word[0].startswith("weight=")]
    _, start, end = written[-1] if written else ("", line.words[1][2], line.words[1][2])
    return f"{text[:start]}{'' if written else ' '}weight={weight}{text[end:]}"


def without(text: str, line: ServerLine) -> str:
    """The text without the server, and without its line if nothing else is on it."""
    begins = text.rfind("\n", 0, line.start) + 1
    ends = text.find("\n", line.end)
    ends = len(text) if ends < 0 else ends + 1
    if text[begins : line.start].strip() or text[line.end : ends].strip():
        return text[: line.start] + text[line.end :]
    return text[:begins] + text[ends:]


def with_added(text: str, last: ServerLine, added: str) -> str:
    """The text with one more server after the last one of an upstream."""
    begins = text.rfind("\n", 0, last.start) + 1
    indent = text[begins : last.start]
    if indent.strip():  # several on one line
        return f"{text[: last.end]} {added}{text[last.end :]}"
    ends = text.find("\n", last.end)
    if ends < 0:
        return f"{text}\n{indent}{added}"
    newline = "\r\n" if text[ends - 1] == "\r" else "\n"
    return f"{text[: ends + 1]}{indent}{added}{newline}{text[ends + 1 :]}"
