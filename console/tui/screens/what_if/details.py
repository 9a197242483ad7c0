"""What the view says about the selected node or failure domain, and the page with all tests of a row."""

from textual.content import Content

from console.presentation.joined_tests import is_whole_domain, present_all_tests
from console.presentation.readiness import FAILURE_TITLE, describe_counts, present_test, summarize_failure
from console.presentation.rows import Row, Section, make_note_row
from console.presentation.states import present_finding
from console.presentation.topology import present_health_reports
from console.tui.screens.what_if.assessment import Assessment
from console.tui.screens.what_if.places import Line
from console.tui.widgets.panel import PanelContent
from console.tui.widgets.rows import draw_rows, draw_sections

NO_DOMAIN_HINT = "To see what the loss of a rack would do, set `domain` in the [[nodes]] tables of the cluster file."
MORE_SERVERS_HINT = "To find one of its other servers, press / and type the name."


def draw_place(assessment: Assessment, line: Line, tier: str, width: int) -> PanelContent:
    """What each source reports about the node, with its findings; without a node, the failure domain."""
    snapshot = assessment.snapshot
    name = line.get_name(tier)
    find_node = {"balancer": snapshot.find_balancer, "app": snapshot.find_app_server}.get(tier, snapshot.find_member)
    if name and (node := find_node(name)):
        title, rows = present_health_reports(snapshot, node)
        findings = [present_finding(finding) for finding in snapshot.findings if finding.subject == name]
        return title, draw_rows([*rows, *findings], width, 1)
    hints = [make_note_row(MORE_SERVERS_HINT)] if line.node_by_tier[tier] else []
    domain = next((domain for domain in assessment.domains if domain.name and domain.name == line.place.domain), None)
    if domain is None:
        return "no failure domain", draw_rows([*hints, make_note_row(NO_DOMAIN_HINT)], width, 1)
    losses = [row for row in assessment.readiness.rows if is_whole_domain(row, domain)]
    rows = [
        *(Row(FAILURE_TITLE, status=summarize_failure(row)) for row in losses[:1]),
        Row("left", domain.remainder),
        Row("contains", ", ".join(domain.nodes)),
    ]
    return f"failure domain {domain.name}", draw_rows([*hints, *rows], width, 1)


def draw_all_tests(assessment: Assessment, name: str, width: int) -> list[Content]:
    """Draw the tests of the row that now has this machine or failure domain, and those of the whole site."""
    sections = next((present_all_tests(joined) for joined in assessment.losses if name in joined.names), [])
    readiness = assessment.readiness
    common = [present_test(test, test.subject) for test in readiness.common_tests]
    total = make_note_row(f"All tests: {describe_counts(readiness)}")
    return draw_sections([*sections, Section("all machines", [*common, total])], width)
