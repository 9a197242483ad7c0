"""What a new plan asks of the hosts: the tests of its steps, and that its facts come from the right machine."""

from console.change.operations.members.long_reads import list_client_questions
from console.change.operations.members.long_writes import find_step_down
from console.change.operations.nodes.host_checks import list_step_inspections
from console.change.planning.registry import find_action
from console.change.values.plan import Plan
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.database_access import AccessQuery
from console.cluster.snapshot.questions import (
    AccessQuestion,
    InstallationMachineQuestion,
    LongWritesQuestion,
    MachineQuestion,
    Question,
    ReloadQuestion,
)


def list_host_inspections(plan: Plan) -> list[Question]:
    """Return the tests on hosts that this plan needs.

    A plan without steps is tested too: on the wrong machine, a stopped service seems to run already.
    """
    questions = list(list_step_inspections(plan.steps))
    if find_action(plan.action).reads_target_machine:
        questions.insert(0, MachineQuestion(plan.target))
    elif plan.effect is Effect.READY:  # the key of another server would always seem to be the right one
        questions.insert(0, InstallationMachineQuestion(plan.target))
    if new_server := make_new_server_question(plan):
        questions.append(new_server)
    if step_down := find_step_down(plan.main_steps):
        questions.append(LongWritesQuestion(step_down.address))
    questions += list_client_questions(plan.main_steps)
    questions += [ReloadQuestion(name) for step in plan.steps for name in step.op.reloaded_balancers]
    return list(dict.fromkeys(questions))


def make_new_server_question(plan: Plan) -> AccessQuestion | None:
    """Return the question which database a server uses that this plan adds; None for any other plan."""
    adds_server = bool(plan.steps) and find_action(plan.action).new_node_role == "app"
    return AccessQuestion(query=AccessQuery(new_server=plan.target)) if adds_server else None


def list_questions(plan: Plan) -> list[Question]:
    """Return all questions on which the plan depends, each once."""
    own = find_action(plan.action).list_questions(plan.target, plan.parameters)
    return list(dict.fromkeys([*own, *list_host_inspections(plan)]))
