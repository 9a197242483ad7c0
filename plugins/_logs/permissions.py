"""What a user needs to read log files. Each rule for sudo names one file, and runs as the user who could replace it."""

import posixpath
import re
from collections.abc import Sequence

from msgspec.structs import replace

from console.api import Permission
from plugins._shared.host.sudo import SudoCommand, list_read_commands, make_sudoers_place

from .file_reads import make_tail_argv
from .files import FileSource, LogFile, list_files
from .host import LogHost
from .jobs import DENIED_PROBLEM

SYSTEM_LOG_FOLDER = "/var/log"
LOG_GROUP = "adm"
"""The group that Debian has for reading logs. That of a service would also open its keys."""
LOG_GROUP_NOTE = f"The group {LOG_GROUP} may read most files in /var/log."
RULE_PATH_PATTERN = re.compile(r"/[\w./@+:=,-]+")
"""The paths that a rule may name. sudo compares the arguments as one text, so a space would allow two other files."""


async def list_file_permissions(host: LogHost, sources: Sequence[FileSource], *, uses_groups: bool) -> list[Permission]:
    """Return the permissions that this user needs to read these log files.

    The console works without them, so one that cannot be granted is a note. Raises ReadError.
    """
    files = await list_files(host, sources)
    permissions = [permission for file in files for permission in await _list_for_file(host, file, uses_groups)]
    return [
        replace(item, problem="", note=f"Left out: {item.problem}.") if item.problem else item for item in permissions
    ]


async def _list_for_file(host: LogHost, file: LogFile, uses_groups: bool) -> Sequence[Permission]:
    commands = host.commands
    argv = make_tail_argv(file.path)
    if file.problem not in ("", DENIED_PROBLEM):
        return [replace(make_sudoers_place(commands.host), problem=f"{file.path}: {file.problem}")]
    if uses_groups and file.status and file.status.reading_group == LOG_GROUP and not file.source.is_required:
        return await commands.list_group_permissions(LOG_GROUP, LOG_GROUP_NOTE)
    if file.is_readable:
        return await commands.list_permissions([SudoCommand(argv, is_unwanted=True)]) if file.source.is_required else ()
    if file.source.is_pattern or not RULE_PATH_PATTERN.fullmatch(file.path):
        problem = f"no rule can allow only {file.source.path}: let this user read it, such as with `setfacl`"
        return [replace(make_sudoers_place(commands.host), problem=problem)]
    current, *unwanted = await list_read_commands(commands, argv, file.path)
    rules = await commands.list_permissions([current, *unwanted])
    if not any(rule.text for rule in rules):
        return [_advise_group(rule, file) for rule in rules]
    return [*rules, *await commands.list_permissions([replace(current, argv=make_tail_argv(f"{file.path}.1"))])]


def _advise_group(rule: Permission, file: LogFile) -> Permission:
    """Replace the problem of a rule for a file in /var/log by the advice to use the group adm.

    No rule is safe for a file directly in Ubuntu's /var/log, which each boot makes writable for the group syslog.
    """
    if not rule.problem or file.status is None or posixpath.dirname(file.path) != SYSTEM_LOG_FOLDER:
        return rule
    commands = f"sudo chgrp {LOG_GROUP} {file.path} && sudo chmod g+r {file.path}"
    problem = (
        f"no safe rule can be made for {file.path}: run `{commands}`, "
        f"write `create 0640 root {LOG_GROUP}` into its file in /etc/logrotate.d, and add the user to that group"
    )
    return replace(rule, problem=problem)
