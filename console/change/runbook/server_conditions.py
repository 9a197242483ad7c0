"""The conditions on all application servers, before and during a planned downtime."""

from msgspec.structs import replace

from console.base.values.text import join_names
from console.change.actions.nodes.installation_checks import check_same_files
from console.change.values.plan import Check
from console.cluster.replication.reachability import is_seen_up
from console.cluster.snapshot import Admin, AppServer, Snapshot, SuccessState
from console.cluster.snapshot.inspection import Verification
from console.cluster.snapshot.questions import ClientWritesQuestion, StartQuestion, get_verification


def list_pooled_servers(snapshot: Snapshot) -> list[AppServer]:
    return [server for server in snapshot.app_servers if server.entries]


def list_start_questions(snapshot: Snapshot) -> list[StartQuestion]:
    return [StartQuestion(server.name) for server in list_pooled_servers(snapshot)]


def check_servers_would_start(snapshot: Snapshot) -> Check:
    """Check that every server would start with its present configuration. As in a plan, only a proved fault fails."""
    faults = []
    untested = []
    for question in list_start_questions(snapshot):
        result = get_verification(snapshot.get_inspection(question))
        if result is None or result.is_passed is None:
            untested.append(question.node)
        elif not result.is_passed:
            faults.append(f"{question.node}: {result.detail}")
    check = Check(
        name="configurations of the servers",
        ok=not faults,
        actual="; ".join(faults) or "valid",
        expected="usable at the next start",
        fix="correct this on its host first",
    )
    if untested and not faults:
        fix = "`watchkeeper readiness` shows why"
        return replace(check, ok=False, actual=f"not checked on {join_names(untested)}", fix=fix, is_warning_only=True)
    return check


def check_servers_are_equal(snapshot: Snapshot) -> Check:
    return check_same_files(snapshot, list_pooled_servers(snapshot))


def list_reachable_servers(snapshot: Snapshot) -> list[str]:
    """Return the servers that clients may reach. An unknown state counts, and so does a drain, for sticky clients."""
    return [
        server.name
        for server in snapshot.app_servers
        if any(not entry.known or entry.admin is not Admin.MAINT for entry in server.entries)
    ]


def check_servers_are_idle(snapshot: Snapshot) -> Check:
    """Check that no client reaches a server, and that nothing writes to the database."""
    inspection = snapshot.get_inspection(ClientWritesQuestion())
    result = inspection.answer or Verification(None, f"unknown: {inspection.problem}")
    fix = "end the task that writes" if inspection.answer else "make sure of it yourself, and skip this stage"
    if snapshot.unmanaged_balancer:
        if snapshot.availability.requests.result is not SuccessState.NO:
            result = Verification(None, "unknown, the site does not seem to be closed")
            fix = "close it; if no probe can show that it is closed, make sure of it yourself, and skip this stage"
    elif unread := [balancer.name for balancer in snapshot.balancers if not is_seen_up(balancer)]:
        result = Verification(None, f"unknown, {join_names(unread)} cannot be read")
        fix = "repair it, or stop it and skip this stage"
    elif names := list_reachable_servers(snapshot):
        result = Verification(False, f"clients can reach {join_names(names)}")
        fix = "put every server into maintenance, or roll back"
    return Check(
        name="writes of the application", ok=bool(result.is_passed), actual=result.detail, expected="none", fix=fix
    )
