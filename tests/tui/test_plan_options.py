"""A form offers and proposes options by the state of the cluster; a plan without a form has the defaults."""

from typing import Any

import pytest
from msgspec.structs import replace
from textual.widgets import Input

from console.change.planning.registry import find_action
from console.tui.commandline import InvalidCommandError, parse_arguments
from console.tui.screens.recovery import draw_short_plan
from tests.cluster.pictures import calm, with_pools
from tests.tui.fakes import StillSession, opened

pytestmark = pytest.mark.virtual_time


def change_deadline_option(monkeypatch: pytest.MonkeyPatch, **changes: Any) -> None:
    drain = find_action("drain")
    parameters = tuple(replace(p, **changes) if p.name == "deadline" else p for p in drain.parameters)
    monkeypatch.setattr(
        "console.tui.screens.plan.parameters.find_action", lambda _: replace(drain, parameters=parameters)
    )


@pytest.mark.parametrize(("given", "expected"), [({}, "77s"), ({"deadline": "5s"}, "5s")])
async def test_a_form_opens_with_the_proposal_unless_a_value_is_given(
    given: dict[str, str], expected: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    change_deadline_option(monkeypatch, propose_value=lambda snapshot, target: 77.0)
    async with opened(StillSession(calm())) as pilot:
        pilot.app.navigator.open_plan("drain", "app2", given)
        await pilot.see(f"--deadline={expected}")
        assert pilot.app.screen.query_one("#field-deadline").display
        assert pilot.app.screen.query_one("#field-deadline Input", Input).value == expected


async def test_a_proposal_is_made_as_soon_as_its_data_has_been_read(monkeypatch: pytest.MonkeyPatch) -> None:
    change_deadline_option(
        monkeypatch,
        propose_value=lambda snapshot, target: 77.0 if snapshot.find_app_server(target).sessions > 900 else 60.0,
    )
    session = StillSession(calm())
    async with opened(session) as pilot:
        pilot.app.navigator.open_plan("drain", "app2")
        await pilot.see("$ watchkeeper")
        session.picture = with_pools(calm(), "app2", sessions=901)
        pilot.app.feed.publish(session.picture)
        await pilot.until(lambda: any(line.split()[1:3] == ["deadline", "77s"] for line in pilot.lines))
        assert not pilot.app.screen.query_one("#go").display, "the operator has read another plan"
        pilot.app.screen.action_reload()
        await pilot.see("--deadline=77")


async def test_an_option_is_offered_as_soon_as_it_applies(monkeypatch: pytest.MonkeyPatch) -> None:
    change_deadline_option(
        monkeypatch, is_rare=False, applies_to=lambda snapshot, target: snapshot.find_app_server(target).sessions > 900
    )
    session = StillSession(calm())
    async with opened(session) as pilot:
        pilot.app.navigator.open_plan("drain", "app2")
        await pilot.pause()
        focused = pilot.app.focused
        assert not pilot.app.screen.query("#field-deadline")
        session.picture = with_pools(calm(), "app2", sessions=901)
        pilot.app.feed.publish(session.picture)
        await pilot.until(lambda: any(line.startswith("│ deadline") for line in pilot.lines))
        assert pilot.app.focused is focused


async def test_the_plan_names_the_field_and_not_the_option() -> None:
    async with opened(StillSession(with_pools(calm(), "app2", long_connections="WebSockets", sessions=2))) as pilot:
        pilot.app.navigator.open_plan("drain", "app2")
        await pilot.see('"end-sessions" in the field at-deadline ends those')
        await pilot.press("ctrl+e")
        await pilot.see('"end-sessions" in the field at-deadline ends those')


async def test_a_plan_without_a_form_says_where_the_field_is() -> None:
    plan = StillSession(with_pools(calm(), "app2", long_connections="WebSockets", sessions=2)).make_plan(
        "drain", "app2"
    )
    words = " ".join(word for line in draw_short_plan(plan, 120) for word in line.plain.split())
    assert '"end-sessions" in the field at-deadline of a new plan' in words


@pytest.mark.real_time
def test_a_typed_option_cannot_begin_a_downtime() -> None:
    assert parse_arguments("app3 --until=2h") == (("app3",), {"until": "2h"})
    with pytest.raises(InvalidCommandError, match="Only a runbook can begin a downtime"):
        parse_arguments('app3 "--planned downtime=yes"')
