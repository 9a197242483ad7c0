"""The report of a runbook run as one HTML file, without scripts or external content."""

from collections.abc import Sequence
from functools import partial
from pathlib import Path

from jinja2 import Environment, FileSystemLoader, StrictUndefined
from markupsafe import Markup

from console.change.runbook.evidence import Evidence, Moment
from console.change.runbook.report import ended, facts, integrity, measured
from console.cluster.base.times import format_time

TEMPLATE = "report.html"


def page(evidence: Evidence, drawings: Sequence[tuple[Moment, str]] = ()) -> str:
    """Render the document; `drawings` are trusted SVG. The same input gives the same text."""
    environment = Environment(
        loader=FileSystemLoader(Path(__file__).parent),
        autoescape=True,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        keep_trailing_newline=True,
    )
    return environment.get_template(TEMPLATE).render(
        run=evidence,
        facts=list(facts(evidence)),
        drawings=[(moment, Markup(drawing)) for moment, drawing in drawings],
        ended=ended,
        measured=measured,
        integrity=integrity(evidence),
        time=partial(format_time, zone=False),
    )
