"""The takeover of a colleague's unfinished work, as the operator reads it before confirming."""

from console.base.values.times import format_time
from console.change.takeover.review import ReplannedRun, TakeoverReview
from console.presentation.plans import present_impact, present_plan
from console.presentation.rows import Row, Section, Status, StatusLevel, make_labelled_rows


def present_takeover(review: TakeoverReview) -> list[Section]:
    """Whose run it is, how far it is, and this console's plan for each unfinished change."""
    work = review.work
    progress = review.progress
    facts = {
        work.state_label: f"at {work.progress_text}",
        "started": f"{format_time(work.main_change.at, 'minutes')} by {work.main_change.operator}",
        "reason": work.main_change.reason,
    }
    if progress:
        completed = (run.state for run in review.runs.values() if run.state.outcome.is_completed)
        facts["title"] = progress.runbook.table.title
        facts["completed"] = ", ".join(f"{run.action} {run.target}" for run in completed) or "no change"
        facts["parameters"] = ", ".join(
            f"{name}={value}" for name, value in progress.parameter_values.items() if value != ""
        )
        facts["next"] = "each remaining change is planned from your cluster file"
    warnings = [
        Row(
            "",
            f"{run.state.action} {run.state.target}: {run.planning_error}",
            Status("no rollback", StatusLevel.WARNING),
        )
        for run in review.runs.values()
        if run.planning_error and run.state.outcome.is_completed
    ]
    return [Section("Progress", [*make_labelled_rows(facts), *warnings]), *map(_present_run, review.unfinished_runs)]


def _present_run(run: ReplannedRun) -> Section:
    state = run.state
    if run.plan is None:
        advice = f"Check {state.target}, and close run {state.run_id}"
        problem = Row("", f"{run.planning_error}. {advice}", Status("no plan", StatusLevel.FAILED))
        return Section(f"Unfinished: {state.action} {state.target}", [problem])
    statuses = Status("started", StatusLevel.CHANGING), Status("to do", StatusLevel.QUIET)
    _, steps = present_plan(run.plan)
    rows = [row._replace(status=statuses[index >= state.highest_started_step]) for index, row in enumerate(steps.rows)]
    return Section(
        f"{run.plan.title}, planned from your file",
        [present_impact(run.plan.impact, has_warnings=False)._replace(label=""), *rows],
    )
