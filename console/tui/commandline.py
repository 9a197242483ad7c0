"""Parses what is typed at the `:` prompt: a command, an action with its targets, or a theme."""

import re
import shlex
from collections.abc import Sequence

from console.change.model.action import Value
from console.change.planning.registry import action_named
from console.cluster.snapshot import Snapshot
from console.cluster.text import meant
from console.ports.system.error import OperatorError
from console.session import Session
from console.tui.commands import Command, commands

ALIASES = {
    "q": "quit",
    "exit": "quit",
    "events": "timeline",
    "advice": "headroom",
    "unfinished": "interrupted",
    "way back": "reverse",
    "look again": "refresh",
    "view before": "go back",
    "view after": "go forward",
}
"""Other names for commands, among them their former titles."""
RECOVERIES = ("journal resume", "journal undo", "journal close")
"""Shell commands that messages suggest for an interrupted run; here they open the list of these runs."""


class NotACommand(OperatorError):
    """The text is not a valid command; the message suggests the nearest one."""


def named() -> dict[str, Command]:
    """The commands that can be typed, by title: those of the dashboard, of all views and of all screens."""
    return {command.title: command for command in commands("dashboard", "view", "everywhere")}


def completions(session: Session, snapshot: Snapshot, themes: Sequence[str]) -> list[str]:
    """All valid inputs in the current state of the cluster."""
    acts = [f"{action.name} {target}" for action in session.actions for target in action.targets(snapshot)]
    return [*acts, *named(), *(f"theme {theme}" for theme in themes)]


def understand(words: str, session: Session, faults: Sequence[str] = ()) -> Command | tuple[str, str]:
    """The command for a typed text; or a verb (`theme`, `cluster`, an action or a fault) and its target.

    Raises NotACommand with the nearest valid word.
    """
    verb, _, rest = words.partition(" ")
    actions = [action.name for action in session.actions]
    verbs = (*actions, "theme", "cluster", *faults)
    begun = [one for one in verbs if one.startswith(verb)] if rest else []
    if verb in verbs or len(begun) == 1:
        verb = verb if verb in verbs else begun[0]
        if not rest.strip() and (verb not in actions or action_named(verb).needs_target):
            raise NotACommand(f"{verb} needs a target; type: {verb} NAME")
        return verb, rest.strip()
    if (command := _command(words)) is not None:
        return command
    hint = meant(words, [*verbs, *named()]) or meant(verb, verbs)
    raise NotACommand(f"'{words}' is not a command; {hint}press ? for all keys, ctrl+p for all commands")


def arguments(rest: str) -> tuple[tuple[str, ...], dict[str, Value]]:
    """The targets of an action, and its parameters as the command line takes them: `app2 --until 30m`.

    Raises NotACommand.
    """
    try:
        words = iter(shlex.split(rest))
    except ValueError as mistake:
        raise NotACommand(f"{rest}: {mistake}") from None
    targets: list[str] = []
    given: dict[str, Value] = {}
    for word in words:
        if word.startswith("--"):
            name, equals, value = word[2:].partition("=")
            given[name] = value if equals else next(words, "")
        else:
            targets.append(word)
    return tuple(targets), given


def _command(words: str) -> Command | None:
    """The command with this title or alias, or the only one whose title or alias starts with the text."""
    there = named()
    if re.sub(r"^watchkeeper (--cluster \S+ )?", "", words).startswith(RECOVERIES):
        return there["interrupted"]
    there |= {alias: there[title] for alias, title in ALIASES.items()}
    if words in there:
        return there[words]
    begun = {command.id: command for name, command in there.items() if name.startswith(words)}
    return next(iter(begun.values())) if len(begun) == 1 else None
