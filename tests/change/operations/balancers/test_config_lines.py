"""The lines that a load balancer gets when it starts."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from console.change.operations.balancers.config_lines import list_missed_edits
from console.change.operations.balancers.operations import RestorePools
from console.change.operations.balancers.pool_state import make_balancer_view
from tests.change.actions.balancers.pair import run_action
from tests.change.memory_session import memory_session
from tests.cluster.pictures import BACKENDS, calm, with_backend


@pytest.mark.parametrize(("is_disabled_by_hand", "is_enabled"), [(False, True), (True, False)])
def test_a_server_that_is_ready_on_the_source_loses_only_the_disabled_of_a_console(
    is_disabled_by_hand: bool, is_enabled: bool
) -> None:
    first, *others = make_balancer_view(calm(), "lb1").pools[0].written
    disabled = replace(first, line=first.maint, is_disabled_by_hand=is_disabled_by_hand)
    snapshot = with_backend(calm(), "lb1", BACKENDS[0], written=(disabled, *others))
    target, source = (make_balancer_view(snapshot, name) for name in ("lb1", "lb2"))
    edits = list_missed_edits(target, source, RestorePools("lb1", "lb2", ()))
    assert [edit.after for edit in edits] == ([first.ready] if is_enabled else [])


@pytest.mark.virtual_time(step_s=0.5)
@pytest.mark.thorough
async def test_a_start_keeps_a_server_disabled_that_an_administrator_has_disabled(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        await session.plugins.get_service("lb1").turn("stop")
        await session.refresh()
        lines = world.balancers["lb1"].config_lines
        lines["app", "app2"] += " disabled"
        written = dict(lines)
        await run_action(session, "start", "lb1")
        assert world.balancers["lb1"].config_lines == written
