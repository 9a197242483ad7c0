"""Finds the logs of a node on its host, from the units and the configuration of its programs."""

import posixpath
import re
from collections.abc import Collection, Iterator, Sequence
from fnmatch import fnmatchcase

from console.api import Immutable

from .files import FileSource
from .host import LogHost
from .jobs import Job, JobOutput
from .journals import JournalSource
from .programs import KEEPALIVED, PROGRAMS, Program

DISCOVERY_SCRIPT = r"""patterns=$1; shift
[ -z "$WATCHKEEPER_LAB_NODE" ] || { printf 'lab\tyes\n'; exit; }
if [ -d /run/systemd/system ]; then
  access=denied; [ -z "$(journalctl --system --quiet --lines=1 2>/dev/null)" ] || access=readable
  printf 'journal\t%s\n' $access
  units=$(timeout 3 systemctl show --all --property=Id,ActiveState,UnitFileState,ExecStart -- "$@")
  printf '%s\n' "$units" | sed 's/^/unit\t/'
fi
settings='^[^#]*(error_?log|slowlog|include|serverroot|define |export \w*log)|^\['
for main in $(printf '%s\n' $patterns $(printf %s "$units" | grep -oE '/[^ ;=]+\.conf\b') | sort -u); do
  [ -e "$main" ] || continue
  printf 'main\t%s\n' "$main"
  case $main in */conf/httpd.conf) cd "${main%/conf/*}" ;; *) cd "${main%/*}/" ;; esac
  files=$main
  for depth in 1 2 3 4 5; do
    lines=$(grep -RIhiE -D skip -e "$settings" -- $files | grep -av '^\s*;' | head -c 100000)
    printf '%s\n' "$lines" | main=$main awk '{ print ENVIRON["main"] "\t" $0 }'
    files=$(printf %s "$lines" | tr -d "\"'" | grep -aoiE '(^|[;{}])\s*include(optional)?[[:space:]=]+[^;[:space:]]+' |
      sed 's/.*[[:space:]=]//' | sort -u)
    [ -n "$files" ] || break
  done
done"""
"""Prints the units, and the lines about logs in each configuration and in the files that it includes."""


class NodeScope(Immutable, kw_only=True):
    """What the cluster file says about the logs of a node."""

    roles: Collection[str] = ()
    units: Sequence[str] = ()
    other_units: Collection[str] = ()
    """Those of the other nodes on its host."""
    named_files: Sequence[FileSource] = ()
    default_files: Sequence[FileSource] = ()


class NodeSources(Immutable, kw_only=True):
    """The logs of a node on its host."""

    files: Sequence[FileSource] = ()
    journals: Sequence[JournalSource] = ()
    is_journal_readable: bool = False
    is_lab: bool = False
    """The host is the machine of the lab's user, whose own logs belong to no node."""
    problem: str = ""
    """Why there may be more logs."""


class _Unit(Immutable, kw_only=True):
    name: str
    is_used: bool = True
    start_command: str = ""

    def runs(self, program: Program) -> bool:
        executables = map(posixpath.basename, re.findall(r"path=(\S+)", self.start_command))
        names = (self.name.removesuffix(".service"), *executables)
        return any(fnmatchcase(name, pattern) for name in names for pattern in program.name_patterns)


async def discover_sources(host: LogHost, scope: NodeScope) -> NodeSources:
    """Raises ReadError."""
    programs = [program for program in PROGRAMS if set(program.roles) & set(scope.roles)]
    configs = [path for program in programs for path in (*program.config_patterns, *program.extra_config_patterns)]
    unit_patterns = [f"{pattern}.service" for program in programs for pattern in program.name_patterns]
    job = Job(DISCOVERY_SCRIPT, [" ".join(configs), *scope.units, *unit_patterns])
    [output] = await host.run([job])
    if output.get_value("lab"):
        return NodeSources(files=scope.named_files, is_lab=True)
    journal_access = output.get_value("journal")
    if "Permission denied" in output.text and (await host.read_sudo_rules()).allows_everything:
        [output] = await host.run([job.as_root()])
    known_units = list(_parse_units(output))
    units = _select_units(known_units, programs, scope)
    files = list(scope.named_files)
    for program in programs:
        own_units = [unit for unit in units if unit.runs(program)]
        if own_units or (not known_units and _list_configs(output, program.config_patterns)):
            files += _find_files(output, program, own_units)
    journals = [JournalSource(_name_source(unit), unit.name) for unit in units]
    if journal_access:
        journals.append(JournalSource("kernel"))
    return NodeSources(
        files=[*files, *scope.default_files],
        journals=journals if journal_access else (),
        is_journal_readable=journal_access == "readable",
        problem="" if output.is_complete else output.error,
    )


def _parse_units(output: JobOutput) -> Iterator[_Unit]:
    for block in "\n".join(output.list_values("unit")).split("\n\n"):
        values = dict(re.findall(r"^(\w+)=(.*)", block, re.MULTILINE))
        if "Id" in values:
            is_used = values.get("ActiveState") != "inactive" or values.get("UnitFileState") == "enabled"
            yield _Unit(name=values["Id"], is_used=is_used, start_command=values.get("ExecStart", ""))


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
    paths = (posixpath.normpath(path) for find_logs in program.log_finders for path in find_logs(config))
    return [FileSource(program.name, path) for path in dict.fromkeys(paths) if path.isprintable()]
