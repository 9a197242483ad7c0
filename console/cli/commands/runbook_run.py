"""Runs a runbook on the command line: answers its questions and prints its progress."""

import shlex
import sys
from collections.abc import Sequence
from contextlib import ExitStack, aclosing
from functools import partial

import click

from console.base.values.immutable import Immutable
from console.base.values.outcome import Outcome
from console.base.values.text import clean, join_names
from console.change.engine.run import Confirmation
from console.change.review.required_confirmation import RequiredConfirmation
from console.change.runbook import Runbook
from console.change.runbook.context import require_journal
from console.change.runbook.execution import RunbookRun
from console.change.runbook.operator import CONTINUE_CHOICE, Answer, OperatorChoice, RunbookEvent, StageQuestion
from console.change.runbook.progress import has_changed_something
from console.cli.commands.change import (
    EXIT_CODES,
    EXIT_NEEDS_MANUAL_CHECK,
    answer_step_timeout,
    ask_choice,
    stop_on_signals,
)
from console.cli.common.echo import echo, echo_json, ignore_output_errors
from console.cli.common.questions import QuestionWithdrawn, ask_operator
from console.cli.common.settings import UsageError
from console.cli.output.plan_text import list_warnings, print_event, print_plan_to_confirm
from console.cli.output.runbook_progress import RunbookDisplay
from console.cli.output.tables import print_labelled_values
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.config.clusterfile import ClusterFile
from console.presentation.plan_json import event_to_json, plan_to_json
from console.presentation.plans import present_check
from console.presentation.runbooks import present_machine_results
from console.session import Session

FAILED_STAGE_CHOICES: dict[str, tuple[OperatorChoice, str]] = {
    "continue": (CONTINUE_CHOICE, "accept the current state of the cluster"),
    "retry": ("again", "check again, and repeat the stage"),
    "skip": ("skip", "leave out this stage; a reason is required"),
    "stop": ("stop", "the runbook can be resumed later"),
    "roll back": ("unwind", "stop, and roll back the completed stages, newest first"),
}
"""What the operator can type when a stage has a problem: the answer, and what it does."""


class GivenAnswers(Immutable, kw_only=True):
    """What the options of a command answer before the run asks."""

    confirms_plans: bool = False
    """Whether `--confirm` was given. It confirms all plans, apart from those that `find_unconfirmed_risk` reports."""
    accepted_stages: tuple[str, ...] = ()
    """The names of the stages whose plans `--accept` confirms, whatever their risk."""
    skips_cooldown: bool = False
    """Whether `--again` was given, which allows a change shortly after another change of the replica set."""
    accepts_state: bool = False
    """Whether `--as-it-is` was given, which resumes even if the cluster is in a worse state than before."""
    accepts_all: bool = False
    """Whether, as in a rehearsal, every plan is confirmed, every question gets a yes, and manual tasks are done."""

    def find_unconfirmed_risk(self, question: StageQuestion) -> str | None:
        """Why these options do not confirm the plan of a stage, and which one would; None if they do.

        `--confirm` is given before any plan exists, so it cannot accept a loss of data, overrule a colleague, or
        run a command for a node that has clients.
        """
        task = question.task
        plan = question.required_confirmation.plan
        if self.accepts_all or {task.stage.name, task.label} & set(self.accepted_stages):
            return None
        if not self.confirms_plans:
            return f"this plan is not confirmed. Give --confirm {shlex.quote(plan.cluster)}"
        option = f"--accept {shlex.quote(task.label)}"
        if question.warning:
            return f"{question.warning} To accept that, resume the run with `{option}`"
        if names := question.targets_in_service:
            problem = f"the command was not started, because clients can reach {join_names(names)}"
            return f"{problem}. Resume the run when they cannot, or with `{option}` to run it anyway"
        overrules_colleague = plan.overridden_hold_owner and not question.overrules_only_own_run
        # Beside an arbiter, every stop of a member with data has that harm, and the dry run shows it.
        is_unsafe = plan.impact.grade is SafetyGrade.UNSAFE and not plan.impact.only_delays_majority_writes
        if is_unsafe or overrules_colleague:
            return f"this plan {plan.risk_description}. To accept that, resume the run with `{option}`"
        if question.cooldown_warning and not self.skips_cooldown:
            return f"{question.cooldown_warning} Wait, or check the set and resume the run with --again"
        return None


class TerminalOperator:
    """Answers the questions of a runbook from the options, or else asks. Without a terminal, the run stops instead."""

    def __init__(self, reason: str, given: GivenAnswers) -> None:
        self._reason = reason
        self._given = given
        self._accepts_state = given.accepts_state
        self._printed_warnings: set[str] = set()

    async def answer(self, question: StageQuestion) -> Answer:
        """The answer from the options, or from the terminal. A signal answers with a stop."""
        try:
            return await self._find_answer(question)
        except QuestionWithdrawn:
            return Answer(choice="stop")

    async def _find_answer(self, question: StageQuestion) -> Answer:
        if question.kind == "plan":
            return await self._confirm_plan(question)
        if question.kind == "problem":
            return await self._resolve_problem(question)
        for fact in filter(None, (*question.target_details, question.warning)):
            echo(f"  {clean(fact, limit=1000)}", err=True)
        if question.name_to_type:
            return await self._ask_for_name(question, question.name_to_type)
        *steps, last = question.message.splitlines() or [""]
        if question.kind == "manual":
            steps = [*steps, last]
            last = "Have you done this?"
        for step in steps:
            echo(clean(step, limit=1000), err=True)
        prompt = partial(click.confirm, clean(last, limit=1000), default=False, err=True)
        yes = self._given.accepts_all or await ask_operator(prompt)
        return Answer(choice=CONTINUE_CHOICE if yes else "stop")

    def show_notice(self, event: RunbookEvent) -> None:
        with ignore_output_errors():
            echo(f"\n  changed meanwhile: {clean(event.message, limit=1000)}", err=True)

    async def _ask_for_name(self, question: StageQuestion, name: str) -> Answer:
        echo(clean(question.message, limit=1000), err=True)
        typed = name if self._given.accepts_all else ""
        while typed not in (name, "stop"):
            typed = await _ask_text(f"Type {name} to confirm, or stop")
        return question.confirm(self._reason, typed) or Answer(choice="stop")

    async def _confirm_plan(self, question: StageQuestion) -> Answer:
        required = question.required_confirmation
        risk = self._given.find_unconfirmed_risk(question)
        if risk and sys.stdin.isatty():
            return await self._ask_for_confirmation(required)
        for warning in list_warnings(required.plan):  # the plan itself is not shown
            if warning not in self._printed_warnings:
                self._printed_warnings.add(warning)
                echo(warning, err=True)
        if risk:
            return Answer(choice="stop", reason=risk)
        confirmation = Confirmation(self._reason, required.plan.cluster, skip_cooldown=True)
        return Answer(choice=CONTINUE_CHOICE, confirmation=confirmation, is_given_in_advance=True)

    async def _ask_for_confirmation(self, required: RequiredConfirmation) -> Answer:
        print_plan_to_confirm(required)
        expected = required.text_to_type or "yes"
        typed = ""
        while typed not in ("skip", "stop") and not required.accepts_answer(typed):
            typed = await _ask_text(f"Type {expected} to confirm, or skip, or stop")
        if required.accepts_answer(typed):
            return Answer(choice=CONTINUE_CHOICE, confirmation=required.confirm(self._reason, expected))
        if typed == "skip":
            return Answer(choice="skip", reason=await _ask_text("reason for skipping this stage"))
        return Answer(choice="stop")

    async def _resolve_problem(self, question: StageQuestion) -> Answer:
        if self._accepts_state and CONTINUE_CHOICE in question.choices:
            self._accepts_state = False  # it applies to the present state only, not to later problems
            return Answer(choice=CONTINUE_CHOICE)
        if not sys.stdin.isatty():
            return Answer(choice="stop")
        choices = {name: text for name, (choice, text) in FAILED_STAGE_CHOICES.items() if choice in question.choices}
        choice, _ = FAILED_STAGE_CHOICES[await ask_operator(partial(ask_choice, "choose", choices, "stop"))]
        reason = await _ask_text("reason for skipping this stage") if choice == "skip" else ""
        return Answer(choice=choice, reason=reason)


async def _ask_text(prompt: str) -> str:
    return str(await ask_operator(partial(click.prompt, prompt, err=True)))


def check_questions_answerable(runbook: Runbook, file: ClusterFile, confirm: str | None) -> None:
    """Raise UsageError if the runbook will ask something that cannot be answered, or `confirm` is wrong."""
    if not sys.stdin.isatty():
        if any(stage.is_interactive for stage in runbook.table.stages):
            raise UsageError(f"{runbook.name} asks questions: run it in a terminal")
        if confirm is None:
            raise UsageError(f"No terminal to confirm the plans of {runbook.name}; give --confirm {file.table.name}")
    if confirm is not None and confirm != file.table.name:
        raise UsageError(f"--confirm {confirm}: expected the cluster's name, {file.table.name}")


async def follow_stages(session: Session, run: RunbookRun, as_json: bool, purpose: Outcome = Outcome.DONE) -> int:
    """Execute a run that was started or resumed, print its progress, and return the exit code.

    `purpose` is the outcome for which the command was given.
    """
    printed_output: Sequence[str] = ()
    clients = run.begin_tally()
    display = RunbookDisplay(run.progress, session.snapshot)
    is_for_person = sys.stdout.isatty() and not as_json
    async with aclosing(run.execute()) as events:
        with stop_on_signals(run.stop), ExitStack() as stack:
            stack.callback(display.hide_wait)
            async for event in events:
                display.hide_wait()
                clients.add_event(event, lambda: session.snapshot)
                step_event = event.action_event
                if (step_event or event.output) and not as_json:
                    output = step_event.output if step_event else event.output
                    with ignore_output_errors():
                        printed_output = _print_new_output(output.splitlines(), printed_output)
                if event.output:
                    continue
                with ignore_output_errors():
                    if event.kind in ("finished", "stopped") and not as_json:  # the outcome is last
                        _print_results(run, clients.summary)
                    if is_for_person:
                        display.show(event)
                    else:
                        _log_event(event, run, as_json)
                if step_event and step_event.choices:
                    for change in (change for change in session.open_runs if change.id == step_event.run_id):
                        await answer_step_timeout(change, step_event, as_json)
    if run.progress.result is purpose:
        return 0
    if run.progress.result is Outcome.ROLLED_BACK:
        return EXIT_CODES[Outcome.FAILED]
    has_changed = has_changed_something(require_journal(session), run.progress)
    return EXIT_NEEDS_MANUAL_CHECK if has_changed else EXIT_CODES[Outcome.REFUSED]


def _print_results(run: RunbookRun, client_summary: str) -> None:
    print_labelled_values(present_machine_results(run.progress.machines.list_rows()), "  ")
    if client_summary:
        echo(f"  Clients in all stages: {clean(client_summary, limit=1000)}")


def _print_new_output(lines: Sequence[str], printed: Sequence[str]) -> Sequence[str]:
    """Print the end of a command's output, without the lines that were printed before; return all of that end."""
    overlaps = (count for count in range(len(printed), 0, -1) if printed[-count:] == lines[:count])
    for line in lines[next(overlaps, 0) :]:
        echo(f"    | {line}")
    return lines


def _log_event(event: RunbookEvent, run: RunbookRun, as_json: bool) -> None:
    """Print one event of a runbook for scripts: as JSON, or else with the keys of stages and the kinds of events."""
    if event.action_event and event.action_event.is_minor:
        return
    if as_json:
        echo_json(_event_to_json(event, run))
    elif event.action_event:
        print_event(event.action_event)
    elif check := event.check:
        print_labelled_values([present_check(check)], "  ")
    elif event.kind == "stage" and (task := event.task):
        echo(clean(f"{task.key}  {task.title}"))
        for line in event.message.splitlines():  # it may have several paragraphs
            echo(f"  {clean(line, limit=1000)}".rstrip())
    elif event.kind != "plan":
        echo(f"  {clean(f'{event.kind}: {event.message}', limit=1000)}")


def _event_to_json(event: RunbookEvent, run: RunbookRun) -> dict[str, object]:
    fields: dict[str, object] = {"runbook_run": run.progress.id, "kind": event.kind, "says": event.message}
    fields["stage"] = event.task.key if event.task else ""
    if event.action_event:
        fields["event"] = event_to_json(event.action_event)
    if event.plan:
        fields["plan"] = plan_to_json(event.plan)
    return fields
