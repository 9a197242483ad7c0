"""Edits the cluster file: atomically, and without changing any other line."""

import fcntl
import os
from codecs import BOM_UTF8
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from msgspec import field

from console.base.system.files import find_unwritable_reason, read_limited, write_atomically
from console.base.toml.textfile import TextError, decode_text, parse_toml
from console.base.values.immutable import Immutable
from console.config.clusterfile import MAX_FILE_BYTES, ClusterFileError
from console.config.node_edits import set_node_value
from console.config.text_edits import add_table, parse_text, set_value


class NewNode(Immutable, kw_only=True):
    """A node to add to the cluster file."""

    name: str
    address: str
    """Its host, with a port if the operator gave one."""
    domain: str
    toml_text: str = field(name="lines")
    """Its `[[nodes]]` table once it has joined the cluster."""
    cluster_file_path: str = field(name="path")
    unwritable_file_reason: str = field(default="", name="write_problem")
    """Why this user cannot change the file; empty if they can."""

    @property
    def toml_text_as_spare(self) -> str:
        """The `[[nodes]]` table that it has until it has joined the cluster."""
        return f"{self.toml_text}spare = true\n"

    @property
    def cli_arguments(self) -> list[str]:
        """The arguments that name it on the command line."""
        return [f"{self.name}={self.address}", *([f"--domain={self.domain}"] if self.domain else [])]


def append_node(text: str, lines: str) -> str:
    """The text of a cluster file with one more node. Raises ValueError if it is not valid TOML."""
    return add_table(text, "nodes", parse_toml(lines)["nodes"][0], at_end=True)


def change_settings(text: str, settings: Mapping[str, Any]) -> str:
    """The text with these values, by keys such as `shell.username`; None removes one. No table is added."""
    for path, value in settings.items():
        text = set_value(text, tuple(path.split(".")), value)
    return text


def save_node(node: NewNode, *, spare: bool = False) -> None:
    """Add the node to the file as it is now, or remove its `spare` there. Raises ClusterFileError."""
    with _lock_file(Path(node.cluster_file_path), f"Cannot add {node.name} to {node.cluster_file_path}") as path:
        _add_to_file(path, node, spare=spare)


def read_editable_text(path: Path) -> str:
    """Return the text of a file with its line ends unchanged. Raises OSError or ValueError."""
    if not path.is_file():  # a pipe cannot be read again
        raise ValueError("it is no regular file")
    content = read_limited(path, MAX_FILE_BYTES)
    decode_text(content)  # raises the error for another encoding
    return content.decode("utf-8-sig")


def replace_text(file: Path, old_text: str, new_text: str) -> None:
    """Write a new text, unless somebody else has changed the old one. Raises ClusterFileError."""
    with _lock_file(file, f"Cannot change {file}") as path:
        if read_editable_text(path) != old_text:
            raise ValueError("it was changed in the meantime. Try again")
        write_atomically(path, encode_for_file(path, new_text), keep_permissions=True)


def encode_for_file(path: Path, text: str) -> bytes:
    """Encode a new text for a file, with a byte order mark if the file has one.

    Raises OSError, and ValueError if the file would be too large.
    """
    has_mark = read_limited(path, MAX_FILE_BYTES).startswith(BOM_UTF8)
    content = text.encode("utf-8-sig" if has_mark else "utf-8")
    if len(content) > MAX_FILE_BYTES:
        raise ValueError(f"it would be larger than {MAX_FILE_BYTES // 1024} KiB, so it must be shortened first")
    return content


@contextmanager
def _lock_file(file: Path, failure: str) -> Iterator[Path]:
    """Lock the folder of a file, and yield the file's real path. Errors of the block become a ClusterFileError."""
    path = file.resolve()
    try:
        if problem := find_unwritable_reason(path):
            raise ValueError(problem)
        folder = os.open(path.parent, os.O_RDONLY)
        try:
            fcntl.flock(folder, fcntl.LOCK_EX | fcntl.LOCK_NB)
            yield path
            os.fsync(folder)
        finally:
            os.close(folder)
    except BlockingIOError:
        reason = "another program is changing it"
    except OSError as error:
        reason = str(error.strerror)
    except ValueError as error:
        reason = str(error)
    else:
        return
    raise ClusterFileError(f"{failure}: {reason}")


def _add_to_file(path: Path, node: NewNode, *, spare: bool) -> None:
    text = read_editable_text(path)
    listed = parse_text(text).get("nodes", [])
    [table] = parse_toml(node.toml_text)["nodes"]
    if not isinstance(listed, list):
        raise TextError("its `nodes` are not a list of tables")
    is_spare = {**table, "spare": True} in listed
    if table in listed or (spare and is_spare):
        return
    if not is_spare and any(isinstance(other, dict) and other.get("name") == node.name for other in listed):
        raise ValueError("it now has another node with this name")
    if is_spare:
        text = set_node_value(text, node.name, "spare", None)
    else:
        text = append_node(text, node.toml_text_as_spare if spare else node.toml_text)
    write_atomically(path, encode_for_file(path, text), keep_permissions=True)
