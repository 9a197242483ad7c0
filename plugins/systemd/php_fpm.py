"""Faults with which PHP-FPM starts, but cannot serve. Its own test accepts both.

1. Without `listen.owner` or a like setting, a new socket belongs to root, whoever has the present one.
2. The driver for MongoDB is installed, but no longer enabled. The running process still has it.
"""

from collections.abc import Sequence
from posixpath import dirname

from console import api
from plugins._shared.host.loaded_files import has_newer_files, may_contain
from plugins._shared.host.node_commands import CommandRunner

SOCKET_SETTING_PATTERN = r"^\s*listen\.(owner|group|acl_users|acl_groups)\s*=|^\s*listen\.mode\s*=.*[67]\b"
DRIVER_PATTERN = r"^[^;]*extension\]?\s*=.*mongodb"
FIND_OPENED_SOCKETS_SCRIPT = r"""IFS=; grep -hsE '^\s*listen\s*=\s*/' /dev/null $@ | grep -oE '/[^[:space:];]+' |
while read -r path; do find "$path" -type s \( ! -user 0 -o ! -group 0 -o -perm -002 \); done"""
FIND_DRIVER_SCRIPT = "ls /etc/php/*/mods-available/mongodb.ini /usr/lib*/php/*/mongodb.so"


async def find_socket_owner_fault(commands: CommandRunner, unit: str, files: Sequence[str]) -> api.Verification | None:
    """The fault that only root could use the next socket of a unit that runs as root, if so (rule 1).

    Raises ReadError.
    """
    if await may_contain(commands, files, SOCKET_SETTING_PATTERN):
        return None
    sockets = (await commands.run(["sh", "-c", FIND_OPENED_SOCKETS_SCRIPT, "sh", *files])).stdout.split()
    if not sockets:
        return None
    after_start = await commands.read(["systemctl", "show", unit, "--property=ExecStartPost"])
    if any(program in after_start for program in ("chown", "chgrp", "chmod")):
        return None
    detail = f"{unit}: only root could use {sockets[0]}, because listen.owner is not set"
    return api.Verification(False, detail, "set `listen.owner` of the pool to the user of the web server")


async def find_driver_fault(commands: CommandRunner, unit: str, files: Sequence[str]) -> api.Verification | None:
    """The fault that the driver for MongoDB is no longer enabled, if so (rule 2). Raises ReadError."""
    places = [dirname(file) if "*" in file else file for file in files if file.endswith(".ini")]
    if await may_contain(commands, files, DRIVER_PATTERN):
        return None
    found, installed = await api.run_together(
        commands.run(["find", "-L", *places, "-maxdepth", "0", "-readable"]),
        commands.run(["sh", "-c", FIND_DRIVER_SCRIPT]),
    )
    readable = found.stdout.splitlines()
    has_folder = any(not place.endswith(".ini") for place in readable)
    if has_folder and installed.stdout and await has_newer_files(commands, unit, readable):
        detail = f"{unit}: none of its files loads the extension mongodb"
        return api.Verification(False, detail, "enable it again, as with `phpenmod mongodb`")
    return None
