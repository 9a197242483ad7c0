"""The short form of a plan, for the screen, plain mode and the commands: decision, steps, then a count of the checks.

It never leaves out a step, what cannot be rolled back, or a failed check or warning whose cause it does not name.
"""

from collections.abc import Iterable, Iterator

from console.base.values.abridged import Abridged, abridge
from console.base.values.text import pluralize
from console.change.values.plan import Check, Plan, Step
from console.cluster.fault_tolerance.descriptions import describe_members, describe_overload, describe_servers
from console.cluster.fault_tolerance.impact import Impact, SafetyGrade
from console.presentation.impact import list_changed_figures
from console.presentation.lines import MAX_WIDTH, MIN_TEXT_WIDTH, Line, Span, capitalize, measure, wrap
from console.presentation.plans import (
    SEVERITY_BY_CHECK_RESULT,
    present_changed_lines,
    present_new_node,
    present_verdict,
)
from console.presentation.preparation import present_preparation
from console.presentation.rows import Row, StatusLevel

MARK_BY_LEVEL = {StatusLevel.OK: "●", StatusLevel.WARNING: "▲", StatusLevel.FAILED: "■"}
INDENT = Span("  ")
FIGURE_GAP = Span("    ")
NO_ROLLBACK_REMARK = Span("cannot be rolled back", StatusLevel.WARNING)


def present_short_plan(plan: Plan, width: int, details_hint: str = "", *, needs_name: bool = False) -> list[Line]:
    """Return the lines of the short form. `details_hint` says how to see everything."""
    blocks = (
        [*_present_decision(plan, width, needs_name=needs_name), *_present_new_node(plan, width)],
        [line for number, step in enumerate(plan.steps, 1) for line in _present_step(plan, number, step, width)],
        [line for row in present_changed_lines(plan) for line in present_changed_line(row, width)],
        _count_checks(plan, width, details_hint),
    )
    return [line for block in blocks if block for line in ((), *block)]


def describe_step(step: Step) -> str:
    return capitalize(abridge(step.description))


def is_shown_as_sentence(note: str) -> bool:
    """Whether the short form has this note as a sentence, and not only among the details or the figures."""
    return not isinstance(note, Abridged) or (bool(note.short) and not note.label)


def _present_decision(plan: Plan, width: int, *, needs_name: bool) -> Iterator[Line]:
    """The result in one sentence, and why; for a plan that can run, also the figures that change."""
    _, reason, status, _ = present_verdict(plan, needs_name=needs_name)
    can_run = bool(plan.steps) and not plan.blocking_checks
    if plan.blocking_checks:
        reason = f"{len(plan.blocking_checks)} of {pluralize(len(plan.checks), 'check')} failed"
    label = Span(f"{MARK_BY_LEVEL[status.severity]} {status.label.upper()}  ", status.severity)
    yield from wrap(label, Span(_describe_impact(plan) if can_run else reason, StatusLevel.PROMINENT), width)
    yield from _present_problems(plan.blocking_checks, width)
    if can_run:
        labelled = [(note.label, note.short) for note in plan.notes if isinstance(note, Abridged) and note.label]
        yield from _join_figures([*list_changed_figures(plan.impact), *labelled], width)
    indent = INDENT if can_run else Span("  note: ", StatusLevel.QUIET)  # it must not look like a part of a fix
    for note in (*(_list_reasons_for_grade(plan) if can_run else ()), *plan.notes):
        if not isinstance(note, Abridged) or (can_run and is_shown_as_sentence(note)):
            yield from wrap(indent, Span(abridge(note)), width)
    yield from _present_problems([check for check in plan.checks if check.result == "warning"], width)


def describe_reserves(impact: Impact) -> str:
    """Return the summary of an impact, without the figures that have their own line. Each reserve names its tier."""
    after = impact.after
    summary = abridge(impact.summary)
    if after.can_write:
        summary = summary.replace(describe_members(after), _describe_reserve(after.tolerated_losses, "member"))
    if after.servers_up:
        reserve = describe_overload(after.peak_load) or _describe_reserve(after.spare_server_count, "server")
        servers = describe_servers(after)
        if after.backup_server_count or after.weakest_backend:  # the figures show neither
            reserve = f"{servers.partition('; ')[0]}; {reserve}"
        summary = summary.replace(servers, reserve)
    return summary


def _describe_impact(plan: Plan) -> str:
    impact = plan.impact
    summary = describe_reserves(impact)
    if impact.is_irreversible:
        summary = f"this cannot be rolled back; {summary}"
    return f"while this runs: {summary}" if plan.is_impact_temporary and not impact.is_irreversible else summary


def _describe_reserve(count: int, noun: str) -> str:
    return f"can still lose {pluralize(count, noun)}" if count else f"cannot lose another {noun}"


def _list_reasons_for_grade(plan: Plan) -> Iterator[str]:
    """Yield what else was considered, if the load or a failure domain makes a plan degraded.

    Nothing is needed if the summary explains the grade: the last reserve is lost, or a load balancer cannot be reached.
    """
    impact = plan.impact
    if impact.grade is not SafetyGrade.DEGRADED:
        return
    if clause := impact.missing_nodes_clause:
        yield f"{clause}."
    after = impact.after
    loses_last_server = after.servers_up <= 1 and after.servers_up < impact.before.servers_up
    loses_last_member = not after.tolerated_losses and after.votes_up < impact.before.votes_up
    if after.peak_load.is_overloaded or not (loses_last_server or loses_last_member or plan.unreachable_balancers):
        yield from (f"{capitalize(text)}." for text in impact.considerations)


def _join_figures(figures: list[tuple[str, str]], width: int) -> list[Line]:
    """Lay out the figures, as many in one line as fit."""
    lines: list[Line] = []
    for label, change in figures:
        figure = (Span(f"{label} ", StatusLevel.QUIET), Span(change))
        if lines and measure((*lines[-1], FIGURE_GAP, *figure)) <= min(width, MAX_WIDTH):
            lines[-1] += (FIGURE_GAP, *figure)
        else:
            lines.append((INDENT, *figure))
    return lines


def _present_problems(checks: Iterable[Check], width: int) -> Iterator[Line]:
    for check in checks:
        if check.is_consequence:
            continue
        level = SEVERITY_BY_CHECK_RESULT[check.result]
        yield from wrap(Span(f"{MARK_BY_LEVEL[level]} ", level), Span(_describe_problem(check)), width)
        if check.preparation:
            yield from present_preparation(check.preparation, width)
        elif check.fix:
            yield from wrap(Span("  fix: ", StatusLevel.QUIET), Span(abridge(check.fix)), width)


def _describe_problem(check: Check) -> str:
    expected = abridge(check.expected) if check.names_expectation and not check.unread_cause else ""
    return abridge(check.finding) + (f" (expected: {expected})" if expected else "")


def _present_new_node(plan: Plan, width: int) -> Iterator[Line]:
    """The lines themselves are among the details, unless the operator must pass them on."""
    if plan.new_node and not plan.new_node.unwritable_file_reason:
        yield from wrap(INDENT, Span(f"{plan.target} will be added to {plan.new_node.cluster_file_path}."), width)
        return
    for section in present_new_node(plan):
        for row in section.rows:
            yield from wrap(INDENT, Span(row.value), width)
            yield from ((INDENT, INDENT, Span(line.value, StatusLevel.QUIET)) for line in row.details if line.value)


def present_changed_line(row: Row, width: int) -> list[Line]:
    """Cut a line of a file into pieces that fit. `wrap` would take its backticks for marks."""
    length = max(MIN_TEXT_WIDTH, min(width, MAX_WIDTH) - len(INDENT.text))
    pieces = (row.value[start : start + length] for start in range(0, len(row.value), length))
    return [(INDENT, Span(piece, row.status.severity)) for piece in pieces]


def _present_step(plan: Plan, number: int, step: Step, width: int) -> list[Line]:
    label = Span(f"{number:>3}  ", StatusLevel.QUIET)
    if plan.detour and step.op.reloaded_service:
        rollback = Span(f"Rollback: {step.undo_note}", StatusLevel.WARNING)
        return [*wrap(label, Span(describe_step(step)), width), *wrap(Span(" " * len(label.text)), rollback, width)]
    remark = NO_ROLLBACK_REMARK if step.undo is None and not step.op.is_wait else None
    return wrap(label, Span(describe_step(step)), width, remark)


def _count_checks(plan: Plan, width: int, details_hint: str) -> list[Line]:
    if not plan.checks and not details_hint:
        return []
    passed = Span(f"{pluralize(sum(check.ok for check in plan.checks), 'check')} passed", StatusLevel.QUIET)
    return wrap(Span("● ", StatusLevel.OK), passed, width, Span(details_hint, StatusLevel.QUIET))
