"""Text output of plans, the events of a run, and the comparison after a change."""

from console.change.model.events import Event, EventKind
from console.change.model.plan import Plan
from console.change.reports.aftercare import Aftercare, AftercareResult
from console.cli.output.tables import say, text
from console.cluster.base.times import format_clock


def print_plan(plan: Plan) -> None:
    """Print a plan: impact, checks with values, and steps with exact commands and rollbacks."""
    say(text(f"{plan.title} on {plan.cluster}", "bold"))
    grade = "refused; impact" if plan.refusals else f"impact: {'warning' if plan.warned else plan.impact.grade}"
    say(text(f"{grade}: {plan.impact.says}"))
    for weighed in plan.impact.weighed:
        say(text(f"  {weighed}"))
    for check in plan.checks:
        word = "ok" if check.ok else "no" if check.warns else "REFUSED"
        say(text(f"  {word:<8}{check.says}: {check.value} (expected: {check.expected})", "" if check.ok else "yellow"))
    for note in plan.notes:
        say(text(f"  note    {note}", "yellow"))
    for number, step in enumerate(plan.steps, 1):
        say(text(f"  step {number}  {step.does} (timeout {step.patience_s:g} s)"))
        for line in step.command.splitlines():
            say(text(f"            {line}", "dim"))
        if step.expects:
            say(text(f"          only if: {step.expects.says}"))
        say(text(f"          proof: {step.proof.says}"))
        say(text(f"          rollback: {step.undone.says if step.undone else step.undo_says}"))
    if not plan.steps:
        say(text("  no change needed"))
    say(text(f"plan {plan.hash}"))


def print_event(event: Event) -> None:
    """One line of a run."""
    step = f"step {event.step}: " if event.step else ""
    style = str(event.kind) if event.kind is not EventKind.DOING else ""
    say(text(f"{format_clock(event.at)}  {event.kind:<8} {step}{event.says}", style))


def print_aftercare(found: Aftercare) -> None:
    """Print the comparison of before and after a change, and how to reverse the change if it made things worse."""
    style = {AftercareResult.WORSE: "down", AftercareResult.SAME: "up", AftercareResult.UNKNOWN: "unknown"}[
        found.verdict
    ]
    say(text(found.says, style))
    if found.verdict is AftercareResult.WORSE and found.way_back:
        say(text(f"to reverse the change: watchkeeper plan {found.way_back}"))
