"""The commands of plain mode: this table, every action, and the commands of the command line."""

import shlex
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from functools import partial
from itertools import takewhile
from pathlib import Path

import msgspec

import console
from console.base.system.error import OperatorError
from console.base.values.duration import format_duration, format_rounded_duration
from console.base.values.immutable import Immutable
from console.base.values.text import clean, format_name_suggestion
from console.base.values.times import format_time, format_time_of_day
from console.change.journal import JournalError, read_recent_changes
from console.change.journal.record import format_user_at_host
from console.change.planning.registry import ACTIONS
from console.cli.command_list import COMMANDS
from console.cli.commands.change import follow_run
from console.cli.commands.timeline import format_timeline, read_history
from console.cli.commands.topology import print_topology
from console.cli.common.blocking import run_blocking
from console.cli.common.echo import echo
from console.cli.common.password_prompt import read_password
from console.cli.common.settings import DurationRange, UsageError
from console.cli.output.plan_text import print_post_change_report
from console.cli.output.tables import print_findings, print_labelled_values, print_sections, print_tier
from console.cluster.events.grouping import MAX_EVENTS
from console.cluster.events.timeline_entry import TimelineEntry
from console.cluster.history.samples import Sample
from console.cluster.history.series import NODE_LABEL_BY_TIER, make_cluster_series, make_node_series
from console.cluster.snapshot import Snapshot
from console.config.node_names import complete_node_name
from console.presentation.nodes import list_components, present_node
from console.presentation.records import summarize_change
from console.presentation.replay.archive import Archive
from console.session import Session
from console.watch.instances.sudo_password import require_sudo_passwords
from console.watch.instances.typed_secrets import list_questions

EXCLUDED_COMMANDS = frozenset({"demo", "record", "serve"})
"""Commands that open another console."""
MAX_CHART_SPAN_S = 7 * 86400


class PromptContext(msgspec.Struct):
    """What a command needs: the session, and the changes since it was opened."""

    session: Session
    state_dir: Path
    interactive: bool
    """Whether a person types at the prompt, who can be asked for missing values."""
    show_events: bool = False
    events: deque[TimelineEntry] = msgspec.field(default_factory=lambda: deque(maxlen=MAX_EVENTS))


CommandHandler = Callable[[PromptContext, list[str]], object]


class PlainCommand(Immutable):
    """One command of plain mode."""

    name: str
    usage: str
    description: str
    handler: CommandHandler | None = None
    """The function that runs it, and returns an exit code, the arguments of another command to run, or None."""
    cli_equivalent: str = ""
    """The equivalent arguments of the command line."""


def _list_tier(tier: str, context: PromptContext, args: list[str]) -> None:
    print_tier(context.session.snapshot, tier, " ".join(args))


def _show_topology(context: PromptContext, args: list[str]) -> None:
    print_topology(context.session.snapshot)


def _show_node(context: PromptContext, args: list[str]) -> None:
    snapshot = context.session.snapshot
    name = complete_node_name(context.session.file.layout, " ".join(args))
    by_tier = {tier: sections for tier in NODE_LABEL_BY_TIER if (sections := present_node(snapshot, tier, name))}
    if not by_tier:
        known = _list_names(snapshot)
        problem = f"unknown name '{name}'; {format_name_suggestion(name, known)}" if name else "a name is required; "
        raise UsageError(f"show: {problem}available: {', '.join(known)}")
    for tier, (facts, *reports) in by_tier.items():
        print_lines([f"{NODE_LABEL_BY_TIER[tier]} {name}"])
        print_labelled_values(facts.rows, "  ")
        print_sections(reports, "  ")
        print_lines(_describe_charts(context.session.samples, tier, name))
    own = [finding for finding in snapshot.findings if finding.subject == name]
    if own:
        print_findings(own, snapshot)
    print_lines(format_event(event) for event in context.events if name in event.subject.split("/"))
    try:
        changes = read_recent_changes(context.session.journal, context.state_dir, context.session.cluster, name)
        print_lines(map(summarize_change, changes))
    except JournalError as problem:
        print_lines([f"changes unknown: {problem}"])
    actions = [action.name for action in ACTIONS if name in action.list_targets(snapshot)]
    print_lines([f"available actions: {', '.join(actions) or 'none'}"])


def _list_names(snapshot: Snapshot) -> list[str]:
    return list(dict.fromkeys(part.name for parts in list_components(snapshot).values() for part in parts))


def _describe_charts(samples: Sequence[Sample], tier: str, name: str) -> Iterator[str]:
    """The current, lowest and highest value of each chart of the screen."""
    for curve in make_node_series(samples, tier, name):
        if values := curve.known_values:
            period = format_rounded_duration(samples[-1].at_s - samples[0].at_s)
            newest = f"{values[-1]:.4g} {curve.unit}".strip()
            yield f"  {curve.title} over {period}: now {newest}, min {min(values):.4g}, max {max(values):.4g}"


def _show_charts(context: PromptContext, args: list[str]) -> None:
    period, *names = args or ["15min"]
    name = complete_node_name(context.session.file.layout, " ".join(names))
    print_charts(Archive.from_cluster(context.session.file, context.state_dir), period, name)


def _show_findings(context: PromptContext, args: list[str]) -> None:
    snapshot = context.session.snapshot
    print_findings(snapshot.findings, snapshot)


def _switch_events(context: PromptContext, args: list[str]) -> None:
    if args not in (["on"], ["off"]):
        raise UsageError("Type `events on` or `events off`; `timeline` shows past events")
    context.show_events = args == ["on"]
    print_lines([f"events are {'on' if context.show_events else 'off'}"])


def _show_timeline(context: PromptContext, args: list[str]) -> None:
    print_lines(format_timeline(read_history(context.session.file, context.state_dir).rows))


def _follow(context: PromptContext, args: list[str]) -> int:
    if (run := context.session.current_run) is None:
        raise UsageError("No change was started in this console")
    return run_blocking(follow_run(run, False))


def _whoami(context: PromptContext, args: list[str]) -> None:
    session = context.session
    access = f"read-only: {session.journal_problem}" if session.read_only else "changes are allowed"
    print_lines([f"{format_user_at_host()} on {session.cluster} ({session.environment or 'no environment'}), {access}"])
    print_lines([f"watchkeeper {console.__version__}, cluster file {session.file.path}, state in {context.state_dir}"])


def _enter_sudo_password(context: PromptContext, args: list[str]) -> None:
    session = context.session
    require_sudo_passwords(session.file)
    if password := read_password(clean(f"sudo password on {session.cluster}")):
        print_lines([run_blocking(session.reloader.use_sudo_password(password))])


def _renew_passwords(context: PromptContext, args: list[str]) -> None:
    session = context.session
    result = run_blocking(session.reloader.reconnect())
    if questions := list_questions(session.file, session.snapshot):
        ask_for_secrets_again(session, questions)
    else:
        print_lines([result])


def ask_for_secrets_again(session: Session, refusal_by_question: Mapping[str, str]) -> None:
    """Ask for each secret until the answer is accepted or skipped. Raises click.Abort."""
    for question, refusal in refusal_by_question.items():
        if refusal:
            print_lines([refusal])
        while secret := read_password(clean(f"{question} for {session.cluster}")):
            try:
                print_lines([run_blocking(session.reloader.use_typed_secret(question, secret))])
                break
            except OperatorError as error:
                print_lines([str(error)])


def _reverse(context: PromptContext, args: list[str]) -> list[str] | None:
    """Compare the cluster with before the last change, and return the command that rolls it back, if that is wanted."""
    result = context.session.assess_last_change()
    if result is None:
        raise UsageError("No completed change in this console")
    print_post_change_report(result)
    should_run = result.reversal and (context.interactive or args)
    return ["run", *shlex.split(str(result.reversal)), *args] if should_run else None


PLAIN_COMMANDS = (
    PlainCommand("status", "", "Show all three tiers and the findings", cli_equivalent="status"),
    PlainCommand("servers", "[PATTERN]", "List application servers", partial(_list_tier, "app")),
    PlainCommand("balancers", "[PATTERN]", "List load balancers", partial(_list_tier, "balancer")),
    PlainCommand("members", "[PATTERN]", "List members of the replica set", partial(_list_tier, "replica_set")),
    PlainCommand("nodes", "[PATTERN]", "List hosts", partial(_list_tier, "node")),
    PlainCommand("show", "NAME", "Show all details of a node, with recent events and changes", _show_node),
    PlainCommand("topology", "", "Show request paths, conflicting health checks and failure domains", _show_topology),
    PlainCommand("readiness", "", "Test whether the next failure or reboot is survived", cli_equivalent="readiness"),
    PlainCommand("operations", "[MEMBER]", "List running operations, the longest first", cli_equivalent="operations"),
    PlainCommand("logs", "[NODE]", "Show the errors of all nodes, or the log of one", cli_equivalent="logs"),
    PlainCommand("findings", "", "Show problems and how to fix them", _show_findings),
    PlainCommand(
        "requirements",
        "",
        "Show findings, and missing requirements of a fault-tolerant deployment",
        cli_equivalent="check",
    ),
    PlainCommand(
        "headroom",
        "",
        "Show the headroom with one node lost, and whether to scale out or up",
        cli_equivalent="advise --for 0",
    ),
    PlainCommand("timeline", "", "Show incidents with their cause and impact, and changes", _show_timeline),
    PlainCommand("charts", "[PERIOD [NAME]]", "Summarize the recorded charts of up to 7 days", _show_charts),
    PlainCommand("replay", "--at TIME", "Show the cluster at a time in the past", cli_equivalent="replay"),
    PlainCommand("report", "[--at TIME]", "Print the report of an incident", cli_equivalent="report"),
    PlainCommand("events", "on|off", "Print events as they happen, or stop printing them", _switch_events),
    PlainCommand(
        "plan", "ACTION TARGET", "Show what an action would do, without changing anything", cli_equivalent="plan"
    ),
    PlainCommand(
        "run",
        "ACTION TARGET",
        "Show the plan, ask for confirmation, and run it; `run` can be omitted",
        cli_equivalent="run",
    ),
    PlainCommand("promote", "MEMBER", "Make a secondary the Primary", cli_equivalent="run promote"),
    PlainCommand("follow", "", "Show the progress of the running or last change", _follow),
    PlainCommand("wayback", "", "Compare the cluster with before the last change, and roll it back", _reverse),
    PlainCommand("unfinished", "", "List unfinished runs", cli_equivalent="journal unfinished"),
    PlainCommand("resume", "RUN", "Resume an unfinished run", cli_equivalent="journal resume"),
    PlainCommand("undo", "RUN", "Roll back an unfinished run", cli_equivalent="journal undo"),
    PlainCommand(
        "close", "RUN", "Close an unfinished run without changing the cluster", cli_equivalent="journal close"
    ),
    PlainCommand("runbooks", "", "List runbooks for guided maintenance", cli_equivalent="runbook list"),
    PlainCommand(
        "runbook",
        "show|run|resume|report NAME",
        "Show, start or resume a runbook, or print its report",
        cli_equivalent="runbook",
    ),
    PlainCommand(
        "approve", "RUN [--no]", "Approve a stage of another operator's runbook", cli_equivalent="runbook approve"
    ),
    PlainCommand(
        "journal", "[show|verify|copies]", "Show the journal, check it, or update its copies", cli_equivalent="journal"
    ),
    PlainCommand("connections", "", "Test every connection in the cluster file", cli_equivalent="config test"),
    PlainCommand("hosts", "[trust NODE]", "Show SSH access to each host, or trust a host key", cli_equivalent="hosts"),
    PlainCommand("password", "", "Use a corrected or changed password, such as that of MongoDB", _renew_passwords),
    PlainCommand("sudo", "", "Enter your sudo password again", _enter_sudo_password),
    PlainCommand("whoami", "", "Show your user name, the cluster, and whether changes are allowed", _whoami),
    PlainCommand("help", "[TOPIC]", "List all commands; with a topic or with words, read or search the manual"),
    PlainCommand("quit", "", "Close this console"),
)
COMMAND_ALIASES = {"exit": "quit", "q": "quit", "?": "help", "advice": "headroom", "mend": "findings", "ls": "status"}


def parse_line(context: PromptContext, line: str) -> tuple[CommandHandler | None, list[str]]:
    """Parse a line: a function with its arguments, or arguments of the command line. Raises UsageError."""
    try:
        args = shlex.split(line.strip().removeprefix("$ ").removeprefix(":"), comments=True)
    except ValueError as problem:
        raise UsageError(f"Cannot parse '{line.strip()}': {problem}") from None
    if args[:1] == ["watchkeeper"]:
        args = args[1:]
    if not args:
        return None, []
    name, *rest = args
    name = COMMAND_ALIASES.get(name, name)
    actions = {action.name for action in ACTIONS}
    command = next((command for command in PLAIN_COMMANDS if command.name == name), None)
    if name in ("events", "timeline") and rest and rest[0].startswith("-"):
        return None, [name, *rest]
    if command is not None:
        return command.handler, rest if command.handler else [*(shlex.split(command.cli_equivalent) or [name]), *rest]
    if name in actions:
        return None, _make_action_args(name, rest)
    if name in COMMANDS and name not in EXCLUDED_COMMANDS:
        return None, [name, *rest]
    known = [*(command.name for command in PLAIN_COMMANDS), *sorted(actions), *COMMANDS]
    hint = format_name_suggestion(name, known)
    raise UsageError(f"Unknown command '{name}'; {hint}`help` lists all commands")


def _make_action_args(action: str, rest: list[str]) -> list[str]:
    """The arguments for an action: `run` for one target, a runbook for several."""
    targets = list(takewhile(lambda arg: not arg.startswith("-"), rest))
    return ["run", action, *rest] if len(targets) < 2 else ["runbook", "run", action, *rest]


def format_help(context: PromptContext) -> Iterable[str]:
    """All commands with their descriptions."""
    for command in PLAIN_COMMANDS:
        yield f"{command.name} {command.usage}".strip() + f": {command.description}"
    for action in ACTIONS:
        yield f"{action.name} {'TARGET...' if action.tier != 'replica_set' else '[TARGET]'}: {action.description}"
    others = sorted(set(COMMANDS) - EXCLUDED_COMMANDS - {command.name for command in PLAIN_COMMANDS})
    yield f"Also available: {', '.join(others)}; use --help for details"


def list_completions(context: PromptContext) -> list[str]:
    """All lines that Tab can complete."""
    snapshot = context.session.snapshot
    actions = [f"{action.name} {target}" for action in ACTIONS for target in action.list_targets(snapshot)]
    shows = [f"show {name}" for name in _list_names(snapshot)]
    return [*(command.name for command in PLAIN_COMMANDS), *actions, *(f"plan {action}" for action in actions), *shows]


def print_lines(lines: Iterable[str]) -> None:
    """Print lines without wrapping them; a terminal does that itself."""
    for line in lines:
        echo(clean(line, limit=4000))


def format_event(event: TimelineEntry) -> str:
    return f"{format_time_of_day(event.at)} {event.subject}: {event.message}"


def print_charts(archive: Archive, period: str, name: str) -> None:
    """The range of each chart of a node, or of the whole cluster. Raises RecordingError or click.BadParameter."""
    now = datetime.now(UTC)
    span_s = DurationRange(MAX_CHART_SPAN_S).convert(period, None, None)
    samples = archive.recording.read_samples(now - timedelta(seconds=span_s), now)
    of_node = (series for tier in NODE_LABEL_BY_TIER for series in make_node_series(samples, tier, name))
    charts = [series for series in (of_node if name else make_cluster_series(samples)) if series.known_values]
    if not charts:
        echo(f"no values of {name or archive.cluster} were recorded in the last {format_duration(span_s)}")
        return
    echo(f"{name or archive.cluster} since {format_time(datetime.fromtimestamp(samples[0].at_s, UTC), now=now)}")
    for series in charts:
        highest, at_s = max((value, at_s) for at_s, value in series.points if value is not None)
        values = f"{min(series.known_values):.1f} to {highest:.1f} {series.unit}".rstrip()
        echo(f"  {series.title}: {values}, highest near {format_time(datetime.fromtimestamp(at_s, UTC), now=now)}")
