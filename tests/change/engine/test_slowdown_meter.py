"""A result says if requests were clearly slower than before the run, and only then."""

from collections.abc import Sequence

import pytest
from msgspec.structs import replace

from console.change.engine.slowdown_meter import SlowdownMeter
from console.change.values.client_impact import ClientImpact
from console.cluster.snapshot import AnswerCounters, BalancerFacts, Probe, Route, Snapshot, Traffic
from tests.cluster.pictures import calm

SAMPLE_COUNT = 512


def with_backend(requests: int, average_ms: float) -> Snapshot:
    answers = AnswerCounters(mean_response_ms=int(average_ms), response_sample_count=min(requests, SAMPLE_COUNT))
    facts = BalancerFacts(backends=(Route(name="app", requests=requests, errors=0, answers=answers),))
    snapshot = calm()
    return replace(snapshot, balancers=(replace(snapshot.balancers[0], facts=facts),))


def describe_backend(usual_ms: float, times_ms: Sequence[float], per_s: int = 3, requests: int = 1000) -> str:
    """One reading each second, of a moving average like that of HAProxy."""
    average_ms = usual_ms
    meter = SlowdownMeter(with_backend(requests, average_ms), 0.0)
    for second, time_ms in enumerate(times_ms, 1):
        for _ in range(per_s):
            requests += 1
            average_ms += (time_ms - average_ms) / min(requests, SAMPLE_COUNT)
        period = meter.add_reading(with_backend(requests, average_ms), second)
    return ClientImpact(slow_period=period).summary


def describe_probe(times_ms: Sequence[float], readings_per_round: int = 1) -> str:
    meter = SlowdownMeter(calm(), 0.0)
    for second in range(len(times_ms) * readings_per_round):
        count = second // readings_per_round
        probe = Probe(name="site", latency_ms=times_ms[count], outcomes=Traffic(succeeded=count))
        period = meter.add_reading(replace(calm(), probes=(probe,)), second)
    return ClientImpact(slow_period=period).summary


def test_a_slowdown_is_reported_also_after_it_has_ended() -> None:
    text = describe_backend(70, [70] * 5 + [2000] * 30 + [70] * 60)
    assert text == "requests were slower for about 30 s: 2.0 s on average instead of 70 ms"


@pytest.mark.parametrize(
    ("usual_ms", "times_ms"),
    [
        pytest.param(70, [70] * 60, id="steady"),
        pytest.param(5, [100] * 60, id="not noticeable"),
        pytest.param(2000, [4000] * 60, id="slow before"),
        pytest.param(70, [70, 9000, 4000, 70, 70], id="an election"),
        pytest.param(70, ([70] * 4 + [3000]) * 40, id="exports"),
    ],
)
def test_ordinary_variation_is_no_slowdown(usual_ms: float, times_ms: list[float]) -> None:
    assert not describe_backend(usual_ms, times_ms)


def test_a_few_answers_are_not_compared() -> None:
    assert not describe_backend(70, [2000] * 6, per_s=1)
    assert not describe_backend(0, [2000] * 30, requests=0)


def test_a_probe_shows_a_slowdown_that_no_load_balancer_measures() -> None:
    text = describe_probe([70] + [2000] * 12)
    assert text == "test requests to the site were slower for about 12 s: 2.0 s on average instead of 70 ms"
    assert not describe_probe([70] + [400] * 12)
    assert not describe_probe([70, 2000, 70], readings_per_round=10)
