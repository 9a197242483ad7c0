"""The parts of the docs that are made from the project itself: keys, findings, and the gallery of screens.

`make documents` writes them; a test compares them.
"""

import re
from collections.abc import Callable, Iterator
from importlib import import_module
from itertools import groupby
from pathlib import Path

from console.cluster.diagnoses.finding import DECLARATIONS
from console.tui.key_table import as_declared

ROOT = Path(__file__).resolve().parents[1]
DOCS = ROOT / "docs"
SIZE = re.compile(r"-(\d+x\d+)$")
SHOWN = "120x40"
"""The size of the screens that are shown; the others are linked."""


def gallery() -> str:
    """One picture of each screen, and links to its states and sizes."""
    return "\n".join(_gallery())


def list_findings() -> str:
    """A table for each section, from the declarations in the code."""
    sections: dict[str, list[str]] = {}
    import_module("console.cluster.diagnoses")
    for declared in sorted(DECLARATIONS.values(), key=lambda declared: (min(declared.ranks.values()), declared.code)):
        meaning = " ".join((declared.detect.__doc__ or "").split())
        row = f"| `{declared.code}` | {', '.join(declared.ranks)} | {meaning} | {declared.advice} |\n"
        sections.setdefault(import_module(declared.detect.__module__).SECTION, []).append(row)
    head = "| code | severity | meaning | what to do |\n|---|---|---|---|\n"
    return "\n".join(f"## {title}\n\n{head}{''.join(rows)}" for title, rows in sorted(sections.items()))


GENERATED: dict[str, Callable[[], str]] = {"keys": as_declared, "gallery": gallery, "findings": list_findings}
"""By the name in the comments around a part."""
PAGES = {"keys": DOCS / "keys.md", "gallery": DOCS / "screens.md", "findings": DOCS / "findings.md"}


def written(name: str) -> str:
    """The text of a part's page, with the part as it should be."""
    begin, end = f"<!-- {name} -->", f"<!-- /{name} -->"
    head, rest = PAGES[name].read_text("utf-8").split(begin)
    return f"{head}{begin}\n\n{GENERATED[name]().strip()}\n\n{end}{rest.split(end)[1]}"


def _gallery() -> Iterator[str]:
    names = sorted(path.stem for path in (ROOT / "screenshots").glob("*.svg"))
    for screen, those in groupby(names, key=lambda name: name.partition("-")[0]):
        states: dict[str, list[str]] = {}
        for name in those:
            size = SIZE.search(name)
            states.setdefault(SIZE.sub("", name), []).append(size[1] if size else "")
        yield f"### {screen}\n"
        first = min(states, key=lambda state: (SHOWN not in states[state], state))
        best = SHOWN if SHOWN in states[first] else states[first][0]
        yield f"![{first}](../screenshots/{first}-{best}.svg)\n"
        for state, sizes in states.items():
            links = " ".join(f"[{size}](../screenshots/{state}-{size}.svg)" for size in sorted(sizes, key=len))
            yield f"- {state}: {links}"
        yield ""


if __name__ == "__main__":
    for part, page in PAGES.items():
        page.write_text(written(part), "utf-8")
