"""What a new plan asks of the hosts: the tests of its steps, and that its facts come from the right machine."""

from console.change.actions.members.access_checks import check_database_access
from console.change.actions.nodes.checks import check_inspections, list_step_inspections
from console.change.model.plan import Check, Plan, merge_checks
from console.change.planning.registry import find_action
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.inspection import HostTest, InspectionRequest


def list_host_inspections(plan: Plan) -> list[InspectionRequest]:
    """A plan without steps is tested too: on the wrong machine, a stopped service seems to run already."""
    requests = list(list_step_inspections(plan.steps))
    if find_action(plan.action).reads_target_machine:
        requests.insert(0, InspectionRequest.for_host_test(HostTest.MACHINE, plan.target))
    elif plan.effect is Effect.READY:  # the key of another server would always seem to be the right one
        requests.insert(0, InspectionRequest.for_host_test(HostTest.INSTALLATION_MACHINE, plan.target))
    return list(dict.fromkeys(requests))


def list_further_inspections(plan: Plan) -> list[InspectionRequest]:
    """Those that are not read with the inspection of its action."""
    own = find_action(plan.action).make_inspection_request(plan.target, plan.parameters)
    included = (own, *own.parts) if own else ()
    return [request for request in list_host_inspections(plan) if request not in included]


def list_unread_host_inspections(plan: Plan, snapshot: Snapshot) -> list[InspectionRequest]:
    """Those whose first read has not ended."""
    ended = {inspection.request for inspection in snapshot.inspections}
    return [request for request in list_host_inspections(plan) if request not in ended]


def add_host_checks(snapshot: Snapshot, plan: Plan) -> tuple[Check, ...]:
    """The checks of the plan with those of the hosts. A mismatch comes first, because it may explain other failures."""
    found = check_inspections(snapshot, list_host_inspections(plan), plan.steps)
    mismatches = [check for check in found if check.result == "failed"]
    rest = merge_checks(plan.checks, (*found, *check_database_access(snapshot, plan.steps)))
    return (*(check for check in rest if check in mismatches), *(check for check in rest if check not in mismatches))
