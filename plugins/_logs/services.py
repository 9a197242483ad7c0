"""Reads the logs of which a plugin prints the last lines: containers, commands of the site, and mongod's memory."""

import asyncio
import shlex
from collections.abc import Sequence

from msgspec.structs import replace

from console import api
from plugins._shared.host.output import TRUNCATION_MARK, override_output_limit

from .host import ROLES_FIX, SudoRules
from .jobs import DENIED_PROBLEM
from .position import Position, find_end
from .reading import Reading, drop_partial_entry

SEARCHED_LINE_COUNT = 3000
FOLLOWED_LINE_COUNT = 200
RULE_LINE_COUNTS = (200, 100)
"""The numbers of lines that are tried last, because a rule for a sudo without regular expressions allows only one."""
MAX_OUTPUT_BYTES = 4 * 2**20
SERVICE_TIMEOUT_S = 10.0
MEMORY_TIMEOUT_S = 5.0
MEMORY_LINE_COUNT = 1000
MEMORY_LOCATION = "getLog"


async def read_service(
    service: api.TellsLog, excerpt: api.LogExcerpt, reading: Reading, rules: SudoRules | None
) -> api.LogExcerpt:
    """Return the excerpt with the last lines that a service prints. `rules` are given if the service uses sudo.

    A log that is followed is read far back only if its last lines are all new.
    """
    position = Position.decode(excerpt.position)
    counts = [FOLLOWED_LINE_COUNT, SEARCHED_LINE_COUNT] if position else [SEARCHED_LINE_COUNT]
    if reading.request.line_count and not reading.routine_pattern:
        counts = [reading.request.line_count]
    if rules and not (counts := _choose_allowed_counts(service, counts, rules)):
        return replace(excerpt, problem=excerpt.problem or DENIED_PROBLEM, fix=excerpt.fix or ROLES_FIX)
    excerpt = replace(excerpt, problem="", fix="")
    try:
        async with asyncio.timeout(SERVICE_TIMEOUT_S):
            for count in counts:
                lines, is_cut = await _read_lines(service, count, reading)
                if not is_cut or (position and _continues(position, lines)):
                    break
    except Exception as failure:  # noqa: BLE001 - a plugin may raise anything
        return replace(excerpt, problem=_describe_failure(failure, SERVICE_TIMEOUT_S))
    return await asyncio.to_thread(_add_lines, excerpt, lines, reading, is_cut=is_cut)


async def read_member_memory(members: api.FindsMemberLogs, reading: Reading) -> api.LogExcerpt | None:
    """Return mongod's log in memory, which needs no access to the host, or None if the node is no member."""
    excerpt = reading.make_excerpt("mongod", MEMORY_LOCATION)
    service = next(iter(reading.request.services.values()), None)
    try:
        async with asyncio.timeout(MEMORY_TIMEOUT_S):
            log = await members.read_member_log(excerpt.node, service, MEMORY_LINE_COUNT, connections=True)
    except Exception as failure:  # noqa: BLE001 - a plugin may raise anything
        return replace(excerpt, problem=_describe_failure(failure, MEMORY_TIMEOUT_S))
    if log is None:
        return None
    is_cut = len(log.lines) >= MEMORY_LINE_COUNT
    return await asyncio.to_thread(_add_lines, replace(excerpt, fix=log.note), log.lines, reading, is_cut=is_cut)


def _continues(position: Position, lines: Sequence[str]) -> bool:
    """Whether the lines reach back into those of the previous read.

    If the first line has the text of the anchor, the anchor itself may be an earlier line.
    """
    return position.count_known_lines(lines) > position.line_count


def _describe_failure(failure: Exception, timeout_s: float) -> str:
    return str(failure) if isinstance(failure, api.ShellError) else api.describe_plugin_failure(failure, timeout_s)


def _choose_allowed_counts(service: api.TellsLog, counts: list[int], rules: SudoRules) -> list[int]:
    prefix = shlex.join(api.HostCommand(argv=(), uses_sudo=True).full_argv)

    def is_allowed(count: int) -> bool:
        return rules.allows(service.log_command(count).removeprefix(prefix).split())

    return list(filter(is_allowed, counts)) or list(filter(is_allowed, RULE_LINE_COUNTS))[:1]


async def _read_lines(service: api.TellsLog, count: int, reading: Reading) -> tuple[list[str], bool]:
    """The lines, and whether the log may have earlier ones."""
    with override_output_limit(MAX_OUTPUT_BYTES):
        _, truncation, text = (await service.log(count)).rpartition(TRUNCATION_MARK)
    lines = text.removesuffix("\n").split("\n") if text else []
    is_cut = bool(truncation) or len(lines) >= count
    # Only a file ends with a half-written line; other plugins may leave out the last line break.
    if not text.endswith("\n") and not reading.request.line_count and "tail" in service.log_command(count).split():
        lines = lines[:-1]
    return (lines[1:] if truncation else lines)[-count:], is_cut


def _add_lines(excerpt: api.LogExcerpt, lines: Sequence[str], reading: Reading, *, is_cut: bool) -> api.LogExcerpt:
    position = Position.decode(excerpt.position)
    known_count = position.count_known_lines(lines) if position else 0
    now = reading.clock.now
    complete_since = reading.find_start(lines, now) if is_cut and not known_count else None
    new_lines = drop_partial_entry(lines) if complete_since and not reading.request.line_count else lines[known_count:]
    wanted = [line for line in new_lines if not reading.is_routine(line)]
    entries = reading.parse_lines(wanted, excerpt.source, now)
    return reading.add_entries(replace(excerpt, position=find_end(lines).encode()), entries, complete_since)
