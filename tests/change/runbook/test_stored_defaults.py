"""A run continues with the defaults of its start, also in a version that has other ones."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from msgspec.structs import force_setattr

from console.change.journal import events
from console.change.planning.registry import find_action
from console.change.runbook.execution import RunbookRun
from console.change.runbook.format import Runbook
from console.change.runbook.progress import decode_runbook
from console.change.runbook.stored_defaults import collect_defaults
from tests.change.memory_session import memory_session
from tests.change.runbook.operator import Says, followed

pytestmark = pytest.mark.virtual_time

TEXT = """
title = "Weights"
purpose = "Sets two weights."

[[stages]]
name = "With the default"
action = "set-weight"
on = "app1"

[[stages]]
name = "With its own value"
action = "set-weight"
on = "app2"
with = { weight = 70 }
"""


def decode(text: str) -> Runbook:
    return Runbook.decode("weights", text, Path("weights.toml"))


@contextmanager
def use_default_weight(weight: int) -> Iterator[None]:
    [option] = [option for option in find_action("set-weight").parameters if option.name == "weight"]
    current = option.default
    force_setattr(option, "default", weight)
    try:
        yield
    finally:
        force_setattr(option, "default", current)


async def test_a_resumed_run_has_the_defaults_of_its_start(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        with use_default_weight(40):
            stopped, _ = await followed(await RunbookRun.start(session, Says(lambda _: False), decode(TEXT), {}, "a"))
        await followed(await RunbookRun.resume(session, Says(), stopped.progress.id))
        servers = [session.snapshot.find_app_server(name) for name in ("app1", "app2")]
    assert [{entry.weight for entry in server.entries} for server in servers] == [{40}, {70}]


def test_unchanged_defaults_leave_the_runbook_as_it_was_written() -> None:
    start = events.RunbookBegan(name="weights", text=TEXT, defaults_version=2, defaults=collect_defaults(decode(TEXT)))
    assert decode_runbook(start).table == decode(TEXT).table


def test_a_run_of_0_8_0_has_no_stored_defaults_and_is_read_as_it_was_written() -> None:
    assert (
        decode_runbook(events.RunbookBegan(name="weights", text=TEXT, defaults_version=1)).table == decode(TEXT).table
    )


def test_a_drill_keeps_its_own_default() -> None:
    text = (
        TEXT.partition("[[")[0] + '[[stages]]\nname = "Step down"\naction = "step-down"\non = "db1"\nmeasure = true\n'
    )
    defaults = {"step-down": {"keep-away": "no"}}
    [stage] = decode_runbook(events.RunbookBegan(text=text, defaults_version=2, defaults=defaults)).table.stages
    assert stage.parameters == {}
