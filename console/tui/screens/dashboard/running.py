"""What is running now, with its progress, and what can follow the last change."""

from collections.abc import Sequence
from typing import TYPE_CHECKING

from textual.content import Content

from console.change.model.events import Outcome
from console.cluster.history.samples import Sample
from console.cluster.text import count
from console.tui.feed import Feed
from console.tui.runbook_driver import RunbookDriver
from console.tui.widgets.chart import bar
from console.tui.widgets.styled_text import CHANGING, KEY, LOUD, QUIET, STRONG, Cell, line, paragraph, span
from console.tui.widgets.symbols import OUTCOME

if TYPE_CHECKING:
    from console.change.engine.run import Run

BAR = 12
"""The width of a progress bar."""
RATE_S = 60.0
"""The estimate uses the rate of this period."""


def running_lines(feed: Feed, guide: RunbookDriver, width: int) -> list[Content]:
    """The runbook, the change of this console or of another one, or the result of the last change."""
    lines = []
    if guide.going:
        stage = f": {guide.task.title}" if guide.task else ""
        lines.append(paragraph((Cell(" ► runbook  ", CHANGING),), f"{guide.title}{stage} (r)", width))
    run = feed.session.run
    lease = feed.snapshot.lease if feed.snapshot else None
    if run is not None and run.outcome is None:
        lines += _run(feed, run, width)
    elif lease and not lease.ours:
        lines.append(paragraph((Cell(f" ► {lease.owner}  ", CHANGING),), lease.says, width))
    elif run is not None and not guide.going:
        result = OUTCOME[run.outcome or Outcome.UNKNOWN]
        cells = [Cell(f" {result.text}  ", result.style), Cell(run.plan.title)]
        if way := feed.reversal:
            cells += [Cell("   b ", KEY), Cell(f"{way.action} {way.target}")]
        lines.append(line(*cells))
    return lines


def _run(feed: Feed, run: "Run", width: int) -> list[Content]:
    """Its title, the current step with a bar, its newest event, and the sessions that are left."""
    total = len(run.plan.steps)
    asks = bool(run.events and run.events[-1].choices)
    key = Cell(" answer needed: R ", LOUD) if asks else Cell("R opens it", QUIET)
    lines = [line(Cell(f" ► {run.plan.title}  ", CHANGING + " bold"), key)]
    if total:
        done = max(0, run.step - 1) / total
        lines.append(line(Cell(f"   step {run.step} of {total}  "), Cell(bar(done, BAR), CHANGING)))
    if run.events:
        lines.append(paragraph((Cell("   "),), run.events[-1].says, width, QUIET))
    server = feed.snapshot.app_server(run.plan.target) if feed.snapshot else None
    if server is not None and server.sessions and any(pool.admin != "ready" for pool in server.pools):
        left_s = remaining_s(feed.session.history, server.name)
        about = f", about {span(left_s)} left" if left_s is not None else ""
        lines.append(line(Cell(f"   {count(server.sessions, 'session')} left{about}", STRONG)))
    return lines


def remaining_s(samples: Sequence[Sample], server: str) -> float | None:
    """Seconds until a server has no session left, at the rate of the last minute; None if they do not decrease."""
    counted = [
        (sample.at_s, one.sessions)
        for sample in samples
        if sample.at_s >= samples[-1].at_s - RATE_S
        for one in sample.servers
        if one.server == server and one.sessions is not None
    ]
    if not counted:
        return None
    (began_s, before), (now_s, now) = max(counted, key=lambda one: one[1]), counted[-1]
    return now * (now_s - began_s) / (before - now) if before > now else None
