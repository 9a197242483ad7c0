"""The commands of plain mode: this table, every action, and the commands of the command line."""

import shlex
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from datetime import datetime
from functools import partial
from pathlib import Path

import msgspec

import console
from console.change.engine.cluster_lock import owner
from console.change.journal import JournalError, recent
from console.change.journal.history import done
from console.cli.command_list import VERBS as COMMAND_LINE
from console.cli.commands.change import followed
from console.cli.commands.timeline import incident_lines
from console.cli.commands.topology import print_topology
from console.cli.common.echo import echo
from console.cli.common.settings import Mistake
from console.cli.output.plan_text import print_aftercare
from console.cli.output.tables import print_facts, print_findings, print_sections, print_tier
from console.cluster.base.duration import span
from console.cluster.base.immutable import Immutable
from console.cluster.base.times import format_clock
from console.cluster.events.changes import Change
from console.cluster.events.timeline import incidents, seen
from console.cluster.history.samples import Sample
from console.cluster.history.series import KINDS, series
from console.cluster.snapshot import Snapshot
from console.cluster.text import clean, meant
from console.presentation.nodes import list_parts, present_node
from console.presentation.records import summarize_change
from console.session import Session

KEPT = 500
NOT_FROM_HERE = frozenset({"demo", "serve"})
"""Commands that open another console."""


class Here(msgspec.Struct):
    """What a command needs: the session, and the changes since it was opened."""

    session: Session
    state_dir: Path
    asks: bool
    """The prompt is interactive: it asks for missing values."""
    says_events: bool = False
    events: deque[tuple[datetime, Change]] = msgspec.field(default_factory=lambda: deque(maxlen=KEPT))


Act = Callable[[Here, list[str]], object]


class Verb(Immutable):
    """One command of plain mode."""

    name: str
    takes: str
    does: str
    act: Act | None = None
    """Runs the command; returns an exit code, words of another command to run, or None."""
    short_for: str = ""
    """The equivalent arguments of the command line."""


def _list_tier(tier: str, here: Here, words: list[str]) -> None:
    print_tier(here.session.snapshot, tier, " ".join(words))


def _topology(here: Here, words: list[str]) -> None:
    print_topology(here.session.snapshot)


def _show(here: Here, words: list[str]) -> None:
    snapshot = here.session.snapshot
    name = " ".join(words)
    found = {tier: sections for tier in KINDS if (sections := present_node(snapshot, tier, name))}
    if not found:
        there = _list_names(snapshot)
        problem = f"unknown name '{name}'; {meant(name, there)}" if name else "a name is required; "
        raise Mistake(f"show: {problem}available: {', '.join(there)}")
    for tier, (facts, *reports) in found.items():
        say([f"{KINDS[tier]} {name}"])
        print_facts(facts.rows, "  ")
        print_sections(reports, "  ")
        say(_describe_charts(here.session.history, tier, name))
    own = [finding for finding in snapshot.findings if finding.subject == name]
    if own:
        print_findings(own, snapshot)
    say(event_line(at, change) for at, change in here.events if name in change.subject.split("/"))
    try:
        say(map(summarize_change, recent(here.session.journal, here.state_dir, here.session.cluster, name)))
    except JournalError as problem:
        say([f"changes unknown: {problem}"])
    verbs = [action.name for action in here.session.actions if name in action.targets(snapshot)]
    say([f"available actions: {', '.join(verbs) or 'none'}"])


def _list_names(snapshot: Snapshot) -> list[str]:
    return list(dict.fromkeys(part.name for parts in list_parts(snapshot).values() for part in parts))


def _describe_charts(samples: Sequence[Sample], tier: str, name: str) -> Iterator[str]:
    """The current, lowest and highest value of each chart of the screen."""
    for curve in series(samples, tier, name):
        if values := curve.known:
            period, newest = span(samples[-1].at_s - samples[0].at_s), f"{values[-1]:.4g} {curve.unit}".strip()
            yield f"  {curve.title} over {period}: now {newest}, min {min(values):.4g}, max {max(values):.4g}"


def _findings(here: Here, words: list[str]) -> None:
    snapshot = here.session.snapshot
    print_findings(snapshot.findings, snapshot)


def _events(here: Here, words: list[str]) -> None:
    if words not in (["on"], ["off"]):
        raise Mistake("Type `events on` or `events off`; `timeline` shows past events")
    here.says_events = words == ["on"]
    say([f"events are {'on' if here.says_events else 'off'}"])


def _timeline(here: Here, words: list[str]) -> None:
    did = done(here.session.journal, here.state_dir, here.session.cluster)
    found = incidents([*(seen(at, change) for at, change in here.events), *did])
    for incident in found:
        say(incident_lines(incident))
    if not found:
        say(["no events since this console was opened, and no changes in the journal"])


def _follow(here: Here, words: list[str]) -> int:
    from console.cli.commands.status import waited

    if here.session.run is None:
        raise Mistake("No change was started in this console")
    return waited(followed(here.session.run, False))


def _whoami(here: Here, words: list[str]) -> None:
    session = here.session
    may = f"read-only: {session.journal_problem}" if session.read_only else "changes are allowed"
    say([f"{owner()} on {session.cluster} ({session.environment or 'no environment'}), {may}"])
    say([f"watchkeeper {console.__version__}, cluster file {session.file.path}, state in {here.state_dir}"])


def _reverse(here: Here, words: list[str]) -> list[str] | None:
    found = here.session.aftercare()
    if found is None:
        raise Mistake("No completed change in this console")
    print_aftercare(found)
    return ["run", *shlex.split(str(found.way_back)), *words] if found.way_back and (here.asks or words) else None


VERBS = (
    Verb("status", "", "Show all three tiers and the findings", short_for="status"),
    Verb("servers", "[PATTERN]", "List application servers", partial(_list_tier, "app")),
    Verb("balancers", "[PATTERN]", "List load balancers", partial(_list_tier, "balancer")),
    Verb("members", "[PATTERN]", "List members of the replica set", partial(_list_tier, "replica_set")),
    Verb("nodes", "[PATTERN]", "List hosts", partial(_list_tier, "node")),
    Verb("show", "NAME", "Show all details of a node, with recent events and changes", _show),
    Verb("topology", "", "Show request paths, conflicting health checks and failure domains", _topology),
    Verb("findings", "", "Show problems and how to fix them", _findings),
    Verb(
        "requirements", "", "Show findings, and missing requirements of a fault-tolerant deployment", short_for="check"
    ),
    Verb(
        "headroom",
        "",
        "Show the headroom with one node lost, and whether to scale out or up",
        short_for="advise --for 0",
    ),
    Verb("timeline", "", "Show changes from the journal, and events since this console was opened", _timeline),
    Verb("events", "on|off", "Print events as they happen, or stop printing them", _events),
    Verb("plan", "ACTION TARGET", "Show what an action would do, without changing anything", short_for="plan"),
    Verb(
        "run", "ACTION TARGET", "Show the plan, ask for confirmation, and run it; `run` can be omitted", short_for="run"
    ),
    Verb("follow", "", "Show the progress of the running or last change", _follow),
    Verb("wayback", "", "Compare the cluster with before the last change, and reverse that change", _reverse),
    Verb("unfinished", "", "List interrupted runs", short_for="journal unfinished"),
    Verb("resume", "RUN", "Resume an interrupted run", short_for="journal resume"),
    Verb("undo", "RUN", "Roll back an interrupted run", short_for="journal undo"),
    Verb("close", "RUN", "Close an interrupted run without changing the cluster", short_for="journal close"),
    Verb("runbooks", "", "List runbooks for guided maintenance", short_for="runbook list"),
    Verb(
        "runbook",
        "show|run|resume|report NAME",
        "Show, start or resume a runbook, or print its report",
        short_for="runbook",
    ),
    Verb("approve", "RUN [--no]", "Approve a stage of another operator's runbook", short_for="runbook approve"),
    Verb("journal", "[show|verify|copies]", "Show the journal, check it, or update its copies", short_for="journal"),
    Verb("connections", "", "Test every connection in the cluster file", short_for="config test"),
    Verb("hosts", "[trust NODE]", "Show SSH access to each host, or trust a host key", short_for="hosts"),
    Verb("whoami", "", "Show your user name, the cluster, and whether changes are allowed", _whoami),
    Verb("help", "", "List all commands"),
    Verb("quit", "", "Close this console"),
)
ALIASES = {"exit": "quit", "q": "quit", "?": "help", "advice": "headroom", "mend": "findings", "ls": "status"}


def understood(here: Here, line: str) -> tuple[Act | None, list[str]]:
    """Parse a line: a function with its arguments, or arguments of the command line. Raises Mistake."""
    try:
        words = shlex.split(line.strip().removeprefix("$ ").removeprefix(":"), comments=True)
    except ValueError as problem:
        raise Mistake(f"Cannot parse '{line.strip()}': {problem}") from None
    if words[:1] == ["watchkeeper"]:
        words = words[1:]
    if not words:
        return None, []
    name, *rest = words
    name = ALIASES.get(name, name)
    actions = {action.name for action in here.session.actions}
    verb = next((verb for verb in VERBS if verb.name == name), None)
    if name in ("events", "timeline") and rest and rest[0].startswith("-"):
        return None, [name, *rest]
    if verb is not None:
        return verb.act, rest if verb.act else [*(shlex.split(verb.short_for) or [name]), *rest]
    if name in actions:
        return None, _change(name, rest)
    if name in COMMAND_LINE and name not in NOT_FROM_HERE:
        return None, [name, *rest]
    there = [*(verb.name for verb in VERBS), *sorted(actions), *COMMAND_LINE]
    hint = meant(name, there)
    raise Mistake(f"Unknown command '{name}'; {hint}`help` lists all commands")


def _change(action: str, rest: list[str]) -> list[str]:
    """The arguments for an action: `run` for one target, a runbook for several."""
    targets = 0
    while targets < len(rest) and not rest[targets].startswith("-"):
        targets += 1
    return ["run", action, *rest] if targets < 2 else ["runbook", "run", action, *rest]


def helped(here: Here) -> Iterable[str]:
    """All commands with their descriptions."""
    for verb in VERBS:
        yield f"{verb.name} {verb.takes}".strip() + f": {verb.does}"
    for action in here.session.actions:
        yield f"{action.name} {'TARGET...' if action.tier != 'replica_set' else '[TARGET]'}: {action.does}"
    others = sorted(set(COMMAND_LINE) - NOT_FROM_HERE - {verb.name for verb in VERBS})
    yield f"Also available: {', '.join(others)}; use --help for details"


def completions(here: Here) -> list[str]:
    """All lines that Tab can complete."""
    snapshot = here.session.snapshot
    acts = [f"{action.name} {target}" for action in here.session.actions for target in action.targets(snapshot)]
    shows = [f"show {name}" for name in _list_names(snapshot)]
    return [*(verb.name for verb in VERBS), *acts, *(f"plan {act}" for act in acts), *shows]


def say(lines: Iterable[str]) -> None:
    """Print lines without wrapping them; a terminal does that itself."""
    for line in lines:
        echo(clean(line, limit=4000))


def event_line(at: datetime, change: Change) -> str:
    """One change as one line."""
    return f"{format_clock(at)} {change.subject}: {change.says}"
