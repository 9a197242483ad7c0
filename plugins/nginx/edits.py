"""Edits of one server line; every other byte of the file stays the same."""

import re
from collections.abc import Mapping

from console.api import Admin, Refused

from .upstreams import STATE_PARAMETERS, ServerLine

NAME_PATTERN = re.compile(r"[A-Za-z0-9_.:-]+")
ADDRESS_PATTERN = re.compile(r"[A-Za-z0-9_.-]+:\d{1,5}|\[[0-9A-Fa-f:.]+\]:\d{1,5}|unix:/[A-Za-z0-9_./-]+")
PARAMETER_PATTERN = re.compile(r"[a-z_]+(=[A-Za-z0-9_.-]+)?")
MAX_WEIGHT = 256
PARAMETER_BY_ADMIN_STATE: Mapping[Admin, str] = {Admin.READY: "", Admin.DRAIN: "drain", Admin.MAINT: "down"}
"""How a server's state is written."""


def require_valid_name(name: str) -> str:
    """Return the name unchanged. Raises Refused for an invalid one."""
    if not NAME_PATTERN.fullmatch(name):
        raise Refused(
            f"{name!r} is not a valid server or upstream name: only letters, digits, '_', '.', ':' and '-' are allowed"
        )
    return name


def format_server_line(address: str, weight: int, options: str) -> str:
    """The line of a server in maintenance. Raises Refused for anything that is not an address or a parameter."""
    if not ADDRESS_PATTERN.fullmatch(address):
        raise Refused(f"{address!r} is not a valid address for nginx: expected host:port")
    for word in options.split():
        if not PARAMETER_PATTERN.fullmatch(word):
            raise Refused(f"the parameter {word!r} cannot be written into nginx's configuration")
    words = ["server", address, f"weight={require_valid_weight(weight)}", *options.split(), "down"]
    return f"{' '.join(words)};"


def require_valid_weight(weight: int) -> int:
    """Return the weight unchanged. Raises Refused for an invalid one."""
    if weight == 0:
        raise Refused("nginx has no weight 0: use `maint` to stop new clients")
    if not 0 < weight <= MAX_WEIGHT:
        raise Refused(f"expected a weight from 1 to {MAX_WEIGHT}, got {weight}")
    return weight


def set_admin_state(text: str, line: ServerLine, admin: Admin) -> str:
    """The text with the server in another administrative state."""
    target = PARAMETER_BY_ADMIN_STATE[admin]
    current = [word for word in line.words[2:] if word[0] in STATE_PARAMETERS]
    if [word for word, _, _ in current] == ([target] if target else []):
        return text
    if target:
        text = f"{text[: line.end_offset - 1]} {target}{text[line.end_offset - 1 :]}"
    for _, start, end in reversed(current):
        text = text[:start].rstrip(" \t") + text[end:]
    return text


def set_server_weight(text: str, line: ServerLine, weight: int) -> str:
    if weight == line.weight:
        return text
    current = [word for word in line.words if word[0].startswith("weight=")]
    _, start, end = current[-1] if current else ("", line.words[1][2], line.words[1][2])
    return f"{text[:start]}{'' if current else ' '}weight={weight}{text[end:]}"


def remove_server_line(text: str, line: ServerLine) -> str:
    """The text without the server, and without its line if nothing else is on it."""
    start = text.rfind("\n", 0, line.start_offset) + 1
    end = text.find("\n", line.end_offset)
    end = len(text) if end < 0 else end + 1
    if text[start : line.start_offset].strip() or text[line.end_offset : end].strip():
        return text[: line.start_offset] + text[line.end_offset :]
    return text[:start] + text[end:]


def add_server_line(text: str, last: ServerLine, added: str) -> str:
    """The text with one more server after the last one of an upstream."""
    start = text.rfind("\n", 0, last.start_offset) + 1
    indent = text[start : last.start_offset]
    rest_of_line = text[last.end_offset :].partition("\n")[0].partition("#")[0]
    if indent.strip() or rest_of_line.strip():  # the line has another directive or a brace
        return f"{text[: last.end_offset]} {added}{text[last.end_offset :]}"
    end = text.find("\n", last.end_offset)
    if end < 0:
        return f"{text}\n{indent}{added}"
    newline = "\r\n" if text[end - 1] == "\r" else "\n"
    return f"{text[: end + 1]}{indent}{added}{newline}{text[end + 1 :]}"
