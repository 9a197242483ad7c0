"""The page with the headroom of the cluster, and advice on scaling."""

from textual.content import Content

from console.cluster.advice import advise
from console.cluster.advice.headroom import headroom
from console.tui.feed import Feed
from console.tui.widgets.styled_text import CHANGING, DOWN, QUIET, STRONG, UP, Cell, heading, line
from console.tui.widgets.styled_text import paragraph as wrapped

NARROW = 65
"""Below this width titles are shorter."""


def advice(feed: Feed, width: int) -> list[Content]:
    """The headroom at the peak of the last minutes, then the advice with its reasons."""
    snapshot = feed.snapshot
    if snapshot is None or not feed.connected:
        return [line(Cell("connecting…", CHANGING))]
    if not snapshot.looked_at:
        says = "Reading the state of every node for the first time. The headroom is unknown until then."
        return [heading("HEADROOM", width), wrapped((Cell("  "),), says, width, CHANGING)]
    enough, now, less = (13, 10, 15) if width >= NARROW else (12, 8, 10)
    gone = "with one lost" if width >= NARROW else "one lost"
    titles = Cell(f"  {'enough':<{enough}}{'now':<{now}}{gone:<{less}}resource", QUIET)
    lines = [heading("HEADROOM", width), line(titles)]
    for one in headroom(snapshot):
        word = {True: Cell("● yes", UP), False: Cell("■ no", DOWN), None: Cell("? unknown", QUIET)}[one.holds]
        cells = Cell(f"  {word.text:<{enough}}", word.style), Cell(f"{one.now:<{now}}{one.one_less:<{less}}")
        lines.append(wrapped(cells, one.what, width))
    lines += [Content(""), heading("ADVICE", width)]
    for found in advise(snapshot, feed.session.sizing):
        lines.append(wrapped((Cell(f"  {found.subject}: ", STRONG),), found.says, width, STRONG, indent=4))
        lines += [wrapped((Cell("    because ", QUIET),), reason, width) for reason in found.because]
        if found.action:
            lines.append(line(Cell("    next: ", QUIET), Cell(found.action, CHANGING)))
    return lines
