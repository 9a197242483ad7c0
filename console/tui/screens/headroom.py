"""The page with the headroom of the cluster, and advice on scaling."""

from textual.content import Content

from console.cluster.advice import advise
from console.cluster.advice.headroom import measure_headroom
from console.tui.feed import Feed
from console.tui.widgets.styled_text import BOLD, CHANGING, DOWN, MUTED, UP, Cell, heading, line, paragraph

MIN_WIDTH_FOR_FULL_TITLES = 65


def draw_headroom(feed: Feed, width: int) -> list[Content]:
    """The headroom at the highest seen or recorded peak, then the advice with its reasons."""
    snapshot = feed.snapshot
    if snapshot is None:
        return [line(Cell("connecting…", CHANGING))]
    if not snapshot.has_been_read:
        message = "Reading the state of every node for the first time. The headroom is unknown until then."
        return [heading("HEADROOM", width), paragraph("  ", message, width, CHANGING)]
    if feed.connected and (recorder := feed.session.recorder):
        snapshot = recorder.peaks.add_to_snapshot(snapshot)
    enough, now, lost = (13, 10, 15) if width >= MIN_WIDTH_FOR_FULL_TITLES else (12, 8, 10)
    lost_title = "with one lost" if width >= MIN_WIDTH_FOR_FULL_TITLES else "one lost"
    titles = Cell(f"  {'enough':<{enough}}{'now':<{now}}{lost_title:<{lost}}resource", MUTED)
    lines = [heading("HEADROOM", width), line(titles)]
    for row in measure_headroom(snapshot):
        status = {True: Cell("● yes", UP), False: Cell("■ no", DOWN), None: Cell("? unknown", MUTED)}[row.is_sufficient]
        cells = (
            Cell(f"  {status.text:<{enough}}", status.style),
            Cell(f"{row.current:<{now}}{row.after_node_loss:<{lost}}"),
        )
        lines.append(paragraph(cells, row.label, width))
    lines += [Content(""), heading("ADVICE", width)]
    for advice in advise(snapshot, feed.session.sizing if feed.connected else None):
        lines.append(paragraph(Cell(f"  {advice.subject}: ", BOLD), advice.message, width, BOLD, indent=4))
        lines += [paragraph(Cell("    because ", MUTED), reason, width) for reason in advice.reasons]
        if advice.action:
            lines.append(line(Cell("    next: ", MUTED), Cell(advice.action, CHANGING)))
    return lines
