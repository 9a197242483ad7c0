"""Plans and the runbook that enlarge disks."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from console.change.runbook.error import RunbookError
from console.change.runbook.execution import RunbookRun
from console.change.values.plan import PlanError
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.sizing import GIB
from tests.change.action_cases import complete
from tests.change.actions.maintenance.planning import make_plan, read_refusals
from tests.change.memory_session import memory_session
from tests.change.runbook.examples import bundled
from tests.change.runbook.operator import Says, followed
from tests.memory.member_files import DEFAULT_DISK

pytestmark = pytest.mark.virtual_time(step_s=0.5)


@pytest.mark.thorough
async def test_the_same_size_completes_a_partial_change_of_a_member_that_is_down(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.kill("db2")
        plan = await make_plan(session, "resize", "db2", disk="200GiB")
        assert (plan.text_to_type, plan.impact.is_irreversible, plan.impact.after) == ("db2", True, plan.impact.before)
        await plan.steps[0].op.apply(session.plugins)
        rest = await make_plan(session, "resize", "db2", disk="200GiB")
        assert rest.steps == plan.steps[1:]
        await complete(session, rest)
        again = await make_plan(session, "resize", "db2", disk="200GiB")
        assert (again.steps, again.blocking_checks, world.files["db2"].disk.usable_bytes) == ((), (), 200 * GIB)


@pytest.mark.parametrize(
    ("target", "size", "facts", "refusal"),
    [
        ("db2", "100GB", {}, "never made smaller"),
        ("app2", "200GiB", {}, "configured with `disk`"),
        ("db2", "200GiB", {"hypervisor_disk_bytes": 300 * GIB}, "right machine and drive"),
    ],
)
async def test_refusals(tmp_path: Path, target: str, size: str, facts: dict, refusal: str) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.files["db2"].disk = replace(DEFAULT_DISK, **facts)
        assert refusal in await read_refusals(session, "resize", target, disk=size)


async def test_a_directory_that_mongod_does_not_use_is_refused(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        await session.refresh_for_plan("resize", "db2")
        world.files["db2"].disk = replace(DEFAULT_DISK, usable_bytes=50 * GIB)
        await session.refresh()
        [refusal] = session.make_plan("resize", "db2", {"disk": "200GiB"}).blocking_checks
        assert "data_path" in refusal.fix


async def test_only_absolute_sizes_with_a_unit_are_accepted(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        for size in ("+200GiB", "-1GiB", -1, "200", "50%", "9999999TiB"):
            with pytest.raises(PlanError, match="--disk: expected"):
                session.make_plan("resize", "db2", {"disk": size})


@pytest.mark.thorough
async def test_the_runbook_enlarges_every_disk_without_a_restart(tmp_path: Path) -> None:
    runbook = bundled("vertical-resize")
    with pytest.raises(RunbookError, match="or give cpus or disk"):
        runbook.resolve_values({})
    async with memory_session(tmp_path) as (session, world):
        values = runbook.resolve_values({"disk": "150GiB"})
        run, events = await followed(await RunbookRun.start(session, Says(), runbook, values, "a test"))
        assert run.progress.outcome == "done", events[-1].message
        assert [command.partition(": grow")[0] for command in world.command_log] == [
            *["db2"] * 3,
            *["db3"] * 3,
            *["db1"] * 3,
        ]


async def test_a_larger_disk_cannot_be_reversed_also_with_a_degraded_restart(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        restart = (await make_plan(session, "resize", "db2", memory="8GiB")).impact
        both = (await make_plan(session, "resize", "db2", memory="8GiB", disk="200GiB")).impact
        assert (restart.grade, restart.is_irreversible) == (SafetyGrade.DEGRADED, False)
        assert (both.grade, both.is_irreversible) == (SafetyGrade.DEGRADED, True)
