"""An action that needs a value asks for it: its form starts with the current values, which change nothing."""

import asyncio
from typing import Any

import pytest
from textual.widgets import Button, Input, OptionList

from console.change.planning.planner import find_reversal
from console.cluster.snapshot import Admin, ServiceState, Size, Snapshot
from console.tui.screens.node.actions import find_unavailable_reason
from console.tui.screens.plan.screen import PlanScreen
from console.tui.widgets.fields import ConfirmInput
from tests.cluster.pictures import calm, with_node, with_pools
from tests.tui.fakes import StillSession, opened

pytestmark = pytest.mark.virtual_time

GIB = 2**30
SETTINGS = (("resize", "db2"), ("resize", "app2"), ("set-weight", "app2"), ("set-priority", "db2"))


@pytest.mark.parametrize(("action", "target"), SETTINGS)
@pytest.mark.thorough
async def test_the_current_value_is_where_the_form_starts_and_cannot_be_confirmed(action: str, target: str) -> None:
    session = StillSession(calm())
    assert find_unavailable_reason(session, action, (target,)) == ""
    async with opened(session) as pilot:
        pilot.app.navigator.open_plan(action, target)
        await pilot.pause()
        first = pilot.app.screen.query(Input).first()
        assert pilot.app.focused is first
        assert "Nothing to change yet: enter a new value for " + str(first.name) in pilot.read("state")
        assert not pilot.app.screen.query_one("#go").display
        await pilot.press(*["enter"] * 3)
        assert session.started == []


async def test_the_form_gets_the_current_values_if_they_are_read_after_it_was_opened() -> None:
    session = StillSession(with_node(calm(), "db2", size=None))
    async with opened(session) as pilot:
        pilot.app.navigator.open_plan("resize", "db2", {"memory": "8GiB"})
        await pilot.pause()
        session.picture = calm()
        pilot.app.feed.publish(calm())
        await pilot.until(lambda: bool(pilot.app.screen.query("#now-memory")))
        await pilot.pause()
        assert pilot.read("now-memory") == "16 GiB"
        fields = pilot.app.screen.query("#parameters Input").results(Input)
        assert [field.value for field in fields if field.parent and field.parent.display] == ["8GiB", "8", "3.5 GiB"]


async def test_a_member_is_resized_from_its_row_by_typing_one_value() -> None:
    session = StillSession(with_node(calm(), "db2", max_size=Size(cpus=8.0, memory_bytes=24 * GIB)))
    async with opened(session) as pilot:
        await pilot.press("tab", "down", "a")
        menu = pilot.app.screen.query_one(OptionList)
        menu.highlighted = menu.get_option_index("resize")
        await pilot.pause()
        assert "watchkeeper plan resize db2 --memory=16GiB" in pilot.read("script")
        await pilot.press("enter")
        await pilot.pause()
        assert isinstance(pilot.app.screen, PlanScreen)
        assert (pilot.read("now-memory"), pilot.read("says-memory")) == ("16 GiB", "6 GiB in use; at most 24 GiB")
        await pilot.press("8")
        assert "memory: expected an amount with its unit such as 512MiB or 8GiB, got '8'" in pilot.read("state")
        await pilot.press("G", "i", "B")
        await pilot.pause()
        assert pilot.app.screen.query_one("#field-cache Input", Input).value == "3.5 GiB"
        go = pilot.app.screen.query_one("#go", Button)
        assert "Resize db2 to 8 GiB" in pilot.read("title")
        pilot.app.screen.query_one("#field-confirm Input", Input).value = "db2"
        pilot.app.screen.query_one("#field-reason Input", Input).value = "more memory"
        go.focus()
        await pilot.press("enter")
        [(started, _)] = session.started
        assert (started.parameters["memory"], started.parameters["cache"]) == (8 * GIB, 0)


@pytest.mark.thorough
async def test_a_typed_cache_does_not_follow_the_memory_and_an_empty_one_does() -> None:
    session = StillSession(calm())
    async with opened(session) as pilot:
        pilot.app.navigator.open_plan("resize", "db2")
        await pilot.pause()
        await pilot.press(*"8GiB", "tab", "tab", *"2GiB")
        assert "--memory=8GiB --cache=2GiB" in pilot.app.screen.clipboard_text
        await pilot.press("ctrl+u", "tab")
        await pilot.pause()
        assert pilot.app.screen.query_one("#field-cache Input", Input).value == "3.5 GiB"
        assert "--cache" not in pilot.app.screen.clipboard_text


@pytest.mark.parametrize("gap_s", [0.0, 0.03])
@pytest.mark.parametrize("keys", [("tab", "tab", "tab", *"why", "tab"), ("enter", *"why", "enter")])
@pytest.mark.thorough
async def test_typed_text_belongs_to_the_next_field_however_fast(keys: tuple[str, ...], gap_s: float) -> None:
    needs_name = with_pools(calm(), "app3", admin=Admin.MAINT)
    async with opened(StillSession(needs_name)) as pilot:
        pilot.app.navigator.open_plan("resize", "db2")
        await pilot.pause()
        for key in (*"8GiB", *keys, *"db2"):
            pilot.send(key)
            await asyncio.sleep(gap_s)
        await pilot.until(lambda: pilot.app.screen.query_one(ConfirmInput).value == "db2")
        typed = {field.name: field.value for field in pilot.app.screen.query(Input)}
        assert (typed["memory"], typed["reason"]) == ("8GiB", "why")


@pytest.mark.thorough
async def test_the_successor_of_the_primary_can_be_chosen_in_the_form() -> None:
    async with opened(StillSession(calm())) as pilot:
        pilot.app.navigator.open_plan("step-down", "db1")
        await pilot.pause()
        assert (pilot.read("now-to"), pilot.read("says-to")) == ("db1 Primary", "db2 or db3; empty: by election")
        await pilot.press("shift+tab", *"db3")
        assert "Step down db1 in favour of db3" in pilot.read("title")
        assert "Primary db1 → db3" in pilot.read("text")


@pytest.mark.parametrize(
    ("changes", "says"),
    [
        ({"size": None, "size_read_error": "no answer"}, "size of db2: unknown: no answer"),
        ({"service_state": ServiceState.STOPPED}, "service of db2: stopped"),
    ],
)
def test_the_menu_shows_what_prevents_every_new_value(changes: dict[str, Any], says: str) -> None:
    assert says in find_unavailable_reason(StillSession(with_node(calm(), "db2", **changes)), "resize", ("db2",))


def test_several_targets_can_get_a_new_value_together() -> None:
    assert find_unavailable_reason(StillSession(calm()), "resize", ("app1", "app2")) == ""


def different_weights() -> Snapshot:
    return with_pools(calm(), "app2", "lb1", weight=50)


@pytest.mark.thorough
async def test_different_weights_are_all_shown() -> None:
    async with opened(StillSession(different_weights())) as pilot:
        pilot.app.navigator.open_plan("set-weight", "app2")
        await pilot.pause()
        assert pilot.read("now-weight") == "100 and 50"


@pytest.mark.thorough
async def test_only_the_field_with_the_focus_is_marked() -> None:
    async with opened(StillSession(calm())) as pilot:
        pilot.app.navigator.open_plan("resize", "db2")
        await pilot.pause()
        await pilot.press("tab")
        assert [field.id for field in pilot.app.screen.query(".here")] == ["field-cpus"]


async def test_an_odd_size_is_shown_rounded_and_is_no_change() -> None:
    size = Size(cpus=2.0, memory_bytes=25273536512, cache_bytes=GIB)
    async with opened(StillSession(with_node(calm(), "db2", size=size))) as pilot:
        pilot.app.navigator.open_plan("resize", "db2")
        await pilot.until(lambda: "~23.54 GiB" in "".join(pilot.lines))
        await pilot.pause()
        assert "Nothing to change yet" in pilot.words


async def test_a_value_without_a_unit_shows_only_its_error_and_no_empty_column_follows() -> None:
    async with opened(StillSession(calm())) as pilot:
        pilot.app.navigator.open_plan("resize", "db2")
        await pilot.pause()
        await pilot.press("8")
        await pilot.see("expected an amount with its unit")
        assert "NO CHANGE NEEDED" not in "".join(pilot.lines)
        await pilot.press(*"GiB")
        await pilot.see("Resize db2 to 8 GiB")
        await pilot.see("6 GiB in use; maximum unknown")
        assert ["now", "new"] in [line.strip("│").split() for line in pilot.lines]


async def test_a_rollback_has_sizes_with_units_and_says_that_the_disk_stays(monkeypatch: pytest.MonkeyPatch) -> None:
    session = StillSession(calm())
    done = session.make_plan("resize", "db2", {"memory": "8GiB", "disk": "200GiB"})
    monkeypatch.setattr(StillSession, "next_reversal", find_reversal(done, calm()))
    session.picture = with_node(calm(), "db2", size=Size(cpus=8.0, memory_bytes=8 * GIB, cache_bytes=2 * GIB))
    async with opened(session) as pilot:
        await pilot.press("b")
        await pilot.see("The disk stays at 200 GiB")
        assert pilot.app.screen.query_one("#field-memory Input", Input).value == "16 GiB"
        assert pilot.app.screen.plan.parameters["memory"] == 16 * GIB
