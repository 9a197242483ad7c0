"""The finding on units that an upgrade has replaced."""

from collections.abc import Iterator

from console.cluster.findings.finding import FindingRank, NextStep, make_warning, register_diagnosis
from console.cluster.snapshot import Finding, Snapshot

DOCS_SECTION_TITLE = "Nodes"


def suggest_new_unit(finding: Finding, _: Snapshot) -> NextStep:
    return NextStep(label=f"update the unit of {finding.subject} in the cluster file", node_to_update=finding.subject)


@register_diagnosis(
    "unit-renamed",
    title="A unit of {subject} has a new name",
    warning=FindingRank.FUTURE_RISK + 15,
    step=suggest_new_unit,
)
def detect_renamed_unit(snapshot: Snapshot) -> Iterator[Finding]:
    """A systemd unit in the cluster file now has another version in its name, as after an upgrade of PHP."""
    for node in snapshot.nodes:
        if node.renamed_units:
            names = "; ".join(f"{old} is now {new}" for old, new in node.renamed_units)
            fix = f"Run `watchkeeper config update {node.name}`, so that the console can stop and start it."
            yield make_warning(node.name, f"A unit of {node.name} has a new name: {names}. {fix}")
