"""A warning that several nodes share is shown once."""

from console.cluster.findings.requirements import check_requirements
from console.presentation.equal_warnings import merge_equal_warnings
from tests.cluster.pictures import calm, primary_lost, with_pools


def test_only_warnings_that_differ_in_nothing_but_their_node_become_one() -> None:
    snapshot = calm()
    for server, backend in (("app1", "web"), ("app2", "app"), ("app3", "web")):
        snapshot = with_pools(snapshot, server, backend=backend, check_reads_body=False)
    warnings = check_requirements(snapshot)
    shared, single = merge_equal_warnings(warnings)
    assert shared.title == "Checks of app1 may test only the status (+1 more)"
    assert shared.message == f"{warnings[0].message} The same applies to app3."
    assert single == warnings[1]


def test_faults_stay_apart() -> None:
    findings = [*primary_lost().findings] * 2
    assert merge_equal_warnings(findings) == findings != []
