"""One action for several targets, as a runbook, so that each plan is based on the result of the previous one."""

import json
from collections.abc import Iterator, Sequence
from pathlib import Path

from console.change.model.action import Parameter
from console.change.model.plan import PlanError
from console.change.planning.registry import action_named
from console.change.runbook.format import Runbook
from console.cluster.base.bytesize import ByteSize
from console.cluster.base.duration import Duration
from console.cluster.snapshot import Snapshot

TYPES: dict[type, str] = {int: "integer", float: "number", ByteSize: "size", Duration: "duration"}
PURPOSE = "Runs {name} on {number} targets in turn; each is checked after the previous one."


def several(snapshot: Snapshot, name: str, targets: Sequence[str]) -> Runbook:
    """A runbook with one stage per target and the parameters of the action.

    Raises PlanError for an unknown action or target.
    """
    action = action_named(name)
    there = action.targets(snapshot)
    if strangers := [target for target in targets if target not in there]:
        raise PlanError(
            f"{name} is not possible for {', '.join(strangers)}; possible targets: {', '.join(there) or 'none'}"
        )
    of_each = [action.asked_of(snapshot, target) for target in targets]
    asked = [parameter for parameter in action.parameters if all(parameter in those for those in of_each)]
    text = "\n".join(_lines(name, list(dict.fromkeys(targets)), asked))
    return Runbook.decode(f"{name}-{len(targets)}", text, Path(f"{name}-{len(targets)}.toml"))


def _lines(name: str, targets: Sequence[str], asked: Sequence[Parameter]) -> Iterator[str]:
    yield f"title = {_quoted(name + ' ' + ', '.join(targets))}"
    yield f"purpose = {_quoted(PURPOSE.format(name=name, number=len(targets)))}"
    for parameter in asked:
        yield "\n[[parameters]]"
        default, says = _field(parameter)
        yield f"name = {_quoted(parameter.name)}"
        yield f"type = {_quoted(TYPES.get(parameter.kind, 'text'))}"
        yield f"says = {_quoted(says)}"
        yield f"default = {default}"
        if parameter.choices:
            yield f"choices = [{', '.join(map(_quoted, parameter.choices))}]"
    given = ", ".join(f"{_quoted(p.name)} = {_quoted('{' + p.name + '}')}" for p in asked)
    for target in targets:
        yield f"\n[[stages]]\nname = {_quoted(f'{name} {target}')}\naction = {_quoted(name)}\non = {_quoted(target)}"
        if given:
            yield f"with = {{ {given} }}"


def _quoted(text: str) -> str:
    return json.dumps(text, ensure_ascii=False)


def _field(parameter: Parameter) -> tuple[str, str]:
    """Default and description, as in the form for one target; `0: unchanged` becomes an empty field."""
    written = parameter.written(parameter.default)
    says = parameter.note or ", ".join(parameter.choices) or parameter.says
    if parameter.default_means:
        return _quoted(""), f"{says}; empty: {parameter.default_means}"
    return written if parameter.kind in (int, float) else _quoted(written), says
