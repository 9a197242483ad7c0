"""Finds stages by their keys in the journal: `2`, or `3/app1/1` for the first one within an `each`."""

from collections.abc import Iterator
from typing import NamedTuple

from console.change.runbook.format import Runbook, StageTable
from console.cluster.text import parse_digits


class StagePosition(NamedTuple):
    """A stage and its position."""

    number: str
    """Number as shown: `2`, or `3.1`."""
    group: StageTable | None
    """The `each` that contains it."""
    stage: StageTable


def places(runbook: Runbook) -> Iterator[StagePosition]:
    """All stages except `each`, in order."""
    for number, stage in enumerate(runbook.table.stages, 1):
        if stage.each:
            yield from (StagePosition(f"{number}.{inner}", stage, one) for inner, one in enumerate(stage.stages, 1))
        else:
            yield StagePosition(str(number), None, stage)


def place(runbook: Runbook, key: str) -> StagePosition | None:
    """The stage with this key; None if there is none."""
    number, *inner = key.split("/")
    wanted = f"{number}.{inner[-1]}" if inner else number
    return next((one for one in places(runbook) if one.number == wanted), None)


def title(runbook: Runbook, key: str) -> str:
    """Name and target of the stage with this key; empty if there is none."""
    found, (_, *inner) = place(runbook, key), key.split("/")
    return "" if found is None else ": ".join([found.stage.name, *inner[:1]])


def selector(runbook: Runbook, key: str) -> str:
    """The selector of an `each` or of an action's `on`; empty if there is none."""
    number, within = key.removesuffix("/on"), key.endswith("/on")
    if within:
        found = place(runbook, number)
        return found.stage.on if found else ""
    index = (parse_digits(number) or 0) - 1
    stages = runbook.table.stages
    return stages[index].each if 0 <= index < len(stages) else ""
