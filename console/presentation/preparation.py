"""The differences of an unprepared host, and the lines that correct them."""

from collections.abc import Iterator

from console.change.values.plan import Plan
from console.cluster.snapshot.preparation import Instruction, Preparation
from console.presentation.lines import Line, Span, wrap
from console.presentation.rows import StatusLevel

SHELL_INDENT = Span("    ")
"""The indent that marks a line for a shell, which must be shown unchanged."""


def present_preparation(preparation: Preparation, width: int) -> Iterator[Line]:
    for difference in preparation.differences:
        yield from wrap(Span("  - ", StatusLevel.QUIET), Span(difference), width)
    for instruction in preparation.instructions:
        yield from wrap(Span("  "), Span(instruction.text, StatusLevel.PROMINENT), width)
        yield from ((SHELL_INDENT, Span(line)) for line in instruction.lines)


def list_instructions(plan: Plan) -> list[Instruction]:
    return [each for check in plan.checks if check.preparation for each in check.preparation.instructions]


def format_lines_to_copy(plan: Plan) -> str | None:
    """Return the longest block of shell lines in a refused plan.

    Blocks are not joined, because they are for different machines.
    """
    blocks = (
        [instruction.lines for instruction in list_instructions(plan) if instruction.lines]
        if plan.blocking_checks
        else []
    )
    return max(map("\n".join, blocks), key=lambda block: block.count("\n"), default=None)
