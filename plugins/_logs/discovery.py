"""Finds the logs of a node on its host, from its units, the configuration of its programs, and their open files."""

import posixpath
import re
from collections.abc import Collection, Sequence
from fnmatch import fnmatchcase

from console.api import Immutable
from console.internal_api import read_masking_functions
from plugins._shared.host.facts import ReadError
from plugins._shared.host.programs import KEEPALIVED, PROGRAMS, Program, list_programs
from plugins._shared.host.scripts import load_script
from plugins._shared.host.units import MatchingUnits, Properties

from .configured_files import LOG_FINDERS_BY_PROGRAM
from .files import FileSource
from .host import LogHost
from .jobs import Job, JobOutput
from .journals import JournalSource

DISCOVERY_SCRIPT = read_masking_functions() + load_script(__file__, "discovery.sh")
OPEN_FILES_SCRIPT = load_script(__file__, "open_files.sh")
MAX_OPEN_LOGS = 8
UNIT_PROPERTIES = ("Id", "ActiveState", "UnitFileState", "ExecStart")
UNITS_TIMEOUT_S = 3.0


class NodeScope(Immutable, kw_only=True):
    """What the cluster file says about the logs of a node."""

    roles: Collection[str] = ()
    units: Sequence[str] = ()
    other_units: Collection[str] = ()
    """The units of the other nodes on its host."""
    named_files: Sequence[FileSource] = ()
    default_files: Sequence[FileSource] = ()
    only_program: str = ""
    """If set, the logs of the node's other programs and of the kernel are left out."""


class NodeSources(Immutable, kw_only=True):
    """The logs of a node on its host."""

    files: Sequence[FileSource] = ()
    journals: Sequence[JournalSource] = ()
    is_journal_readable: bool = False
    is_lab: bool = False
    """Whether the host is the machine of the lab's user, whose own logs belong to no node."""
    problem: str = ""
    """Why there may be more logs."""


class _Unit(Immutable, kw_only=True):
    name: str
    is_used: bool = True
    start_command: str = ""

    def runs(self, program: Program) -> bool:
        executables = map(posixpath.basename, re.findall(r"path=(\S+)", self.start_command))
        names = (self.name.removesuffix(".service"), *executables)
        return any(fnmatchcase(name, pattern) for name in names for pattern in program.unit_patterns)


async def discover_sources(host: LogHost, scope: NodeScope) -> NodeSources:
    """Return the log files and journals of a node on its host. Raises ReadError."""
    programs = list_programs(scope.roles)
    configs = [path for program in programs for path in (*program.config_patterns, *program.extra_config_patterns)]
    unit_patterns = [f"{pattern}.service" for program in programs for pattern in program.unit_patterns]
    known_units = await _read_units(host, [*scope.units, *unit_patterns])
    configs += [path for unit in known_units for path in re.findall(r"/[^ ;=]+\.conf\b", unit.start_command)]
    job = Job(DISCOVERY_SCRIPT, [" ".join(configs)])
    [output] = await host.run([job])
    if output.get_value("lab"):
        return NodeSources(files=scope.named_files, is_lab=True)
    journal_access = output.get_value("journal")
    if "Permission denied" in output.text and (await host.read_sudo_rules()).allows_everything:
        [output] = await host.run([job.as_root()])
    units = _select_units(known_units, programs, scope)
    files = list(scope.named_files)
    for program in programs:
        own_units = [unit for unit in units if unit.runs(program)]
        if own_units or (not known_units and _list_configs(output, program.config_patterns)):
            files += _find_files(output, program, own_units)
    unknown = [unit for unit in units if "app" in scope.roles and not any(map(unit.runs, PROGRAMS))]
    files += await _find_open_logs(host, unknown)
    journals = [JournalSource(_name_source(unit), unit.name) for unit in units]
    if journal_access:
        journals.append(JournalSource("kernel"))
    if scope.only_program:
        files = [file for file in files if file.program == scope.only_program]
        journals = [journal for journal in journals if journal.program == scope.only_program]
    return NodeSources(
        files=[*files, *scope.default_files],
        journals=journals if journal_access else (),
        is_journal_readable=journal_access == "readable",
        problem="" if output.is_complete else output.error,
    )


async def _find_open_logs(host: LogHost, units: Sequence[_Unit]) -> list[FileSource]:
    """The logs that the processes of these units have open. Only root can see those of another user."""
    jobs = [Job(OPEN_FILES_SCRIPT, [unit.name], is_text=True) for unit in units]
    outputs = await host.run(jobs)
    if any(output.get_value("closed") for output in outputs) and (await host.read_sudo_rules()).allows_everything:
        outputs = await host.run([job.as_root() for job in jobs])
    found = (
        FileSource(_name_source(unit), path)
        for unit, output in zip(units, outputs, strict=True)
        for path in output.list_values("log")
    )
    return [file for file in dict.fromkeys(found) if not file.is_pattern][:MAX_OPEN_LOGS]


async def _read_units(host: LogHost, patterns: Sequence[str]) -> list[_Unit]:
    """Return the units that match, or none after UNITS_TIMEOUT_S: a systemd that hangs must not hide the log files."""
    try:
        found = await host.commands.with_deadline(UNITS_TIMEOUT_S).read_fact(MatchingUnits(patterns, UNIT_PROPERTIES))
    except ReadError:
        return []
    return [_parse_unit(properties) for properties in found if "Id" in properties]


def _parse_unit(properties: Properties) -> _Unit:
    is_used = properties.get("ActiveState") != "inactive" or properties.get("UnitFileState") == "enabled"
    return _Unit(name=properties["Id"], is_used=is_used, start_command=properties.get("ExecStart", ""))


def _select_units(units: Sequence[_Unit], programs: Sequence[Program], scope: NodeScope) -> list[_Unit]:
    """The node's own units, and those of the other programs of its roles that no other node has."""
    by_name = {unit.name: unit for unit in units}
    own = [by_name.get(name, _Unit(name=name)) for name in dict.fromkeys(map(_add_suffix, scope.units))]
    taken = set(map(_add_suffix, (*scope.units, *scope.other_units)))
    missing = [program for program in programs if not any(unit.runs(program) for unit in own)]
    if "app" not in scope.roles and any(program not in (*missing, KEEPALIVED) for program in programs):
        missing = [program for program in missing if program is KEEPALIVED]  # an nginx beside HAProxy serves others
    free = (unit for unit in by_name.values() if unit.is_used and unit.name not in taken)
    return [*own, *(unit for unit in free if any(map(unit.runs, missing)))]


def _add_suffix(unit: str) -> str:
    return unit if unit.endswith((".service", ".socket", ".target", ".scope")) else f"{unit}.service"


def _name_source(unit: _Unit) -> str:
    return next((program.name for program in PROGRAMS if unit.runs(program)), unit.name.removesuffix(".service"))


def _list_configs(output: JobOutput, patterns: Sequence[str]) -> list[str]:
    return [path for path in output.list_values("main") if any(fnmatchcase(path, pattern) for pattern in patterns)]


def _find_files(output: JobOutput, program: Program, units: Sequence[_Unit]) -> list[FileSource]:
    named = [path for path in output.list_values("main") if any(path in unit.start_command for unit in units)]
    mains = named or _list_configs(output, program.config_patterns)
    configs = (*mains, *_list_configs(output, program.extra_config_patterns))
    config = "\n".join(line for path in configs for line in output.list_values(path))
    finders = LOG_FINDERS_BY_PROGRAM.get(program.name, ())
    paths = (posixpath.normpath(path) for find_logs in finders for path in find_logs(config))
    return [FileSource(program.name, path) for path in dict.fromkeys(paths) if path.isprintable()]
