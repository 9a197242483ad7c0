"""The shell command that does the same as a dialog; each dialog shows it, for use in scripts."""

import shlex
from collections.abc import Mapping, Sequence
from typing import Literal

from textual.content import Content

from console.change.model.action import Value
from console.change.model.plan import Plan
from console.change.planning.registry import action_named
from console.change.runbook import Runbook
from console.cluster.text import clean
from console.tui.selected import OPTIONS
from console.tui.widgets.styled_text import QUIET, Cell, line, paragraph

TEXT = "TEXT"
"""Placeholder for a reason that has not been typed yet."""


def shown(command: str, width: int) -> Content:
    """A command after a shell prompt, wrapped to a width."""
    return paragraph((Cell("  $ ", QUIET),), command, width)


def beside(command: str, width: int) -> Content:
    """A command after a shell prompt, shortened to one line."""
    whole = clean(command, limit=len(command))
    return line(Cell(" $ ", QUIET), f"{whole[: width - 4]}…" if shortens(command, width) else whole)


def shortens(command: str, width: int) -> bool:
    """Whether `beside` does not show all of the command."""
    return len(clean(command, limit=len(command))) > width - 3


def change(plan: Plan, reason: str, words: str | None = None, more: Sequence[str] = ()) -> str:
    """Run exactly this plan, with other words to confirm it and more options; default values are left out."""
    known = {parameter.name: parameter for parameter in action_named(plan.action).parameters}
    given = {name: value for name, value in plan.parameters.items() if value != known[name].default}
    options = [f"--{name}={known[name].written(value)}" for name, value in given.items()]
    target = [plan.target] if plan.target else []
    confirmed = _confirmed(reason, words or plan.confirm_words)
    return _line("run", plan.action, *target, *options, *confirmed, *more, "--plan", plan.hash)


def planned(action: str, targets: Sequence[str], options: Sequence[str] = ()) -> str:
    """Show the plan of an action."""
    if len(targets) < 2:
        return _line("plan", action, *targets, *options)
    return _line("runbook", "run", action, *targets, "--dry-run")


def guided(runbook: Runbook, values: Mapping[str, Value], reason: str) -> str:
    """Start a runbook; one action for several targets is also a runbook."""
    actions = {stage.action for stage in runbook.table.stages}
    written = runbook.path.is_absolute()
    whom = [runbook.name] if written else [*actions, *(stage.on for stage in runbook.table.stages)]
    default = {parameter.name: parameter.default for parameter in runbook.table.parameters}
    given = [f"--param={name}={value}" for name, value in values.items() if value != default.get(name)]
    return _line("runbook", "run", *whom, *given, "--reason", reason or TEXT)


def gone_on(run: str) -> str:
    """Resume a run of a runbook."""
    return _line("runbook", "resume", run)


def approved(run: str, agrees: bool) -> str:
    """Approve or refuse another operator's runbook."""
    return _line("runbook", "approve", run, *([] if agrees else ["--no"]))


def interrupted(way: Literal["resume", "undo", "close"], run: str, words: str | None, reason: str) -> str:
    """Resume, roll back or close an interrupted run."""
    confirmed = ["--reason", reason or TEXT] if way == "close" else _confirmed(reason, words)
    return _line("journal", way, run, *confirmed)


def connections() -> str:
    """Test all connections of the cluster file."""
    return _line("config", "test")


def _confirmed(reason: str, words: str | None) -> list[str]:
    return ["--reason", reason or TEXT, *(["--yes"] if words is None else ["--confirm", words])]


def _line(*words: str) -> str:
    return shlex.join(["watchkeeper", *OPTIONS, *words])
