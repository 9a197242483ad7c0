"""The units in a report, each with its properties, its processes and systemd's records about it."""

import re
from collections import defaultdict
from collections.abc import Mapping
from contextlib import suppress
from fnmatch import fnmatchcase

import msgspec

from console.api import Immutable
from plugins.linux.clues.report import NUMBER, Report, parse_systemd_time
from plugins.linux.clues.scope import list_unit_patterns

COMMAND_PATTERN = re.compile(
    r"^(\w+)=\{ .* ignore_errors=no ; .* stop_time=\[(.*)\] ; pid=\d+ ; code=(\w+) ; status=(\d{1,3})\S* \}$",
    re.MULTILINE,
)


class Process(Immutable):
    """One process of the host, without its arguments."""

    pid: str
    is_suspended: bool
    cpu_ticks: int
    threads: int
    memory_pages: int
    name: str


class Record(msgspec.Struct, frozen=True, rename="upper"):
    """The fields of one of systemd's own entries in the journal; its text is not read."""

    unit: str
    time_us: int = msgspec.field(name="__REALTIME_TIMESTAMP")
    message_id: str = ""
    job_type: str = ""
    job_result: str = ""
    command: str = ""
    exit_code: str = ""
    exit_status: int = 0
    unit_result: str = ""

    @property
    def time_s(self) -> float:
        return self.time_us / 1e6


class CommandEnd(Immutable):
    """How one of the commands of a unit last ended."""

    setting: str
    """The setting that has the command, such as `ExecStart`, `ExecStartPre` or `ExecReload`."""
    time_s: float
    code: str
    """How it ended: `exited`, `killed` or `dumped`."""
    status: int
    """The exit status, or the number of the signal."""


class Unit(Immutable, kw_only=True):
    """One unit in a report. If systemd has unloaded it, it has only records."""

    id: str
    is_main: bool
    properties: Mapping[str, str]
    command_ends: tuple[CommandEnd, ...]
    records: tuple[Record, ...]
    """systemd's entries about it in the journal, the newest first."""
    processes: tuple[Process, ...]

    @property
    def name(self) -> str:
        return self.id.removesuffix(".service")

    @property
    def group(self) -> str:
        return self.get("ControlGroup")

    @property
    def is_active(self) -> bool:
        return self.get("ActiveState") in ("active", "reloading")

    def get(self, name: str) -> str:
        return self.properties.get(name, "")

    def get_number(self, name: str) -> int | None:
        """Return a property as a number, or None if it is not set. Old versions print 2^64 - 1 for that."""
        return int(self.get(name)) if re.fullmatch("[0-9]{1,18}", self.get(name)) else None

    def get_time(self, event: str) -> float:
        return parse_systemd_time(self.get(f"{event}Timestamp"))


def parse_units(report: Report) -> list[Unit]:
    blocks = {}
    for section in ("failed-units", "units"):
        for block in report.sections.get(section, "").split("\n\n"):
            if match := re.search("^Id=(.+)", block, re.MULTILINE):
                blocks[match[1]] = block
    # An alias in the cluster file is answered with the real name.
    patterns = [*list_unit_patterns(report.node), *(row[0] for row in report.find_rows("units", "Id=(.+)"))]
    records = _parse_records(report)
    groups = dict(report.find_pairs("members", r"(\d+) (.+)"))
    processes = [process for process in parse_processes(report, "after") if process.pid in groups]
    units = []
    for name in dict.fromkeys([*blocks, *records]):
        block = blocks.get(name, "")
        properties = dict(re.findall(r"^(\w+)=(.*)", block, re.MULTILINE))
        unit = Unit(
            id=name,
            is_main=any(fnmatchcase(name, pattern) for pattern in patterns),
            properties=properties,
            command_ends=tuple(
                CommandEnd(setting, parse_systemd_time(time), code, int(status))
                for setting, time, code, status in COMMAND_PATTERN.findall(block)
            ),
            records=tuple(records.get(name, ())),
            processes=tuple(process for process in processes if groups[process.pid] == properties.get("ControlGroup")),
        )
        units.append(unit)
    return units


def parse_processes(report: Report, sample: str) -> list[Process]:
    rows = report.find_rows(f"processes-{sample}", rf"(\d+) (\w) {NUMBER} {NUMBER} {NUMBER} (.*)")
    return [
        Process(pid, state in "Tt", int(ticks), int(threads), int(pages), name)
        for pid, state, ticks, threads, pages, name in rows
    ]


def _parse_records(report: Report) -> dict[str, list[Record]]:
    records = defaultdict(list)
    for line in report.sections.get("journal", "").split("\n"):
        with suppress(msgspec.DecodeError):
            record = msgspec.json.decode(line, type=Record, strict=False)
            records[record.unit].append(record)
    return records
