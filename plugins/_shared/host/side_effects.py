"""Finds what the configuration test of nginx or PHP-FPM would write.

Both open their logs, and so create missing ones. nginx also creates its temporary folders, and gives them to its
`user`, which would lock the running workers out. The empty PID file that it leaves while it is stopped is harmless.

A file that cannot be read, a closed folder, or a path that only the program can complete, may hide such an effect. It
does not if the program has started with that file.
"""

import re
from collections.abc import Awaitable, Callable, Sequence

from console.api import run_together
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.programs import NGINX, PHP_FPM

WRITING_PROGRAMS = (NGINX.name.lower(), PHP_FPM.name.lower())
DIRECTIVES = r"access[._]log|error_log|slowlog|\w+_(temp|cache)_path"
OUTPUT_PATTERN = re.compile(rf"""(?:^|[{{}};])\s*(?P<name>{DIRECTIVES})(?P<gap>[\s=]+)["']?(?P<path>[^\s;"']+)""")
NO_FILE_PATTERN = re.compile(r"off$|stderr$|syslog\b|memory:")
USER_PATTERN = re.compile(r"\0\s*user\s+([\w.-]+)[^=\n]*;")
SEARCH_SCRIPT = (
    "IFS=; LC_ALL=C grep -RZIE --exclude='*.ini' --exclude='*.key' --exclude='*.pem' "
    rf"""'^\s*([^#;[:space:]][^#]*)?\b(user|events|{DIRECTIVES})\b' /dev/null $@"""
)
CLOSED_PATTERN = re.compile(r"^grep: (.+): Permission denied$", re.MULTILINE)
FIND_MISSING_SCRIPT = 'for path; do if [ -x "${path%/*}/" ] && [ ! -e "$path" ]; then echo "$path"; fi; done'
"""Prints the missing paths whose folder exists. In a missing folder, the test fails instead of creating one."""
FIND_HIDDEN_SCRIPT = (
    'for path; do known=$path; until [ -e "${known:-/}" ]; do known=${known%/*}; done; '
    '[ "$known" = "$path" ] || [ -x "$known/" ] || echo "$path"; done'
)
DEFAULT_USER_BY_FOLDER = {
    "/var/lib/nginx/body": "nobody",
    "/var/lib/nginx/tmp": "nginx",
    "/var/cache/nginx/client_temp": "nginx",
}
"""The default owner of the temporary folder in the packages of Debian, RHEL and nginx.org."""
FIND_FOREIGN_SCRIPT = (
    'while [ $# -gt 0 ]; do [ ! -e "$1" ] || find -H "$1" -maxdepth 0 ! -user "$2" -printf "%p to the user $2\\n"; '
    "shift 2; done"
)


async def describe_side_effect(
    commands: CommandRunner,
    files: Sequence[str],
    are_newer: Callable[[Sequence[str]], Awaitable[bool]],
    find_host_path: Callable[[str], str] | None = None,
) -> str | None:
    """Return what the test of these files would write, or None if nothing is seen. Raises ReadError.

    `are_newer` answers whether files may have changed since the start of the program. For a container,
    `find_host_path` translates the paths in them; it returns nothing for one that is not mounted.
    """
    argv = ["sh", "-c", SEARCH_SCRIPT, "sh", *files]
    result = await commands.with_masked_keys().run(argv)
    if CLOSED_PATTERN.search(result.stderr) and commands.uses_sudo and await commands.is_allowed_by_sudo(argv):
        result = await commands.with_masked_keys().run(argv, privileged=True)
    unclear = CLOSED_PATTERN.findall(result.stderr)
    name_by_output = {}
    file_by_output = {}
    for file, _, line in (each.partition("\0") for each in result.stdout.splitlines()):
        for match in OUTPUT_PATTERN.finditer(line):
            path = match["path"].rstrip("/")
            is_opened_later = "$" in path and "=" not in match["gap"]  # nginx does that for each request
            if path.startswith("/") and "$" not in path:
                output = find_host_path(path) if find_host_path else path
                name_by_output[output] = match["name"]
                file_by_output[output] = file
            elif not (is_opened_later or NO_FILE_PATTERN.match(path)):
                unclear.append(file)
    name_by_output.pop("", None)
    missing, hidden = await _look_for_outputs(commands, list(name_by_output))
    if missing:
        return f"its test would create {missing[0]}"
    unclear += [file_by_output[path] for path in hidden]
    if unclear and await are_newer(unclear):
        return f"its test might create a log that {unclear[0]} names"
    if find_host_path or not re.search(r"\bevents\s*(\{|$)", result.stdout, re.MULTILINE):
        return None
    folders = [path for path, name in name_by_output.items() if name.endswith("_path")]
    return await _describe_new_owner(commands, result.stdout, folders)


async def _look_for_outputs(commands: CommandRunner, paths: Sequence[str]) -> tuple[list[str], list[str]]:
    """Return the paths that are missing, and those that a closed folder hides."""
    argv = ["sh", "-c", FIND_MISSING_SCRIPT, "sh", *paths]
    missing, hidden = await run_together(
        commands.read(argv), commands.read(["sh", "-c", FIND_HIDDEN_SCRIPT, "sh", *paths])
    )
    if hidden and commands.uses_sudo and await commands.is_allowed_by_sudo(argv):
        return (await commands.read(argv, privileged=True)).splitlines(), []
    return missing.splitlines(), hidden.splitlines()


async def _describe_new_owner(commands: CommandRunner, lines: str, folders: Sequence[str]) -> str | None:
    owners = DEFAULT_USER_BY_FOLDER
    if user := USER_PATTERN.search(lines):
        owners = dict.fromkeys([*owners, *folders], user[1])
    elif "client_body_temp_path" in lines:
        return None
    found = await commands.run(["sh", "-c", FIND_FOREIGN_SCRIPT, "sh", *(w for pair in owners.items() for w in pair)])
    return next((f"its test would give {line}" for line in found.stdout.splitlines()), None)
