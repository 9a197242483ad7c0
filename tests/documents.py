"""The parts of the docs that are made from the project itself: keys and findings.

`make documents` writes them; a test compares them.
"""

from collections.abc import Callable
from importlib import import_module
from pathlib import Path

from console.cluster.diagnoses.finding import DECLARATIONS
from console.tui.key_table import as_declared
from tests.api_reference import describe_api

ROOT = Path(__file__).resolve().parents[1]
DOCS = ROOT / "docs"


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


GENERATED: dict[str, Callable[[], str]] = {"api": describe_api, "keys": as_declared, "findings": list_findings}
"""By the name in the comments around a part."""
PAGES = {"api": DOCS / "plugin-api.md", "keys": DOCS / "keys.md", "findings": DOCS / "findings.md"}


def written(name: str) -> str:
    """The text of a part's page, with the part as it should be."""
    begin, end = f"<!-- {name} -->", f"<!-- /{name} -->"
    head, rest = PAGES[name].read_text("utf-8").split(begin)
    return f"{head}{begin}\n\n{GENERATED[name]().strip()}\n\n{end}{rest.split(end)[1]}"


if __name__ == "__main__":
    for part, page in PAGES.items():
        page.write_text(written(part), "utf-8")
