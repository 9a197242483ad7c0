"""end-operation: end one operation of a client."""

import re
from collections.abc import Mapping

from console.base.values.duration import format_rounded_duration
from console.change.actions.maintenance import checks
from console.change.operations.maintenance.operations import EndOperation
from console.change.operations.maintenance.proofs import OperationEnded
from console.change.values.action import Action, Parameter, ParameterValue
from console.change.values.plan import Check, Plan, PlanError, Step
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.inspection import RunningOperation
from console.cluster.snapshot.questions import OperationQuestion, Question
from console.ports.protocols import EndsOperations

OPERATION_ID_PATTERN = re.compile(r"-?[0-9]{1,10}-[0-9a-f]{8}")
END_TIMEOUT_S = 30.0
PARTIAL_WRITE_WARNING = "it may write: outside a transaction, its changes so far remain"


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Plan the end of the operation. If that operation may write, the plan needs a typed confirmation."""
    checks.find_data_member(snapshot, target)
    if not OPERATION_ID_PATTERN.fullmatch(operation_id := str(parameters["id"])):
        expected = f"expected an ID such as 4711-1a2b3c4d, as `watchkeeper operations {target}` lists it"
        raise PlanError(f"{expected}, got '{operation_id}'" if operation_id else expected, parameter="id")
    proof = OperationEnded(target, operation_id)
    inspection = snapshot.get_inspection(proof.question)
    title = f"End operation {operation_id} on {target}"
    if inspection.answer is None:
        return Plan(title=title, checks=(checks.check_inspection_succeeded(inspection, ""),))
    operation = inspection.answer.operation
    if operation is None or operation.kill_refusal_reason:
        return Plan(title=title, checks=(_check_operation(operation),))
    step = Step(
        description=f"end the {operation.command} on {operation.collection} from {operation.client}",
        op=EndOperation(target, operation_id),
        proof=proof,
        undo_note="an ended operation cannot be restored; its client must repeat it",
        timeout_s=END_TIMEOUT_S,
    )
    duration = format_rounded_duration(operation.duration_s)
    subject = f"the {operation.command} on {operation.collection}, running for {duration}"
    client = " ".join(filter(None, (operation.application, operation.client)))
    return Plan(
        title=title,
        checks=(_check_operation(operation),),
        steps=(step,),
        risks=checks.list_irreversible_risks(PARTIAL_WRITE_WARNING if operation.may_write else ""),
        reassurance=checks.NO_STOP_REASSURANCE
        if operation.may_write
        else "the operation only reads, so no data is lost",
        state_fingerprint=((f"{target} operation", "write" if operation.may_write else "read"),),
        notes=(f"Ends {subject}. Its client ({client}) gets an error, and may try again.",),
    )


def _check_operation(operation: RunningOperation | None) -> Check:
    problem = operation.kill_refusal_reason if operation else "not found: it has ended, or the member was restarted"
    expected = "a running operation of a client"
    return Check(
        name="operation",
        ok=not problem,
        actual=problem or "running",
        expected=expected,
        fix="choose another of the running operations",
    )


def _make_question(target: str, parameters: Mapping[str, ParameterValue]) -> Question | None:
    operation_id = str(parameters.get("id"))
    return OperationQuestion(target, operation_id) if OPERATION_ID_PATTERN.fullmatch(operation_id) else None


ACTION = Action(
    name="end-operation",
    description="End a running operation of a client, such as a slow query",
    tier="replica_set",
    effect=Effect.OTHER,
    draft_plan=make_plan,
    find_reversal=None,
    capabilities=(EndsOperations,),
    make_question=_make_question,
    parameters=(Parameter(name="id", value_type=str, default="", description="Its ID in the list of operations"),),
    list_targets=checks.list_data_members,
    is_destructive=True,
    repairs_replica_set=True,  # the operation may be what blocks the lease
)
