"""The new nodes equal the old ones, or the difference is named."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from console.base.system.error import OperatorError
from console.change.journal import list_past_changes
from console.change.planning.registry import find_action
from console.change.values.plan import PlanError
from console.presentation.card import list_causes
from tests.change.memory_session import memory_session
from tests.change.replacement.site import cut_power_of_pw1, make_guide, open_site
from tests.change.replacement.test_guide import follow
from tests.memory import world

pytestmark = pytest.mark.virtual_time(step_s=0.5)

TAGS = ('tags.rack="2"', 'tags.site="b"')


def remove_from_web(*names: str) -> None:
    for balancer in world("shop").balancers.values():
        for name in names:
            balancer.delete(("web", name))
            del balancer.config_lines["web", name]


def list_backends(server: str) -> set[str]:
    return {backend for backend, name in world("shop").balancers["lb2"].config_lines if name == server}


def configure_db1(**settings: object) -> None:
    shop = world("shop")
    shop.primary = "db2"
    shop.configure([replace(shop.config[0], **settings), *shop.config[1:]])


@pytest.mark.parametrize("removed", [("app2", "app3"), pytest.param(("app1",), marks=pytest.mark.thorough)])
async def test_the_new_server_gets_the_backends_and_weights_of_the_old_one(
    tmp_path: Path, removed: tuple[str, ...]
) -> None:
    async with open_site(tmp_path) as session:
        remove_from_web(*removed)
        before = list_backends("app1")
        weights = world("shop").balancers["lb2"].weights
        weights["app", "app1"] = 7
        await session.refresh()
        await cut_power_of_pw1()
        await follow(session)
    assert (list_backends("pw4-app"), weights["app", "pw4-app"]) == (before, 7)


async def test_an_empty_backend_is_reported(tmp_path: Path) -> None:
    async with open_site(tmp_path) as session:
        remove_from_web("app1", "app2", "app3")
        assert {cause.code for cause in list_causes(await session.refresh())} == {"backend-empty"}


@pytest.mark.parametrize(
    ("setting", "difference"),
    [({"backup": True}, "it is no backup"), ({"options": "maxconn 5"}, "of `maxconn 5`"), ({"weight": 0}, "of 0")],
)
async def test_a_setting_that_the_new_server_does_not_get_is_named(
    tmp_path: Path, setting: dict[str, object], difference: str
) -> None:
    async with memory_session(tmp_path) as (session, shop):
        shop.balancers["lb1"].pool_member_overrides["web", "app1"] = setting
        await session.refresh()
        plan = session.make_plan("add-server", "app4", {"like": "app1"})
    (check,) = (check for check in plan.checks if check.name == "differences from app1")
    assert difference in check.actual


@pytest.mark.parametrize(
    ("action", "target", "parameters"),
    [("add-server", "app4", {"like": "app4"}), ("add-secondary", "db4", {"tags": "a=1,b"})],
)
async def test_an_invalid_setting_is_refused(
    tmp_path: Path, action: str, target: str, parameters: dict[str, str]
) -> None:
    async with memory_session(tmp_path) as (session, _):
        with pytest.raises(PlanError, match="expected"):
            session.make_plan(action, target, parameters)


@pytest.mark.parametrize("priority", [0, pytest.param(2, marks=pytest.mark.thorough)])
@pytest.mark.parametrize("is_dead", [True, pytest.param(False, marks=pytest.mark.thorough)])
async def test_the_new_member_gets_the_priority_and_tags_of_the_old_one(
    tmp_path: Path, priority: float, is_dead: bool
) -> None:
    async with open_site(tmp_path) as session:
        configure_db1(priority=priority, options=("_id=0", *TAGS))
        await session.refresh()
        if is_dead:
            await cut_power_of_pw1()
        await follow(session)
    new = world("shop").config[-1]
    assert (new.votes, new.priority, new.options) == (1, priority, TAGS)


async def test_a_preferred_member_becomes_primary_by_the_run_that_adds_it(tmp_path: Path) -> None:
    """Otherwise its election would stop a later step."""
    async with open_site(tmp_path) as session:
        configure_db1(priority=2)
        await session.refresh()
        await cut_power_of_pw1()
        await follow(session)
        changes = reversed(list_past_changes(session.journal.read_records()))
        actions = [change.action for change in changes if change.has_begun]
    assert actions[:3] == ["remove-member", "add-secondary", "add-server"]
    assert world("shop").primary == "pw4"


@pytest.mark.parametrize("option", ['horizons.outside="db1.test:27017"', 'tags.site="a,b"', 'tags: {"site": "b"}'])
async def test_a_member_whose_settings_cannot_be_copied_is_refused(tmp_path: Path, option: str) -> None:
    async with open_site(tmp_path) as session:
        configure_db1(priority=0, options=(option,))
        await session.refresh()
        with pytest.raises(OperatorError) as refusal:
            make_guide(session)
    assert option in str(refusal.value)


async def test_unknown_settings_of_a_member_are_named(tmp_path: Path) -> None:
    async with open_site(tmp_path) as session:
        configure_db1()
        world("shop").configure(world("shop").config[1:])
        steps = (await make_guide(session).read_progress()).steps
    assert "The settings of db1 are unknown" in steps[1].obstacle


async def test_the_reverse_of_a_removal_does_not_give_a_node_more_work(tmp_path: Path) -> None:
    async with open_site(tmp_path) as session:
        configure_db1(priority=0, options=TAGS)
        world("shop").balancers["lb1"].pool_member_overrides["web", "app1"] = {"backup": True}
        snapshot = await session.refresh()
        member, server = (
            find_action(action).find_reversal(session.make_plan(action, target), snapshot)
            for action, target in (("remove-member", "db1"), ("remove-server", "app1"))
        )
    assert (dict(member.parameters), server) == ({"votes": 1, "priority": 0, "tags": "rack=2,site=b"}, None)
