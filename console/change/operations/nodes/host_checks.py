"""The checks of the hosts on which steps stop, start or reload a service."""

from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from console.base.values.abridged import Abridged
from console.change.operations.members.access_checks import check_database_access, make_access_query
from console.change.operations.nodes.node_state import is_down
from console.change.operations.nodes.shared_service import check_shared_services
from console.change.values.plan import Check, Step, merge_checks
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.inspection import StopFacts, Verification
from console.cluster.snapshot.questions import (
    AccessQuestion,
    BalancerMachineQuestion,
    HostTestResults,
    Inspection,
    MachineQuestion,
    Question,
    StartQuestion,
    StopQuestion,
    get_verification,
)

HOST_FIX = "correct this on its host first"


def check_hosts(snapshot: Snapshot, steps: Sequence[Step]) -> Iterator[Check]:
    """Check that the steps reach the right machine and the right service, which would start with its files.

    The servers must also keep their database. A proved mismatch refuses; what could not be tested is a warning.
    """
    yield from check_inspections(snapshot, list_step_inspections(steps), steps)
    yield from check_database_access(snapshot, steps)
    yield from check_shared_services(snapshot, steps)


def check_inspections(snapshot: Snapshot, questions: Iterable[Question], steps: Sequence[Step]) -> list[Check]:
    """The results of the tests of a stop, a start or a machine among these questions, one for each subject."""
    checks: list[Check] = []
    for question in questions:
        facts: StopFacts | HostTestResults | None = None
        if isinstance(question, StopQuestion):
            inspection = snapshot.get_inspection(question)
            facts = inspection.answer
            stays_stopped = all(step.op.started_service != question.node for step in steps)
            ends_loop = stays_stopped and _keeps_exiting(snapshot, question.node)
            checks += _check_stop_facts(inspection, ends_loop=ends_loop)
        elif isinstance(question, StartQuestion | MachineQuestion):
            facts = snapshot.get_inspection(question).answer
            checks += _check_host_test(snapshot, question)
        if facts and facts.site_certificate:
            checks.append(_check_site_certificate(snapshot, question.node, facts.site_certificate, steps))
    return merge_checks((), checks)


def _check_site_certificate(snapshot: Snapshot, name: str, result: Verification, steps: Sequence[Step]) -> Check:
    """Check that clients accept the certificate that a load balancer would load.

    For a stop without a start it only warns: that loads nothing, and may be the way around a fault.

    A reload reaches clients at once and has no rollback, so only a repair goes on after a test without an answer.
    """
    check = _check_verification(f"certificate of {name}", result, "accepted by clients")
    is_reloaded = any(step.op.reloaded_service == name for step in steps)
    if is_reloaded and result.is_unanswered and not snapshot.availability.requests.is_failing:
        return replace(check, is_warning_only=False, fix="try again, or use the runbook balancer-reload")
    is_loaded = any(name in (step.op.started_service, *step.op.changed_balancers) for step in steps)
    return check if is_reloaded or is_loaded or check.ok else replace(check, is_warning_only=True)


def _check_host_test(snapshot: Snapshot, question: StartQuestion | MachineQuestion) -> Iterator[Check]:
    """Yield the result of a test on a host, which is "not checked" if its read has failed.

    Before the first read it is unknown whether there is anything to test; screens and runs wait for that read.
    """
    inspection = snapshot.get_inspection(question)
    result = Verification(None, inspection.problem) if inspection.has_failed else get_verification(inspection)
    if result is None:
        return
    if isinstance(question, StartQuestion):
        yield _check_configuration(question.node, result)
    else:
        yield _check_verification(f"machine of {question.node}", result, "its own")


def _keeps_exiting(snapshot: Snapshot, name: str) -> bool:
    """Whether the node is in a restart loop, also at a moment when its service runs."""
    node = snapshot.find_node(name)
    return bool(node and (node.is_in_restart_loop or (node.automatic_restart and is_down(snapshot, name))))


def _check_stop_facts(inspection: Inspection[StopFacts], *, ends_loop: bool) -> Iterator[Check]:
    """Check the process, the application and the configuration of a service that is to stop.

    A service that already fails at each start loses nothing by a stop, so its configuration is only a warning.
    """
    name = inspection.request.member
    unread = Verification(None, inspection.problem)
    facts = inspection.answer or StopFacts(process=unread, configuration=unread)
    yield _check_verification(f"process of {name}", facts.process, "run by its service")
    if facts.application:
        yield _check_verification(f"application of {name}", facts.application, "in `service`")
    if facts.configuration:
        check = _check_configuration(name, facts.configuration)
        yield replace(check, is_warning_only=True) if ends_loop else check


def check_sized_application(snapshot: Snapshot, name: str) -> Iterator[Check]:
    """Check that the limits of a server go to its application, and not to the web server in front of that."""
    facts = snapshot.get_inspection(StopQuestion(name)).answer
    if facts and facts.sized_application:
        yield _check_verification(f"limits of the application of {name}", facts.sized_application, "in `size`")


def _check_configuration(name: str, result: Verification) -> Check:
    return _check_verification(f"configuration of {name}", result, "usable at the next start")


def list_step_inspections(steps: Sequence[Step]) -> Iterator[Question]:
    """What is asked of the hosts before these steps, each once. The tests of a stop include that of a start."""
    for node in filter(None, dict.fromkeys(step.op.used_machine for step in steps)):
        yield MachineQuestion(node)
    for node in dict.fromkeys(name for step in steps for name in step.op.changed_balancers):
        yield BalancerMachineQuestion(node)
    stopped = dict.fromkeys(step.op.tested_stop for step in steps)
    for node in filter(None, stopped):
        yield StopQuestion(node)
    for node in filter(None, dict.fromkeys(step.op.started_service or step.op.reloaded_service for step in steps)):
        if node and node not in stopped:
            yield StartQuestion(node)
    if query := make_access_query(steps):
        yield AccessQuestion(query=query)


def _check_verification(name: str, result: Verification, expected: str) -> Check:
    is_unchecked = result.is_passed is None
    is_ok = bool(result.is_passed) and not result.fix
    return Check(
        name=name,
        ok=is_ok,
        actual=f"not checked: {result.detail}" if is_unchecked else result.detail,
        expected=Abridged(expected) if is_unchecked else expected,
        fix=result.fix or (HOST_FIX if result.is_passed is False else ""),
        is_warning_only=not is_ok and result.is_passed is not False,
    )
