"""Paths in the cluster file that apply to every server, and may have the name of its node."""

import posixpath
import re

NODE_PLACEHOLDER = "{node}"
PLAIN_PATH_PATTERN = re.compile(r"(/[\w.@+~-]+)+", re.ASCII)
"""A path with only plain characters. sudo compares arguments as one text, so a space would allow other files too."""
PLAIN_CHARACTERS = "only letters, digits and . _ - + @ ~"


def fill_in_node(path: str, node: str) -> str:
    """The path on this node. Raises ValueError if its name does not fit into one."""
    filled = path.replace(NODE_PLACEHOLDER, node)
    if path:
        require_plain_file(f"{path} of {node}", filled)
    return filled


def require_plain_file(key: str, path: str) -> None:
    """Raise a ValueError that names the setting `key`, unless its path is absolute and has only plain characters."""
    is_plain = PLAIN_PATH_PATTERN.fullmatch(path.replace(NODE_PLACEHOLDER, "node"))
    if not is_plain or posixpath.normpath(path) != path:
        raise ValueError(f"{key}: expected an absolute path with {PLAIN_CHARACTERS}, and no `..`; got {path!r}")
