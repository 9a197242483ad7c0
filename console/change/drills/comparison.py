"""Describes the result of a drill, and compares it with earlier ones."""

from collections.abc import Iterator, Sequence
from statistics import median

from console.base.values.abridged import Abridged
from console.base.values.caveat import CaveatCode
from console.base.values.text import inflect
from console.base.values.times import format_date
from console.change.drills.results import STEP_DOWN_ACTION, DrillHistory, DrillResult, ProbeResult
from console.cluster.replication.database_access import (
    find_missing_option,
    find_newest_access,
    group_by_fault,
    list_own_strings,
    name_servers,
)
from console.cluster.snapshot import Snapshot
from console.ports.capabilities import supports
from console.ports.protocols import AdvisesOnStepDown
from console.watch.instances.plugin_instances import PluginInstances

MAX_COMPARED_RESULTS = 5
MAX_RESULTS_IN_PLAN = 3
MIN_DIFFERENCE_S = 0.5
MIN_DIFFERENCE_FRACTION = 0.25
"""A time that differs by less than either from the median of the earlier ones counts as the same."""


def describe_result(result: DrillResult, earlier: Sequence[DrillResult]) -> Iterator[str]:
    """One sentence for each figure; `earlier` has the newest first. Only figures of the same method are compared."""
    if writes := result.write_probe:
        earlier_s = [past.write_probe.longest_outage_s for past in earlier if past.write_probe]
        comparison = _compare_times(writes.longest_outage_s, earlier_s)
        yield f"Writes: longest gap {_format_gap(writes)} (measured by the probe); {comparison}."
    elif (gap_s := result.primary_gap_s) is not None:
        comparison = _compare_times(gap_s, [p.primary_gap_s for p in earlier if p.primary_gap_s is not None])
        yield f"Writes: paused for at least {gap_s:.2f} s (estimated: time without a Primary); {comparison}."
    if requests := result.request_probe:
        earlier_s = [past.request_probe.longest_outage_s for past in earlier if past.request_probe]
        comparison = _compare_times(requests.longest_outage_s, earlier_s)
        failures = f"{requests.failed_count} of {requests.sent_count} probes failed"
        yield f"Requests: longest gap {_format_gap(requests)} (measured; {failures}); {comparison}."
    if result.balancer_request_count:
        counts = _list_failure_counts(earlier)
        before = f"; earlier: {', '.join(counts[:MAX_COMPARED_RESULTS])}" if counts else ""
        failed = result.balancer_failure_count
        total = result.balancer_request_count
        yield f"Load balancers: {failed} of {total} requests failed{before}."


def list_step_down_notes(snapshot: Snapshot, history: DrillHistory, plugins: PluginInstances) -> list[str]:
    """What clients get in a step-down, and what they got in the last ones."""
    results = history.list_results(STEP_DOWN_ACTION)
    has_failed = any(result.balancer_failure_count for result in results)
    gaps = [_format_gap(result.write_probe) for result in results if result.write_probe]
    last_pause = f" ({gaps[0]} last time)" if gaps else ""
    pause = "Writes pause until there is a new Primary."
    notes: list[str] = [Abridged(pause, f"pause briefly{last_pause}", label="writes", code=CaveatCode.ELECTION)]
    notes.append(_predict_requests(snapshot, results))
    if counts := _list_failure_counts(results)[:MAX_COMPARED_RESULTS]:
        failures = f"Failed requests in the last {_name_step_downs(counts)} with traffic here: {', '.join(counts)}."
        notes.append(failures if has_failed else Abridged(failures))
    if times := list(filter(None, map(_describe_writes, results)))[:MAX_RESULTS_IN_PLAN]:
        notes.append(Abridged(f"The last {_name_step_downs(times)} here paused writes for {', '.join(times)}."))
    return [*notes, *_advise_on_driver(snapshot, plugins, has_failed=has_failed)]


def _predict_requests(snapshot: Snapshot, results: Sequence[DrillResult]) -> str:
    """What requests get without a Primary, and why. Signs of failures count first, and a guess last."""
    answers = find_newest_access(snapshot)
    last = next((result for result in results if result.balancer_request_count), None)
    if impatient := [access.server for access in answers if find_missing_option(access, snapshot.replica_set)]:
        return f"Requests can fail meanwhile: the driver on {name_servers(impatient)} does not wait for a Primary."
    if last and last.balancer_failure_count:
        return "Requests can fail meanwhile, as in the last step-down."
    if _do_all_drivers_wait(snapshot):
        return "Requests wait meanwhile: the connection strings make the driver wait."
    if last:
        return f"Requests should only wait: none of {last.balancer_request_count} failed in the last step-down."
    if answers and all(access.strings for access in answers):
        return "Requests should only wait: no driver was found that fails at once."
    unread = [access.server for access in answers if not access.strings]
    where = f" on {name_servers(unread)}" if unread else ""
    return f"Requests may wait or fail: connection strings unknown{where}."


def _do_all_drivers_wait(snapshot: Snapshot) -> bool:
    strings = [list_own_strings(access, snapshot.replica_set) for access in find_newest_access(snapshot)]
    return bool(strings) and all(own and all(string.waits_for_primary for string in own) for own in strings)


def _advise_on_driver(snapshot: Snapshot, plugins: PluginInstances, *, has_failed: bool) -> Iterator[str]:
    """Yield advice on the driver option that lets requests wait, where it is missing or not known to be set."""
    answers = find_newest_access(snapshot)
    missing = group_by_fault((access.server, find_missing_option(access, snapshot.replica_set)) for access in answers)
    for option, servers in missing.items():
        yield f"Add `{option}` to the connection string on {name_servers(servers)}."
    if missing or _do_all_drivers_wait(snapshot):
        return
    adviser = plugins.replica_set if has_failed and not supports(plugins.health, AdvisesOnStepDown) else plugins.health
    if supports(adviser, AdvisesOnStepDown):
        advice = adviser.get_step_down_advice()
        yield advice if has_failed else Abridged(advice)


def _name_step_downs(figures: Sequence[str]) -> str:
    return inflect(len(figures), "step-down", "step-downs")


def _list_failure_counts(results: Sequence[DrillResult]) -> list[str]:
    counted = (result for result in results if result.balancer_request_count)
    return [f"{result.balancer_failure_count} of {result.balancer_request_count}" for result in counted]


def _describe_writes(result: DrillResult) -> str | None:
    date = format_date(result.at)
    if result.write_probe:
        return f"{_format_gap(result.write_probe)} (measured, {date})"
    return None if result.primary_gap_s is None else f"at least {result.primary_gap_s:.2f} s (estimated, {date})"


def _format_gap(result: ProbeResult) -> str:
    return f"{'' if result.has_recovered else 'more than '}{result.longest_outage_s:.2f} s"


def _compare_times(seconds: float, earlier_s: Sequence[float]) -> str:
    if not earlier_s:
        return "no earlier result"
    earlier_s = earlier_s[:MAX_COMPARED_RESULTS]
    usual_s = median(earlier_s)
    verdict = "longer than" if seconds > usual_s else "shorter than"
    if abs(seconds - usual_s) < max(MIN_DIFFERENCE_S, MIN_DIFFERENCE_FRACTION * usual_s):
        verdict = "about the same as"
    return f"{verdict} earlier ({', '.join(f'{value:.2f} s' for value in earlier_s)})"
