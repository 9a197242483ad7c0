"""Tests the files of a unit as the next boot would load them, also if nobody has run `systemctl daemon-reload`."""

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping

from console import api
from plugins._shared.host.needs import Need, NeedKind, find_unmet_needs
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.scripts import load_script
from plugins._shared.host.units import UnitProperties

from .start_command import read_start_command

SCRIPT = load_script(__file__, "unit_files.sh")
KIND_BY_SETTING: Mapping[str, NeedKind] = {
    "ExecStart": "program",
    "ExecStartPre": "program",
    "ExecStartPost": "program",
    "User": "user",
    "Group": "group",
    "SupplementaryGroups": "group",
    "EnvironmentFile": "path",
    "WorkingDirectory": "path",
    "ReadWritePaths": "path",
    "ConditionPathExists": "path",
    "ConditionFileNotEmpty": "path",
    "AssertPathExists": "path",
    "Requires": "unit",
    "BindsTo": "unit",
}
SINGLE_SETTINGS = ("Type", "User", "Group", "WorkingDirectory")
LIST_SETTINGS = ("SupplementaryGroups", "ReadWritePaths", "Requires", "BindsTo")
UNIT_SECTION_PREFIXES = ("Condition", "Assert", "Requires", "BindsTo")
LINE_PATTERN = rf"^\s*(\[|(Type|{'|'.join(KIND_BY_SETTING)})\s*=)"
PATH_PATTERN = re.compile(r"/(?!run/|var/run/)[\w./@+-]+")
NAME_PATTERN = re.compile(r"[A-Za-z_][\w.@-]*")
"""The paths and the names that are checked. Both patterns leave out optional values, specifiers and wildcards."""
UNIT_FIX = "correct the unit, or restore what it names"
Settings = Mapping[str, list[str]]


async def verify_unit_files(commands: CommandRunner, unit: str) -> api.Verification:
    """Check that a unit's files on disk have a start command, and that what they name exists. Raises ReadError."""
    properties = await commands.read_fact(UnitProperties(unit, ("Id", "LoadState", "FragmentPath", "NeedDaemonReload")))
    is_changed = properties.get("NeedDaemonReload") == "yes"
    if properties.get("LoadState") == "bad-setting" and not is_changed:
        return api.Verification(False, f"systemd rejects a setting of {unit}", f"run `systemd-analyze verify {unit}`")
    argv = ["sh", "-c", SCRIPT, "sh", properties.get("Id", unit), properties.get("FragmentPath", ""), LINE_PATTERN]
    start, result = await api.run_together(read_start_command(commands, unit), commands.run(argv))
    if result.status:
        if is_changed:
            detail = f"{unit} has changed in a file that this user may not read"
            return api.Verification(None, detail, "run `sudo systemctl daemon-reload`")
        settings: Settings = {"ExecStart": [start.program], "User": [start.user]}
    else:
        settings = parse_settings(result.stdout)
    provided = (*start.created_folders, *start.mounted_paths)
    needs = [] if start.isolation_setting else [n for n in list_needs(settings) if not n.name.startswith(provided)]
    unmet = await find_unmet_needs(commands, needs, UNIT_FIX)
    missing = [unmet.detail] if unmet and unmet.is_passed is False else []
    if defects := [*list_start_defects(settings), *missing]:
        return api.Verification(False, f"{unit}: {'; '.join(defects)}", UNIT_FIX)
    if start.isolation_setting:
        return api.Verification(None, f"{unit} has its own users or files, because of {start.isolation_setting}")
    if result.status:
        return api.Verification(
            None, f"this user may not read a file of {unit}, so only its program and user are known"
        )
    return unmet or api.Verification(True, f"what {unit} names exists")


def parse_settings(lines: str) -> Settings:
    """Return the values of each setting in the lines of a unit's files.

    An empty value clears a list, and systemd ignores a line in the wrong section.
    """
    settings: defaultdict[str, list[str]] = defaultdict(list)
    section = ""
    for line in lines.splitlines():
        name, _, value = map(str.strip, line.partition("="))
        if name.startswith("["):
            section = name
        elif section == ("[Unit]" if name.startswith(UNIT_SECTION_PREFIXES) else "[Service]"):
            if not value or name in SINGLE_SETTINGS:
                settings[name].clear()
            if value:
                settings[name] += value.split() if name in LIST_SETTINGS else [value]
    return settings


def list_start_defects(settings: Settings) -> Iterator[str]:
    count = len(settings.get("ExecStart", ()))
    if count != 1 and settings.get("Type") != ["oneshot"]:
        yield f"its files on disk have {'more than one' if count else 'no'} ExecStart"


def list_needs(settings: Settings) -> Iterator[Need]:
    for setting, kind in KIND_BY_SETTING.items():
        for value in settings.get(setting, ()):
            name = value.split()[0].lstrip("+!@:") if kind == "program" and value else value
            if (PATH_PATTERN if kind in ("path", "program") else NAME_PATTERN).fullmatch(name):
                yield Need(kind, name, setting)
