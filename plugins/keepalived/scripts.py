"""The programs and files that the scripts of keepalived need, and which of them a new host lacks."""

from collections.abc import Sequence

from console import api
from plugins._shared.host.facts import SYSTEM_PATH
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.scripts import load_script

LIST_SCRIPTS_SCRIPT = load_script(__file__, "list_scripts.sh")
LIST_MISSING_SCRIPT = f'{SYSTEM_PATH}; for name; do [ -e "$name" ] || command -v "$name" >&2 || echo "$name"; done'
PACKAGE_FOLDERS = ("/bin/", "/sbin/", "/usr/bin/", "/usr/sbin/")


class ScriptComparison(api.Immutable, kw_only=True):
    """What a new host lacks for the scripts of its peer."""

    missing_files: list[str]
    missing_programs: list[str]
    """The missing programs. They belong to packages, so a copy may not work."""
    closed_paths: list[str]
    """The paths of which this user cannot see whether they exist."""
    notes: list[str]
    """What was not checked."""


async def compare_scripts(source: CommandRunner, config_files: Sequence[str], new: CommandRunner) -> ScriptComparison:
    """Return what the scripts in these files need, and the new host lacks.

    Every path in a command counts, because its first word may be only a shell. Raises ReadError.
    """
    output = await source.read(["sh", "-c", LIST_SCRIPTS_SCRIPT, "sh", *config_files])

    def list_values(kind: str) -> list[str]:
        return [line.partition(" ")[2] for line in dict.fromkeys(output.splitlines()) if line.startswith(kind)]

    answer = await new.read(["sh", "-c", LIST_MISSING_SCRIPT, "sh", *list_values("found")])
    missing = [name for name in list_values("found") if name in answer.splitlines()]
    files = [name for name in missing if name.startswith("/") and not name.startswith(PACKAGE_FOLDERS)]
    return ScriptComparison(
        missing_files=files,
        missing_programs=[name for name in missing if name not in files],
        closed_paths=list_values("closed"),
        notes=[
            *(f"keepalived needs {path}, which this user cannot reach" for path in list_values("closed")),
            *(f"the command of a script in {path} has a parameter" for path in list_values("parameter")),
        ],
    )
