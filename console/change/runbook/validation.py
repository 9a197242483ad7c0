"""Finds the mistakes in the tables of a runbook that their types alone do not show."""

import re
from collections.abc import Collection, Iterable, Iterator

from console.base.toml.decode import InvalidValueError
from console.base.values.duration import DURATION_FORMAT_HINT
from console.base.values.text import format_name_suggestion
from console.change.actions.nodes import copy_file, run_command
from console.change.planning.registry import find_action
from console.change.runbook.command_lines import (
    check_template,
    list_required_parameters,
)
from console.change.runbook.conditions import (
    CONDITIONS,
    LOOP_CONDITIONS,
    MEMBER_UPGRADED_CONDITION,
    URL_CONDITION,
    VERSION_CONDITIONS,
    VERSION_PARAMETER,
)
from console.change.runbook.machines import MACHINE_SELECTOR, ROLE_BY_SELECTOR
from console.change.runbook.parameters import ParameterTable
from console.change.runbook.selectors import LOOP_SELECTORS, SELECTOR_BY_NODE_LIST_TYPE
from console.change.runbook.tables import (
    CONSOLE_PLACE,
    HOST_PARAMETER,
    NODES_PARAMETER,
    OWN_USER,
    PLACEHOLDER_PATTERN,
    STAGE_KINDS,
    STAGE_KINDS_BY_FIELD,
    SUBSTITUTE_BY_KIND,
    TARGET_PARAMETER,
    RunbookTable,
    StageTable,
    walk_stages,
)
from console.change.values.plan import PlanError

USER_PATTERN = re.compile(r"[\w.][\w.@-]*")
REBOOT_MODES = ("auto", "always", "never")
URL_PATTERN = re.compile(r"/|https?://[^/@]+(/|$)")
STATUS_PATTERN = re.compile(r"[1-5]\d\d(-[1-5]\d\d)?")
DOWNTIME_ACTIONS = ("maint", "ready")
TEMPLATE_FIELDS = (
    *("says", "on", "question", "manual", "rollback", "reboot", "url", "expect"),
    *("folder", "copy", "to", "owner", "mode"),
)
LOOP_ONLY_NAMES = {
    ("parameter", TARGET_PARAMETER),
    ("parameter", HOST_PARAMETER),
    *(("condition", name) for name in LOOP_CONDITIONS),
}
"""What exists only in the stages of an `each`."""


def validate_runbook(table: RunbookTable) -> None:
    """Check all tables of a runbook. Raises InvalidValueError with the path of the field."""
    _check_parameters(table.parameters)
    names = [parameter.name for parameter in table.parameters]
    if not table.stages:
        raise InvalidValueError("$.stages", "at least one stage is required")
    if table.rehearsal.until:
        _check_known("$.rehearsal.until", table.rehearsal.until, CONDITIONS, "condition")
    for name in table.rehearsal.parameters:
        _check_known("$.rehearsal.with", name, names, "parameter")
    lists = [f"{{{parameter.name}}}" for parameter in table.parameters if parameter.type in SELECTOR_BY_NODE_LIST_TYPE]
    balancer_lists = [f"{{{parameter.name}}}" for parameter in table.parameters if parameter.type == "balancers"]
    for index, stage in enumerate(table.stages):
        _check_stage(stage, f"$.stages[{index}]", set(names))
        if stage.each != MACHINE_SELECTOR:
            _check_no_machine_is_needed(stage, f"$.stages[{index}]", table.parameters)
        if stage.also:
            _check_known(f"$.stages[{index}].also", stage.also, balancer_lists, "parameter for load balancers")
        if stage.only:
            _check_known(f"$.stages[{index}].only", stage.only, lists, "parameter for several nodes")
    _check_downtime(table.stages)
    for path, stage in walk_stages("$", table.stages):
        _check_parameter_types(stage, path, table.parameters)


def _check_parameters(parameters: list[ParameterTable]) -> None:
    names = [parameter.name for parameter in parameters]
    member_names = [parameter.name for parameter in parameters if parameter.type in ("member", "secondary")]
    for index, parameter in enumerate(parameters):
        if parameter.name in names[:index] or parameter.name == TARGET_PARAMETER:
            raise InvalidValueError(f"$.parameters[{index}].name", f"the name '{parameter.name}' is already in use")
        if parameter.proposal and parameter.type != "command":
            raise InvalidValueError(f"$.parameters[{index}].proposal", 'allowed only with type = "command"')
        if parameter.like:
            _check_known(f"$.parameters[{index}].like", parameter.like, member_names, "parameter for a member")


def _check_downtime(stages: list[StageTable]) -> None:
    has_question = False
    for path, stage in walk_stages("$", stages):
        if stage.asks_for_downtime and stage in stages:
            has_question = True
        elif stage.kind == "manual":
            continue
        elif stage.downtime and stage.action not in DOWNTIME_ACTIONS:
            problem = "allowed only with maint, ready, a manual task, or a question outside an `each`"
            raise InvalidValueError(f"{path}.downtime", problem)
        elif stage.downtime and not has_question:
            raise InvalidValueError(f"{path}.downtime", "needs an earlier question with `downtime = true`")


def _check_no_machine_is_needed(stage: StageTable, path: str, parameters: Iterable[ParameterTable]) -> None:
    problem = f'is allowed only with each = "{MACHINE_SELECTOR}"'
    if stage.also:
        raise InvalidValueError(f"{path}.also", problem)
    if any(parameter.type == "machines" and stage.only == f"{{{parameter.name}}}" for parameter in parameters):
        raise InvalidValueError(f"{path}.only", f"a parameter of type 'machines' {problem}")
    for inner_path, inner in ((path, stage), *walk_stages(path, stage.stages)):
        if inner.on in ROLE_BY_SELECTOR:
            raise InvalidValueError(f"{inner_path}.on", f"'{inner.on}' {problem}")


def _check_kind(stage: StageTable, path: str) -> None:
    given = [kind for kind in STAGE_KINDS if getattr(stage, kind)]
    substitutes = [SUBSTITUTE_BY_KIND.get(kind) for kind in given]
    if len([kind for kind in given if kind not in substitutes]) != 1:
        found = " and ".join(given) or "none"
        raise InvalidValueError(path, f"expected one of {', '.join(STAGE_KINDS)}; found {found}")


def _check_stage(stage: StageTable, path: str, names: set[str]) -> None:
    _check_kind(stage, path)
    for field, text in _list_templates(stage):
        for name in _list_placeholders(text, names):
            _check_known(f"{path}.{field}", name, names, "parameter")
    for field in ("check", "wait", "unless"):
        if condition := getattr(stage, field):
            _check_known(f"{path}.{field}", condition, _list_conditions(names), "condition")
    for field, kinds in STAGE_KINDS_BY_FIELD.items():
        if getattr(stage, "parameters" if field == "with" else field) and stage.kind not in kinds:
            raise InvalidValueError(
                f"{path}.{field}", f"allowed only with {' or '.join(kinds)}; this stage has {stage.kind}"
            )
    if stage.action:
        _check_action(stage, path)
    if stage.runs_command or isinstance(stage.rollback, list):
        _check_command(stage, path, names)
    _check_copy(stage, path)
    _check_url(stage, path)
    if stage.each:
        _check_group(stage, path, names)


def _list_conditions(parameters: Collection[str]) -> set[str]:
    """The conditions that a stage with these parameters can use."""
    general = {*CONDITIONS, URL_CONDITION, *(VERSION_CONDITIONS if VERSION_PARAMETER in parameters else ())}
    return general | set(LOOP_CONDITIONS) if TARGET_PARAMETER in parameters else general - {MEMBER_UPGRADED_CONDITION}


def _check_group(stage: StageTable, path: str, names: set[str]) -> None:
    _check_known(f"{path}.each", stage.each, LOOP_SELECTORS, "selector")
    if not stage.stages:
        raise InvalidValueError(f"{path}.stages", "`each` needs at least one stage")
    loop_names = {TARGET_PARAMETER, NODES_PARAMETER} if stage.each == MACHINE_SELECTOR else {TARGET_PARAMETER}
    for index, inner in enumerate(stage.stages):
        if inner.each:
            raise InvalidValueError(f"{path}.stages[{index}].each", "`each` cannot be nested")
        if HOST_PARAMETER not in names and f"{{{HOST_PARAMETER}}}" in inner.on:
            raise InvalidValueError(f"{path}.stages[{index}].on", f'expected a node: write "{{{TARGET_PARAMETER}}}"')
        if inner.download:
            raise InvalidValueError(f"{path}.stages[{index}].download", "it is for all hosts: put it before the `each`")
        _check_stage(inner, f"{path}.stages[{index}]", names | loop_names | {HOST_PARAMETER})


def _list_placeholders(text: str, names: Collection[str]) -> list[str]:
    """Names in braces; an unknown one with a dash is plain text, such as `{a-z}` in a command."""
    return [name for name in PLACEHOLDER_PATTERN.findall(text) if "-" not in name or name in names]


def _list_templates(stage: StageTable) -> Iterator[tuple[str, str]]:
    """Fields that can contain names in braces."""
    for field in TEMPLATE_FIELDS:
        if isinstance(text := getattr(stage, field), str):
            yield field, text
    yield from (("headers", value) for value in stage.headers.values() if isinstance(value, str))
    for name, value in stage.parameters.items():
        yield f"with.{name}", str(value)
    for field, words in stage.list_word_lists():
        yield from ((field, f"{{{name}}}") for name in list_required_parameters(words))


def _check_command(stage: StageTable, path: str, names: set[str]) -> None:
    if not stage.runs_command:
        raise InvalidValueError(f"{path}.rollback", "a command can reverse only a stage with `command`; write a text")
    if stage.reboot and TARGET_PARAMETER not in names:
        raise InvalidValueError(f"{path}.reboot", "allowed only in the stages of an `each`, whose target it reboots")
    if stage.command and not stage.on:
        problem = f'missing: where the command runs, such as "{{{TARGET_PARAMETER}}}" or "{CONSOLE_PLACE}"'
        raise InvalidValueError(f"{path}.on", problem)
    if stage.user and stage.on == CONSOLE_PLACE:
        raise InvalidValueError(f"{path}.user", f"on {CONSOLE_PLACE}, a command always runs as you; delete this line")
    if stage.user and not USER_PATTERN.fullmatch(stage.user):
        raise InvalidValueError(f"{path}.user", f'expected the name of a user, or "{OWN_USER}"')
    for field, words in stage.list_word_lists():
        try:
            check_template(words)
        except ValueError as error:
            raise InvalidValueError(f"{path}.{field}", str(error)) from None


def _check_copy(stage: StageTable, path: str) -> None:
    if stage.copy and not stage.to:
        raise InvalidValueError(f"{path}.to", "missing: the path of the file on the host")
    if stage.copy and stage.on in ("", CONSOLE_PLACE):
        raise InvalidValueError(f"{path}.on", f'expected the node that gets the file, such as "{{{TARGET_PARAMETER}}}"')


def _check_parameter_types(stage: StageTable, path: str, parameters: Iterable[ParameterTable]) -> None:
    """Check the type of the parameter in each field whose whole value can be one."""
    by_text = {f"{{{parameter.name}}}": parameter for parameter in parameters}
    if isinstance(stage.command, str) and stage.command:
        command = by_text.get(stage.command)
        if command is None or command.type != "command":
            problem = 'expected a list of words, as in ["systemctl", "reload", "nginx"], or a parameter'
            raise InvalidValueError(f"{path}.command", f"{problem} of the type 'command' in braces")
        if command.default == "" and not stage.manual:
            raise InvalidValueError(f"{path}.manual", f"missing: the task for a run without {stage.command}")
    proposed = by_text.get(stage.download)
    if stage.download and not (proposed and proposed.proposal):
        raise InvalidValueError(f"{path}.download", 'expected a parameter in braces with proposal = "package updates"')
    mode = by_text.get(stage.reboot)
    if stage.reboot and not set((mode.choices if mode else ()) or [stage.reboot]) <= set(REBOOT_MODES):
        problem = f"expected one of {', '.join(REBOOT_MODES)}, or a parameter in braces with these `choices`"
        raise InvalidValueError(f"{path}.reboot", problem)
    timeout = by_text.get(str(stage.patience_s))
    if timeout is None or timeout.type not in ("duration", "number", "integer") or timeout.default == "":
        try:
            stage.patience_s = stage.fill_timeout_s({})
        except ValueError:
            problem = f"expected {DURATION_FORMAT_HINT}, got '{stage.patience_s}'"
            raise InvalidValueError(f"{path}.patience_s", problem) from None


def _check_url(stage: StageTable, path: str) -> None:
    if URL_CONDITION not in (stage.check, stage.wait, stage.unless):
        if field := next(
            (field for field in ("url", "headers", "expect_status", "expect") if getattr(stage, field)), ""
        ):
            raise InvalidValueError(f"{path}.{field}", f'allowed only with a condition: add wait = "{URL_CONDITION}"')
    elif not URL_PATTERN.match(stage.url):
        problem = 'expected a path such as "/health", or a URL such as "http://{target}:8080/health", without a login'
        raise InvalidValueError(f"{path}.url", problem)
    elif not all(STATUS_PATTERN.fullmatch(str(status)) for status in stage.expect_status):
        raise InvalidValueError(
            f"{path}.expect_status", 'expected status codes such as 200, or ranges such as "200-399"'
        )


def _check_action(stage: StageTable, path: str) -> None:
    if stage.action == run_command.NAME:
        raise InvalidValueError(f"{path}.action", 'write command = ["PROGRAM", "ARGUMENT"] instead')
    if stage.action in copy_file.NAMES:
        raise InvalidValueError(f"{path}.action", 'write copy = "FILE" and to = "PATH" instead')
    try:
        action = find_action(stage.action)
    except PlanError as error:
        raise InvalidValueError(f"{path}.action", str(error)) from None
    if not stage.on:
        raise InvalidValueError(
            f"{path}.on", "missing: the target of the action, as a selector, a parameter in braces, or a name"
        )
    known = {parameter.name for parameter in action.parameters}
    for name in stage.parameters:
        _check_known(f"{path}.with", name, known, f"parameter of {action.name}")


def _check_known(path: str, name: str, names: Collection[str], kind: str) -> None:
    if name in names:
        return
    if (kind, name) in LOOP_ONLY_NAMES and path.startswith("$.stages"):
        fix = "write [[stages.stages]] above this stage if it is one of them"
        raise InvalidValueError(path, f"the {kind} '{name}' exists only in the stages of an `each`; {fix}")
    hint = format_name_suggestion(name, names).rstrip() or f"there are: {', '.join(sorted(names)) or 'none'}"
    raise InvalidValueError(path, f"no {kind} '{name}'; {hint}")
