"""Compares screens with their approved files.

A picture that a document shows is in `screenshots/`. All other files are in `tests/screens/approved/`, most as text.
One console is resized from size to size: that is faster than one for each, and shows that it draws itself anew.

With PICTURES=DIR a picture of every size is also written to DIR. VARIANTS="200x50 watchkeeper-light ascii" adds one
picture for each word: a size, a theme, or `ascii`. Those are only written, not compared.
"""

import os
import re
import time
import warnings
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from difflib import unified_diff
from functools import cache
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

from pytest_textual_snapshot import SVGImageExtension, normalize_svg  # type: ignore[import-untyped]
from rich.cells import cell_len
from syrupy.assertion import SnapshotAssertion
from syrupy.data import SnapshotCollections
from textual.geometry import Size

from console.tui.app import Console
from console.tui.terminal.glyphs import ASCII_CHARSET
from tests.tui.driver import Driver, drive

ROOT = Path(__file__).resolve().parents[2]
SCREENSHOTS = ROOT / "screenshots"
APPROVED = ROOT / "tests/screens/approved"
PICTURES = Path(os.environ["PICTURES"]).absolute() if os.environ.get("PICTURES") else None
VARIANTS = os.environ.get("VARIANTS", "").split()

PICTURE_SIZE = "120x40"
SIZES = ("60x20", "80x24", PICTURE_SIZE)
"""The smallest first: it is seen as it opens, the others as it is resized."""
OTHER_THEMES = ("watchkeeper-light", "high-contrast", "colour-blind-safe")
WIDE_DASHBOARDS = ("calm", "primary-lost", "draining", "unknown", "empty", "large", "crowd")
OTHER_SIZES = {
    **{f"dashboard-{state}": (*SIZES, "160x45") for state in WIDE_DASHBOARDS},
    **{f"dashboard-{theme}": (PICTURE_SIZE,) for theme in OTHER_THEMES},
    "dashboard-tour": SIZES[1:],
    "topology": ("60x20", "80x24", "100x30", PICTURE_SIZE),
    "too-small": ("20x5",),
    "flow-patch-night-plan": ("80x24", "100x30", PICTURE_SIZE),
}
SIZES_BY_SCREEN = {"replay": SIZES[1:], "flow": SIZES[1:], "replace": SIZES[1:]}
COLOURED_CASES = {
    *(f"dashboard-{theme}" for theme in OTHER_THEMES),
    *(f"dashboard-{state}" for state in ("calm", "primary-lost", "draining", "unknown", "failing", "marked")),
    *(f"flow-{flow}-result" for flow in ("drain", "unreachable", "step-down", "add-secondary", "resize", "runbook")),
    *(f"plan-{state}" for state in ("safe", "degraded", "refused")),
    *(f"progress-{state}" for state in ("question", "undone")),
    *(f"runbook-{state}" for state in ("question", "problem")),
    "connections",
    "dashboard-enlarged-charts",
    "detail-member",
    "finder",
    "findings-evidence",
    "fleet",
    "journal-records",
    "logs",
    "manual-search",
    "menu-refused",
    "readiness-faults",
    "themes",
    "timeline",
    "topology-primary-lost",
}
"""These have a picture even if no document shows it: each theme, and a few states of each kind of colouring."""
SCREEN_NAME = re.compile(r"^(too-small|runbook-list|runbook-reading|\w+)-?")
"""The name of a case is that of its screen, then that of its state."""

TIMEOUT_S = 15.0
"""How long a screen may take on a busy machine until it looks as approved."""
SETTLE_S = 1.0
"""How long a screen must stay the same before it is approved."""
CELL_WIDTH = 12.2
"""In the SVG that Rich writes."""

Before = Callable[[Driver], Awaitable[None]]


@cache
def list_shown_pictures() -> set[Path]:
    """The pictures that the documents show."""
    documents = [*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md"), SCREENSHOTS / "README.md"]
    return {
        (document.parent / link).resolve()
        for document in documents
        for link in re.findall(r"\]\(([\w./-]+\.svg)\)", document.read_text("utf-8"))
    }


def list_files(name: str) -> dict[str, Path]:
    """The approved files of a case by size."""
    _, screen, _ = SCREEN_NAME.split(name)
    return {size: _locate_file(name, size) for size in OTHER_SIZES.get(name, SIZES_BY_SCREEN.get(screen, SIZES))}


def _locate_file(name: str, size: str) -> Path:
    picture = _name_picture(name, size)
    if SCREENSHOTS / picture in list_shown_pictures():
        return SCREENSHOTS / picture
    if name in COLOURED_CASES and size == PICTURE_SIZE:
        return APPROVED / picture
    return APPROVED / picture.with_suffix(".txt")


def _name_picture(name: str, variant: str) -> Path:
    _, screen, state = SCREEN_NAME.split(name)
    return Path(screen, f"{state or 'default'}-{variant}.svg")


def extract_text(svg: str) -> str:
    """The characters of a screenshot, each in its line and column."""
    lines = [""]
    for element in ElementTree.fromstring(svg).iterfind(".//{*}text[@clip-path]"):
        if element.text == "\n":
            lines.append("")
        else:
            column = round(float(element.attrib["x"]) / CELL_WIDTH)
            lines[-1] += " " * (column - cell_len(lines[-1])) + (element.text or "").replace("\xa0", " ")
    return "\n".join(line.rstrip() for line in lines).rstrip() + "\n"


def make_extension(path: Path) -> type[Any]:
    """The extension of pytest-textual-snapshot, with this file instead of one that is named after the test."""

    class Approved(SVGImageExtension):  # type: ignore[misc]
        @classmethod
        def get_location(cls, **_: Any) -> str:
            return str(path)

        @classmethod
        def write_snapshot(cls, **arguments: Any) -> None:
            with warnings.catch_warnings(action="ignore"):  # about names that do not begin with the test's
                super().write_snapshot(**arguments)

        def discover_snapshots(self, **_: Any) -> SnapshotCollections:
            return SnapshotCollections()  # test_files.py finds unused files, also if only some tests run

    return Approved


@dataclass
class Gallery:
    """Compares what a console shows with the approved files."""

    snapshot: SnapshotAssertion
    folder: Path
    """Where pictures of screens that differ are written."""

    async def __call__(self, app: Console, name: str, before: Before | None) -> None:
        """Compare the console at every size, connected and brought to a state; None: before it is connected."""
        async with drive(app, _parse_size(next(iter(list_files(name)))), connect=before is not None) as pilot:
            if before is not None:
                await before(pilot)
            await self.check_all_sizes(pilot, name)

    async def check_screen(self, pilot: Driver, name: str) -> None:
        """Compare one screen of a running flow, at its current size."""
        difference = await self._compare(pilot, list_files(name)["x".join(map(str, pilot.app.size))])
        assert not difference, difference

    async def check_all_sizes(self, pilot: Driver, name: str) -> None:
        """Compare the current screen at every size; the console keeps the last one."""
        differences = []
        for size, file in list_files(name).items():
            await _resize(pilot, _parse_size(size))
            differences.append(await self._compare(pilot, file))
        for variant in VARIANTS:
            _write((PICTURES or self.folder) / _name_picture(name, variant), await _draw_variant(pilot, variant))
        assert not any(differences), "".join(differences)

    async def _compare(self, pilot: Driver, path: Path) -> str:
        """How the screen differs from its file; empty as soon as it does not."""
        file = path.relative_to(path.parents[1])
        approved = _read(path)
        started_s = changed_s = time.monotonic()
        current = None
        while current != approved and time.monotonic() - started_s < TIMEOUT_S:
            await pilot.pause(0.03)
            svg = normalize_svg(pilot.app.export_screenshot(simplify=True))
            previous, current = current, svg if file.suffix == ".svg" else extract_text(svg)
            if current != previous:
                changed_s = time.monotonic()
            elif self.snapshot.session.update_snapshots and time.monotonic() - changed_s > SETTLE_S:
                break
        matches = self.snapshot(name=path.stem, extension_class=make_extension(path)) == current
        picture = (PICTURES or self.folder) / file.with_suffix(".svg")
        if PICTURES or not matches:
            _write(picture, svg)
        if matches:
            return ""
        expected = extract_text(approved) if approved and file.suffix == ".svg" else approved
        lines = unified_diff(expected.splitlines(), extract_text(svg).splitlines(), "approved", "current", lineterm="")
        return "\n".join([f"{file} is not as approved; see {picture}", *(list(lines) or ["only styles differ"]), ""])


async def _draw_variant(pilot: Driver, variant: str) -> str:
    """A picture of the screen at another size, in another theme, or in ASCII. The console is then as before."""
    app = pilot.app
    size, theme, charset = app.size, app.theme, app.charset
    if variant == "ascii":
        app.charset = ASCII_CHARSET
    elif variant[0].isdigit():
        await _resize(pilot, _parse_size(variant))
    else:
        app.theme = variant
    app.refresh_css(animate=False)
    await pilot.pause(SETTLE_S)
    svg = normalize_svg(app.export_screenshot(simplify=True))
    app.theme, app.charset = theme, charset
    app.refresh_css(animate=False)
    await _resize(pilot, size)
    return str(svg)


def _read(path: Path) -> str:
    return path.read_text("utf-8") if path.exists() else ""


def _write(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text, "utf-8")


def _parse_size(text: str) -> Size:
    return Size(*map(int, text.split("x")))


async def _resize(pilot: Driver, size: Size) -> None:
    if pilot.app.size != size:
        await pilot.resize_terminal(*size)
    while pilot.app.screen.size != size:
        await pilot.pause(0.03)
