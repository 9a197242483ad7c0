"""How units ended, and when they were started, stopped or reloaded.

Every user can read the properties of a unit, but a start resets them. The journal adds what happened before it.
"""

from collections.abc import Iterator, Sequence

from console.api import Clue, ClueKind, Immutable, Resource
from console.internal_api import pluralize
from plugins._shared.host.exits import OUT_OF_MEMORY_TEXT, SYSTEMD_STATUSES, describe_exit, is_own_failure
from plugins._shared.host.units import list_named_units
from plugins.linux.clues.report import Report
from plugins.linux.clues.units import CommandEnd, Unit, parse_processes

EXIT_CODES = {"1": "exited", "2": "killed", "3": "dumped"}
START_LIMIT = "start-limit-hit"
RESULT_TEXTS = {
    "oom-kill": OUT_OF_MEMORY_TEXT,
    "timeout": "was ended by systemd after a timeout",
    "watchdog": "was ended by its watchdog",
    "resources": "could not be started (result: resources)",
}
"""The words for those results of a unit that say more than the signal that came with them."""
RELOAD_FAILURE = "failed to reload"
OOM_MESSAGE_ID = "fe6faa94e7774663a0da52717891d8ef"
MAX_STOP_S = 100.0
"""The longest time from the end of the main process to the unit's result.

The result follows when the other processes have ended, by default within 90 s.
"""
MAX_RESTART_S = 30.0


class Failure(Immutable):
    """The last time that a unit failed."""

    time_s: float
    result: str
    end: CommandEnd | None


def list_unit_clues(report: Report, units: Sequence[Unit]) -> Iterator[Clue]:
    if report.clock.is_in_period(boot_s := report.find_boot_time()):
        at = report.clock.to_console_time(boot_s)
        yield Clue(
            kind=ClueKind.CHANGE, source="systemd", subject="boot", text="the host was booted", at=at, change="start"
        )
    suspended = {process.pid for process in parse_processes(report, "before") if process.is_suspended}
    for unit in units:
        ends = list(_list_ends(report, unit))
        yield from ends
        if not unit.is_main:
            continue
        if text := _describe_suspension(report, unit, suspended):
            yield Clue(kind=ClueKind.EXIT, source="kernel", subject=unit.name, text=text)
        if not any(end.resource for end in ends):
            yield from _list_killed_workers(report, unit)
        for time_s, text in (_find_start_or_stop(unit), _find_reload(unit)):
            if report.is_recent_change(time_s):
                at = report.clock.to_console_time(time_s)
                yield Clue(
                    kind=ClueKind.CHANGE,
                    source="systemd",
                    subject=unit.name,
                    text=f"{unit.name} {text}",
                    at=at,
                    change="start" if unit.is_active and text != RELOAD_FAILURE else "",
                )


def has_failed(unit: Unit) -> bool:
    return not unit.is_active and unit.get("Result") not in ("", "success")


def _list_ends(report: Report, unit: Unit) -> Iterator[Clue]:
    """Yield the clue for a unit's last failure.

    The failure of a unit in the cluster file counts for as long as it lasts, any other only in the period.
    """
    failure = _find_failure(unit)
    is_lasting = has_failed(unit) and unit.id in list_named_units(report.node)
    if failure is None or not (is_lasting or report.clock.is_in_period(failure.time_s)):
        return
    end = None if failure.result in RESULT_TEXTS else failure.end
    yield Clue(
        kind=ClueKind.EXIT,
        source="systemd",
        subject=unit.name,
        text=f"{unit.name} {_describe_failure(failure)}{_describe_restarts(unit, failure)}",
        at=report.clock.to_console_time(failure.time_s) if failure.time_s else None,
        resource=Resource.MEMORY if failure.result == "oom-kill" else None,
        is_own_failure=end is not None and is_own_failure(end.code, end.status),
        is_running_again=unit.is_active,
        restart_count=_count_restarts_before_failure(unit),
        open_files_limit=unit.get_number("LimitNOFILESoft"),
        is_main=unit.is_main,
    )


def _count_restarts_before_failure(unit: Unit) -> int:
    """Count the automatic restarts of a unit before its last failure.

    A unit in a crash loop is starting or active for much of the time. Its counter then includes that start.
    """
    count = unit.get_number("NRestarts") or 0
    return count if has_failed(unit) else max(0, count - 1)


def _find_failure(unit: Unit) -> Failure | None:
    if has_failed(unit):
        time_s = unit.get_time("StateChange")
        end = _find_end(unit, time_s)
        return Failure(end.time_s if end else time_s, unit.get("Result"), end)
    if record := next((record for record in unit.records if record.unit_result), None):
        return Failure(record.time_s, record.unit_result, _find_end(unit, record.time_s))
    if unit.get_number("NRestarts") and unit.get("ActiveState") != "inactive":
        return Failure(unit.get_time("ActiveExit"), "", None)
    return None


def _find_end(unit: Unit, failed_s: float) -> CommandEnd | None:
    """The last command that ended badly before the unit failed. Properties have whole seconds only."""
    ends = [CommandEnd(record.command, record.time_s, record.exit_code, record.exit_status) for record in unit.records]
    ends += unit.command_ends
    if code := EXIT_CODES.get(unit.get("ExecMainCode")):
        ends.append(
            CommandEnd("ExecStart", unit.get_time("ExecMainExit"), code, unit.get_number("ExecMainStatus") or 0)
        )
    failed = (end for end in ends if end.status and not end.setting.startswith(("ExecReload", "ExecStop")))
    recent = (end for end in failed if failed_s - MAX_STOP_S < end.time_s < failed_s + 1)
    return max(recent, key=lambda end: end.time_s, default=None)


def _describe_failure(failure: Failure) -> str:
    end = failure.end
    if failure.result in RESULT_TEXTS:
        return RESULT_TEXTS[failure.result]
    if end is None:
        return "ended" if failure.result in ("", START_LIMIT) else f"failed (result: {failure.result})"
    if end.status in SYSTEMD_STATUSES:
        return SYSTEMD_STATUSES[end.status]
    prefix = "did not start: ExecStartPre " if end.setting == "ExecStartPre" else ""
    return prefix + describe_exit(end.code, end.status)


def _describe_restarts(unit: Unit, failure: Failure) -> str:
    if failure.result == START_LIMIT:
        return "; start limit reached"
    if count := unit.get_number("NRestarts"):
        if unit.get("ActiveState") == "failed":  # at the start limit, systemd keeps the result of the last run
            return f"; systemd gave up after {pluralize(count, 'restart', 'restarts')}"
        return f"; {pluralize(count, 'automatic restart', 'automatic restarts')}"
    return "; it runs again" if unit.is_active else ""


def _describe_suspension(report: Report, unit: Unit, suspended_before: set[str]) -> str | None:
    if unit.group and report.find_group_number(unit.group, "cgroup.events:frozen"):
        return f"{unit.name} is frozen"
    count = sum(process.is_suspended and process.pid in suspended_before for process in unit.processes)
    if count == 0:
        return None
    if count == len(unit.processes):
        return f"{unit.name} is suspended"
    return f"{unit.name} has {pluralize(count, 'suspended process', 'suspended processes')}"


def _list_killed_workers(report: Report, unit: Unit) -> Iterator[Clue]:
    """Yield a clue if a process of the unit was killed for lack of memory.

    The kernel's counter has no time, so it gets the earliest possible one: an old kill must not look new.
    """
    if record := next((record for record in unit.records if record.message_id == OOM_MESSAGE_ID), None):
        time_s = record.time_s
        text = f"a process of {unit.name} {OUT_OF_MEMORY_TEXT}"
    elif unit.group and (count := report.find_group_number(unit.group, "memory.(?:events|oom_control):oom_kill")):
        time_s = unit.get_time("ActiveEnter")
        text = f"{unit.name} lost {pluralize(count, 'process', 'processes')} since its start: out of memory"
    else:
        return
    if report.clock.is_in_period(time_s):
        at = report.clock.to_console_time(time_s)
        yield Clue(kind=ClueKind.EXIT, source="kernel", subject=unit.name, text=text, at=at, resource=Resource.MEMORY)


def _find_start_or_stop(unit: Unit) -> tuple[float, str]:
    """Return when the unit was last started or stopped, and the words for that.

    The time is 0 after a failure and after an automatic restart: nobody made those changes.
    """
    stops = (record.time_s for record in unit.records if record.job_type == "stop")
    stopped_s = unit.get_time("ActiveExit") or next(stops, 0.0)
    if unit.is_active and not unit.get_number("NRestarts"):
        started_s = unit.get_time("ActiveEnter")
        return started_s, "was restarted" if started_s - stopped_s < MAX_RESTART_S else "was started"
    if has_failed(unit) or unit.is_active or unit.get("ActiveState") == "activating":
        return 0.0, ""
    return stopped_s, "is stopping" if unit.get("ActiveState") == "deactivating" else "was stopped"


def _find_reload(unit: Unit) -> tuple[float, str]:
    reloads = [(record.time_s, record.job_result != "done") for record in unit.records if record.job_type == "reload"]
    reloads += [(end.time_s, end.status != 0) for end in unit.command_ends if end.setting == "ExecReload"]
    time_s, is_failed = max(reloads, default=(0.0, False))
    return time_s, RELOAD_FAILURE if is_failed else "was reloaded"
