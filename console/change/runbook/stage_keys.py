"""Finds stages by their keys in the journal: `2`, or `3/app1/1` for the first one within an `each`."""

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from console.base.values.identity_cache import cache_by_identity
from console.base.values.text import parse_digits
from console.change.journal.stage_numbers import format_stage_number
from console.change.runbook.format import Runbook
from console.change.runbook.tables import StageTable
from console.change.values.action import ParameterValue


class StagePosition(NamedTuple):
    """A stage and its position."""

    number: str
    """Number as shown: `2`, or `3.1`."""
    parent_stage: StageTable | None
    """The `each` that contains it."""
    stage: StageTable


def list_stages(runbook: Runbook, values: Mapping[str, ParameterValue]) -> list[tuple[int, StageTable]]:
    """The stages of a run with their numbers; one that is only for `none` is no part of it."""
    numbered = enumerate(runbook.table.stages, 1)
    return [(number, stage) for number, stage in numbered if not stage.is_switched_off(values)]


def list_stage_positions(runbook: Runbook) -> Iterator[StagePosition]:
    """All stages except `each`, in order."""
    for number, stage in enumerate(runbook.table.stages, 1):
        if stage.each:
            yield from (StagePosition(f"{number}.{inner}", stage, child) for inner, child in enumerate(stage.stages, 1))
        else:
            yield StagePosition(str(number), None, stage)


def find_stage_position(runbook: Runbook, key: str) -> StagePosition | None:
    """The stage with this key; None if there is none."""
    return _index_positions(runbook).get(format_stage_number(key))


@cache_by_identity
def _index_positions(runbook: Runbook) -> Mapping[str, StagePosition]:
    return {position.number: position for position in list_stage_positions(runbook)}


def format_stage_label(name: str, target: str) -> str:
    """Return a label such as `stop app1`, or `the host answers (app1)`: a name of one word is taken for a verb."""
    if not target or target in name.split():
        return name
    return f"{name} ({target})" if " " in name else f"{name} {target}"


def get_stage_title(runbook: Runbook, key: str) -> str:
    """Name and target of the stage with this key; empty if there is none."""
    position = find_stage_position(runbook, key)
    (_, *inner) = key.split("/")
    return "" if position is None else format_stage_label(position.stage.name, "".join(inner[:1]))


def get_selector(runbook: Runbook, key: str) -> str:
    """The selector of an `each` or of an action's `on`; empty if there is none."""
    number = key.removesuffix("/on")
    is_action = key.endswith("/on")
    if is_action:
        position = find_stage_position(runbook, number)
        return position.stage.on if position else ""
    index = (parse_digits(number) or 0) - 1
    stages = runbook.table.stages
    return stages[index].each if 0 <= index < len(stages) else ""
