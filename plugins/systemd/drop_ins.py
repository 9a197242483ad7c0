"""The drop-ins that overrule a limit of `systemctl set-property` when systemd next loads the unit.

1. systemd reads the drop-ins of all folders in the order of their file names, and the last line of a setting wins.
2. Of several files with one name, it reads only that in the first folder.
3. The files on disk count, also if systemd has not loaded them yet. Those in /run are gone after a reboot.

Example: `set-property` writes 50-MemoryMax.conf, and `systemctl edit` writes override.conf. The latter wins.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from posixpath import basename, dirname
from typing import Any

from console import api
from plugins._shared.host.facts import Fact, ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.scripts import load_script

SCRIPT = load_script(__file__, "drop_ins.sh")
PROPERTY_BY_FIELD = {"memory_bytes": "MemoryMax", "cpus": "CPUQuota"}
LINE_PATTERN = rf"^\s*(\[[A-Za-z-]+\]\s*$|({'|'.join(PROPERTY_BY_FIELD.values())})\s*=)"
DROP_IN_DIR = "/etc/systemd/system.control"
RUNTIME_DROP_IN_DIR = "/run/systemd/system.control"
"""The directory in which `set-property` saves its settings."""
EDIT_DIR = "/etc/systemd/system"
RUNTIME_EDIT_DIR = "/run/systemd/system"
"""The directory in which `systemctl edit` saves its files."""
UNIT_DIRS = (
    *(DROP_IN_DIR, RUNTIME_DROP_IN_DIR, "/run/systemd/transient", "/run/systemd/generator.early"),
    *(EDIT_DIR, f"{EDIT_DIR}.attached", RUNTIME_EDIT_DIR, f"{RUNTIME_EDIT_DIR}.attached", "/run/systemd/generator"),
    *("/usr/local/lib/systemd/system", "/lib/systemd/system", "/usr/lib/systemd/system", "/run/systemd/generator.late"),
)
"""The search path of systemd, with the highest priority first."""
MEMORY_PATTERN = re.compile(r"(\d{1,20}(?:\.\d+)?) *([KMGT%]?)")
UNITS = ("", "K", "M", "G", "T")
QUOTA_PATTERN = re.compile(r"(\d{1,9}(?:\.\d\d?)?)%")
OCCASION = "after `systemctl daemon-reload` or a reboot"


class UnknownLimitError(Exception):
    """The limit in the drop-ins is unknown. The arguments are the reason and the fix."""


class Line(api.Immutable):
    """One setting in a drop-in."""

    path: str
    number: int
    value: str


LinesByPath = Mapping[str, Mapping[str, Line] | None]
"""The last line of each setting in each file, in the order of the folders; None for what cannot be read."""


class DropIns(Fact[LinesByPath]):
    """The limits in the drop-ins of a unit."""

    names: Sequence[str]
    """The name of the unit, and then its aliases."""

    def make_argv(self) -> Sequence[str]:
        return "sh", "-c", SCRIPT, "sh", LINE_PATTERN, *list_folders(self.names)

    def parse(self, result: api.Completed) -> LinesByPath:
        own_section = f"[{self.names[0].rpartition('.')[2].capitalize()}]"
        files: dict[str, dict[str, Line] | None] = {}
        lines: dict[str, Line] = {}
        path = ""
        section = ""
        for text in result.stdout.splitlines():
            if text.startswith("/"):
                path = text
                section = ""
                lines = {}
                files[path] = lines
            elif text == "closed":
                files[path] = None
            else:
                number, _, setting = text.partition(":")
                name, _, value = map(str.strip, setting.partition("="))
                if name.startswith("["):
                    section = name
                elif section == own_section:
                    lines[name] = Line(path, int(number), value)
        return files


def get_saved_path(unit: str, name: str, *, is_persistent: bool) -> str:
    """Return the file in which `set-property` saves the property `name`."""
    return f"{DROP_IN_DIR if is_persistent else RUNTIME_DROP_IN_DIR}/{unit}.d/50-{name}.conf"


def list_folders(names: Sequence[str]) -> list[str]:
    """Return the folders for drop-ins of a unit with these names, with the highest priority first."""
    groups = [*(list(_list_general_names(name)) for name in names), [names[0].rpartition(".")[2]]]
    return list(dict.fromkeys(f"{folder}/{name}.d" for group in groups for folder in UNIT_DIRS for name in group))


def _list_general_names(name: str) -> Iterator[str]:
    """Yield a name, its template and its prefixes: a-b@c.service, a-b@.service, a-.service, a-@c.service, and so on."""
    yield name
    stem, _, kind = name.rpartition(".")
    prefix, _, instance = stem.partition("@")
    if instance:
        yield from _list_general_names(f"{prefix}@.{kind}")
    if shorter := prefix.removesuffix("-").rpartition("-")[0]:
        yield from _list_general_names(f"{shorter}-@{instance}.{kind}" if instance else f"{shorter}-.{kind}")


async def read_definition(
    commands: CommandRunner, names: Sequence[str], unlimited: api.Size, host: api.Size, *, is_persistent: bool
) -> api.SizeDefinition | None:
    """Return the limits that drop-ins would put in place of a new size; None if there are none.

    `unlimited` is the size that the unit has if both limits are reset. A failed read becomes the `problem` of the
    result, and is not raised: the present size is known without it.
    """
    unit = names[0]
    try:
        files = await commands.read_fact(DropIns(names))
    except ReadError as error:
        fix = f"check the host of {commands.node}"
        return api.SizeDefinition(place=unit, occasion=OCCASION, problem=str(error), problem_fix=fix)
    values: dict[str, Any] = {}
    settings = {}
    problem = ""
    fix = ""
    for field, name in PROPERTY_BY_FIELD.items():
        try:
            if lines := _find_overruling_lines(files, unit, name, is_persistent=is_persistent):
                places = api.join_names(_describe_place(line, unit) for line in lines)
                settings[field] = f"`{name}={'{percent}%' if field == 'cpus' else '{}'}` in {places}"
                values[field] = _parse_limit(field, lines, unlimited, host)
        except UnknownLimitError as error:
            settings.setdefault(field, "")
            problem, fix = map(api.clean, error.args)
    if not settings:
        return None
    return api.SizeDefinition(
        place=unit,
        occasion=OCCASION,
        fields=tuple(settings),
        size=api.Size(**values),
        problem=problem,
        problem_fix=fix,
        memory_setting=settings.get("memory_bytes", ""),
        cpus_setting=settings.get("cpus", ""),
    )


def _find_overruling_lines(files: LinesByPath, unit: str, name: str, *, is_persistent: bool) -> list[Line]:
    """Return the line that wins at a reload, and that which wins at a boot. Raises UnknownLimitError."""
    saved_path = get_saved_path(unit, name, is_persistent=is_persistent)
    lines = [_find_last_line(files, name, saved_path)]
    if is_persistent:
        lasting = {path: each for path, each in files.items() if not path.startswith("/run/")}
        lines.append(_find_last_line(lasting, name, saved_path))
    return list(dict.fromkeys(filter(None, lines)))


def _find_last_line(files: LinesByPath, name: str, saved_path: str) -> Line | None:
    """Return the line that systemd would use instead of that in `saved_path`, or None. Raises UnknownLimitError."""
    path_by_name = {basename(path): path for path in reversed(list(files))}
    if folder := path_by_name.get(""):
        raise UnknownLimitError(f"this user may not read {folder}", "make that folder readable")
    saved_name = basename(saved_path)
    hiding_path = f"{DROP_IN_DIR}/{basename(dirname(saved_path))}/{saved_name}"
    is_hidden = hiding_path != saved_path and hiding_path in files
    later = [path for file_name, path in sorted(path_by_name.items()) if file_name > saved_name]
    for path in reversed([hiding_path, *later] if is_hidden else later):
        if (lines := files[path]) is None:
            fix = "make that file readable, or put `10-` before its name"
            raise UnknownLimitError(f"this user may not read {path}", fix)
        if name in lines:
            return lines[name]
    if is_hidden:
        raise UnknownLimitError(f"{hiding_path} hides {saved_path}", "remove the first file")
    return None


def _describe_place(line: Line, unit: str) -> str:
    """Return where to change a line. The file of a package, or of several units, is hidden by a copy instead."""
    place = api.clean(f"{line.path}:{line.number}")
    own_folders = (f"{folder}/{unit}.d" for folder in (*UNIT_DIRS[: UNIT_DIRS.index(EDIT_DIR) + 1], RUNTIME_EDIT_DIR))
    return place if dirname(line.path) in own_folders else f"a copy of {place} in {EDIT_DIR}/{unit}.d"


def _parse_limit(field: str, lines: Sequence[Line], unlimited: api.Size, host: api.Size) -> float:
    """Return the limit that all these lines have, at most the size of the host. Raises UnknownLimitError."""
    limits = set()
    for line in lines:
        if line.value in ("", "infinity"):
            limit = getattr(unlimited, field)
        elif field == "cpus" and (match := QUOTA_PATTERN.fullmatch(line.value)):
            limit = float(match[1]) / 100
        elif field == "memory_bytes" and (match := MEMORY_PATTERN.fullmatch(line.value)):
            unit_bytes = (host.memory_bytes or 0) / 100 if match[2] == "%" else 1024 ** UNITS.index(match[2])
            limit = int(float(match[1]) * unit_bytes)
        else:
            raise UnknownLimitError(f"the value in {line.path}:{line.number} is not understood", "correct that line")
        limits.add(min(limit, getattr(host, field)))
    if len(limits) > 1:
        places = api.join_names(f"{line.path}:{line.number}" for line in lines)
        raise UnknownLimitError(f"{places} have different values", "remove the line in /run")
    return float(limits.pop()) if field == "cpus" else int(limits.pop())
