"""The commands `plan`, a dry run, and `run`, which runs the same plan."""

import asyncio
import contextlib
import signal
import sys
import time
from collections.abc import Awaitable, Callable, Mapping
from datetime import UTC, datetime
from functools import partial
from typing import Any, TypeVar

import click
from msgspec.structs import replace

from console.change.engine.run import Confirmation, Run
from console.change.model.action import Action, Parameter, Value
from console.change.model.events import Event, Outcome
from console.change.model.plan import Plan, refusals
from console.change.planning.registry import ACTIONS, action_named
from console.cli.commands.status import asked, open_session, waited
from console.cli.common.echo import echo, echo_json
from console.cli.common.settings import JSON_DOCUMENT, JSON_LINES, DurationRange, Mistake, settings, shared
from console.cli.output.plan_text import print_aftercare, print_event, print_plan
from console.cluster.base.bytesize import ByteSize
from console.cluster.base.duration import Duration
from console.cluster.text import clean
from console.ports.config.clusterfile import ClusterFile
from console.presentation.plan_json import aftercare_document, event_document, plan_document
from console.session import Session

WATCHED_BEFORE_S = 21.0
"""How long the cluster is watched before a change, to compare with the time after it."""
CHECK_CLUSTER = 5
EXIT_CODES = {
    Outcome.DONE: 0,
    Outcome.REFUSED: 3,
    Outcome.FAILED: 4,
    Outcome.UNKNOWN: CHECK_CLUSTER,
    Outcome.PARTIAL: 130,
}


CHOICES = {
    "wait": "wait for the remaining sessions, without a time limit",
    "extend": "wait for the same time again",
    "end-sessions": "end the remaining sessions",
    "undo": "roll back",
}
"""The choices when a step is still waiting at its deadline."""
Word = TypeVar("Word", bound=str)

METAVARS = {str: "TEXT", int: "NUMBER", float: "NUMBER", ByteSize: "SIZE", Duration: "DURATION"}

CONFIRMING = (
    click.option(
        "--reason", default="", metavar="TEXT", help="Reason for the change (recorded in the journal). Required."
    ),
    click.option("--yes", is_flag=True, help="Confirm a safe plan."),
    click.option(
        "--confirm",
        metavar="WORDS",
        help="Confirm a degraded plan (with the target's name) or an unsafe one (with the cluster's name).",
    ),
)
"""The options of every command that changes something."""
OVERRIDING = (
    click.option("--without-lease", is_flag=True, help="Run even if the lease cannot be acquired."),
    click.option("--again", is_flag=True, help="Run even if the replica set was changed a short time ago."),
)
"""The options that continue where a change would be refused because of other changes."""


class Verbs(click.Group):
    """A group with one command per action."""

    def resolve_command(self, context: click.Context, args: list[str]) -> Any:
        """The action's command. Raises PlanError with the nearest name."""
        if args and not args[0].startswith("-"):
            action_named(args[0])
        return super().resolve_command(context, args)


@click.group(cls=Verbs)
def plan() -> None:
    """Show what an action would do, without changing anything.

    Prints the checks, the impact, each step with its commands and its rollback, and the hash of the plan.
    Exit code 3 if the plan would be refused.
    """


@click.group(cls=Verbs)
def run() -> None:
    """Run an action.

    The checks are repeated first. Each step is verified and recorded in the journal. If a step fails, the
    completed steps are rolled back.
    """


def confirmed(plan: Plan, reason: str, yes: bool, confirm: str | None) -> Confirmation:
    """The confirmation from the options. Raises Mistake with the missing options, or Exit if the plan is refused."""
    if not yes and confirm is None:
        if plan.refusals:
            echo(f"{plan.title}: refused: {clean(refusals(plan.refusals), limit=4000)}", err=True)
            raise click.exceptions.Exit(EXIT_CODES[Outcome.REFUSED])
        options = plan.confirm_option if reason.strip() else f"{plan.confirm_option} and --reason TEXT"
        raise Mistake(f"Not confirmed: give {options}. This plan is {plan.impact.grade}: {plan.impact.says}")
    return Confirmation(a_reason(reason), confirm)


def a_reason(reason: str) -> str:
    """The reason from the option, or from the prompt. Raises Mistake if there is none."""
    if not reason.strip() and settings().asks:
        reason = click.prompt("reason", default="", show_default=False, err=True)
    if not reason.strip():
        raise Mistake("--reason is required; it is recorded in the journal")
    return reason


async def agreed(plan: Plan, reason: str, yes: bool, confirm: str | None) -> Confirmation:
    """The confirmation of a plan; a prompt shows the plan and asks for missing values. Raises Mistake or Exit."""
    if yes or confirm is not None or not settings().asks:
        confirmation = confirmed(plan, reason, yes, confirm)
        for check in plan.checks:  # the plan itself is not shown
            if check.warns and not check.ok:
                echo(f"warning: {clean(refusals([check]), limit=1000)}", err=True)
        return confirmation
    print_plan(plan)
    if plan.refusals:
        raise click.exceptions.Exit(EXIT_CODES[Outcome.REFUSED])
    reason = await asked(partial(a_reason, reason))
    wanted = plan.confirm_words or "yes"
    question = partial(click.prompt, f"Type {wanted} to confirm", default="", show_default=False, err=True)
    if await asked(question) != wanted:
        echo("Not confirmed: nothing was changed", err=True)
        raise click.exceptions.Exit(EXIT_CODES[Outcome.REFUSED])
    return Confirmation(reason, plan.confirm_words, plan_hash=plan.hash, interactive=True)


def _planned(action: Action) -> click.Command:
    def command(target: str, as_json: bool, **parameters: Value) -> None:
        made = waited(_plan(settings().file(), action, target, _given(parameters)))
        if as_json:
            echo_json(plan_document(made))
        else:
            print_plan(made)
            if not made.refusals:
                echo(f"options for `run`: {made.confirm_option} --reason TEXT")
        if made.refusals:
            raise click.exceptions.Exit(3)

    return _command(action, command, [JSON_DOCUMENT])


def _executed(action: Action) -> click.Command:
    def command(
        target: str,
        plan_hash: str | None,
        without_lease: bool,
        again: bool,
        watch_after: float,
        as_json: bool,
        yes: bool,
        reason: str,
        confirm: str | None,
        **rest: Value,
    ) -> None:
        async def said(plan: Plan) -> Confirmation:
            answer = await agreed(plan, reason, yes, confirm)
            only = plan_hash or answer.plan_hash
            return replace(answer, plan_hash=only, without_lease=without_lease, again=again)

        file, parameters = settings().file(), _given(rest)
        raise click.exceptions.Exit(waited(_run(file, action, target, parameters, said, as_json, watch_after)))

    options = [
        *CONFIRMING,
        click.option("--plan", "plan_hash", metavar="HASH", help="Run only the plan with this hash."),
        *OVERRIDING,
        click.option(
            "--watch-after",
            type=DurationRange(max=900),
            default=0.0,
            metavar="SECONDS",
            help=f"Watch for {WATCHED_BEFORE_S:g} s before and SECONDS after the change, and report whether errors or "
            "latency got worse.",
        ),
        JSON_LINES,
    ]
    return _command(action, command, options)


def _command(action: Action, body: Callable[..., None], options: list[Any]) -> click.Command:
    whole_set = action.tier == "replica_set"
    target = click.argument("target", required=False, default="") if whole_set else click.argument("target")
    shown: list[Any] = [target]
    for parameter in action.parameters:
        # `--persist` means `--persist yes`.
        flag: dict[str, Any] = {"is_flag": False, "flag_value": "yes"} if parameter.choices == ("no", "yes") else {}
        shown.append(
            click.option(
                f"--{parameter.name}",
                parameter.name.replace("-", "_"),
                metavar="|".join(parameter.choices) or METAVARS[parameter.kind],
                help=_help(parameter),
                **flag,
            )
        )
    for option in reversed((*shown, *options, shared)):  # as with decorators, the last one is listed first
        body = option(body)
    return click.command(action.name, help=action.does + ".")(body)


def _help(parameter: Parameter) -> str:
    default = parameter.written(parameter.default)
    text = parameter.help[:1].upper() + parameter.help[1:]
    return f"{text} (default: {default})." if default else f"{text}."


def _given(parameters: dict[str, Value]) -> dict[str, Value]:
    return {name.replace("_", "-"): value for name, value in parameters.items() if value is not None}


async def _plan(file: ClusterFile, action: Action, target: str, parameters: dict[str, Value]) -> Plan:
    async with open_session(file) as session:
        await session.look(target)
        return session.plan(action.name, target, parameters)


async def _run(
    file: ClusterFile,
    action: Action,
    target: str,
    parameters: dict[str, Value],
    said: Callable[[Plan], Awaitable[Confirmation]],
    as_json: bool,
    watch_after_s: float,
) -> int:
    async with open_session(file, read_only=settings().read_only) as session:
        await session.look(target)
        for left in session.unfinished():
            echo(f"interrupted: {clean(left.says, limit=1000)}", err=True)
        plan = session.plan(action.name, target, parameters)
        confirmation = await said(plan)
        if watch_after_s:
            echo(f"watching {session.cluster} for {WATCHED_BEFORE_S:g} s before the change", err=True)
            await asyncio.sleep(WATCHED_BEFORE_S)
        started = session.start(plan, confirmation)
        exit_code = await followed(started, as_json)
        if watch_after_s and session.aftercare() is not None:
            await _compared(session, started, as_json, watch_after_s)
        for copy in await session.copy_now():
            if copy.behind or copy.forked:
                echo(clean(copy.says, limit=1000), err=True)
        return exit_code


async def _compared(session: Session, started: Run, as_json: bool, watch_after_s: float) -> None:
    """Watch the cluster after a change and print the comparison; a signal ends the watching early."""
    echo(f"watching {session.cluster} for {watch_after_s:g} s", err=True)
    ends_s = time.monotonic() + watch_after_s
    with stopped_by_signals(started.stop):
        while True:
            await asyncio.sleep(0.2)
            if time.monotonic() >= ends_s or started.stopped_by:
                break
    found = session.aftercare()
    with contextlib.suppress(OSError):
        if found and as_json:
            echo_json(aftercare_document(found, started.id, datetime.now(UTC)))
        elif found:
            print_aftercare(found)


async def followed(started: Run, as_json: bool) -> int:
    """Print every event of a run, and return its exit code; a signal stops it after the current step."""
    with stopped_by_signals(started.stop):
        async for event in started.follow():
            await _tell(event, started, as_json)
    return CHECK_CLUSTER if started.stopped_for_harm else EXIT_CODES[await started.finished()]


async def _tell(event: Event, started: Run, as_json: bool) -> None:
    with contextlib.suppress(OSError):  # a closed terminal must not end the run
        if as_json:
            echo_json(event_document(event))
        else:
            print_event(event)
    if event.choices:
        started.decide(await _choose(event, as_json))


async def _choose(event: Event, as_json: bool) -> str:
    """The operator's choice; without a terminal, roll back."""
    if as_json or not sys.stdin.isatty():
        return "undo"
    return await asked(
        partial(numbered, "choose", {choice: CHOICES.get(choice, choice) for choice in event.choices}, "wait")
    )


def numbered(asks: str, choices: Mapping[Word, str], default: Word) -> Word:
    """Ask for one of several choices, by number or word. Raises click.Abort."""
    for number, (word, does) in enumerate(choices.items(), 1):
        echo(f"  {number}  {word}: {does}", err=True)
    words = {word: word for word in choices} | {str(number): word for number, word in enumerate(choices, 1)}
    kind = click.Choice(list(words))
    said = click.prompt(f"{asks} (1 to {len(choices)})", type=kind, default=default, show_choices=False, err=True)
    return words[said]


@contextlib.contextmanager
def stopped_by_signals(stop: Callable[[str], None]) -> Any:
    """On SIGHUP, SIGTERM and SIGINT, finish the current step and start no other."""
    if (background := settings().background) is not None:  # the prompt handles signals and asks what to do
        background.stops.append(stop)
        try:
            yield
        finally:
            background.stops.remove(stop)
        return
    loop = asyncio.get_running_loop()
    signals = (signal.SIGHUP, signal.SIGTERM, signal.SIGINT)
    for number in signals:
        loop.add_signal_handler(number, stop, number.name)
    try:
        yield
    finally:
        for number in signals:
            loop.remove_signal_handler(number)


for each in ACTIONS:
    plan.add_command(_planned(each))
    run.add_command(_executed(each))
