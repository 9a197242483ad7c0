"""Reads that several plugins need to compare a new host with its peers."""

from collections.abc import Iterable

from plugins._shared.host.node_commands import CommandRunner

DEADLINE_S = 10.0
LIST_MISSING_SCRIPT = 'for path; do [ -e "$path" ] || printf "%s\\n" "$path"; done'


async def list_missing_files(host: CommandRunner, paths: Iterable[str]) -> list[str]:
    """Return the absolute paths among these that this user does not find. Raises ReadError."""
    absolute = [path for path in dict.fromkeys(paths) if path.startswith("/")]
    missing = (await host.read(["sh", "-c", LIST_MISSING_SCRIPT, "sh", *absolute])).splitlines()
    return [path for path in absolute if path in missing]
