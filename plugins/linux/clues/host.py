"""Runs report.sh on the host of a node, and collects the clues in its output.

It misses network file systems, FUSE and quotas, processes that run for less than half a second, and a peer that accepts
a request and never answers it. With `hidepid`, it reports nothing about the processes of other users. Before Linux 6.2,
the only open files that it counts are the TCP connections of units with a single process.
"""

import glob
import math
import re
import secrets
import time
from collections.abc import Iterable, Sequence

from console.api import Clue, ClueKind, Context
from plugins._shared.host.event_times import SECONDS, compare_clocks
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.output import get_first_line, override_output_limit
from plugins._shared.host.scripts import load_script
from plugins.linux.clues import scope
from plugins.linux.clues.connections import list_connection_clues
from plugins.linux.clues.file_systems import list_file_system_clues
from plugins.linux.clues.files import list_file_clues
from plugins.linux.clues.limits import list_limit_clues
from plugins.linux.clues.listeners import list_listener_clues
from plugins.linux.clues.packages import list_package_clues
from plugins.linux.clues.report import Report, split_sections
from plugins.linux.clues.unit_events import list_unit_clues
from plugins.linux.clues.units import parse_units

SCRIPT = load_script(__file__, "report.sh")
DEADLINE_S = 10.0
MAX_OUTPUT_BYTES = 1536 * 1024
"""The limit for the whole report: more than all sections together, each of which the script limits."""


async def read_report(context: Context, node: str, period_s: float, paths: Sequence[str]) -> Report:
    """Run report.sh on the host of a node, and return its output by section. Raises ReadError."""
    line = next((line for line in context.lines if line.name == node), None)
    if line is None or context.shells is None or node not in context.hosts:
        raise ReadError(f"{node} has no shell: set `ssh` of the node")
    mark = f"section-{secrets.token_hex(8)}"  # random, so that no text on the host can begin a section
    directories = [path.rstrip("/") for path in paths[:1]]
    arguments = [
        mark,
        str(math.ceil(period_s)),
        "\n".join(scope.list_unit_patterns(line)),
        _join_paths([*scope.list_path_patterns(line), *map(glob.escape, paths[1:])]),
        # With a slash, `find` follows a link to the current release.
        _join_paths(directory + end for directory in directories if directory for end in ("", "/")),
    ]
    commands = CommandRunner(context.shells.on(context.hosts[node]), DEADLINE_S)
    sent_s = time.time()
    with override_output_limit(MAX_OUTPUT_BYTES):
        result = await commands.run(["sh", "-s", "--", *arguments], stdin=SCRIPT)
    sections = split_sections(result.stdout, mark)
    host_time = re.match(SECONDS, sections.get("clock", ""))
    if host_time is None:
        reason = get_first_line(result.stderr) or f"exit status {result.status}"
        raise ReadError(f"{node} did not report its state ({reason}): its SSH user must be able to run sh and awk")
    addresses = list(context.nodes.values())
    return Report(
        sections=sections,
        clock=compare_clocks(float(host_time[1]), sent_s, time.time(), period_s),
        node=line,
        nodes=tuple(context.lines),
        names_by_address={address: name for name, address in context.nodes.items() if addresses.count(address) == 1},
    )


def list_clues(report: Report) -> list[Clue]:
    """Return all clues in a report, those of the node's own programs first.

    Then ends come before resources, and those before changes, each with the newest first.
    """
    units = parse_units(report)
    own_units = [unit for unit in units if unit.is_main and unit.group]
    clues = [
        *list_unit_clues(report, units),
        *list_file_system_clues(report),
        *list_limit_clues(report, own_units),
        *list_connection_clues(report, own_units),
        *list_listener_clues(report, units),
        *list_package_clues(report),
        *list_file_clues(report),
    ]
    return sorted(dict.fromkeys(clues), key=_rank)


def _rank(clue: Clue) -> tuple[bool, int, float]:
    return not clue.is_main, list(ClueKind).index(clue.kind), -clue.at.timestamp() if clue.at else -math.inf


def _join_paths(paths: Iterable[str]) -> str:
    """Return the absolute paths, one on each line. `find` could take anything else for an action."""
    return "\n".join(path for path in paths if path.startswith("/") and "\n" not in path)
