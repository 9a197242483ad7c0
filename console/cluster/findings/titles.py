"""The title of a finding, and the rest of its message."""

from console.base.values.text import clean
from console.cluster.findings.finding import FINDING_TYPES
from console.cluster.snapshot import Finding

MAX_TITLE_LENGTH = 60
SEPARATORS = (": ", "; ", ". ", ", but ", ", ")


def make_title(finding: Finding) -> str:
    """Return the finding's own title if that fits, or else the one that is declared for its code.

    A recording may have a code that this version lacks.
    """
    if 0 < len(finding.title) <= MAX_TITLE_LENGTH:
        return finding.title
    declared = FINDING_TYPES.get(finding.code)
    return clean(
        declared.title.replace("{subject}", finding.subject) if declared else finding.message, MAX_TITLE_LENGTH
    )


def make_explanation(finding: Finding) -> str:
    """The message, without a first clause that only repeats the title."""
    message = finding.message.removesuffix(".")
    title = make_title(finding)
    for separator in SEPARATORS:
        if message.startswith(title + separator):
            return message.removeprefix(title + separator)
    return "" if message == title else message
