"""The clients that would not move to another member: those that connect to one alone, and long operations.

They come and go, so they are no part of the steps or of the hash of a plan.

Clients with the same host and `appName`, or without one the same driver, count as one. So a direct client is missed
beside one that knows the replica set. MongoDB does not report the client of a cursor between two batches.
"""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from console.base.values.abridged import Abridged
from console.change.operations.members.long_reads import (
    describe_client,
    join_first,
    list_client_questions,
    list_leaving_nodes,
    list_reads,
    waits_for_reads,
)
from console.change.operations.members.long_writes import describe_long_writes, describe_wait, make_client_warning
from console.change.operations.members.shutdown_wait import SHORT_WAIT_S, is_worth_shortening
from console.change.planning.draft import Draft, Remark
from console.change.values.plan import Check, Plan
from console.cluster.snapshot.member_clients import ConnectedClient, MemberClients, OpenRead


def warn_of_long_writes(draft: Draft) -> Iterator[Remark]:
    return describe_long_writes(draft.snapshot, draft.plan)


def warn_of_dependent_clients(draft: Draft) -> Iterator[Remark]:
    """Yield what the plan does to direct clients and long reads; nothing before their first read.

    Screens and runs wait for that read.
    """
    snapshot = draft.snapshot
    plan = draft.plan
    reported = [check.actual for check in plan.checks]
    for question in list_client_questions(plan.main_steps):
        member = snapshot.find_member(question.node) or snapshot.find_member_of_service(question.node)
        inspection = snapshot.get_inspection(question)
        if member is None or inspection.is_pending:
            continue
        found = inspection.answer or MemberClients()
        if found.long_reads:
            yield from _warn_of_long_reads(plan, member.name, found.long_reads)
        if found.forgotten_cursors and list_leaving_nodes(plan.steps):
            cursors = list_reads(found.forgotten_cursors)
            yield make_client_warning(f"idle cursors on {member.name}", f"{cursors} would be closed")
        if found.direct_clients:
            yield _warn_of_direct_clients(plan, member.name, found.direct_clients)
        if is_worth_shortening(found.shutdown_wait_s) and any(step.op.stopped_service for step in plan.steps):
            yield Abridged(
                f"At its stop, {member.name} waits {found.shutdown_wait_s:g} s for its clients. "
                f"If none works on it, and your role allows it, the run shortens that to {SHORT_WAIT_S} s."
            )
        problem = inspection.problem or found.comparison_problem
        if problem and not any(problem in text for text in reported):  # one cause, once
            reported.append(problem)
            subject = "long reads and direct clients" if inspection.problem else "direct clients"
            yield _warn_of_unchecked_clients(f"{subject} of {member.name}", problem)


def _warn_of_long_reads(plan: Plan, member: str, reads: Sequence[OpenRead]) -> Iterator[Remark]:
    if waits_for_reads(plan):
        yield describe_wait(plan, list_reads(reads))
    elif list_leaving_nodes(plan.steps):  # reads survive a step-down
        yield make_client_warning(f"long reads on {member}", f"{list_reads(reads)} would be cut off")


def _warn_of_direct_clients(plan: Plan, member: str, clients: Sequence[ConnectedClient]) -> Check:
    """The warning about these clients. A stop harms each; whether they write, and so notice a step-down, is unknown."""
    if list_leaving_nodes(plan.steps):
        fate = f"any requests from there would fail while {member} is away"
    else:
        fate = f"any writes from there would fail until {member} is Primary again"
    names = join_first([describe_client(client) for client in clients], ", ")
    fix = "give such clients a connection string with all members and `replicaSet`"
    warning = make_client_warning(f"clients that connect only to {member}", f"{names}; {fate}", fix)
    return replace(warning, is_harm=bool(list_leaving_nodes(plan.steps)))


def _warn_of_unchecked_clients(name: str, problem: str) -> Check:
    """Return the warning that clients were not checked. Nothing was compared, so nothing is named as expected."""
    return Check(name=name, ok=False, actual=f"not checked: {problem}", expected="", is_warning_only=True)
