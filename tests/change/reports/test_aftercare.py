import asyncio
from collections.abc import Mapping
from copy import replace
from pathlib import Path
from typing import Any

import msgspec
import pytest

from console.change.engine.run import Confirmation
from console.change.planning.planner import find_reversal
from console.change.reports.aftercare import (
    Baseline,
    ChangeVerdict,
    PostChangeReport,
    compare_with_baseline,
    is_change_to_blame,
)
from console.change.values.action import ParameterValue, ReverseAction
from console.change.values.plan import Plan
from console.cluster.history.samples import Sample
from console.cluster.snapshot import Admin, BalancerFacts, Route, ServiceState, Size, Traffic
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.traffic import Slowdown
from tests.change.memory_session import memory_session
from tests.cluster.fault_tolerance.grades import assess_impact
from tests.cluster.pictures import (
    calm,
    draining,
    primary_lost,
    with_balancer,
    with_member,
    with_node,
    with_pools,
    with_server,
)

pytestmark = pytest.mark.virtual_time

ENDED_S = 1000.0
GIB = 2**30


def plan(
    action: str = "drain", target: str = "app2", parameters: Mapping[str, str | int | float] | None = None
) -> Plan:
    return Plan(
        action=action,
        target=target,
        parameters=parameters or {},
        title=f"{action} {target}",
        cluster="passwork-prod",
        impact=assess_impact(calm(), calm()),
    )


def samples(first_s: float, count: int, outcome: str = "retried", per_s: int = 0, **values: Any) -> tuple[Sample, ...]:
    """Of 50 requests a second, `per_s` have this outcome."""
    usual = Sample(at_s=0, requests_per_s=50.0, errors_per_s=0.0, sessions=20, latency_ms=5.0, lag_s=0.0, term=7)

    def count_totals(seconds: int) -> Traffic:
        failed = round(seconds * (values.get("errors_per_s") or 0))
        return Traffic(succeeded=50 * seconds - failed, failed=failed, **{outcome: per_s * seconds})

    return tuple(
        replace(usual, at_s=first_s + 5.0 * n, request_totals=count_totals(5 * n), **values) for n in range(count)
    )


BEFORE = samples(900.0, 12)


def since(count: int = 12, **values: Any) -> PostChangeReport:
    return compare_with_baseline(
        plan(), Baseline(snapshot=calm(), samples=BEFORE), samples(1006.0, count, **values), ENDED_S
    )


def test_when_nothing_rose_it_is_the_same() -> None:
    found = since()
    assert (found.verdict, found.summary) == (
        ChangeVerdict.SAME,
        "drain app2: nothing got worse in the 61 s after the change: errors 0/s (before: 0/s), latency 5 ms "
        "(before: 5 ms) for the health check, lag 0 s (before: 0 s), elections 0 (before: 0)",
    )


@pytest.mark.parametrize(
    ("values", "says"),
    [
        ({"errors_per_s": 1.5}, "errors 1.5/s (before: 0/s)"),
        ({"latency_ms": 80.0}, "latency 80 ms (before: 5 ms) for the health check"),
        ({"outcome": "retried", "per_s": 20}, "errors 0/s (before: 0/s) with 1100 retries"),
        ({"outcome": "refused", "per_s": 20}, "errors 0/s (before: 0/s) with 1100 refusals"),
        ({"lag_s": 30.0}, "lag 30 s (before: 0 s)"),
    ],
)
def test_what_rose_is_told_with_both_values_and_the_way_back(values: dict[str, Any], says: str) -> None:
    found = since(**values)
    worse = f"drain app2: worse in the 61 s after the change: {says}"
    assert (found.verdict, found.summary) == (ChangeVerdict.WORSE, worse)
    assert str(found.reversal) == "ready app2"


@pytest.mark.parametrize("values", [{"errors_per_s": 0.1}, {"latency_ms": 20.0}, {"lag_s": 4.0}, {"term": 8}])
def test_a_little_more_is_chance_and_the_changes_own_election_is_no_news(values: dict[str, Any]) -> None:
    assert since(**values).verdict is ChangeVerdict.SAME


def test_latency_is_the_response_time_for_clients_where_it_is_known() -> None:
    baseline = Baseline(snapshot=calm(), samples=samples(900.0, 12, response_ms=40.0))
    found = compare_with_baseline(plan(), baseline, samples(1006.0, 12, response_ms=8000.0), ENDED_S)
    assert found.summary.endswith("after the change: latency 8000 ms (before: 40 ms) for clients")


def test_an_election_since_is_worse() -> None:
    later = (*samples(1006.0, 6, term=8), *samples(1036.0, 6, term=9))
    found = compare_with_baseline(plan(), Baseline(snapshot=calm(), samples=BEFORE), later, ENDED_S)
    assert (found.verdict, found.summary.partition("change: ")[2]) == (ChangeVerdict.WORSE, "elections 1 (before: 0)")


@pytest.mark.parametrize(
    ("before", "count", "says"),
    [
        (BEFORE[:2], 12, "too little data: 10 s before the change and 61 s after it"),
        (BEFORE, 0, "too little data: 60 s before the change and 0 s after it"),
        (BEFORE, 2, "too little data: 60 s before the change and 11 s after it"),
    ],
)
def test_too_short_a_time_is_unknown_and_not_the_same(before: tuple[Sample, ...], count: int, says: str) -> None:
    found = compare_with_baseline(plan(), Baseline(snapshot=calm(), samples=before), samples(1006.0, count), ENDED_S)
    assert (found.verdict, found.summary.partition("there is ")[2]) == (ChangeVerdict.UNKNOWN, says)


def test_what_cannot_be_seen_any_more_is_unknown() -> None:
    found = since(errors_per_s=None)
    assert (found.verdict, found.summary.partition("there is ")[2]) == (
        ChangeVerdict.UNKNOWN,
        "no data after the change on errors",
    )


def test_the_seconds_that_still_tell_of_the_change_are_left_out() -> None:
    during = (*samples(1001.0, 1, errors_per_s=50.0), *samples(1006.0, 6))
    assert (
        compare_with_baseline(plan(), Baseline(snapshot=calm(), samples=BEFORE), during, ENDED_S).verdict
        is ChangeVerdict.SAME
    )


def test_what_happens_long_after_is_not_blamed_on_the_change() -> None:
    late = (*samples(1006.0, 30), *samples(1200.0, 30, errors_per_s=9.0))
    assert (
        compare_with_baseline(plan(), Baseline(snapshot=calm(), samples=BEFORE), late, ENDED_S).verdict
        is ChangeVerdict.SAME
    )


@pytest.mark.parametrize(
    ("made", "expected"),
    [
        (plan("drain"), "ready app2"),
        (plan("maint"), "ready app2"),
        (plan("set-weight", parameters={"weight": 10}), "set-weight app2 --weight 100"),
        (plan("add-server", "app4"), "remove-server app4"),
        (plan("remove-server"), "add-server app2"),
        (plan("add-secondary", "db4"), "remove-member db4"),
        (plan("remove-member", "db3"), "add-secondary db3 --votes 1"),
        (plan("set-priority", "db2", {"priority": 5}), "set-priority db2 --priority 1.0"),
        (plan("freeze", "db2"), "unfreeze db2"),
        (plan("step-down", "db1", {"to": "db2"}), "step-down db2 --to db1"),
        (plan("step-down", "db1", {"to": ""}), "None"),
        (plan("step-down", "db1"), "None"),
        (plan("restart", "db1"), "None"),
        (plan("drain", "app9"), "None"),
    ],
)
def test_the_way_back_is_the_action_that_undoes_it(made: Plan, expected: str) -> None:
    assert str(find_reversal(made, calm())) == expected


def test_who_was_drained_before_is_drained_again() -> None:
    assert str(find_reversal(plan("maint"), draining("app2"))) == "drain app2 --sticky keep"
    assert str(find_reversal(plan("ready"), draining("app2"))) == "drain app2 --sticky keep"
    mixed = with_pools(calm(), "app2", balancer="lb1", admin=Admin.MAINT)
    assert find_reversal(plan("ready"), mixed) is None


def test_a_start_of_a_running_service_is_not_reversed_by_a_stop() -> None:
    assert (
        str(find_reversal(plan("start"), with_node(calm(), "app2", service_state=ServiceState.STOPPED))) == "stop app2"
    )
    running = with_node(with_pools(calm(), "app2", admin=Admin.MAINT), "app2", service_state=ServiceState.RUNNING)
    assert str(find_reversal(plan("start"), running)) == "maint app2"
    assert find_reversal(plan("start", "db1"), with_node(calm(), "db1", service_state=ServiceState.RUNNING)) is None


def test_a_stop_of_a_stopped_service_is_not_reversed_by_a_start() -> None:
    assert str(find_reversal(plan("stop", "db2"), calm())) == "start db2"
    assert find_reversal(plan("stop", "db2"), with_node(calm(), "db2", service_state=ServiceState.STOPPED)) is None


def test_the_start_of_a_load_balancer_cannot_be_reversed() -> None:
    assert find_reversal(plan("start", "lb1"), with_node(calm(), "lb1", service_state=ServiceState.STOPPED)) is None


def test_a_server_that_was_in_some_pools_is_not_added_or_removed_in_the_others() -> None:
    server = calm().find_app_server("app2")
    assert server
    partly = with_server(calm(), "app2", entries=server.entries[:1])
    assert find_reversal(plan("add-server"), partly) is None
    assert find_reversal(plan("remove-server"), partly) is None


def test_a_resize_goes_back_in_what_it_changed_and_the_cache_that_went_with_it() -> None:
    sized = with_node(calm(), "db1", size=Size(cpus=4.0, memory_bytes=8 * GIB, cache_bytes=3 * GIB))
    unchanged: dict[str, ParameterValue] = {"memory": 0, "cpus": 0.0, "cache": 0, "workers": 0}
    made = plan("resize", "db1", unchanged | {"memory": 16 * GIB})
    assert str(find_reversal(made, sized)) == f"resize db1 --memory {8 * GIB} --cache {3 * GIB}"
    assert str(find_reversal(plan("resize", "db1", unchanged | {"cpus": 8.0}), sized)) == "resize db1 --cpus 4.0"
    assert find_reversal(made, with_node(calm(), "db1", size=None)) is None


async def test_a_session_tells_of_its_last_change_and_of_none_before(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        assert session.assess_last_change() is None
        await session.start(session.make_plan("drain", "app2"), Confirmation(reason="test")).wait()
        found = session.assess_last_change()
        assert found is not None
        assert (found.title, found.verdict, str(found.reversal)) == (
            "Drain app2",
            ChangeVerdict.UNKNOWN,
            "ready app2",
        )
        refused = session.start(session.make_plan("drain", "app3"), Confirmation(reason="test"))
        await asyncio.sleep(0)
        assert session.assess_last_change() is None
        await refused.wait()
        assert session.assess_last_change() is None


def test_a_change_is_not_blamed_for_a_fault_or_after_it_has_put_something_into_service() -> None:
    worse = since(errors_per_s=5.0)
    assert is_change_to_blame(worse, calm())
    assert not is_change_to_blame(since(), calm())
    assert not is_change_to_blame(worse, primary_lost())
    assert not is_change_to_blame(replace(worse, reversal=ReverseAction(action="stop", target="db1")), calm())


@pytest.mark.parametrize("is_harmful", [False, True])
def test_slow_answers_do_not_excuse_the_change_before_them(is_harmful: bool) -> None:
    facts = BalancerFacts(backends=(Route(name="app", slowdown=Slowdown(response_ms=4000, is_harmful=is_harmful)),))
    worse = since(latency_ms=4000.0)
    assert is_change_to_blame(worse, with_balancer(calm(), "lb1", facts=facts))
    assert not is_change_to_blame(worse, with_balancer(primary_lost(), "lb1", facts=facts))


async def test_the_warning_after_a_change_is_given_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with memory_session(tmp_path) as (session, _):
        worse = since(errors_per_s=5.0)
        monkeypatch.setattr(session, "assess_last_change", lambda: worse)
        for weight in (90, 80):
            await session.start(
                session.make_plan("set-weight", "app2", {"weight": weight}), Confirmation("test")
            ).wait()
            assert [session.take_regression_warning() for _ in range(2)] == [worse.summary, None]


@pytest.mark.parametrize(("priority", "verdict"), [(9, ChangeVerdict.SAME), (1, ChangeVerdict.WORSE)])
def test_the_return_of_a_preferred_member_is_an_announced_election(priority: int, verdict: ChangeVerdict) -> None:
    before = with_member(calm(), "db1", priority=priority)
    stop = msgspec.structs.replace(plan("stop", "db1"), effect=Effect.STOP)
    after = (*samples(1006.0, 6), *samples(1036.0, 6, term=8))
    report = compare_with_baseline(stop, Baseline(snapshot=before, samples=BEFORE), after, ENDED_S)
    assert report.verdict is verdict
    assert not is_change_to_blame(report, before), "db1 runs again, so `start db1` would change nothing"
