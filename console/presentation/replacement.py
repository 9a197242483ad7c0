"""The lines that show the replacement of a machine: its next step, and the list of all steps."""

from collections.abc import Iterator

from console.change.replacement.guide import ReplacementProgress
from console.change.replacement.machines import Replacement
from console.presentation.lines import Line, Span, wrap
from console.presentation.preparation import present_preparation
from console.presentation.rows import StatusLevel

INDENT = Span("  ")


def present_next_step(replacement: Replacement, progress: ReplacementProgress, width: int) -> Iterator[Line]:
    step = progress.next_step
    if step is None:
        result = f"{replacement.new_machine} has replaced {replacement.old_machine}"
        yield from wrap(Span("● DONE  ", StatusLevel.OK), Span(result, StatusLevel.PROMINENT), width)
        yield from wrap(INDENT, Span(f"Keep {replacement.old_machine} off, and erase its data and keys."), width)
        for title in (each.title for each in progress.steps if each.is_unverified):
            yield from wrap(
                Span("▲ ", StatusLevel.WARNING), Span(f"Not verified: {title}. Check this yourself."), width
            )
        return
    position = f"Step {progress.steps.index(step) + 1} of {len(progress.steps)}: "
    yield from wrap(Span(position, StatusLevel.PROMINENT), Span(step.title, StatusLevel.PROMINENT), width)
    if step.obstacle:
        yield from wrap(Span("■ ", StatusLevel.FAILED), Span(step.obstacle), width)
    elif step.note:
        yield from wrap(INDENT, Span(step.note), width)
    if progress.host_work:
        yield from present_preparation(progress.host_work.preparation, width)


def present_steps(progress: ReplacementProgress, width: int) -> Iterator[Line]:
    for number, step in enumerate(progress.steps, 1):
        if step.is_unverified:
            label = Span(f"open {number:>2}  ", StatusLevel.WARNING)
            yield from wrap(label, Span(f"{step.title} (not verified)"), width)
        elif step.is_done:
            yield from wrap(Span(f"done {number:>2}  ", StatusLevel.OK), Span(step.title, StatusLevel.QUIET), width)
        elif step is progress.next_step:
            yield from wrap(Span(f"next {number:>2}  ", StatusLevel.CHANGING), Span(step.title), width)
        else:
            yield from wrap(Span(f"     {number:>2}  ", StatusLevel.QUIET), Span(step.title), width)


def describe_enter(progress: ReplacementProgress) -> str:
    """Say what the operator has to do now, and what Enter will do."""
    step = progress.next_step
    if step is None:
        return "Press Enter to close."
    if step.obstacle:
        return "Press Enter to check again."
    if progress.host_work:
        purpose = "check it" if progress.host_work.is_required else "continue"
        return f"Do this in another terminal. Then press Enter to {purpose}."
    return f"Press Enter to see the {'edit' if progress.file_update else 'plan'}; nothing is changed yet."
