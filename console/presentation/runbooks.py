"""A runbook: its purpose, its stages, and the results of a dry run."""

import re
import shlex
from collections.abc import Iterable, Mapping, Sequence

from console.base.values.abridged import abridge
from console.base.values.duration import format_duration
from console.base.values.text import join_names
from console.change.actions.nodes.copy_file import COPY_NAME
from console.change.journal.stage_numbers import format_stage_number
from console.change.runbook import Runbook
from console.change.runbook.conditions import URL_CONDITION
from console.change.runbook.dry_run import DryRunStage, combine_impacts, predict_machines
from console.change.runbook.machine_log import MachineRow, group_package_changes
from console.change.runbook.machines import MACHINE_SELECTOR, ROLE_BY_SELECTOR
from console.change.runbook.operator import RunbookEvent
from console.change.runbook.selectors import ALL_NODES_KEYWORD, MOVABLE_KEYWORD
from console.change.runbook.tables import (
    NODES_PARAMETER,
    PLACEHOLDER_PATTERN,
    TARGET_PARAMETER,
    StageTable,
    fill_placeholders,
)
from console.change.values.action import ParameterValue
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.machines import describe_node
from console.presentation.lines import capitalize
from console.presentation.plans import present_changed_lines, present_check, present_impact, present_verdict
from console.presentation.rows import Row, Status, StatusLevel, make_note_row
from console.presentation.short_plan import describe_reserves

DRY_RUN_STATUS = {
    "ok": Status("ok", StatusLevel.OK),
    "asked": Status("needs input", StatusLevel.CHANGING),
    "so already": Status("no change", StatusLevel.OK),
    "left out": Status("omitted", StatusLevel.OFF),
    "refused": Status("refused", StatusLevel.FAILED),
    "not reached": Status("not reached", StatusLevel.QUIET),
}
"""The status for each predicted result of a stage."""
EVENT_SENTENCES = {
    "done": "",
    "skipped": "Skipped: {}",
    "left out": "Omitted: {}",
    "changed": "Changed meanwhile: {}",
    "continued": "Continued",
}
"""The sentence around the message of an event, by its kind. The messages of the other kinds are complete."""
CLAUSE_BY_CONDITION = {
    "one primary": "there is one Primary",
    "no primary": "there is no Primary",
    "nothing critical": "there are no critical findings",
}
"""A clause for each condition whose name is not one already."""
REBOOT_BY_MODE = {"auto": "reboot the host if that is due", "always": "reboot the host"}
MACHINE_WORDS = {TARGET_PARAMETER: "the machine", NODES_PARAMETER: "server, load balancer and member"}
"""What stands for the parameters in the stages of `each machine`, while they are shown for all machines together."""


def present_purpose(runbook: Runbook) -> list[Row]:
    """Return the purpose of a runbook, when to use it and when not, and what it does not do."""
    return [Row("", runbook.table.purpose, details=present_limits(runbook))]


def present_limits(runbook: Runbook) -> list[Row]:
    table = runbook.table
    limits = {"use when": table.use_when, "not when": table.not_when, "will not": table.will_not}
    return [Row(label, text) for label, texts in limits.items() for text in texts]


def present_machines(runbook: Runbook, values: Mapping[str, ParameterValue], snapshot: Snapshot) -> list[Row]:
    """Each machine of a new run with all its roles, because the operator may have named only one of them."""
    return [
        Row(machine, join_names(describe_node(node) for node in snapshot.nodes if node.name in names))
        for machine, names in predict_machines(runbook, values, snapshot).items()
    ]


def present_commands(stages: Iterable[DryRunStage]) -> list[Row]:
    """Each command that a run would start, once, with its machines, its user and its time limit."""
    places: dict[str, list[str]] = {}
    for stage in stages:
        if stage.status == "ok" and stage.command:
            places.setdefault(stage.command.work, []).append(stage.command.place)
    return [Row(", ".join(dict.fromkeys(names)), work) for work, names in places.items()]


def present_files(stages: Iterable[DryRunStage]) -> list[Row]:
    """Each file that a run would copy, with its changed lines; once for all nodes on which it changes alike."""
    targets: dict[tuple[str, tuple[Row, ...]], list[str]] = {}
    for stage in stages:
        plan = stage.plan
        if stage.status == "ok" and plan and plan.action == COPY_NAME:
            change = f"{plan.parameters['copy']} to {plan.parameters['to']} ({plan.checks[0].actual})"
            targets.setdefault((change, tuple(present_changed_lines(plan))), []).append(plan.target)
    return [Row("", f"{', '.join(names)}: {change}", details=lines) for (change, lines), names in targets.items()]


def present_hosts(stages: Iterable[DryRunStage]) -> list[Row]:
    """What a patch would find on each machine, and which ones it would leave out."""
    return [Row(machine, note) for stage in stages for machine, note in stage.host_notes]


def present_machine_results(machines: Sequence[MachineRow]) -> list[Row]:
    """The rows of the report's table."""
    return [Row(row.name, "; ".join(f"{column}: {text}" for column, text in row.cells.items())) for row in machines]


def present_package_changes(machines: Sequence[MachineRow]) -> list[Row]:
    return [
        Row("", f"{change.name} {change.old_text} → {change.new_text} on {', '.join(names)}")
        for change, names in group_package_changes(machines).items()
    ]


def describe_patch_result(machines: Sequence[MachineRow]) -> str | None:
    """`Changed packages: 12 on app1 and app2, 3 on db1.`; None if the run has changed none."""
    names_by_count: dict[int, list[str]] = {}
    for row in machines:
        if row.packages:
            names_by_count.setdefault(len(row.packages), []).append(row.name)
    counts = ", ".join(f"{count} on {join_names(names)}" for count, names in names_by_count.items())
    return f"Changed packages: {counts}." if counts else None


def _format_limit(stage: StageTable, values: Mapping[str, ParameterValue]) -> str:
    """Its time limit with a unit; as it is written, while a parameter in it has no valid value."""
    try:
        return format_duration(stage.fill_timeout_s(values))
    except ValueError:
        return str(stage.patience_s)


def describe_stage(stage: StageTable, values: Mapping[str, ParameterValue]) -> str:
    gap = "\n" if "\n" in (stage.question or stage.manual).strip() else " "
    condition = stage.check or stage.wait
    clause = f"{stage.url} answers" if condition == URL_CONDITION else CLAUSE_BY_CONDITION.get(condition, condition)
    limit = _format_limit(stage, values)
    reboot_mode = fill_placeholders(stage.reboot, values)
    reboot = REBOOT_BY_MODE.get(reboot_mode, f"reboot the host ({reboot_mode})")
    place = stage.on + (f", as {stage.command_user}" if stage.command_user else "")
    place += f", in {stage.folder}" if stage.folder else ""
    return {
        "action": f"{stage.action} {stage.on}".strip(),
        "command": f"on {place}, for at most {limit}: {_format_words(stage.command)}",
        "copy": f"{stage.copy} to {stage.to} on {stage.on}",
        "download": f"all hosts fetch their updates side by side, for at most {limit}",
        "reboot": f"{reboot}, and wait for it up to {limit}",
        "check": f"check that {clause}",
        "wait": f"wait until {clause}, up to {limit}",
        "question": f"question:{gap}{stage.question}",
        "manual": f"manual step:{gap}{stage.manual}",
        "each": f"for {stage.each}" + ("" if "at a time" in stage.name else ", one at a time"),
    }[stage.kind]


def _format_words(words: Sequence[str] | str) -> str:
    """Join the words of a command, quoted as for a shell. A placeholder in braces is no reason for quotes."""
    if isinstance(words, str):
        return words
    bare = (PLACEHOLDER_PATTERN.sub("x", word) for word in words)
    return " ".join(
        word if shlex.quote(text) == text else shlex.quote(word) for word, text in zip(words, bare, strict=True)
    )


def describe_event(event: RunbookEvent) -> str:
    """What has happened, as a sentence; empty for the end of a stage, which its check or its change has shown."""
    sentence = EVENT_SENTENCES.get(event.kind, "{}").format(event.message.replace("`", ""))
    return capitalize(sentence, event.task.target if event.task else "")


def present_stages(
    stages: Sequence[StageTable],
    values: Mapping[str, ParameterValue],
    results: Mapping[str, Sequence[Row]],
    prefix: str = "",
) -> list[Row]:
    """Every stage with its explanation, and with the `results` that have its number."""
    rows = []
    for position, stage in enumerate(stages, 1):
        number = f"{prefix}{position}"
        if stage.is_switched_off(values):
            continue
        is_by_machine = stage.each == MACHINE_SELECTOR
        chosen = "" if is_by_machine else fill_placeholders(stage.only, values)  # `present_machines` lists these
        is_limited = chosen not in ("", ALL_NODES_KEYWORD, MOVABLE_KEYWORD) and not PLACEHOLDER_PATTERN.search(chosen)
        only = f", only {chosen}" if is_limited else ""
        details = [make_note_row(_fill_in(note, values)) for note in _list_notes(stage)]
        details += results.get(number, ())
        if not any(row.status == DRY_RUN_STATUS["left out"] for row in details):
            words = MACHINE_WORDS if is_by_machine else {TARGET_PARAMETER: "the node"}
            details += present_stages(stage.stages, {**words, **values}, results, f"{number}.")
        rows.append(Row(number, _fill_in(_describe_with_name(stage, values) + only, values), details=details))
    return rows


def _list_notes(stage: StageTable) -> list[str]:
    notes = [stage.says] if stage.says else []
    if stage.asks_for_downtime:
        notes.append("Downtime: you confirm it here with the name of the cluster.")
    elif stage.downtime and stage.action:
        notes.append("Downtime: this stage is a part of it.")
    if stage.runs_command and (substitute := stage.manual or stage.question):
        notes.append(f"Without a command: {substitute}")
    if stage.rollback:
        notes.append(f"Rollback: {_format_words(stage.rollback)}")
    return notes


def _describe_with_name(stage: StageTable, values: Mapping[str, ParameterValue]) -> str:
    """The name of a stage and what it does; a name that only repeats this is left out."""
    description = describe_stage(stage, values)
    if stage.kind in ("action", "check", "wait") and stage.name.lower().removesuffix(" again") in description.lower():
        return description
    if stage.action and stage.on in ROLE_BY_SELECTOR and stage.name.startswith(stage.action):
        return stage.name
    if not stage.action:
        return f"{stage.name}: {description}"
    is_target_known = not PLACEHOLDER_PATTERN.search(fill_placeholders(stage.on, values))
    return f"{stage.name} ({description if is_target_known else stage.action})"


def _fill_in(text: str, values: Mapping[str, ParameterValue]) -> str:
    """Fill the parameters into a text. One without a value is written in capitals, as in the help of a command."""
    return fill_placeholders(text, {name: values.get(name, name.upper()) for name in PLACEHOLDER_PATTERN.findall(text)})


def present_worst_moment(stages: Sequence[DryRunStage], *, needs_name: bool = False) -> Row | None:
    """The grade of the whole run, with one sentence in which each reserve names its tier; None without a change."""
    if impact := combine_impacts(stages):
        has_warnings = any(stage.has_warnings for stage in stages)
        result = present_impact(impact, has_warnings=has_warnings, needs_name=needs_name)
    elif plan := next((stage.plan for stage in stages if stage.status == "ok" and stage.plan), None):
        impact = plan.impact
        result = present_verdict(plan, needs_name=needs_name)
    else:
        return None
    return result._replace(value=f"at worst: {describe_reserves(impact)}")


def list_dry_run_warnings(stages: Iterable[DryRunStage]) -> list[str]:
    """What the operator should know before the start, although it stops nothing; each is named once."""
    warnings = []
    for stage in stages:
        target = find_target(stage)
        checks = stage.plan.checks if stage.plan else filter(None, [stage.check])
        if stage.status == "ok":
            subject = stage.plan.target if stage.plan else target
            warnings += [(subject, abridge(check.finding)) for check in checks if check.result == "warning"]
        warnings += [(target, risk) for risk in stage.reboot_risks.splitlines()]
    return join_equal_warnings(warnings)


def find_target(stage: DryRunStage) -> str:
    """The target of its `each`, or else that of its plan; empty if it has neither."""
    return stage.key.partition("/")[2].rpartition("/")[0] or (stage.plan.target if stage.plan else "")


def join_equal_warnings(warnings: Iterable[tuple[str, str]]) -> list[str]:
    """The texts of these pairs of a target and a text. Those that differ only in their target become one."""
    groups: dict[tuple[str, ...], dict[str, str]] = {}
    for text, target in {text: target for target, text in warnings}.items():
        around_target = re.split(rf"(?<![\w-]){re.escape(target)}(?!\w)", text) if target else [text]
        groups.setdefault(tuple(around_target), {})[text] = target
    joined = []
    for target_by_text in groups.values():
        (text, _), *others = target_by_text.items()
        names = join_names(target for _, target in others)
        joined.append(f"{text.removesuffix('.')}. The same applies to {names}." if others else text)
    return joined


def _present_dry_stage(stage: DryRunStage) -> Row:
    """The predicted result of one stage; a plan has the same result as on its own."""
    if stage.status == "ok" and stage.plan is not None:
        return Row("", f"{stage.plan.title}: {stage.plan.impact.summary}", present_verdict(stage.plan).status)
    if stage.check and stage.is_untested:
        return present_check(stage.check)
    return Row("", stage.message, DRY_RUN_STATUS[stage.status])


def group_dry_run_results(stages: Iterable[DryRunStage]) -> dict[str, list[Row]]:
    """The results by the number of their stage; equal results for several targets are listed once."""
    results: dict[str, dict[Row, None]] = {}
    for stage in stages:
        row = _present_dry_stage(stage)
        if stage.status == "asked" and "/" in stage.key:
            row = row._replace(
                value="for each machine" if stage.is_for_machine else "for each node"
            )  # the question is in the row above
        results.setdefault(format_stage_number(stage.key), {})[row] = None
    return {number: list(rows) for number, rows in results.items()}
