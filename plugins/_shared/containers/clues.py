"""How a container ended, and when it was started or replaced."""

import re
import time
from collections.abc import Iterator, Mapping
from functools import partial
from typing import Any

from console.api import Clue, ClueKind, Resource
from console.internal_api import pluralize
from plugins._shared.containers.service import inspect_container
from plugins._shared.host.event_times import SECONDS, Clock, compare_clocks, parse_time
from plugins._shared.host.exits import OUT_OF_MEMORY_TEXT, describe_exit, is_own_failure
from plugins._shared.host.node_commands import CommandRunner, reject_malformed

DEADLINE_S = 5.0
CLEAN_STATUSES = (0, 143)
"""The exit statuses of an orderly stop. A program without a handler for the SIGTERM of `stop` ends with 143."""
MAX_START_S = 30.0


async def read_container_clues(commands: CommandRunner, engine: str, name: str, period_s: float) -> list[Clue]:
    """Return the clues about a container's end or start within the period.

    It uses the `inspect` that installed sudo rules allow. Raises ReadError.
    """
    commands = commands.with_deadline(DEADLINE_S)
    container = await inspect_container(commands, engine, name)
    sent_s = time.time()
    output = await commands.read(["date", "+clock=%s.%N"])
    with reject_malformed(f"unexpected output of date or {engine} inspect"):
        clock = compare_clocks(float(re.findall(f"clock={SECONDS}", output)[-1]), sent_s, time.time(), period_s)
        return list(list_clues(container, engine, name, clock))


def list_clues(container: Mapping[str, Any], engine: str, name: str, clock: Clock) -> Iterator[Clue]:
    state = container["State"]
    make_clue = partial(Clue, source=engine, subject=name)
    finished_s = parse_time(state.get("FinishedAt", ""))
    is_running = state["Status"] in ("running", "paused")
    if state["Status"] == "paused":
        yield make_clue(kind=ClueKind.EXIT, text=f"container {name} is paused")
    if text := _describe_end(container, is_running):
        # While it runs, the end was no earlier than this.
        ended_s = max(finished_s, parse_time(state.get("StartedAt", "")))
        restart_count = container.get("RestartCount", 0)
        if not is_running or clock.is_in_period(ended_s):
            yield make_clue(
                kind=ClueKind.EXIT,
                text=f"container {name} {text}",
                at=clock.to_console_time(ended_s) if ended_s and not state.get("Error") else None,
                resource=Resource.MEMORY if state.get("OOMKilled") else None,
                is_own_failure=not is_running and is_own_failure("exited", state["ExitCode"]),
                is_running_again=is_running,
                restart_count=max(0, restart_count - 1) if is_running else restart_count,
                open_files_limit=_find_open_files_limit(container),
            )
        return
    time_s, text = _find_start(container, finished_s) if is_running else (finished_s, "was stopped")
    if clock.is_in_period(time_s):
        yield make_clue(
            kind=ClueKind.CHANGE,
            text=f"container {name} {text}",
            at=clock.to_console_time(time_s),
            change="start" if is_running else "",
        )


def _describe_end(container: Mapping[str, Any], is_running: bool) -> str | None:
    state = container["State"]
    count = container.get("RestartCount")
    restarts = f"; {pluralize(count, 'automatic restart', 'automatic restarts')}" if count else ""
    if state.get("OOMKilled"):
        return "lost a process: out of memory" if is_running else OUT_OF_MEMORY_TEXT + restarts
    if is_running:
        return f"ended{restarts}" if restarts else None
    if state.get("Error"):
        return f"did not start: {state['Error']}"
    if state["ExitCode"] in CLEAN_STATUSES and state["Status"] != "restarting":
        return None
    return describe_exit("exited", state["ExitCode"]) + restarts


def _find_start(container: Mapping[str, Any], finished_s: float) -> tuple[float, str]:
    started_s = parse_time(container["State"]["StartedAt"])
    if started_s - finished_s < MAX_START_S:
        return started_s, "was restarted"
    if started_s - parse_time(container.get("Created", "")) < MAX_START_S:
        image = container["Config"]["Image"].rpartition("/")[2].partition("@")[0]
        return started_s, f"was created from {image}" if image else "was created"
    return started_s, "was started"


def _find_open_files_limit(container: Mapping[str, Any]) -> int | None:
    limits = container["HostConfig"].get("Ulimits") or ()
    return next((int(limit["Soft"]) for limit in limits if limit["Name"] in ("nofile", "RLIMIT_NOFILE")), None)
