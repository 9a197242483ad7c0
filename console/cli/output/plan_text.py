"""Text output of plans, the events of a run, and the comparison after a change."""

from console.change.model.events import Event, EventKind
from console.change.model.plan import Plan
from console.change.reports.aftercare import Aftercare, AftercareResult
from console.cli.output.tables import print_facts, print_sections, say, text
from console.cluster.base.times import format_clock
from console.presentation.plans import present_notes, present_plan, present_result
from console.presentation.rows import Row, make_remark


def print_plan(plan: Plan) -> None:
    """Print a plan: impact, checks with values, and steps with exact commands and rollbacks."""
    say(text(f"{plan.title} on {plan.cluster}", "bold"))
    print_facts([present_result(plan), *([Row("impact", plan.impact.says)] if plan.refusals else [])])
    print_facts([*map(make_remark, plan.impact.weighed), *present_notes(plan)], "  ")
    print_sections(present_plan(plan))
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
