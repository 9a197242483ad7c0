"""The settings of Sphinx for `make site`. The pages stay plain Markdown; the navigation follows docs/README.md."""

import re
from pathlib import Path

from sphinx.application import Sphinx

CONTENTS = Path(__file__).resolve().parents[2] / "docs/README.md"
START_PAGE = '<!doctype html><title>Watchkeeper</title><meta http-equiv="refresh" content="0; url=README.html">\n'

project = "Watchkeeper"
extensions = ["myst_parser"]
root_doc = "README"
include_patterns = ["*.md", "docs/**", "screenshots/README.md"]
exclude_patterns = [".*", "build", "dist"]
myst_heading_anchors = 6
highlight_language = "text"
suppress_warnings = ["misc.highlighting_failure"]  # examples are shortened with an ellipsis
html_theme = "furo"
html_title = project
html_copy_source = False
html_show_copyright = False


def format_navigation(caption: str, pages: list[str]) -> str:
    return "\n".join(["", "```{toctree}", ":hidden:", f":caption: {caption}", *pages, "```", ""])


def add_navigation(app: Sphinx, page: str, source: list[str]) -> None:
    """One group of pages for each section of the contents. A page that is in no group fails the build."""
    if page != root_doc:
        return
    source[0] += format_navigation("Overview", ["docs/README", "screenshots/README", "SECURITY"])
    for section in CONTENTS.read_text("utf-8").split("\n## ")[1:]:
        pages = [f"docs/{link}" for link in re.findall(r"\]\(([^)]+)\.md\)", section)]
        source[0] += format_navigation(section.splitlines()[0], pages)


def write_start_page(app: Sphinx, error: Exception | None) -> None:
    (app.outdir / "index.html").write_text(START_PAGE)


def setup(app: Sphinx) -> None:
    app.connect("source-read", add_navigation)
    app.connect("build-finished", write_start_page)
