"""The clients that would not move to another member: those that connect to one alone, and long reads.

They come and go, so they are only warnings, and no part of the steps or of the hash of a plan.
"""

from collections.abc import Iterator, Sequence

from console.change.operations.members.long_writes import (
    find_step_down,
    make_client_warning,
    make_unchecked_client_warning,
)
from console.change.operations.members.operations import Reconfigure
from console.change.values.plan import Check, Plan, Step
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.member_clients import ConnectedClient, MemberClients, OpenRead
from console.cluster.snapshot.questions import MemberClientsQuestion
from console.values.duration import format_short_duration

MAX_NAMED_ITEMS = 3
"""The others are only counted."""


def list_client_questions(steps: Sequence[Step]) -> list[MemberClientsQuestion]:
    """A plan that steps a member down and also stops it asks only once."""
    step_down = find_step_down(steps)
    nodes = _list_leaving_nodes(steps) or ([step_down.address] if step_down else [])
    return list(map(MemberClientsQuestion, nodes))


def check_dependent_clients(snapshot: Snapshot, plan: Plan) -> Iterator[Check]:
    """Screens and runs wait for the first read, so there is no warning before it."""
    for question in list_client_questions(plan.steps):
        member = snapshot.find_member(question.node) or snapshot.find_member_of_service(question.node)
        inspection = snapshot.get_inspection(question)
        if member is None or inspection.is_pending:
            continue
        found = inspection.member_clients or MemberClients()
        if found.long_reads and _list_leaving_nodes(plan.steps):  # they survive a step-down
            yield _warn_of_reads(member.name, found.long_reads)
        if found.direct_clients:
            yield _warn_of_direct_clients(member.name, found.direct_clients, plan.steps)
        problem = inspection.problem or found.comparison_problem
        if problem and all(check.actual != f"not checked: {problem}" for check in plan.checks):  # one cause, once
            subject = "long reads and direct clients" if inspection.problem else "direct clients"
            yield make_unchecked_client_warning(f"{subject} of {member.name}", problem)


def _list_leaving_nodes(steps: Sequence[Step]) -> list[str]:
    """The nodes that are stopped, and the addresses of the members that are removed."""
    nodes = [step.op.stopped_service for step in steps if step.op.stopped_service]
    for change in (step.op for step in steps if isinstance(step.op, Reconfigure)):
        kept = {member.address for member in change.after}
        nodes += [member.address for member in change.before if member.address not in kept]
    return list(dict.fromkeys(nodes))


def _warn_of_reads(member: str, reads: Sequence[OpenRead]) -> Check:
    found = f"{_join_first([_describe_read(read) for read in reads], '; ')} would be cut off"
    return make_client_warning(f"long reads on {member}", found, "wait for their end, or start them again afterwards")


def _warn_of_direct_clients(member: str, clients: Sequence[ConnectedClient], steps: Sequence[Step]) -> Check:
    if find_step_down(steps):
        fate = f"any writes from there would fail until {member} is Primary again"
    else:
        fate = f"any requests from there would fail while {member} is away"
    names = _join_first([_describe_client(client) for client in clients], ", ")
    fix = "give such clients a connection string with all members and `replicaSet`"
    return make_client_warning(f"clients that connect only to {member}", f"{names}; {fate}", fix)


def _describe_read(read: OpenRead) -> str:
    """Such as `a cursor on shop.users (user report, for 15 s) of export at 10.0.0.7`."""
    details = filter(None, (read.user and f"user {read.user}", f"for {format_short_duration(read.duration_s)}"))
    subject = f"a {'cursor' if read.has_cursor else 'read'} on {read.collection} ({', '.join(details)})"
    named_first = sorted(read.possible_clients, key=lambda client: not client.application)
    owners = _join_first([_describe_client(client) for client in named_first], " or ", last=" or ")
    return f"{subject} of {owners}" if owners else subject


def _describe_client(client: ConnectedClient) -> str:
    return f"{client.application or client.driver or 'a client'} at {client.host}"


def _join_first(texts: Sequence[str], separator: str, *, last: str = " and ") -> str:
    others = len(texts) - MAX_NAMED_ITEMS
    return separator.join(texts[:MAX_NAMED_ITEMS]) + (f"{last}{others} more" if others > 0 else "")
