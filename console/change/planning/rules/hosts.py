"""The checks on the hosts that the steps touch."""

from collections.abc import Iterator

from console.change.operations.members.access_checks import check_database_access
from console.change.operations.nodes.host_checks import check_inspections
from console.change.operations.nodes.shared_service import check_shared_services
from console.change.planning.draft import Draft, Lead, Remark
from console.change.planning.host_checks import list_host_inspections
from console.change.values.plan import merge_checks


def check_hosts_of_steps(draft: Draft) -> Iterator[Remark]:
    """Yield the results of the tests on the hosts. A mismatch comes first, because it may explain other failures."""
    snapshot = draft.snapshot
    steps = draft.plan.steps
    found = check_inspections(snapshot, list_host_inspections(draft.plan), steps)
    mismatches = [check for check in found if check.result == "failed"]
    checks = [*found, *check_database_access(snapshot, steps), *check_shared_services(snapshot, steps)]
    yield from (Lead(check) if check in mismatches else check for check in merge_checks((), checks))
