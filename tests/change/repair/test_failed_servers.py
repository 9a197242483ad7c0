"""Nothing advises the return of a server that was taken out for a fault, as if it had been repaired."""

import asyncio
from pathlib import Path

import pytest

from console.change.values.plan import describe_blocking_checks
from console.cluster.verdict.next_step import suggest_next_step
from tests.change.actions.balancers.pair import make_plan, run_action
from tests.change.repair.site import Site

pytestmark = pytest.mark.virtual_time(step_s=0.5)


async def test_the_end_of_its_hold_is_no_repair(tmp_path: Path) -> None:
    site = Site(tmp_path.name)
    async with site.open_console(tmp_path) as session:
        site.break_servers("app2")
        await asyncio.sleep(15)
        await run_action(session, "maint", "app2", until=60)
        await asyncio.sleep(90)
        [expired] = (finding for finding in session.snapshot.findings if finding.code == "hold-expired")
        step = suggest_next_step(expired, session.snapshot)
    assert "After its repair" in expired.message
    assert (step.repair.hosts, step.repair.grade, step.action) == (("app2",), "", "ready")


async def test_a_refusal_does_not_offer_it_and_its_plan_names_the_fault(tmp_path: Path) -> None:
    site = Site(tmp_path.name)
    async with site.open_console(tmp_path) as session:
        site.break_servers("app2")
        await asyncio.sleep(15)
        await run_action(session, "maint", "app2")
        await run_action(session, "maint", "app3")
        await asyncio.sleep(15)
        refusal = describe_blocking_checks((await make_plan(session, "maint", "app1")).blocking_checks)
        impact = (await make_plan(session, "ready", "app2")).impact
    assert ("`ready app3`" in refusal, "`ready app2`" in refusal) == (True, False)
    assert (impact.grade, "has not been seen to work" in impact.summary) == ("degraded", True)
