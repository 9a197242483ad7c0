"""A plan: its result, notes, checks and steps."""

from console.base.values.text import join_names
from console.change.review.required_confirmation import RequiredConfirmation
from console.change.values.action import CurrentParameterValues
from console.change.values.plan import Check, Plan, Step
from console.cluster.fault_tolerance.impact import Impact, SafetyGrade
from console.presentation.rows import Row, Section, Status, StatusLevel, Verbatim, make_note_row

SEVERITY_BY_CHECK_RESULT = {"failed": StatusLevel.FAILED, "warning": StatusLevel.WARNING, "ok": StatusLevel.OK}
"""The severity for each `Check.result`, in the order in which checks are shown."""
SEVERITY_BY_SAFETY_GRADE = {
    SafetyGrade.SAFE: StatusLevel.OK,
    SafetyGrade.DEGRADED: StatusLevel.WARNING,
    SafetyGrade.UNSAFE: StatusLevel.FAILED,
}
WARNING_STATUS = Status("warning", StatusLevel.WARNING)
"""The status of a routine plan, and of a safe one with a check that warns. It asks for no typed name."""
CAUTION_STATUS = Status(SafetyGrade.DEGRADED.word, StatusLevel.WARNING)
"""Also for a lesser impact if a name must be typed, so that people never read SAFE or WARNING beside that field."""


def present_impact(impact: Impact, *, has_warnings: bool, is_for_people: bool = True, needs_name: bool = False) -> Row:
    """Return the grade with its reason. A plan with a check that warns is never called safe.

    `needs_name`: its confirmation needs a typed name, perhaps for a reason outside the impact.
    """
    if is_for_people and needs_name and not impact.needs_name:
        return Row("impact", impact.summary, CAUTION_STATUS)
    if impact.is_routine or (has_warnings and impact.grade is SafetyGrade.SAFE):
        return Row("impact", impact.summary, WARNING_STATUS)
    label = impact.grade.word if is_for_people else impact.grade.value
    return Row("impact", impact.summary, Status(label, SEVERITY_BY_SAFETY_GRADE[impact.grade]))


def present_result(plan: Plan, *, is_for_people: bool = False, needs_name: bool = False) -> Row:
    """Return the result of a plan: refused, no change needed, or its grade; by default as scripts read it."""
    if plan.blocking_checks:
        return Row("result", plan.blocking_checks[0].describe(), Status("refused", StatusLevel.FAILED))
    if not plan.steps:
        reason = f"{plan.target or 'the cluster'} is already in the requested state"
        if plan.unreachable_balancers:
            reason += f", but its state on {join_names(plan.unreachable_balancers)} is unknown"
            return Row("result", reason, WARNING_STATUS)
        return Row("result", reason, Status("no change needed", StatusLevel.OK))
    needs_name = needs_name or plan.text_to_type is not None
    return present_impact(
        plan.impact, has_warnings=plan.is_safe_with_warnings, is_for_people=is_for_people, needs_name=needs_name
    )


def present_verdict(plan: Plan, *, needs_name: bool = False) -> Row:
    """The result for people. They read the same grades on all screens: safe, warning, caution and unsafe."""
    return present_result(plan, is_for_people=True, needs_name=needs_name)


def describe_risk(required: RequiredConfirmation) -> str:
    """Why a name must be typed, as far as the impact does not say so; else empty."""
    plan = required.plan
    is_safe_but_typed = plan.text_to_type and not plan.impact.needs_name
    return " ".join(filter(None, (f"This {plan.risk_description}." if is_safe_but_typed else "", required.warning)))


def describe_missing_value(settings: CurrentParameterValues) -> str | None:
    """Say what to enter in a form whose plan changes nothing yet; None if its action needs no value."""
    *first, last = [name for name, setting in settings.items() if not setting.is_optional] or [""]
    names = f"{', '.join(first)} or {last}" if first else last
    return f"Nothing to change yet: enter a new value for {names}." if names else None


def format_form_title(plan: Plan, missing_value_hint: str) -> str:
    """Return the title of a plan, or only its action and target while the form still lacks a value."""
    return plan.title if plan.steps or not missing_value_hint else f"{plan.action.capitalize()} {plan.target}"


def present_notes(plan: Plan) -> list[Row]:
    """What to know before confirming."""
    return [Row("", note, Status("note", StatusLevel.WARNING)) for note in plan.notes]


def present_check(check: Check, *, is_brief: bool = False) -> Row:
    """Return the result of a check with the value that was found.

    A brief row has the expected one only after a failure.
    """
    text = f"{check.name}: {check.actual}" if is_brief and check.ok else check.describe()
    return Row("", text, Status(check.result, SEVERITY_BY_CHECK_RESULT[check.result]))


def present_plan(plan: Plan, *, is_brief: bool = False) -> tuple[Section, ...]:
    """Return the sections of a plan: new and changed lines of files, the checks (failed ones first), the steps."""
    checks = [
        present_check(check, is_brief=is_brief)
        for result in SEVERITY_BY_CHECK_RESULT
        for check in plan.checks
        if check.result == result
    ]
    steps = [_present_step(number, step) for number, step in enumerate(plan.steps, 1)]
    changes = [Section("Changed lines", present_changed_lines(plan))] if plan.changed_lines else []
    return (
        *present_new_node(plan),
        *changes,
        Section("Checks", checks),
        Section("Steps", steps or [make_note_row("none")]),
    )


def present_changed_lines(plan: Plan) -> list[Row]:
    """Return the lines that a plan changes in a file, with secrets masked."""
    return [
        Row("", Verbatim(line), Status(severity=StatusLevel.PLAIN if line.startswith("+") else StatusLevel.QUIET))
        for line in plan.changed_lines
    ]


def present_new_node(plan: Plan) -> list[Section]:
    """The lines for a target that is not in the cluster file."""
    if (node := plan.new_node) is None:
        return []
    text = f"Will be added to {node.cluster_file_path} before step 1, as a spare until the run is done:"
    if node.unwritable_file_reason:
        text = f"{node.cluster_file_path} is not changed, because {node.unwritable_file_reason}. Have its owner add:"
    return [Section("Cluster file", [Row("", text, details=[Row("", line) for line in node.toml_text.splitlines()])])]


def describe_rollback(step: Step) -> str:
    """Say what the rollback of a step does, or why it has none.

    Plans of earlier versions only say what holds afterwards.
    """
    return step.undo_note or (step.undo_proof.description if step.undo_proof else "")


def _present_step(number: int, step: Step) -> Row:
    details = [
        *([Row("only if", step.precondition.description)] if step.precondition else []),
        *(Row("command", command) for command in step.command.splitlines()),
        Row("proof", f"{step.proof.description} (within {step.timeout_s:g} s)"),
        Row("rollback", describe_rollback(step) or "none"),
    ]
    return Row(str(number), step.description, details=details)
