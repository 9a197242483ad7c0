"""The short form of a dry run, which a person confirms: what will happen, to which machines, and what can go wrong.

The screen and the commands show the same lines. The result of each single stage is among the details.
"""

import textwrap
from collections.abc import Iterator, Mapping, Sequence
from itertools import groupby, zip_longest

from console.base.values.abridged import Abridged, abridge
from console.base.values.text import clean, join_names
from console.change.journal.stage_numbers import describe_stage_key
from console.change.runbook import Runbook
from console.change.runbook.dry_run import DryRunStage, count_elections, predict_machines
from console.change.runbook.patch_hosts import list_patch_hosts
from console.change.values.action import ParameterValue
from console.cluster.snapshot import Snapshot
from console.presentation.lines import MAX_WIDTH, MIN_TEXT_WIDTH, Line, Span, measure, wrap
from console.presentation.rows import StatusLevel
from console.presentation.runbooks import (
    find_target,
    join_equal_warnings,
    list_dry_run_warnings,
    present_commands,
    present_files,
    present_worst_moment,
)
from console.presentation.short_plan import (
    INDENT,
    MARK_BY_LEVEL,
    describe_reserves,
    present_changed_line,
)

MAX_LABEL_WIDTH = 20
MAX_LINES_IN_ONE_COLUMN = 4
COLUMN_GAP = 2
MAX_COMMAND_LENGTH = 100_000
NO_PREFIX = Span("")
WARNING_MARK = Span("▲ ", StatusLevel.WARNING)

NodesByMachine = Mapping[str, Sequence[str]]


def present_short_dry_run(
    runbook: Runbook,
    stages: Sequence[DryRunStage],
    machines: NodesByMachine,
    width: int,
    *,
    duration: str = "",
    needs_name: bool = False,
) -> list[Line]:
    """`machines` are those on which the run works, in its order, each with its nodes if it has several roles."""
    blocks = (
        list(_present_decision(stages, width, duration, needs_name=needs_name)),
        list(_present_files(stages, width)),
        list(_present_machines(stages, machines, width)),
        list(_present_commands(stages, machines, width)),
    )
    purpose = wrap(NO_PREFIX, Span(runbook.table.purpose), width)
    return [*purpose, *(line for block in blocks if block for line in ((), *block))]


def list_visited_machines(runbook: Runbook, values: Mapping[str, ParameterValue], snapshot: Snapshot) -> NodesByMachine:
    """Those of a new run, with the nodes of each, because the operator may have named only one of them."""
    machines = predict_machines(runbook, values, snapshot)
    patched = dict.fromkeys(list_patch_hosts(runbook, values, snapshot), ())
    return {**patched, **{name: () if nodes == (name,) else nodes for name, nodes in machines.items()}}


def present_outline(runbook: Runbook, stages: Sequence[DryRunStage], width: int) -> Iterator[Line]:
    """Each stage that changes or asks something, with its targets, and each refusal; in place of a list of stages."""
    active = (stage for stage in stages if (stage.status == "ok" and stage.plan) or stage.needs_person)
    for number, own in groupby(active, key=lambda stage: stage.key.partition("/")[0]):
        table = runbook.table.stages[int(number) - 1]
        targets = ", ".join(dict.fromkeys(filter(None, map(find_target, own))))
        text = f"{table.name}: {targets}" if targets and targets not in table.name else table.name
        yield from wrap(Span(f"{number:>3}  ", StatusLevel.QUIET), Span(text), width)
    for stage in stages:
        if stage.status == "refused":
            text = f"Would stop at {describe_stage_key(stage.key)}, {stage.title}: {stage.message}"
            yield from wrap(Span("■ ", StatusLevel.FAILED), Span(text), width)


def _present_decision(stages: Sequence[DryRunStage], width: int, duration: str, *, needs_name: bool) -> Iterator[Line]:
    worst = present_worst_moment(stages, needs_name=needs_name)
    if worst:
        level = worst.status.severity
        label = Span(f"{MARK_BY_LEVEL[level]} {worst.status.label.upper()}  ", level)
        yield from wrap(label, Span(worst.value, StatusLevel.PROMINENT), width, indent=len(INDENT.text))
    if elections := count_elections(stages):
        yield (INDENT, Span("elections ", StatusLevel.QUIET), Span(f"{elections} expected"))
    if duration:
        yield from wrap(Span(f"{INDENT.text}duration ", StatusLevel.QUIET), Span(duration), width)
    reasons = join_equal_warnings(_list_reasons_for_name(stages, worst.value if worst else ""))
    for text in (*reasons, *list_dry_run_warnings(stages)):
        yield from wrap(WARNING_MARK, Span(text), width)


def _list_reasons_for_name(stages: Sequence[DryRunStage], worst_moment: str) -> Iterator[tuple[str, str]]:
    """Each harm that the worst moment does not name, with the target of its plan."""
    for plan in (stage.plan for stage in stages if stage.status == "ok" and stage.plan):
        impact = plan.impact
        if impact.names_harm and (summary := describe_reserves(impact)) not in worst_moment:
            yield plan.target, f"{plan.title}: {summary}"
        if impact.missing_nodes_clause:
            yield plan.target, f"{plan.title}: {impact.missing_nodes_clause}"
        if plan.overridden_hold_owner:
            yield plan.target, f"This {plan.risk_description}"


def _present_files(stages: Sequence[DryRunStage], width: int) -> Iterator[Line]:
    """With their changed lines, because the confirmation covers exactly these."""
    files = present_files(stages)
    if files:
        yield _make_heading("Files")
    for file in files:
        yield from wrap(INDENT, Span(file.value), width)
        yield from (line for row in file.details for line in present_changed_line(row, width))


def _present_machines(stages: Sequence[DryRunStage], machines: NodesByMachine, width: int) -> Iterator[Line]:
    """Neighbours with the same facts share a line, as do the machines that are left out for one reason."""
    updates: dict[str, str] = {}
    left_out: dict[str, list[str]] = {}
    for name, note in (pair for stage in stages for pair in stage.host_notes if pair[1] != stage.reboot_risks):
        if isinstance(note, Abridged) and note.label:
            left_out.setdefault(note.short, []).append(name)
        else:
            updates[name] = abridge(note)

    def describe(machine: str) -> str:
        return "; ".join(filter(None, (", ".join(machines[machine]), updates.get(machine))))

    rows = [(", ".join(names), facts) for facts, names in groupby(machines, key=describe)]
    label_width = min(MAX_LABEL_WIDTH, max((len(label) for label, _ in rows), default=0))
    if rows:
        yield _make_heading("Machines in this order" + (", with their updates before a refresh" if updates else ""))
    lines: list[Line] = []
    for label, facts in rows:
        if facts and len(label) <= label_width:
            lines += wrap(Span(f"{INDENT.text}{label:<{label_width}}  ", StatusLevel.PROMINENT), Span(facts), width)
        else:
            lines += wrap(INDENT, Span(f"{label}: {facts}" if facts else label), width)
    yield from _arrange_in_columns(lines, width)
    if left_out:
        text = "; ".join(f"{join_names(names)} ({reason})" for reason, names in left_out.items())
        yield from wrap(Span(f"{INDENT.text}left out: ", StatusLevel.QUIET), Span(text), width)


def _arrange_in_columns(lines: list[Line], width: int) -> list[Line]:
    """A long list in two columns, if they fit."""
    if len(lines) <= MAX_LINES_IN_ONE_COLUMN:
        return lines
    middle = (len(lines) + 1) // 2
    left_width = max(map(measure, lines[:middle])) + COLUMN_GAP
    if left_width + max(map(measure, lines[middle:])) > min(width, MAX_WIDTH):
        return lines
    pairs = zip_longest(lines[:middle], lines[middle:], fillvalue=())
    return [(*left, Span(" " * (left_width - measure(left))), *right) for left, right in pairs]


def _present_commands(stages: Sequence[DryRunStage], machines: NodesByMachine, width: int) -> Iterator[Line]:
    text_width = max(MIN_TEXT_WIDTH, min(width, MAX_WIDTH) - len(INDENT.text))
    for places, commands in groupby(present_commands(stages), key=lambda row: row.label):
        is_everywhere = len(machines) > 1 and places == ", ".join(machines)
        yield from wrap(NO_PREFIX, Span(f"On {'each of them' if is_everywhere else places}", StatusLevel.QUIET), width)
        for command in commands:
            for line in command.value.splitlines():
                # `wrap` would take the backticks of shell text for marks.
                pieces = textwrap.wrap(clean(line, MAX_COMMAND_LENGTH), text_width, break_on_hyphens=False)
                yield from ((INDENT, Span(piece)) for piece in pieces)


def _make_heading(text: str) -> Line:
    return (Span(text, StatusLevel.QUIET),)
