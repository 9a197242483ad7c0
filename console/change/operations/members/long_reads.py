"""The long reads, such as a dump, that would be cut off when their member leaves.

Like long writes, they are no part of the steps or of the hash of a plan. The engine waits for them (member_drain.py).
"""

from collections.abc import Sequence

from console.base.values.duration import format_short_duration
from console.base.values.immutable import Immutable
from console.change.operations.members.long_writes import CUT_OFF, WAIT
from console.change.operations.members.operations import Reconfigure, StepDown
from console.change.values.action import Parameter
from console.change.values.plan import Plan, Step
from console.change.values.proof import Proof, ProofResult, is_outdated, make_no_data_result
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.member_clients import ConnectedClient, OpenRead
from console.cluster.snapshot.questions import MemberClientsQuestion

MAX_NAMED_ITEMS = 3
"""How many reads or clients a text names. The others are only counted."""
LONG_READS_PARAMETER = Parameter(
    name="long-reads",
    value_type=str,
    default=WAIT,
    description="Before a member stops or is removed, wait for long reads such as a dump, or cut them off",
    choices=(WAIT, CUT_OFF),
    hint="cut-off: do not wait for them",
    tier="replica_set",
    is_rare=True,
)


class NoLongReads(Immutable, Proof, tag="NoLongReads"):
    """A member has no read and no cursor that has been open for long."""

    member: str
    node: str
    """The name or address under which its plan has asked for its clients."""

    @property
    def description(self) -> str:
        return f"{self.member} has no long reads"

    @property
    def question(self) -> MemberClientsQuestion:
        return MemberClientsQuestion(self.node)

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        inspection = snapshot.get_inspection(self.question)
        if is_outdated(inspection.age_s, since_s):
            return make_no_data_result(f"on the reads of {self.member}")
        if inspection.problem:
            return ProofResult(False, f"cannot list the reads of {self.member}: {inspection.problem}")
        if reads := inspection.answer and inspection.answer.long_reads:
            return ProofResult(False, f"{self.member} still has {list_reads(reads, with_times=False)}")
        return ProofResult(True, self.description)


def waits_for_reads(plan: Plan) -> bool:
    """Whether the run waits for long reads: only before a stop or a removal, as they survive a mere step-down."""
    return plan.parameters.get(LONG_READS_PARAMETER.name) != CUT_OFF and bool(list_leaving_nodes(plan.steps))


def list_leaving_nodes(steps: Sequence[Step]) -> list[str]:
    """The nodes that are stopped, and the addresses of the members that are removed."""
    nodes = [step.op.stopped_service for step in steps if step.op.stopped_service]
    for change in (step.op for step in steps if isinstance(step.op, Reconfigure)):
        kept = {member.address for member in change.after}
        nodes += [member.address for member in change.before if member.address not in kept]
    return list(dict.fromkeys(nodes))


def list_client_questions(steps: Sequence[Step]) -> list[MemberClientsQuestion]:
    """Return a question for each member that these steps take from its clients; one also if it steps down and stops."""
    former_primaries = [step.op.address for step in steps if isinstance(step.op, StepDown)]
    return list(map(MemberClientsQuestion, list_leaving_nodes(steps) or former_primaries))


def list_reads(reads: Sequence[OpenRead], *, with_times: bool = True) -> str:
    """The first reads as text. Without times, it changes only when the reads do."""
    return join_first([_describe_read(read, with_time=with_times) for read in reads], "; ")


def _describe_read(read: OpenRead, *, with_time: bool) -> str:
    """Return a text such as `a cursor on shop.users (user report, for 15 s) of export at 10.0.0.7`."""
    details = [f"user {read.user}"] if read.user else []
    if with_time:
        details.append(f"for {format_short_duration(read.duration_s)}")
    subject = f"a {'cursor' if read.has_cursor else 'read'} on {read.collection}"
    if details:
        subject += f" ({', '.join(details)})"
    named_first = sorted(read.possible_clients, key=lambda client: not client.application)
    owners = join_first([describe_client(client) for client in named_first], " or ", last=" or ")
    return f"{subject} of {owners}" if owners else subject


def describe_client(client: ConnectedClient) -> str:
    return f"{client.application or client.driver or 'a client'} at {client.host}"


def join_first(texts: Sequence[str], separator: str, *, last: str = " and ") -> str:
    others = len(texts) - MAX_NAMED_ITEMS
    return separator.join(texts[:MAX_NAMED_ITEMS]) + (f"{last}{others} more" if others > 0 else "")
