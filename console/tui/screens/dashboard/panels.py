"""The lines of the dashboard's panels: trends, what is running, and the impact of losing a failure domain."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import groupby
from math import ceil

from textual.content import Content

from console.cluster.analysis.serving import alike
from console.cluster.assessment.topology import domains, in_domains
from console.cluster.assessment.verdict import Condition
from console.cluster.base.times import format_clock
from console.cluster.history.samples import EVERY_S, KEPT_S
from console.cluster.history.series import Series, cluster_series
from console.cluster.snapshot import Admin, AppServer, Health, Snapshot
from console.tui.feed import Feed
from console.tui.runbook_driver import RunbookDriver
from console.tui.screens.dashboard.layout import FRAME, GRAPHS
from console.tui.screens.dashboard.running import running_lines
from console.tui.screens.dashboard.tables import MANY
from console.tui.screens.dashboard.text import FindingsText, events_part
from console.tui.terminal.glyphs import CharacterSet
from console.tui.view import View
from console.tui.widgets.chart import MARK, current, spark, trend
from console.tui.widgets.panel import Panel, Part
from console.tui.widgets.styled_text import CHANGING, QUIET, STRONG, UNKNOWN, UP, WARN, Cell, line, paragraph
from console.tui.widgets.symbols import HEALTH, lost

APART = 3
"""Columns between two graphs."""
SPARK_LEAST = 4
MARKED = ("admin", "weight", "reload", "primary", "config", "lease")
"""The kinds of events that are marked below the graphs: changes by operators, and new Primaries."""
CALM_S = 20.0
"""How often the trends of a healthy cluster change: the bytes count on a slow line."""
NO_DOMAIN = "no domain"
GRID = "APP SERVERS BY FAILURE DOMAIN"
NAMES = 5
"""More nodes of a failure domain are counted."""


def fill(
    screen: View[None], feed: Feed, guide: RunbookDriver, heights: Mapping[str, int], findings: FindingsText
) -> None:
    """Fill the panels of the dashboard, for the heights that they have."""
    snapshot = feed.snapshot
    if snapshot is None:
        return
    frame = FRAME if screen.has_class("wide") else 0
    dots = "⣿" not in getattr(screen.app, "repertoire", CharacterSet()).lacks
    found, below = heights["findings"] - (frame or 1), heights["below"]
    present = screen.query_one("#now", Panel)
    wide = present.content_size.width or screen.size.width // 2
    running = now_and_next(feed, guide, wide) if frame else ("", ())
    now = min(below // 2, 2 + len(running[1])) if frame else 0
    present.styles.height = now
    present.display = now > 0
    screen.query_one("#node").display = frame > 0
    events = below - now - (frame or 1)
    samples = feed.session.history
    measured = frame, samples[-1].at_s if samples else None
    marked = next((at for at, change in feed.events if change.kind in MARKED), None)
    about = {
        "trends": (*measured, heights["trends"], marked, feed.verdict and feed.verdict.condition),
        "domains": (*measured, snapshot.tolerates, feed.verdict),
    }
    parts: dict[str, Callable[[int], Part]] = {
        "findings": lambda width: (findings if width == findings.width else FindingsText(snapshot, width)).part(
            max(1, found)
        ),
        "grid": lambda width: (GRID if frame else "", grid_lines(snapshot, width, heights["grid"] - frame)),
        "trends": lambda width: trends(feed, width, heights["trends"] - frame, dots),
        "now": lambda width: running if width == wide else now_and_next(feed, guide, width),
        "events": lambda width: events_part(feed.events, width, max(0, events)),
        "domains": lambda _: domain_lines(snapshot),
    }
    for name, draw in parts.items():
        screen.query_one(f"#{name}", Panel).tell(draw, about.get(name))


def trends(feed: Feed, width: int, height: int, dots: bool) -> Part:
    """Requests, errors, latency and lag of the last minutes side by side; in one line if there is no room for more."""
    title, samples = f"LAST {KEPT_S / 60:.0f} MIN", feed.session.history
    if not samples:
        says = f"the first measurement follows after {EVERY_S:g} s"
        return title if height > 1 else "", [line(Cell(f" {says}"[:width], QUIET))]
    if feed.verdict and feed.verdict.condition is Condition.HEALTHY:
        ends_s = samples[-1].at_s // CALM_S * CALM_S
        samples = tuple(sample for sample in samples if sample.at_s <= ends_s) or samples
    curves, now_s = cluster_series(samples), samples[-1].at_s
    if height < GRAPHS:
        return "", [_sparks(curves, now_s, width)]
    own = (width - APART * (len(curves) - 1)) // len(curves)
    changed = [(at, change) for at, change in feed.events if change.kind in MARKED]
    marks = [samples[-1].at_s - (feed.newest_at - at).total_seconds() for at, _ in changed]
    if changed and height > GRAPHS:
        title += f"   {MARK} {format_clock(changed[0][0], 'minutes', zone=False)} {changed[0][1].says}"
    columns = [trend(one, now_s, own, height - 2, dots, marks) for one in curves]
    gap = Cell(" " * APART)
    return title if height != GRAPHS else "", [
        line(*[cell for part in row for cell in (*part, gap)][:-1]) for row in zip(*columns, strict=True)
    ]


def _sparks(curves: Sequence[Series], now_s: float, width: int) -> Content:
    """One line with the current values and small graphs."""
    words = [(f" {one.title} ", current(one)) for one in curves]
    room = (width - sum(len(title) + len(value.text) + 2 for title, value in words)) // len(curves)
    cells: list[Cell] = []
    for (title, value), one in zip(words, curves, strict=True):
        cells += [Cell(title, QUIET), value, Cell(" ")]
        if room >= SPARK_LEAST:
            cells += [Cell(spark(one, now_s, room), "$primary"), Cell(" ")]
    return line(*cells)


def grid_height(snapshot: Snapshot, width: int) -> int:
    """The lines that a character for each application server needs; 0 for few servers, which have rows."""
    if len(snapshot.app_servers) < MANY:
        return 0
    sizes = Counter(server.domain or NO_DOMAIN for server in snapshot.app_servers)
    each = max(1, width - _margin(sizes))
    return sum(ceil(size / each) for size in sizes.values())


def grid_lines(snapshot: Snapshot, width: int, height: int) -> list[Content]:
    """One character for each application server, by failure domain; numbers if there is no room for that."""
    if len(snapshot.app_servers) < MANY:
        return []
    rows: dict[str, list[AppServer]] = {}
    for server in in_domains(snapshot.app_servers):
        rows.setdefault(server.domain or NO_DOMAIN, []).append(server)
    groups = alike(snapshot.app_servers)
    serving = Counter({domain: 0 for domain in rows})
    for group in groups:
        serving[group[0].domain or NO_DOMAIN] += len(group) * group[0].serving
    mark_of = {server.name: mark for group in groups for mark in [server_mark(group[0])] for server in group}
    margin, whole = _margin(rows), grid_height(snapshot, width) <= height
    each = max(1, width - margin)
    lines = []
    for domain, servers in rows.items():
        says = Cell(f"{serving[domain]} of {len(servers)} serving", QUIET)
        name = Cell(f" {domain}".ljust(margin), STRONG)
        if not whole:
            lines.append(line(name, says))
            continue
        for begin in range(0, len(servers), each):
            marks = [mark_of[server.name] for server in servers[begin : begin + each]]
            lines.append(line(name if begin == 0 else Cell(" " * margin), *_joined(marks)))
    return lines


def _margin(names: Iterable[str]) -> int:
    return max(map(len, names)) + 4


def server_mark(server: AppServer) -> Cell:
    """The state of a server in one character."""
    if server.health is not Health.UP:
        return Cell(HEALTH[server.health].text[0], HEALTH[server.health].style)
    if any(pool.admin is not Admin.READY for pool in server.pools):
        return Cell("▼", CHANGING)
    return Cell("●", QUIET) if server.serving else Cell("▲", WARN)


def _joined(marks: Sequence[Cell]) -> Iterator[Cell]:
    """One cell for equal characters that follow each other."""
    for mark, same in groupby(marks):
        yield Cell(mark.text * len(list(same)), mark.style)


def now_and_next(feed: Feed, guide: RunbookDriver, width: int) -> Part:
    """What is running, by whom, and what is out of service by plan."""
    snapshot = feed.snapshot
    lines = running_lines(feed, guide, width)
    lines += [paragraph((Cell(" ▲ ", WARN),), one, width, WARN) for one in feed.interrupted]
    holds = {hold.target: hold for hold in snapshot.holds} if snapshot else {}
    for server in _out_of_service(snapshot) if snapshot else ():
        admins = sorted({str(pool.admin) for pool in server.pools if pool.admin is not Admin.READY})
        says = f"in {' and '.join(admins)}"
        if hold := holds.get(server.name):
            held = hold.describe(feed.newest_at)
            says = held if admins == [hold.admin] else f"{says}; {held}"
        lines.append(paragraph((Cell(f" {server.name}  ", STRONG),), says, width))
    if snapshot and any(not pool.known for group in alike(snapshot.app_servers) for pool in group[0].pools):
        lines.append(line(Cell(" ? ", UNKNOWN), "some load balancers do not answer: what is in service is unknown"))
    if snapshot and not snapshot.looked_at:
        lines.append(line(Cell(" reading…", CHANGING)))
    if not lines:
        lines = [line(Cell(" ● ", UP), "nothing is running, nothing is out of service by plan")]
    return "NOW", [row for text in lines for row in text.split("\n")]  # the panel's height is their number


def _out_of_service(snapshot: Snapshot) -> list[AppServer]:
    """The servers that are in drain or in maintenance anywhere."""
    groups = (group for group in alike(snapshot.app_servers) if group[0].admins - {Admin.READY})
    names = {server.name for group in groups for server in group}
    return [server for server in snapshot.app_servers if server.name in names] if names else []


def domain_lines(snapshot: Snapshot) -> Part:
    """What would happen if a failure domain were lost."""
    title, there = "IF A FAILURE DOMAIN WERE LOST", [domain for domain in domains(snapshot) if domain.name]
    if not there:
        return title, [line(Cell(" no failure domains in the cluster file", QUIET))]
    rows = []
    for domain in there:
        names = (*domain.balancers, *domain.app_servers, *domain.members)
        rows.append((domain.name, " ".join(names) if len(names) <= NAMES else f"{len(names)} nodes", lost(domain)))
    first, second = (max(len(row[column]) for row in rows) + 2 for column in (0, 1))
    return title, [
        line(Cell(f" {name:<{first}}", STRONG), Cell(f"{nodes:<{second}}", QUIET), impact)
        for name, nodes, impact in rows
    ]
