"""The files that a program loads as configuration or as code, and who can change them."""

import re
from collections.abc import Sequence
from posixpath import join

from console import api
from plugins._shared.host.facts import ReadError
from plugins._shared.host.file_owners import LIST_CHANGEABLE_FUNCTION
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.output import TRUNCATION_MARK, override_output_limit
from plugins._shared.host.scripts import load_script

MAX_INCLUDE_DEPTH = 8
DIRECTIVES = "include|includeoptional|load_module|loadfile|loadmodule +[a-z0-9_]+|lua-load|lua-load-per-thread"
DIRECTIVE_PATTERN = re.compile(
    rf"""(?:^|[{{}};])\s*(?:(?:{DIRECTIVES})[\s=]+|(?:zend_)?extension[\s=]+(?=["']?/))"""
    r"""(?:"([^"]+)"|'([^']+)'|([^\s;]+))""",
    re.IGNORECASE,
)
SEARCH_SCRIPT = 'IFS=; pattern=$1; shift; grep -RhsIiE -D skip -- "$pattern" /dev/null $@'
NEWER_FILES_SCRIPT = load_script(__file__, "newer_files.sh")
FIND_CHANGEABLE_SCRIPT = LIST_CHANGEABLE_FUNCTION + load_script(__file__, "find_changeable.sh")


async def search_files(commands: CommandRunner, files: Sequence[str], pattern: str) -> str:
    """The lines that match an extended regular expression, as far as this user may read them. Raises ReadError."""
    return (await commands.with_masked_keys().run(["sh", "-c", SEARCH_SCRIPT, "sh", pattern, *files])).stdout


async def list_loaded_files(commands: CommandRunner, files: Sequence[str], include_folder: str) -> list[str]:
    """Return these files and what they include, with wildcards, as far as this user may read. Raises ReadError."""
    found = list(files)
    for _ in range(MAX_INCLUDE_DEPTH):
        output = await search_files(commands, files, f"{DIRECTIVES}|extension")
        lines = [line for line in output.splitlines() if not line.lstrip().startswith(("#", ";"))]
        named = {join(include_folder, "".join(path)) for line in lines for path in DIRECTIVE_PATTERN.findall(line)}
        files = sorted(named.difference(found))
        if not files:
            break
        found += files
    return found


async def read_matching_lines(
    commands: CommandRunner, files: Sequence[str], pattern: str, *, skips_closed_files: bool = False
) -> dict[str, str]:
    """The lines of each file that match an extended regular expression, with one command. Raises ReadError."""
    script = 'IFS=; pattern=$1; shift; LC_ALL=C grep -RnIiE -D skip -- "$pattern" /dev/null $@'
    with override_output_limit(api.CONFIG_LIMIT_BYTES):
        result = await commands.with_masked_keys().run(["sh", "-c", script, "sh", pattern, *files])
    if not skips_closed_files and (closed := re.search(r"grep: (.+): Permission denied", result.stderr)):
        raise ReadError(f"this user cannot read {api.clean(closed[1])}")
    if TRUNCATION_MARK in result.stdout:
        raise ReadError(f"{api.clean(files[0])} and its included files are too large")
    texts = {files[0]: ""}
    for path, _, line in dict.fromkeys(re.findall(r"(?m)^(.+?):(\d+):(.*)", result.stdout)):  # wildcards may overlap
        texts[path] = f"{texts.get(path, '')}{line}\n"
    return texts


async def may_contain(commands: CommandRunner, files: Sequence[str], pattern: str) -> bool:
    """Whether a line matches an extended regular expression, or a file cannot be read. Raises ReadError."""
    script = 'IFS=; pattern=$1; shift; LC_ALL=C grep -RqIE -- "$pattern" /dev/null $@'
    result = await commands.run(["sh", "-c", script, "sh", pattern, *files])
    return not result.status or "Permission denied" in result.stderr


async def find_changeable_path(commands: CommandRunner, files: Sequence[str], user: str) -> str | None:
    """A file, or a folder on its way, that others than root and `user` can change; None: none. Raises ReadError."""
    return (await commands.read(["sh", "-c", FIND_CHANGEABLE_SCRIPT, "sh", user.lstrip("#"), *files])).strip() or None


async def has_newer_files(commands: CommandRunner, unit: str, paths: Sequence[str]) -> bool:
    """Whether a file below these paths may be newer than the unit's running process. Raises ReadError."""
    result = await commands.run(["sh", "-c", NEWER_FILES_SCRIPT, "sh", unit, *paths])
    return bool(result.status or result.stdout)
