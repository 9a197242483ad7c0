"""What must exist on a host for the start of a service."""

from collections.abc import Sequence
from typing import Literal

from console.api import Immutable, Verification, join_names
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.scripts import load_script

SCRIPT = load_script(__file__, "missing_needs.sh")
LOST_FOLDERS_SCRIPT = load_script(__file__, "lost_folders.sh")
NeedKind = Literal["path", "program", "user", "group", "unit"]
DEFECT_BY_KIND = {"program": "is missing or not executable", "unit": "is missing, masked or invalid"}


class Need(Immutable):
    """A path, program, user, group or unit that a start needs, with the setting that names it."""

    kind: NeedKind
    name: str
    setting: str


async def find_unmet_needs(commands: CommandRunner, needs: Sequence[Need], fix: str) -> Verification | None:
    """Return a failed check if one of these needs is missing, or None if all exist.

    A path in a folder that this user cannot enter makes the result "not checked". Raises ReadError.
    """
    if not needs:
        return None
    argv = ["sh", "-c", SCRIPT, "sh", *(word for need in needs for word in (need.kind, need.name))]
    marks = (await commands.read(argv)).split()
    if missing := [need for position, need in enumerate(needs) if str(position) in marks]:
        return Verification(False, "; ".join(map(_describe_missing, missing)), fix)
    if hidden := [need.name for position, need in enumerate(needs) if f"hidden:{position}" in marks]:
        return Verification(None, f"this user cannot see {join_names(hidden)}", "let this user enter the folders above")
    return None


def _describe_missing(need: Need) -> str:
    return f"{need.name} ({need.setting}) {DEFECT_BY_KIND.get(need.kind, 'does not exist')}"


async def list_lost_folders(commands: CommandRunner, files: Sequence[str]) -> list[str]:
    """The folders of these files in /run that nothing creates at boot. Raises ReadError."""
    files = [file for file in files if file.startswith(("/run/", "/var/run/"))]
    return sorted({*(await commands.read(["sh", "-c", LOST_FOLDERS_SCRIPT, "sh", *files])).split()}) if files else []
