"""The verdict in one line: the state of the cluster, since when, what clients get, why, and what can still be lost."""

from collections.abc import Callable

from textual.content import Content

from console.cluster.assessment.verdict import Condition
from console.cluster.snapshot import Answer, Result, Service, Tolerates
from console.cluster.text import count
from console.tui.feed import Feed
from console.tui.widgets.common import TextBlock
from console.tui.widgets.styled_text import (
    CHANGING,
    DOWN,
    QUIET,
    STRONG,
    UNKNOWN,
    UP,
    WARN,
    Cell,
    line,
    span,
)

WORDS = {
    Condition.READING: Cell("◎ READING", CHANGING),
    Condition.HEALTHY: Cell("● HEALTHY", UP + " bold"),
    Condition.DEGRADED: Cell("▲ DEGRADED", WARN + " bold"),
    Condition.CRITICAL: Cell("■ CRITICAL", DOWN),
    Condition.NOT_SERVING: Cell("■ NOT SERVING", DOWN),
    Condition.NO_PRIMARY: Cell("■ NO PRIMARY", DOWN),
    Condition.NO_MAJORITY: Cell("■ NO MAJORITY", DOWN),
    Condition.UNKNOWN: Cell("? UNKNOWN", UNKNOWN),
}
STOPPED = (Condition.NOT_SERVING, Condition.NO_PRIMARY, Condition.NO_MAJORITY)
"""Clients are affected now: the time is shown in seconds."""


def word(feed: Feed) -> Cell:
    """The state and for how long: `■ NO PRIMARY for 8 s`."""
    if feed.verdict is None or feed.snapshot is None:
        return Cell("")
    found = WORDS[feed.verdict.condition]
    if feed.verdict_since is None or feed.verdict.condition is Condition.HEALTHY:
        return found
    for_s = max(0.0, (feed.newest_at - feed.verdict_since).total_seconds())
    over = f"{for_s:.0f} s" if feed.verdict.condition in STOPPED else span(for_s)
    return Cell(f"{found.text} for {over}", found.style)


class LiveLine(TextBlock):
    """One line that is drawn again with each snapshot."""

    def __init__(self, feed: Feed, draw: Callable[[int], Content], id: str) -> None:
        super().__init__(lambda width: [draw(width)], id=id, fixed=True)
        self._feed = feed

    def on_mount(self) -> None:
        """Follow the cluster."""
        self._feed.changed.subscribe(self, lambda _: self.draw_again())


class VerdictLine(LiveLine):
    """The second line of every screen of a cluster."""

    def __init__(self, feed: Feed) -> None:
        super().__init__(feed, lambda width: verdict_line(feed, width), "verdict-line")


def verdict_line(feed: Feed, width: int) -> Content:
    """The state and both answers; then why, and what can still be lost, as far as there is room."""
    if feed.verdict is None or feed.newest is None:
        return line(Cell(" connecting…", CHANGING))
    condition, reason = feed.verdict.condition, feed.verdict.says
    if condition is Condition.READING:
        return _join([word(feed), Cell(reason)])
    detailed, brief = ([word(feed), *_describe_service(feed.newest.service, figures)] for figures in (True, False))
    losses = [Cell(text, QUIET) for text in _describe_losses(feed.newest.tolerates)]
    choices = [[*detailed, Cell(reason), losses[0]]]
    if condition is Condition.HEALTHY:
        choices += [[*brief, Cell(reason), loss] for loss in losses if feed.verdict.noteworthy]
        choices += [[*answers, loss] for loss in losses for answers in (detailed, brief)]
    else:
        room = width - _join(brief).cell_length - 3
        choices += [[*brief, Cell(reason if len(reason) <= room else f"{reason[: max(0, room - 1)]}…", STRONG)]]
    return next((content for content in map(_join, choices) if content.cell_length < width), _join(brief))


def _describe_answer(name: str, answer: Answer, figures: bool = False) -> Cell:
    """`requests ok 238/s`, `66 % of requests fail`."""
    match answer.result:
        case Result.YES:
            return Cell(f"{name} ok {answer.figure * figures}".rstrip(), UP)
        case Result.PARTLY:
            return Cell(f"{answer.figure} of {name} fail" if answer.figure else f"some {name} fail", DOWN)
        case Result.NO:
            return Cell(f"{name} fail", DOWN)
        case Result.NOT_MEASURED:
            return Cell(f"{name} not measured", QUIET)


def _describe_service(service: Service, figures: bool) -> list[Cell]:
    if service.requests.result is service.writes.result is Result.NOT_MEASURED:
        return [_describe_answer("requests and writes", service.requests)]
    return [_describe_answer(name, answer, figures) for name, answer in service.answers.items()]


def _describe_losses(left: Tolerates) -> tuple[str, ...]:
    """The longest form first."""
    tiers = f"{count(left.balancers, 'balancer')}, {count(left.app_servers, 'server')}, {count(left.members, 'member')}"
    return f"can lose now: {tiers}", f"can lose: {tiers}", f"can lose: {left.abbreviated}"


def _join(cells: list[Cell]) -> Content:
    return line(Cell(" "), cells[0], *(part for cell in cells[1:] for part in (Cell("  "), cell)))
