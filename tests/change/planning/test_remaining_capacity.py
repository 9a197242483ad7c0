"""A command that has just started, on servers with a limit of sessions. All clients use lb1; lb2 is a standby."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.presentation.short_plan import present_short_plan
from console.session import Session
from tests.change.memory_session import memory_session
from tests.memory import world

pytestmark = pytest.mark.virtual_time

LIMIT = 8
REDUCTIONS = [
    *((action, {}) for action in ("drain", "maint", "stop", "restart", "remove-server")),
    ("set-weight", {"weight": 0}),
    ("set-weight", {"weight": 10}),
    ("resize", {"cpus": 4}),
]


@asynccontextmanager
async def start_command(folder: Path, sessions_each: int) -> AsyncIterator[Session]:
    balancers = world(str(folder)).balancers
    for name, balancer in balancers.items():
        for backend, server in balancer.sessions:
            balancer.pool_member_overrides[backend, server] = {"limit": LIMIT}
            balancer.sessions[backend, server] = sessions_each if (name, backend) == ("lb1", "app") else 0
    async with memory_session(folder, name=str(folder)) as (session, _):
        yield session


@pytest.mark.parametrize(("action", "parameters"), REDUCTIONS)
@pytest.mark.parametrize(("sessions_each", "grade"), [(2, SafetyGrade.SAFE), (7, SafetyGrade.DEGRADED)])
async def test_a_command_grades_like_an_open_console(
    tmp_path: Path, action: str, parameters: dict[str, int], sessions_each: int, grade: SafetyGrade
) -> None:
    async with start_command(tmp_path, sessions_each) as session:
        assert not session.samples
        first = session.make_plan(action, "app2", parameters).impact
        await asyncio.sleep(20)
        assert session.samples
        later = session.make_plan(action, "app2", parameters).impact
        assert (first.grade, first.summary) == (grade, later.summary)
        assert later.grade is grade


@pytest.mark.parametrize(("sessions_each", "spare_count"), [(2, 2), (4, 1), (7, 0)])
async def test_can_lose_agrees_with_the_plan(tmp_path: Path, sessions_each: int, spare_count: int) -> None:
    async with start_command(tmp_path, sessions_each) as session:
        impact = session.make_plan("drain", "app2").impact
        assert session.snapshot.fault_tolerance.app_servers == spare_count
        assert impact.after.spare_server_count == max(0, spare_count - 1)
        assert (impact.grade is SafetyGrade.SAFE) == (spare_count > 1)
        codes = [finding.code for finding in session.snapshot.findings]
        assert ("no-spare-capacity" in codes) == (spare_count == 0)


async def test_the_plan_says_what_does_not_fit_and_yes_is_not_enough(tmp_path: Path) -> None:
    async with start_command(tmp_path, 7) as session:
        plan = session.make_plan("drain", "app2")
        text = " ".join("".join(span.text for span in line).strip() for line in present_short_plan(plan, 200))
        assert "the peak of 21 sessions does not fit" in text
        assert "would fill 131% of one server's limit" in text
        assert await session.start(plan, Confirmation("test")).wait() is Outcome.REFUSED


@pytest.mark.parametrize(
    ("workers", "shortage"),
    [
        (6, ""),
        (5, "; afterwards app2 gets 6 sessions at the peak if another server is lost, too many for 5 workers"),
        (3, "; afterwards app2 gets 4 sessions at the peak, too many for 3 workers"),
    ],
)
async def test_fewer_workers_must_hold_the_peak(tmp_path: Path, workers: int, shortage: str) -> None:
    world(str(tmp_path)).supports_live_resize = True
    async with start_command(tmp_path, 4) as session:
        plan = session.make_plan("resize", "app2", {"workers": workers})
        assert "".join(f"; {risk.text}" for risk in plan.risks) == shortage
        assert f"nothing is stopped{shortage}" in plan.impact.summary
