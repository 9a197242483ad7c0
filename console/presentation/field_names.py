"""Rewords the texts of a plan for a form: where they name an option of a command, they then name its field."""

import re
from collections.abc import Collection, Iterable

from msgspec.structs import replace

from console.base.values.abridged import Abridged
from console.change.planning.registry import ACTIONS
from console.change.runbook.dry_run import DryRunStage
from console.change.values.plan import Plan

OPTION_PATTERN = re.compile(r"`--(?P<quoted>[\w-]+)(?: (?P<value>[^` ]+))?`|`[^`]*`|(?<![\w-])--(?P<bare>[\w-]+)")
"""An option in backticks, with or without a value; a command in backticks, which stays as it is; or a bare option."""
WORDS_BEFORE_FIELD = ("with ", "leave out ", "use ")
"""The words after which an option means the field itself, and not its value: "leave out to" is no sentence."""
ALL_FIELDS = frozenset(parameter.name for action in ACTIONS for parameter in action.parameters)


def name_fields_in_plan(plan: Plan, fields: Collection[str] | None = None) -> Plan:
    """Return a copy of the plan to show, whose notes and fixes name fields instead of options."""
    return replace(
        plan,
        notes=tuple(name_fields(note, fields) for note in plan.notes),
        checks=tuple(replace(check, fix=name_fields(check.fix, fields)) for check in plan.checks),
    )


def name_fields_in_stages(stages: Iterable[DryRunStage], fields: Collection[str]) -> tuple[DryRunStage, ...]:
    """Return copies of the stages to show, whose messages name fields instead of options.

    An option that is no parameter of the runbook refers to the field of a new plan.
    """
    return tuple(replace(stage, message=name_fields(name_fields(stage.message, fields))) for stage in stages)


def name_fields(text: str, fields: Collection[str] | None = None) -> str:
    """Replace the options in a text by the fields of a form.

    `--sticky move` becomes `"move" in the field sticky`, and `a larger --cache` becomes `a larger cache`. A screen
    without `fields`, such as that of a runbook or a rollback, refers to those of a new plan.
    """
    known = ALL_FIELDS if fields is None else fields
    place = " of a new plan" if fields is None else ""

    def name_field(match: re.Match[str]) -> str:
        name = match["quoted"] or match["bare"]
        if name not in known:
            return match[0]
        if match["bare"]:
            means_field = match.string.endswith(WORDS_BEFORE_FIELD, 0, match.start())
            return f"the field {name}{place}" if means_field else name
        return f'"{match["value"] or "yes"}" in the field {name}{place}'  # an option without a value is a switch

    renamed = OPTION_PATTERN.sub(name_field, text)
    if isinstance(text, Abridged):
        return Abridged(renamed, OPTION_PATTERN.sub(name_field, text.short), label=text.label)
    return renamed
