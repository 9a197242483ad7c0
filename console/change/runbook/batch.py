"""One action for several targets, as a runbook, so that each plan is based on the result of the previous one."""

import json
from collections.abc import Iterator, Sequence
from pathlib import Path

from console.change.operations.members.keep_away import MEANWHILE_PARAMETER
from console.change.planning.registry import find_action
from console.change.runbook.format import Runbook
from console.change.runbook.parameters import NUMERIC_TYPES
from console.change.values.action import Parameter
from console.change.values.plan import PlanError
from console.cluster.snapshot import Snapshot

TYPE_NAME_BY_TYPE = {value_type: name for name, value_type in NUMERIC_TYPES.items()}
PURPOSE_TEMPLATE = "Runs {name} on {number} targets in turn; each is checked after the previous one."


def make_batch_runbook(snapshot: Snapshot, name: str, targets: Sequence[str]) -> Runbook:
    """A runbook with one stage per target and the parameters of the action.

    Raises PlanError for an unknown action or target.
    """
    action = find_action(name)
    possible = action.list_targets(snapshot)
    if unknown := [target for target in targets if target not in possible]:
        raise PlanError(
            f"{name} is not possible for {', '.join(unknown)}; possible targets: {', '.join(possible) or 'none'}"
        )
    per_target = [action.list_parameters(snapshot, target) for target in targets]
    if any(MEANWHILE_PARAMETER in accepted for accepted in per_target):  # it changes nothing for the other targets
        per_target = [(*accepted, MEANWHILE_PARAMETER) for accepted in per_target]
    shared = [parameter for parameter in action.parameters if all(parameter in accepted for accepted in per_target)]
    text = "\n".join(_render_toml(name, list(dict.fromkeys(targets)), shared))
    return Runbook.decode(f"{name}-{len(targets)}", text, Path(f"{name}-{len(targets)}.toml"))


def is_batch_runbook(runbook: Runbook) -> bool:
    """Whether `make_batch_runbook` writes exactly the stages of this runbook."""
    stages = runbook.table.stages
    names = {parameter.name for parameter in runbook.table.parameters}
    if not stages or not stages[0].action or runbook.name != f"{stages[0].action}-{len(stages)}":
        return False
    shared = [parameter for parameter in find_action(stages[0].action).parameters if parameter.name in names]
    text = "\n".join(_render_toml(stages[0].action, [stage.on for stage in stages], shared))
    expected, written = (Runbook.decode(runbook.name, each, runbook.path) for each in (text, runbook.text))
    return written.table.stages == expected.table.stages


def _render_toml(name: str, targets: Sequence[str], shared: Sequence[Parameter]) -> Iterator[str]:
    yield f"title = {_quote(name + ' ' + ', '.join(targets))}"
    yield f"purpose = {_quote(PURPOSE_TEMPLATE.format(name=name, number=len(targets)))}"
    for parameter in shared:
        yield "\n[[parameters]]"
        default, description = _make_field(parameter)
        yield f"name = {_quote(parameter.name)}"
        yield f"type = {_quote(TYPE_NAME_BY_TYPE.get(parameter.value_type, 'text'))}"
        yield f"says = {_quote(description)}"
        yield f"default = {default}"
        if parameter.choices:
            yield f"choices = [{', '.join(map(_quote, parameter.choices))}]"
    arguments = ", ".join(f"{_quote(p.name)} = {_quote('{' + p.name + '}')}" for p in shared)
    for target in targets:
        yield f"\n[[stages]]\nname = {_quote(f'{name} {target}')}\naction = {_quote(name)}\non = {_quote(target)}"
        if arguments:
            yield f"with = {{ {arguments} }}"


def _quote(text: str) -> str:
    return json.dumps(text, ensure_ascii=False)


def _make_field(parameter: Parameter) -> tuple[str, str]:
    """Return a parameter's default and description, as in the form for one target.

    `0: unchanged` becomes an empty field.
    """
    default = parameter.format_value(parameter.default)
    description = parameter.hint or ", ".join(parameter.choices) or parameter.description
    if parameter.default_description or parameter.propose_value:
        return _quote(""), f"{description}; empty: {parameter.default_description}"
    return default if parameter.value_type in (int, float) else _quote(default), description
