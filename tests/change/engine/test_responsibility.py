"""A run is rolled back only for a failure that it can have caused."""

import asyncio
from math import inf
from pathlib import Path

import pytest

from console.api import Admin
from console.base.values.outcome import Outcome
from tests.change.engine.runs import finish, finished, last, reach, start_as_person
from tests.change.repair.site import SERVERS, Site

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]


@pytest.mark.parametrize("votes", [0, 1])
@pytest.mark.parametrize("fault", ["", "servers", "certificate"], ids=["control", "all-servers-fail", "certificate"])
async def test_an_outage_of_the_web_tier_does_not_remove_a_member_that_copies_data(
    tmp_path: Path, fault: str, votes: int
) -> None:
    site = Site("shop")
    site.world.sync_duration_s = inf
    async with site.open_console(tmp_path) as session:
        run = await start_as_person(session, "add-secondary", "db4", votes=votes)
        await asyncio.sleep(45)
        if fault == "servers":
            site.break_servers(*SERVERS)
        elif fault:
            site.break_certificate("lb1")
        await asyncio.sleep(20)
        assert "db4" in site.world.members, last(run)
        assert run.outcome is None
        run.stop("the test")
        await finished(run)


async def test_a_broken_certificate_does_not_remove_a_member_that_has_finished_its_copy(tmp_path: Path) -> None:
    site = Site("shop")
    site.world.sync_duration_s = 0.0
    async with site.open_console(tmp_path) as session:
        run = await start_as_person(session, "add-secondary", "db4", votes=0)
        await reach(run, len(run.plan.steps))
        site.break_certificate("lb1")
        await finish(run, Outcome.PARTIAL)
        assert "db4" in site.world.members


@pytest.mark.parametrize(
    ("target", "outcome"), [("lb2", Outcome.PARTIAL), ("lb1", Outcome.FAILED), ("app2", Outcome.FAILED)]
)
async def test_an_outage_does_not_roll_back_the_stop_of_a_standby(
    tmp_path: Path, target: str, outcome: Outcome
) -> None:
    """lb1 and the server are the controls: they have had clients."""
    site = Site("shop")
    async with site.open_console(tmp_path) as session:
        run = await start_as_person(session, "stop", target)
        await reach(run, len(run.plan.steps))
        site.break_servers(*SERVERS)
        for server in SERVERS:  # also the steady requests of the simulated cluster, which would prove service
            site.world.fail_requests(server)
        message = await finish(run, outcome)
        assert (target in site.world.stopped_nodes) is (outcome is Outcome.PARTIAL)
        assert "previous configuration" not in message


async def test_the_loss_of_the_database_does_not_roll_back_a_drain(tmp_path: Path) -> None:
    site = Site("shop")
    async with site.open_console(tmp_path) as session:
        run = await start_as_person(session, "drain", "app2")
        await reach(run, 1)
        site.stop("db1", "db2")
        site.break_servers(*SERVERS)
        await finished(run)
        assert site.world.get_admin_states("app2") == {Admin.DRAIN}, last(run)
