"""The text output of `runbook show`."""

from collections.abc import Mapping

from console.change.runbook import Runbook
from console.change.runbook.estimate import Estimate, StageEstimate
from console.change.runbook.format import StageTable


def described(found: Runbook, takes: Estimate) -> list[str]:
    """Purpose, limits, stages and expected duration of a runbook."""
    table = found.table
    lines = [table.title, "", table.purpose]
    if table.about:
        lines += ["", *table.about.splitlines()]
    for title, words in (
        ("Use it when", table.use_when),
        ("Do not use it when", table.not_when),
        ("It does not", table.will_not),
    ):
        lines += ["", f"{title}:", *(f"  - {word}" for word in words)]
    if table.parameters:
        lines += ["", "Parameters:"]
        lines += [f"  --param {p.name}=… ({p.type}{_default(p.default)}): {p.says}" for p in table.parameters]
    lines += ["", "Stages:"]
    took = {one.key: one for one in takes.stages if one.took}
    for number, stage in enumerate(table.stages, 1):
        lines += _stage(stage, str(number), "  ", took)
    return [*lines, "", f"Duration: {takes.says}"]


def _stage(stage: StageTable, key: str, indent: str, took: Mapping[str, StageEstimate]) -> list[str]:
    does = {
        "action": f"{stage.action} {stage.on}".strip(),
        "check": f"requires: {stage.check}",
        "wait": f"waits for: {stage.wait}, up to {stage.patience_s:g} s",
        "question": f"asks: {in_lines(stage.question)}",
        "manual": f"manual step: {in_lines(stage.manual)}",
        "each": f"for {stage.each}:",
    }[stage.kind]
    name = "" if stage.name == stage.check else f"{stage.name}: "  # many checks are named like their condition
    first, *more = does.splitlines()
    lines = [f"{indent}{key}. {name}{first}".rstrip()]
    lines += [f"{indent}     {line}".rstrip() for line in more]
    lines += [f"{indent}   {line}".rstrip() for line in stage.says.splitlines()]
    if key in took:
        lines.append(f"{indent}   took {took[key].says}")
    for number, inner in enumerate(stage.stages, 1):
        lines += _stage(inner, f"{key}.{number}", f"{indent}  ", took)
    return lines


def in_lines(text: str) -> str:
    """The text; if it has several lines, all of them below the present one."""
    return f"\n{text}" if "\n" in text.strip() else text


def _default(value: object) -> str:
    return "" if value is None else f", default: {value}"
