"""Parses what is typed in the finder: a command, or a verb such as an action with its targets."""

import re
import shlex
from collections.abc import Sequence

from console.base.system.error import OperatorError
from console.base.values.text import format_name_suggestion
from console.change.actions.members.promote import PROMOTE_ACTION_NAME
from console.change.planning.registry import ACTIONS, find_action
from console.change.values.action import DOWNTIME_PARAMETER, ParameterValue
from console.tui.commands import Command, list_commands

ALIASES = {
    "q": "quit",
    "exit": "quit",
    "timeline": "history",
    "topology": "what if",
    "readiness": "what if",
}
"""Other names for commands: the usual words for quitting, and the shell commands that show the same."""
RECOVERY_COMMANDS = ("journal resume", "journal undo", "journal close")
"""Shell commands that messages suggest for an unfinished run; here they open the list of these runs."""
REPLAY_VERBS = ("replay", "save", "export", "live")
"""The verbs of a replay, which check their own arguments."""
PASSWORD_VERBS = ("sudo", "password")
"""The verbs that ask for a password. What follows them is ignored and never repeated: it may be the password."""
NODE_VERBS = ("show", "logs", "raw", "operations")
OPENING_VERBS = (*NODE_VERBS, "runbook", "report", "replace")
"""The verbs that open a screen about their argument. They cannot be abbreviated."""


class InvalidCommandError(OperatorError):
    """The text is not a valid command; the message suggests the nearest one."""


def get_commands_by_title() -> dict[str, Command]:
    """The commands that can be typed, by title: those of the dashboard, of all views and of all screens."""
    return {c.title: c for c in list_commands("dashboard", "view", "everywhere") if c.title != "find"}


def parse_command(text: str, faults: Sequence[str] = ()) -> Command | tuple[str, str]:
    """The command for a typed text; or a verb, such as an action or a fault, and its arguments.

    Raises InvalidCommandError with the nearest valid word.
    """
    verb, _, rest = text.partition(" ")
    if verb in REPLAY_VERBS or (verb in OPENING_VERBS and rest):
        return verb, rest.strip()
    if verb in PASSWORD_VERBS:
        return verb, ""
    actions = [action.name for action in ACTIONS]
    verbs = (*actions, PROMOTE_ACTION_NAME, "theme", "cluster", *faults)
    matches = [name for name in verbs if name.startswith(verb)] if rest else []
    if verb in verbs or len(matches) == 1:
        verb = verb if verb in verbs else matches[0]
        action = find_action(verb) if verb in actions else None
        if not rest.strip() and (action is None or (action.needs_target and not action.new_node_role)):
            raise InvalidCommandError(f"{verb} needs a target; type: {verb} NAME")
        return verb, rest.strip()
    if (command := _find_command(text)) is not None:
        return command
    hint = format_name_suggestion(text, [*verbs, *get_commands_by_title()]) or format_name_suggestion(verb, verbs)
    raise InvalidCommandError(f"Nothing matches '{text}'; {hint}try other or fewer words")


def parse_arguments(rest: str) -> tuple[tuple[str, ...], dict[str, ParameterValue]]:
    """The targets of an action, and its parameters as the command line takes them: `app2 --until 30m`."""
    try:
        args = iter(shlex.split(rest))
    except ValueError as error:
        raise InvalidCommandError(f"{rest}: {error}") from None
    targets: list[str] = []
    values: dict[str, ParameterValue] = {}
    for arg in args:
        if arg.startswith("--"):
            name, equals, value = arg[2:].partition("=")
            if name == DOWNTIME_PARAMETER:
                raise InvalidCommandError("Only a runbook can begin a downtime; type: runbook update-with-downtime")
            values[name] = value if equals else next(args, "")
        else:
            targets.append(arg)
    return tuple(targets), values


def _find_command(text: str) -> Command | None:
    """The command with this title or alias, or the only one whose title or alias starts with the text."""
    by_title = get_commands_by_title()
    if re.sub(r"^watchkeeper (--cluster \S+ )?", "", text).startswith(RECOVERY_COMMANDS):
        return by_title["unfinished"]
    by_title |= {alias: by_title[title] for alias, title in ALIASES.items()}
    if text in by_title:
        return by_title[text]
    matches = {command.id: command for name, command in by_title.items() if name.startswith(text)}
    return next(iter(matches.values())) if len(matches) == 1 else None
