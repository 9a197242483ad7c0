"""The commands `plan`, a dry run, and `run`, which runs the same plan."""

import asyncio
import contextlib
import select
import shlex
import signal
import sys
import threading
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Mapping
from datetime import UTC, datetime
from functools import partial
from importlib import import_module
from math import inf
from typing import Any

import click
from msgspec.structs import replace

from console.base.system.tasks import TaskOwner
from console.base.system.waiting import wait_until
from console.base.values.bytesize import ByteSize
from console.base.values.duration import Duration
from console.base.values.outcome import Outcome
from console.base.values.text import clean
from console.change.actions.members.promote import PROMOTE_ACTION_NAME
from console.change.planning.registry import ACTIONS, LOADER_BY_NAME, find_action
from console.change.values.action import Action, Parameter, ParameterValue
from console.change.values.events import NO_ANSWER, Event
from console.change.values.plan import Plan, describe_blocking_checks
from console.cli.common.blocking import run_blocking
from console.cli.common.echo import echo, echo_json, ignore_output_errors
from console.cli.common.help import Command, CommandGroup
from console.cli.common.password_prompt import ask_for_passwords, confirm_new_host
from console.cli.common.questions import QuestionWithdrawn, ask_operator, withdraw_questions_at
from console.cli.common.settings import (
    JSON_LINES_OPTION,
    JSON_OPTION,
    DurationRange,
    FreeText,
    UsageError,
    get_settings,
    make_reason_option,
    with_common_options,
)
from console.config.clusterfile import ClusterFile
from console.watch.head_start import take_head_start
lazy from console.change.engine.run import Confirmation, Run
lazy from console.change.review.required_confirmation import RequiredConfirmation
lazy from console.change.review.start_obstacles import review_start
lazy from console.cli.output.plan_text import (
    list_warnings,
    print_event,
    print_plan,
    print_plan_to_confirm,
    print_post_change_report,
)
lazy from console.cli.output.progress import REDRAW_INTERVAL_S, ProgressDisplay, can_show_progress
lazy from console.presentation.plan_json import event_to_json, plan_to_json, report_to_json
lazy from console.presentation.step_choices import STEP_TIMEOUT_CHOICES
lazy from console.session import Session

BASELINE_PERIOD_S = 21.0
"""How long the cluster is watched before a change, to compare with the time after it."""
MISSING_REASON_MESSAGE = "--reason is required; it is recorded in the journal"
EXIT_NEEDS_MANUAL_CHECK = 5
EXIT_CODES = {
    Outcome.DONE: 0,
    Outcome.REFUSED: 3,
    Outcome.FAILED: 4,
    Outcome.UNKNOWN: EXIT_NEEDS_MANUAL_CHECK,
    Outcome.PARTIAL: 130,
}

MAIN_ACTIONS = ("drain", "step-down", "add-secondary", "resize")
HEADING_BY_TIER = {
    "app": "Application servers",
    "balancer": "Load balancers",
    "node": "The service of any node",
    "replica_set": "Replica set",
}
METAVAR_BY_TYPE = {str: "TEXT", int: "NUMBER", float: "NUMBER", ByteSize: "SIZE", Duration: "DURATION"}

CONFIRM_OPTIONS = (
    make_reason_option("Reason for the change (recorded in the journal). Required."),
    click.option("--yes", is_flag=True, help="Confirm a safe plan."),
    click.option(
        "--confirm",
        metavar="WORDS",
        help="Confirm a plan graded CAUTION (with the target's name) or UNSAFE (with the cluster's name).",
    ),
)
"""The options of every command that changes something."""
OVERRIDE_OPTIONS = (
    click.option("--without-lease", is_flag=True, help="Run even if the lease cannot be acquired."),
    click.option("--again", is_flag=True, help="Run even if the replica set was changed a short time ago."),
)
"""The options that continue where a change would be refused because of other changes."""
IGNORED_AGAIN_OPTION = click.option(
    "--again", is_flag=True, expose_value=False, help="Accepted as for `run`; it does not change the plan."
)
DETAILS_HINT = "--details shows checks, commands, proofs"
DETAILS_OPTION = click.option(
    "--details", is_flag=True, help="Print all checks, commands and events, as is always done without a terminal."
)


class ActionGroup(CommandGroup):
    """A group with one command per action."""

    def list_commands(self, context: click.Context) -> list[str]:
        return sorted(LOADER_BY_NAME)

    def get_command(self, context: click.Context, name: str) -> click.Command | None:
        """Make the command of an action; no other action is imported."""
        make_command = _make_plan_command if self.name == "plan" else _make_run_command
        return make_command(find_action(name)) if name in LOADER_BY_NAME else None

    def list_sections(self, context: click.Context) -> dict[str, list[str]]:
        others = [action for action in ACTIONS if action.name not in MAIN_ACTIONS]
        sections = {"Main actions": list(MAIN_ACTIONS)}
        for tier, heading in HEADING_BY_TIER.items():
            sections[heading] = [action.name for action in others if action.tier == tier]
        return sections

    def resolve_command(self, context: click.Context, args: list[str]) -> Any:
        """Return the command of an action, also for `promote`. Raises PlanError with the nearest name."""
        if args[:1] == [PROMOTE_ACTION_NAME]:
            if len(args) < 2 or args[1].startswith("-"):
                raise UsageError("Give the member first: `promote MEMBER` is short for `step-down --to MEMBER`")
            args = ["step-down", "--to", *args[1:]]
        if args and not args[0].startswith("-"):
            find_action(args[0])
        return super().resolve_command(context, args)


@click.group(cls=ActionGroup)
def plan() -> None:
    """Show what an action would do, without changing anything.

    At a terminal it prints the impact, the warnings and the steps. Without one, or with --details, it also prints
    all checks, the commands and rollbacks, and the hash of the plan. Exit code 3 if the plan would be refused,
    also because another change is running.
    """


@click.group(cls=ActionGroup)
def run() -> None:
    """Run an action, such as drain, step-down or restart.

    At a terminal, without --yes or --confirm, it shows the plan and asks. The checks are repeated first.
    Each step is verified and recorded in the journal. If a step fails, the completed steps are rolled back.
    """


@contextlib.asynccontextmanager
async def open_session(file: ClusterFile, *, read_only: bool = True) -> AsyncIterator[Session]:
    """A new session, or that of the plain prompt. Raises ClusterFileError."""
    if session := get_settings().find_open_session(file):
        yield session
        return
    await ask_for_passwords(file)
    head_start = await take_head_start(file)
    import_module("console.cli.output.plan_text")  # now, while the load balancers count and no read is under way
    async with Session.open(file, get_settings().state_dir, read_only=read_only, head_start=head_start) as session:
        yield session


def confirm_from_options(plan: Plan, reason: str, yes: bool, confirm: str | None) -> Confirmation:
    """The confirmation from the options. Raises UsageError with the missing options, or Exit if the plan is refused."""
    if not yes and confirm is None:
        if plan.blocking_checks:
            echo(
                f"{plan.title}: refused: {clean(describe_blocking_checks(plan.blocking_checks), limit=4000)}", err=True
            )
            raise click.exceptions.Exit(EXIT_CODES[Outcome.REFUSED])
        options = plan.cli_confirm_option if reason.strip() else f"{plan.cli_confirm_option} and --reason TEXT"
        raise UsageError(f"Not confirmed: give {options}. This plan {plan.risk_description}{plan.warning_advice}")
    return Confirmation(require_reason(reason), confirm)


def require_reason(reason: str) -> str:
    """The reason from the option, or from the prompt. Raises UsageError if there is none."""
    if not reason.strip() and get_settings().interactive:
        reason = click.prompt("reason", default="", type=FreeText(), show_default=False, err=True)
    if not reason.strip():
        raise UsageError(MISSING_REASON_MESSAGE)
    return reason


def can_ask() -> bool:
    """Whether a person reads the output and can answer."""
    return get_settings().interactive or all(stream.isatty() for stream in (sys.stdin, sys.stdout, sys.stderr))


async def confirm_plan(
    required: RequiredConfirmation,
    reason: str,
    yes: bool,
    confirm: str | None,
    *,
    as_json: bool = False,
    details: bool = False,
) -> Confirmation:
    """The confirmation of a plan; a person is shown it and asked for missing values. Raises UsageError or Exit."""
    plan = required.plan
    confirm = confirm and required.complete(confirm)
    is_confirmed = yes or confirm is not None
    if (is_confirmed and reason.strip()) or not can_ask() or (as_json and not get_settings().interactive):
        confirmation = confirm_from_options(plan, reason, yes, confirm)
        for warning in list_warnings(plan):  # the plan itself is not shown
            echo(warning, err=True)
        return confirmation
    print_plan_to_confirm(required, details=details, hint=DETAILS_HINT)
    if required.refusal:
        echo(clean(required.refusal, limit=1000), err=True)
    if plan.blocking_checks or required.refusal:
        raise click.exceptions.Exit(EXIT_CODES[Outcome.REFUSED])
    if not (reason := reason.strip() or await ask_line("reason")).strip():
        raise UsageError(MISSING_REASON_MESSAGE)
    if is_confirmed:
        return Confirmation(reason, confirm)
    expected = required.text_to_type or "yes"
    if not required.accepts_answer(await ask_line(f"Type {expected} to confirm")):
        echo("Not confirmed: nothing was changed", err=True)
        raise click.exceptions.Exit(EXIT_CODES[Outcome.REFUSED])
    return required.confirm(reason, expected)


async def ask_line(question: str) -> str:
    """Ask a question, and return the line that is typed. Raises click.Abort at the end of the input."""
    if get_settings().background_loop:
        return str(await ask_operator(partial(click.prompt, question, default="", show_default=False, err=True)))
    echo(f"{question}: ", err=True, nl=False)
    await wait_until(lambda: select.select([sys.stdin], [], [], 0)[0], inf)  # Ctrl+C cannot end a thread that reads
    if not (line := sys.stdin.buffer.readline()):
        raise click.Abort
    return line.decode(errors="replace").strip()


def add_overrides(confirmation: Confirmation, without_lease: bool, again: bool) -> Confirmation:
    """The confirmation with the values of OVERRIDE_OPTIONS."""
    return replace(
        confirmation,
        without_lease=confirmation.without_lease or without_lease,
        skip_cooldown=confirmation.skip_cooldown or again,
    )


def _make_plan_command(action: Action) -> click.Command:
    def command(target: str, as_json: bool, details: bool, **parameters: ParameterValue) -> None:
        file = get_settings().read_cluster_file()
        required = run_blocking(_review_plan(file, action, target, _collect_values(action, parameters)))
        new_plan = required.plan
        if as_json:
            echo_json(plan_to_json(new_plan))
        else:
            print_plan(new_plan, details=details, hint=DETAILS_HINT, needs_name=required.text_to_type is not None)
            if not new_plan.blocking_checks and (details or not sys.stdout.isatty()):
                echo(f"options for `run`: {_format_run_options(required)} --reason TEXT")
        if new_plan.blocking_checks:
            raise click.exceptions.Exit(3)

    return _make_command(action, command, [IGNORED_AGAIN_OPTION, DETAILS_OPTION, JSON_OPTION])


def _make_run_command(action: Action) -> click.Command:
    def command(
        target: str,
        plan_hash: str | None,
        without_lease: bool,
        again: bool,
        watch_after: float,
        as_json: bool,
        details: bool,
        yes: bool,
        reason: str,
        confirm: str | None,
        **rest: ParameterValue,
    ) -> None:
        async def ask(required: RequiredConfirmation) -> Confirmation:
            answer = await confirm_plan(required, reason, yes, confirm, as_json=as_json, details=details)
            answer = replace(answer, has_deadline=rest.get("deadline") is not None)
            return replace(add_overrides(answer, without_lease, again), plan_hash=plan_hash or answer.plan_hash)

        file = get_settings().read_cluster_file()
        is_confirmed = yes or confirm is not None
        work = _run(
            file, action, target, _collect_values(action, rest), ask, as_json, details, watch_after, is_confirmed
        )
        raise click.exceptions.Exit(run_blocking(work))

    options = [
        *CONFIRM_OPTIONS,
        click.option("--plan", "plan_hash", metavar="HASH", help="Run only the plan with this hash."),
        *OVERRIDE_OPTIONS,
        click.option(
            "--watch-after",
            type=DurationRange(max=900),
            default=0.0,
            metavar="SECONDS",
            help=f"Watch for {BASELINE_PERIOD_S:g} s before and SECONDS after the change, and report whether errors or "
            "response times got worse.",
        ),
        DETAILS_OPTION,
        JSON_LINES_OPTION,
    ]
    return _make_command(action, command, options)


def _make_command(action: Action, body: Callable[..., None], options: list[Any]) -> click.Command:
    whole_set = action.tier == "replica_set"
    target = click.argument("target", required=False, default="") if whole_set else click.argument("target")
    arguments: list[Any] = [target]
    for parameter in action.parameters:
        # `--persist` means `--persist yes`.
        flag: dict[str, Any] = {"is_flag": False, "flag_value": "yes"} if "yes" in parameter.choices else {}
        arguments.append(
            click.option(
                f"--{parameter.name}",
                parameter.name.replace("-", "_"),
                metavar="|".join(parameter.choices) or METAVAR_BY_TYPE[parameter.value_type],
                help=_format_help(parameter),
                **flag,
            )
        )
    description = f"{action.description}."
    if action.new_node_role:
        arguments.append(click.option("--domain", metavar="NAME", help="Failure domain of a new host."))
        description += "\n\nTARGET is a spare node, or a host that is not in the cluster file: [NAME=]HOST[:PORT]."
    for option in reversed((*arguments, *options, with_common_options)):  # in the order of decorators
        body = option(body)
    return click.command(action.name, cls=Command, help=description)(body)


def _format_help(parameter: Parameter) -> str:
    default = parameter.format_value(parameter.default)
    text = parameter.help[:1].upper() + parameter.help[1:]
    return f"{text} (default: {default})." if default else f"{text}."


def _collect_values(action: Action, parameters: dict[str, ParameterValue]) -> dict[str, ParameterValue]:
    values = {name.replace("_", "-"): value for name, value in parameters.items() if value is not None}
    action.check_typed_values(values)
    return values


async def _review_plan(
    file: ClusterFile, action: Action, target: str, parameters: dict[str, ParameterValue]
) -> RequiredConfirmation:
    async with open_session(file) as session, _prepare_plan(session, action, target, parameters) as plan:
        return await asyncio.to_thread(
            review_start,
            plan,
            session.snapshot,
            get_settings().state_dir,
            uses_lease=session.lease_store is not None,
            cooldown_s=file.table.safety.block_s,
        )


def _format_run_options(required: RequiredConfirmation) -> str:
    """Return the options with which `run` would start this plan now."""
    plan = required.plan
    confirmation = f"--confirm {shlex.quote(plan.cluster)}" if required.without_lease else plan.cli_confirm_option
    return " ".join((confirmation, *required.cli_options))


@contextlib.asynccontextmanager
async def _prepare_plan(
    session: Session, action: Action, target: str, values: dict[str, ParameterValue], *, is_confirmed: bool = False
) -> AsyncIterator[Plan]:
    """Yield the plan on fresh data. A new host is only watched afterwards if a run was started."""

    async def accept_host(question: str) -> bool:
        return is_confirmed or await confirm_new_host(question)

    domain = str(values.pop("domain", "")) if action.new_node_role else ""
    try:
        name = await session.resolve_and_refresh_target(action, target, domain, values, ask=accept_host)
        yield await session.wait_for_plan(action.name, name, values)
    finally:
        session.discard_unused_hosts()


async def _run(
    file: ClusterFile,
    action: Action,
    target: str,
    parameters: dict[str, ParameterValue],
    ask: Callable[[RequiredConfirmation], Awaitable[Confirmation]],
    as_json: bool,
    details: bool,
    watch_after_s: float,
    is_confirmed: bool,
) -> int:
    async with (
        open_session(file, read_only=get_settings().read_only) as session,
        _prepare_plan(session, action, target, parameters, is_confirmed=is_confirmed) as plan,
    ):
        for interrupted in session.list_unfinished_runs():
            echo(f"interrupted: {clean(interrupted.summary, limit=1000)}", err=True)
        confirmation = await ask(session.find_required_confirmation(plan))
        if watch_after_s:
            echo(f"watching {session.cluster} for {BASELINE_PERIOD_S:g} s before the change", err=True)
            await asyncio.sleep(BASELINE_PERIOD_S)
        started = session.start(plan, confirmation)
        exit_code = await follow_run(started, as_json, details=details)
        if (node := plan.new_node) and node.unwritable_file_reason and started.outcome is not Outcome.REFUSED:
            lines = node.toml_text if started.outcome is Outcome.DONE else node.toml_text_as_spare
            echo(
                f"{node.cluster_file_path} was not changed, because {node.unwritable_file_reason}. Add:\n{lines}",
                err=True,
            )
        if update := session.find_update_after(started):
            echo(f"To {update.title}, run `watchkeeper config update {update.node}`", err=True)
        if watch_after_s and session.assess_last_change() is not None:
            await _watch_aftercare(session, started, as_json, watch_after_s)
        for copy in await session.sync_journal_copies():
            if copy.missing_count or copy.has_diverged:
                echo(clean(copy.summary, limit=1000), err=True)
        return exit_code


async def _watch_aftercare(session: Session, started: Run, as_json: bool, watch_after_s: float) -> None:
    """Watch the cluster after a change and print the comparison; a signal ends the watching early."""
    echo(f"watching {session.cluster} for {watch_after_s:g} s", err=True)
    with stop_on_signals(started.stop):
        await wait_until(lambda: started.stopped_by, watch_after_s, interval_s=0.2)
    aftercare = session.assess_last_change()
    with ignore_output_errors():
        if aftercare and as_json:
            echo_json(report_to_json(aftercare, started.id, datetime.now(UTC)))
        elif aftercare:
            print_post_change_report(aftercare)


async def follow_run(started: Run, as_json: bool, *, details: bool = False) -> int:
    """Show the progress of a run, and return its exit code; a signal stops it after the current step."""
    with stop_on_signals(started.stop):
        if can_show_progress() and not (as_json or details):
            await _show_progress(started)
        else:
            async for event in started.follow():
                if not event.is_minor:
                    await _handle_event(event, started, as_json)
    return EXIT_NEEDS_MANUAL_CHECK if started.stopped_by_guard else EXIT_CODES[await started.wait()]


async def _show_progress(started: Run) -> None:
    display = ProgressDisplay(started)
    async with TaskOwner() as tasks:
        tasks.repeat("showing the progress", display.redraw, REDRAW_INTERVAL_S)
        try:
            display.show()
            async for event in started.follow():
                if event.choices:
                    display.keep()
                    await _handle_event(event, started, as_json=False)
                display.show()
        finally:
            display.keep()


async def _handle_event(event: Event, started: Run, as_json: bool) -> None:
    with ignore_output_errors():
        if as_json:
            echo_json(event_to_json(event))
        else:
            if event.note:  # scripts expect the outcome last
                echo(clean(event.note, limit=1000))
            print_event(event)
    if event.choices:
        await answer_step_timeout(started, event, as_json)


async def answer_step_timeout(run: Run, event: Event, as_json: bool) -> None:
    """Pass the operator's choice at the deadline of a step to its run. A run that was told to stop needs none."""
    with contextlib.suppress(QuestionWithdrawn):
        run.answer(await ask_step_timeout_choice(event, as_json))


async def ask_step_timeout_choice(event: Event, as_json: bool) -> str:
    """Ask what to do at the deadline of a step. Return NO_ANSWER without a terminal, and with `--json`."""
    if as_json or not sys.stdin.isatty():
        return NO_ANSWER
    choices = {choice: STEP_TIMEOUT_CHOICES.get(choice, choice).lower() for choice in event.choices}
    return await ask_operator(partial(ask_choice, "choose", choices, "wait"))


def ask_choice[ChoiceT: str](prompt: str, choices: Mapping[ChoiceT, str], default: ChoiceT) -> ChoiceT:
    """Ask for one of several choices, by number or word. Raises click.Abort."""
    for number, (choice, description) in enumerate(choices.items(), 1):
        echo(f"  {number}  {choice}: {description}", err=True)
    answers = {choice: choice for choice in choices} | {str(number): choice for number, choice in enumerate(choices, 1)}
    kind = click.Choice(list(answers))
    answer = click.prompt(f"{prompt} (1 to {len(choices)})", type=kind, default=default, show_choices=False, err=True)
    return answers[answer]


@contextlib.contextmanager
def stop_on_signals(stop: Callable[[str], None]) -> Iterator[None]:
    """Call `stop` at SIGHUP, SIGTERM or SIGINT during the block, so that the current step is the last one.

    That also ends a question, which would otherwise keep the run and its lease until somebody answers.
    """
    if (background := get_settings().background_loop) is not None:  # the prompt handles signals and asks what to do
        background.stop_callbacks.append(stop)
        try:
            yield
        finally:
            background.stop_callbacks.remove(stop)
        return
    loop = asyncio.get_running_loop()
    signals = (signal.SIGHUP, signal.SIGTERM, signal.SIGINT)
    stop_request = threading.Event()

    def on_signal(name: str) -> None:
        stop(name)
        stop_request.set()

    for number in signals:
        loop.add_signal_handler(number, on_signal, number.name)
    try:
        with withdraw_questions_at(stop_request):
            yield
    finally:
        for number in signals:
            loop.remove_signal_handler(number)
