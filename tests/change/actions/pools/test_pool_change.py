"""A change of a pool is drafted once."""

import re
import sys
from pathlib import Path
from types import FrameType

import pytest

from console.base.values.reason import Reason, ReasonCode
from console.change.actions.pools.pool_change import Ready, Restored, Withdrawn, draft_pool_change
from console.cluster.snapshot import Admin
from tests.change.memory_session import memory_session
from tests.change.planning.limits import CALM, make_plan
from tests.cluster.pictures import with_balancer, with_pools

MAX_FILES_OF_A_DRAIN = 10
OPTIONS = {"deadline": 60.0, "persist": "yes"}


@pytest.mark.virtual_time
async def test_the_plan_of_a_drain_executes_few_files_for_pools(tmp_path: Path) -> None:
    """A reader must know these files to change what a drain does."""
    executed: set[str] = set()

    def record(frame: FrameType, *_: object) -> None:
        executed.add(frame.f_code.co_filename)

    async with memory_session(tmp_path) as (session, _):
        await session.refresh_for_plan("drain", "app2")
        sys.setprofile(record)
        try:
            plan = session.make_plan("drain", "app2")
        finally:
            sys.setprofile(None)
    files = {name for name in executed if re.search("/console/change/(actions|operations)/pools/", name)}
    assert plan.steps
    assert any(name.endswith("/pool_change.py") for name in files)
    assert len(files) <= MAX_FILES_OF_A_DRAIN, files


def test_a_stop_and_a_restart_have_the_steps_of_the_wanted_states() -> None:
    server = CALM.find_app_server("app2")
    withdrawal = draft_pool_change(CALM, server, Withdrawn(Admin.MAINT, stops=True), OPTIONS)
    restoration = draft_pool_change(CALM, server, Restored(must_work=True), OPTIONS)
    stop, restart = ([step.op for step in make_plan(CALM, line).steps] for line in ("stop app2", "restart app2"))
    assert withdrawal.line_steps
    assert stop[:-1] == [step.op for step in withdrawal.all_steps]
    assert [*restart[:-3], restart[-1]] == [step.op for step in (*withdrawal.steps, *restoration.steps)]


def test_a_server_that_has_the_wanted_state_needs_no_step() -> None:
    drained = with_pools(CALM, "app2", admin=Admin.DRAIN)
    assert not draft_pool_change(CALM, CALM.find_app_server("app2"), Ready(), OPTIONS).all_steps
    assert draft_pool_change(drained, drained.find_app_server("app2"), Ready(), OPTIONS).all_steps


def test_a_fault_of_the_files_brings_its_own_fix() -> None:
    reason = Reason("Ansible manages app.conf, so it is not edited", ReasonCode.CONFIGURATION, fix="move the servers")
    snapshot = with_balancer(CALM, "lb2", writable=False, read_only_reason=reason)
    [check] = make_plan(snapshot, "drain app2").blocking_checks
    assert (check.actual, check.fix) == ("no: Ansible manages app.conf, so it is not edited", "move the servers")
