"""The checks of `resize-oplog`."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from console.change.values.plan import PlanError
from tests.change.action_cases import complete
from tests.change.actions.maintenance.planning import make_plan, read_refusals
from tests.change.memory_session import memory_session

pytestmark = pytest.mark.virtual_time(step_s=0.5)


@pytest.mark.parametrize("values", [{}, {"size": "989MiB"}, {"size": "2000TiB"}, {"hours": -2}, {"hours": "nan"}])
async def test_bad_values_give_no_plan(tmp_path: Path, values: dict[str, str]) -> None:
    async with memory_session(tmp_path) as (session, _):
        with pytest.raises(PlanError):
            await make_plan(session, "resize-oplog", "db2", **values)


@pytest.mark.parametrize(("name", "fitting", "too_much"), [("size", "82GiB", "83GiB"), ("hours", 980, 990)])
async def test_a_tenth_of_the_disk_stays_free(tmp_path: Path, name: str, fitting: str, too_much: str) -> None:
    async with memory_session(tmp_path) as (session, _):
        assert not await read_refusals(session, "resize-oplog", "db2", **{name: fitting})
        assert "free disk space" in await read_refusals(session, "resize-oplog", "db2", **{name: too_much})


async def test_only_hours_need_the_configuration_file(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.files["db2"].oplog = replace(world.files["db2"].oplog, config_problem="no sudo rule")
        assert "no sudo rule" in await read_refusals(session, "resize-oplog", "db2", hours=24)
        assert not await read_refusals(session, "resize-oplog", "db2", size="3GB")


async def test_hours_that_were_set_by_hand_are_stored(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.files["db2"].oplog = replace(world.files["db2"].oplog, retention_hours=24.0)
        await complete(session, await make_plan(session, "resize-oplog", "db2", hours=24))
        assert world.command_log == ["db2: write 24 hours to /etc/mongod.conf"]


async def test_shrinking_leaves_no_member_behind(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        plan = await make_plan(session, "resize-oplog", "db1", size="1GiB")
        assert (plan.blocking_checks, plan.text_to_type) == ((), "db1")
        world.set_lag("db3", 7 * 3600)
        assert "oplog window afterwards" in await read_refusals(session, "resize-oplog", "db1", size="1GiB")
        world.kill("db3")
        assert "do not replicate: db3" in await read_refusals(session, "resize-oplog", "db1", size="1GiB")
