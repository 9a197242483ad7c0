"""The keys of the commands: the defaults, and the changes in `keys.toml` in the configuration directory.

    "dashboard.actions" = "x"
    "view.findings" = ["f", "ctrl+f"]

A user's key wins over a default, so that a new default never breaks the file. An invalid entry is reported, and its
command keeps its default keys.
"""

from collections.abc import Mapping
from itertools import permutations
from pathlib import Path

from textual.keys import Keys, key_to_character

from console.base.system.files import describe_world_writable_risk, read_limited
from console.base.toml.textfile import MAX_FILE_BYTES, decode_text, parse_toml
from console.base.values.text import format_name_suggestion
from console.tui.commands import COMMANDS, COMMANDS_BY_ID, KEY_NAMES, Command, format_keys, list_commands
from console.tui.terminal.internals import character_to_key

KEYMAP_FILE = "keys.toml"
RESERVED_KEYS = {
    "ctrl+a": "GNU screen",
    "ctrl+b": "tmux",
    "ctrl+c": "every shell",
    "ctrl+d": "every shell",
    "ctrl+q": "the terminal",
    "ctrl+s": "the terminal",
    "ctrl+z": "every shell",
    "ctrl+backslash": "every shell",
}
"""Keys that the console cannot use, and the program that handles them first."""
MAX_LISTED_KEYS = 3
"""How many keys of one command are listed. Of more, only the first and the last are."""
SHARED_KEY_SCOPES = ("view", "table", "everywhere")
"""Groups of commands that share the screen with those of other groups."""
NO_KEY = "none"
"""Stands for a command without a key, because textual would take an empty list of keys for the default."""


class Keymap:
    """The keys of all commands."""

    def __init__(self, keys: Mapping[str, str], errors: tuple[str, ...] = ()) -> None:
        self.keys = dict(keys)
        """Changed keys by command id, separated by commas."""
        self.errors = errors

    @classmethod
    def read(cls, config_dir: Path) -> Keymap:
        """Read the user's `keys.toml`, which is optional."""
        table, errors = _read_table(config_dir / KEYMAP_FILE)
        keymap = cls.from_table(table)
        return cls(keymap.keys, errors + keymap.errors)

    @classmethod
    def from_table(cls, table: Mapping[str, object]) -> Keymap:
        """Take the valid entries of a table; each mistake names the entry and the fix."""
        keys: dict[str, str] = {}
        errors: list[str] = []
        for id, value in table.items():
            try:
                keys[id] = _parse_keys(id, value)
            except ValueError as error:
                errors.append(f"{KEYMAP_FILE}: {error}")
        for command_id, reason in _find_conflicts(keys).items():
            del keys[command_id]
            errors.append(f"{KEYMAP_FILE}: {command_id}: {reason}")
        return cls(_reduce_defaults(keys) | keys, tuple(errors))

    def format_keys(self, command: Command) -> str:
        """The keys of a command, as users know them."""
        return format_keys(self.keys.get(command.id, command.keys))

    def get_main_key(self, command: Command) -> str | None:
        """The first key of a command; None if the user has given all of them to other commands."""
        if self.keys.get(command.id) == NO_KEY:
            return None
        return self.format_keys(command).split()[0]

    def list_commands(self, *scopes: str) -> list[tuple[str, Command]]:
        """The commands of these screens with their keys; commands with equal texts are merged."""
        lines: dict[tuple[str, str], tuple[list[str], Command]] = {}
        for command in list_commands(*scopes):
            lines.setdefault((command.title, command.help), ([], command))[0].append(self.format_keys(command))
        return [(_join_keys(keys), command) for keys, command in lines.values()]


DEFAULT_KEYMAP = Keymap({})


def get_keymap(app: object) -> Keymap:
    """The keymap of an app, or the default keys if it has none."""
    return getattr(app, "keymap", DEFAULT_KEYMAP)


def _read_table(path: Path) -> tuple[Mapping[str, object], tuple[str, ...]]:
    """The entries of the file; none, and the error, if it cannot be used."""
    try:
        if insecure := describe_world_writable_risk(path):
            return {}, (f"{path}: the default keys are used, because {insecure}",)
        return parse_toml(decode_text(read_limited(path, MAX_FILE_BYTES))), ()
    except FileNotFoundError:
        return {}, ()
    except (OSError, ValueError) as error:
        return {}, (f"{path}: {getattr(error, 'strerror', None) or error}; the default keys are used",)


def _join_keys(keys: list[str]) -> str:
    return " ".join(keys) if len(keys) <= MAX_LISTED_KEYS else f"{keys[0]}…{keys[-1]}"


def _parse_keys(id: str, value: object) -> str:
    """The keys of one entry in textual's format. Raises ValueError."""
    if id not in COMMANDS_BY_ID:
        raise ValueError(f"no command '{id}'; {format_name_suggestion(id, COMMANDS_BY_ID)}`watchkeeper keys` lists all")
    keys = value if isinstance(value, list) else [value]
    if not keys or not all(isinstance(key, str) and key.strip() for key in keys):
        raise ValueError(f'{id}: expected a key or a list of keys, such as "x" or ["x", "f5"]')
    return ",".join(_parse_key(id, str(key).strip()) for key in keys)


def _parse_key(id: str, key: str) -> str:
    name = character_to_key(key) if len(key) == 1 else key.lower()
    if program := RESERVED_KEYS.get(name):
        raise ValueError(f"{id}: {key} is used by {program} and does not reach the console; choose another key")
    base_key = name.rpartition("+")[2]
    known = {*(member.value for member in Keys), *KEY_NAMES}
    if len(base_key) > 1 and base_key not in known and key_to_character(base_key) is None:
        raise ValueError(
            f"{id}: unknown key '{key}'; {format_name_suggestion(base_key, known)}examples: f5, ctrl+x, pageup"
        )
    return name


def _find_conflicts(keys: Mapping[str, str]) -> dict[str, str]:
    """Return the error for each entry whose key would hide that of another entry, by the id of its command."""
    conflicts = {}
    for first, other in permutations((COMMANDS_BY_ID[id] for id in keys), 2):
        shared = _list_taken_keys(first, keys[first.id], other) & set(keys[other.id].split(","))
        if shared and _can_share_screen(first.scope, other.scope, SHARED_KEY_SCOPES):
            owner = f"{other.title} ({other.id})"
            conflicts[first.id] = f"{format_keys(min(shared))} is already used by {owner}; choose another key"
    return conflicts


def _reduce_defaults(keys: Mapping[str, str]) -> dict[str, str]:
    """The remaining keys of each command that has lost a default key to an entry of the user."""
    remaining = {}
    for command in COMMANDS:
        taken = {key for id in keys for key in _list_taken_keys(COMMANDS_BY_ID[id], keys[id], command)}
        free = ",".join(key for key in command.keys.split(",") if key not in taken)
        if free != command.keys:
            remaining[command.id] = free or NO_KEY
    return remaining


def _list_taken_keys(owner: Command, keys: str, other: Command) -> set[str]:
    """Return the keys of the owner that the other command cannot have as well.

    The defaults give some keys both a general meaning and one on a single screen, such as `f`. These may stay so.
    """
    if owner.scope == other.scope:
        return set(keys.split(","))
    if not _can_share_screen(owner.scope, other.scope, (*SHARED_KEY_SCOPES, "replay")):
        return set()
    defaults = {key for command in list_commands(owner.scope) for key in command.keys.split(",")}
    return set(keys.split(",")) - defaults


def _can_share_screen(first: str, second: str, shared_scopes: tuple[str, ...]) -> bool:
    return first == second or first in shared_scopes or second in shared_scopes
