"""What an operator has left changed when the console closes."""

from copy import replace
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.change.journal import RunState, identify_operator
from console.change.journal.record import format_user_at_host
from console.change.planning.registry import find_action
from console.change.reports.lasting_changes import RESUME_HINT, describe_lasting_changes, list_lasting_changes
from console.cluster.snapshot import Admin, Hold, ServiceState, Snapshot
from console.cluster.snapshot.cluster import Bar
from tests.change.memory_session import memory_session
from tests.cluster.pictures import AT, calm, draining, with_node, with_server

pytestmark = pytest.mark.virtual_time

HOLD = Hold(
    target="app2",
    admin=Admin.DRAIN,
    owner=format_user_at_host(),
    reason="kernel",
    since=AT,
    until=AT + timedelta(hours=1),
)


def past(does: str, target: str, minutes: int = 42, **changes: Any) -> RunState:
    about = {"operator": identify_operator(), "reason": "kernel", "outcome": "done", "run_id": "1a"} | changes
    at = AT - timedelta(minutes=minutes)
    return RunState(at=at, action=does, effect=find_action(does).effect, target=target, cluster=calm().cluster, **about)


@pytest.mark.parametrize(
    ("changes", "snapshot", "expected"),
    [
        ([past("drain", "app2")], draining(), "app2 stays drained since 02:18 UTC"),
        (
            [past("drain", "app2")],
            replace(draining(), holds=(HOLD,)),
            "app2 stays drained since 02:18 UTC, until 04:00 UTC",
        ),
        (
            [past("stop", "db2", 24 * 60)],
            with_node(calm(), "db2", service_state=ServiceState.STOPPED),
            "db2 stays stopped since 2026-11-22 03:00 UTC",
        ),
        (
            [past("freeze", "db3")],
            replace(calm(), election_freezes=(Bar(address="10.0.2.13:27017", until=AT + timedelta(minutes=5)),)),
            "db3 stays frozen since 02:18 UTC, until 03:05 UTC",
        ),
        (
            [past("resize", "db3", outcome="interrupted")],
            calm(),
            "resize db3 of 02:18 UTC is unfinished",
        ),
    ],
)
def test_a_change_that_is_still_in_effect_remains(changes: list[RunState], snapshot: Snapshot, expected: str) -> None:
    assert list_lasting_changes(changes, snapshot) == (expected,)


@pytest.mark.parametrize(
    ("changes", "snapshot"),
    [
        ([], draining()),
        ([past("drain", "app2")], calm()),
        ([past("drain", "app2", operator="bob")], draining()),
        ([past("drain", "app2", outcome="refused")], draining()),
        ([past("drain", "app2", outcome="rolled back")], draining()),
        ([past("drain", "app2")], replace(draining(), holds=(replace(HOLD, owner="bob@bastion2"),))),
        ([past("ready", "app2", 5), past("drain", "app2")], draining()),
        ([past("stop", "db2")], calm()),
        ([past("freeze", "db3")], calm()),
        ([past("remove-server", "app2", 5), past("drain", "app2")], with_server(calm(), "app2", entries=())),
    ],
)
def test_what_is_over_or_was_done_by_another_operator_does_not_remain(
    changes: list[RunState], snapshot: Snapshot
) -> None:
    assert list_lasting_changes(changes, snapshot) == ()


def test_a_change_that_was_stopped_is_shown_while_it_can_be_resumed() -> None:
    changes = [past("restart", "db3", outcome="partial")]
    assert list_lasting_changes(changes, calm()) == ()
    assert list_lasting_changes(changes, calm(), ["1a"]) == ("restart db3 of 02:18 UTC is unfinished",)


@pytest.mark.parametrize(
    ("action", "target", "step", "outcome", "left"),
    [
        ("restart", "db3", 1, Outcome.PARTIAL, f"db3 stays stopped {RESUME_HINT}"),
        ("restart", "db3", 2, Outcome.DONE, None),
        ("maint", "app2", 1, Outcome.PARTIAL, f"app2 stays drained {RESUME_HINT}"),
        ("add-server", "app4", 1, Outcome.PARTIAL, f"Add app4 to the backends: incomplete {RESUME_HINT}"),
    ],
)
async def test_a_run_that_is_stopped_shows_what_it_leaves(
    tmp_path: Path, action: str, target: str, step: int, outcome: Outcome, left: str | None
) -> None:
    async with memory_session(tmp_path) as (session, _):
        await session.refresh(target)
        plan = session.make_plan(action, target)
        run = session.start(plan, Confirmation("a test", plan.text_to_type))
        async for event in run.follow():
            if event.step == step:
                break
        assert describe_lasting_changes(run) == left
        run.stop("quit")
        assert await run.wait() is outcome
        assert describe_lasting_changes(run) == left
