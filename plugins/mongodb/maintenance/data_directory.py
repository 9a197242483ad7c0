"""Runs data_directory.sh on the host of a member, as the owner of the directory."""

from functools import cache
from pathlib import Path
from typing import Literal

from console import api
from plugins._shared.host.output import describe_failure, override_output_limit

from .host import SHELL_STDIN_COMMAND, MemberHost, format_script
from .process import MongodProcess

OLD_DATA_DIR_NAME = ".watchkeeper-old-data"
"""The folder for old data.

It is inside the data directory, which is often a mount point, so that files are renamed and never copied.
"""
KEPT_FILES_DIR_NAME = "not-deleted-by-watchkeeper"
MAX_LISTING_BYTES = 4 * 2**20
REFUSED_EXIT_STATUS = 3
CHANGE_TIMEOUT_S = 600.0

DirectoryOperation = Literal["move_aside", "move_back", "delete"]


async def inspect_data_directory(
    host: MemberHost, path: str, process: MongodProcess | None = None
) -> api.DataDirectoryInfo:
    """Return the state of a data directory. Raises Refused.

    With `process`, also refuse unless that process uses the directory and the data can be moved.
    """
    if process:
        return await _read_directory(host, path, "identify", pid=process.pid, hostname=process.hostname)
    return await _read_directory(host, path, "report")


async def inspect_unused_directory(host: MemberHost, path: str) -> api.DataDirectoryInfo:
    """The state of a data directory, if no process uses it and it can be moved. Raises Refused."""
    return await _read_directory(host, path, "check_unused")


async def _read_directory(host: MemberHost, path: str, task: str, **variables: object) -> api.DataDirectoryInfo:
    owner = await host.as_owner_of(path)
    with override_output_limit(MAX_LISTING_BYTES):
        output = await owner.read_script(_load_script(), old=OLD_DATA_DIR_NAME, task=task, path=path, **variables)
    *listing, summary = output.rstrip("\n").split("\n")
    real_path, identity, state, *numbers = summary.split()
    old_kib, moved_at_s, free_blocks, block_bytes, is_in_use = map(int, numbers)
    return api.DataDirectoryInfo(
        directory=api.DataDirectory(real_path, identity),
        old_data_state=api.OldDataState[state],
        old_data_path=f"{real_path}/{OLD_DATA_DIR_NAME}",
        old_data_bytes=old_kib * 1024,
        old_data_moved_epoch_s=moved_at_s,
        free_bytes=free_blocks * block_bytes,
        is_in_use=bool(is_in_use),
        other_files=_list_other_files(listing, ""),
        old_data_files=tuple(_parse_groups(listing, "old_data").items()),
        old_other_files=_list_other_files(listing, "old_"),
        old_other_files_path=f"{real_path}/{KEPT_FILES_DIR_NAME}",
    )


async def run_directory_operation(
    host: MemberHost, directory: api.DataDirectory, task: DirectoryOperation, moved_at_s: int = 0
) -> None:
    """Move the data aside or back, or delete the old data. Raises Refused or Unclear."""
    owner = await host.as_owner_of(directory.path)
    variables = {"path": directory.path, "identity": directory.directory_id, "moved_at": moved_at_s}
    script = format_script(_load_script(), old=OLD_DATA_DIR_NAME, task=task, **variables)
    result = await owner.with_deadline(CHANGE_TIMEOUT_S).send_change(SHELL_STDIN_COMMAND, stdin=script)
    if result.status:
        error = api.Refused if result.status == REFUSED_EXIT_STATUS else api.Unclear
        raise error(f"{host.host}: {describe_failure(result)}")


def _parse_groups(listing: list[str], kind: str) -> dict[str, int]:
    """The bytes of each folder or group of files of one kind, by name."""
    rows = (line.split(" ", 2) for line in listing if line.startswith(f"{kind} "))
    return dict(sorted((api.clean(name), int(kib) * 1024) for _, kib, name in rows))


def _list_other_files(listing: list[str], prefix: str) -> tuple[str, ...]:
    data = _parse_groups(listing, f"{prefix}data")
    return tuple(
        f"other files in {name}" if name in data else name for name in _parse_groups(listing, f"{prefix}other")
    )


@cache
def _load_script() -> str:
    return Path(__file__).with_suffix(".sh").read_text("utf-8")
