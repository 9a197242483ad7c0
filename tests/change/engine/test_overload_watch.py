"""A run ends if the other servers become ever slower without its target, but not for a steady higher level."""

from collections.abc import Callable
from functools import partial

import pytest

from console.change.engine.ending import Reaction, Signal, SignalKind, choose_ending
from console.change.engine.overload_watch import OverloadWatch
from console.session import Session
from tests.cluster.availability.site import Site

WORK_S = 0.085


def start(per_s: float) -> Site:
    """Each server has one worker, and so answers about 12 requests a second."""
    site = Site()
    site.users_per_s = 0
    free_at_s = dict.fromkeys(site.weights, 0.0)

    def send() -> None:
        server = min(set(free_at_s) - site.drained, key=lambda name: (free_at_s[name], name))
        free_at_s[server] = max(free_at_s[server], site.now_s) + WORK_S
        site.send((200, free_at_s[server] - site.now_s), server=server)

    site.repeat(1 / per_s, send)
    return site


def watch_drain(site: Site, disturb: Callable[[], object] = tuple) -> list[tuple[bool, str | None]]:
    """The first signs and the overload after each half second."""
    watch = OverloadWatch("app2", site.run(6, interval_s=2)[-1])
    site.drained = {"app2"}
    disturb()
    results = []
    for _ in range(20):
        watch.add_reading(site.run(0.5, interval_s=0.5)[0], site.now_s)
        results.append((watch.has_first_signs, watch.overload))
    return results


@pytest.mark.parametrize("per_s", [28, 30, 35])
def test_the_run_waits_for_growing_queues_until_they_are_an_overload(per_s: int) -> None:
    results = watch_drain(start(per_s))
    assert all(has_signs or overload for has_signs, overload in results[1:])
    assert "without app2, the other servers become ever slower" in str(results[14][1])


def test_servers_that_carry_the_load_delay_nothing() -> None:
    assert set(watch_drain(start(20))) == {(False, None)}


def test_a_higher_but_steady_level_is_no_overload() -> None:
    site = Site()
    results = watch_drain(site, lambda: site.answers.update(dict.fromkeys(site.answers, (200, 0.8))))
    assert not any(overload for _, overload in results)
    assert results[-1] == (False, None)


def test_websockets_that_move_to_the_other_servers_are_no_overload() -> None:
    site = start(20)
    results = watch_drain(site, lambda: site.repeat(0.1, partial(site.send, (101, 0.005), open_s=600)))
    assert not any(overload for _, overload in results)
    assert results[-1] == (False, None)


@pytest.mark.virtual_time
@pytest.mark.parametrize("action", ["drain", "stop", "restart"])
async def test_an_overload_returns_the_server(session: Session, action: str) -> None:
    signal = Signal(SignalKind.WORSE_AFTER_STEP, "slower", can_run_be_cause=True, is_overloaded=True)
    assert choose_ending(session.make_plan(action, "app2"), 2, signal).reaction is Reaction.ROLL_BACK_AND_MEASURE
