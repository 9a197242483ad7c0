"""The keys of the commands: the defaults, and the changes in `keys.toml` in the configuration directory.

    "dashboard.actions" = "x"
    "view.findings" = ["f", "ctrl+f"]

An invalid entry is reported and its command keeps its default keys, so that no command is left without a key.
"""

from collections.abc import Iterable, Mapping
from pathlib import Path

from textual.keys import Keys, key_to_character

from console.cluster.text import meant
from console.ports.system.files import changeable_by_anyone, read_limited
from console.ports.toml.textfile import SIZE_LIMIT_BYTES, decode_text, parsed
from console.tui.commands import COMMANDS, Command, commands, key_names
from console.tui.terminal.internals import character_to_key

FILE = "keys.toml"
TAKEN = {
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
MANY = 3
"""With more keys than this for one command, only the first and the last are listed."""
BESIDE = ("view", "table", "everywhere")
"""Groups of commands that share the screen with those of other groups."""


class Keymap:
    """The keys of all commands."""

    def __init__(self, keys: Mapping[str, str], mistakes: tuple[str, ...] = ()) -> None:
        self.keys = dict(keys)
        """Changed keys by command id, separated by commas."""
        self.mistakes = mistakes

    @classmethod
    def read(cls, config_dir: Path) -> "Keymap":
        """Read the user's `keys.toml`; the file is optional."""
        path = config_dir / FILE
        try:
            if insecure := changeable_by_anyone(path):
                return cls({}, (f"{path}: the default keys are used, because {insecure}",))
            table = parsed(decode_text(read_limited(path, SIZE_LIMIT_BYTES)))
        except FileNotFoundError:
            return cls({})
        except (OSError, ValueError) as error:
            return cls({}, (f"{path}: {error}; the default keys are used",))
        return cls.of(table)

    @classmethod
    def of(cls, table: Mapping[str, object]) -> "Keymap":
        """Take the valid entries of a table; each mistake names the entry and the fix."""
        keys: dict[str, str] = {}
        mistakes: list[str] = []
        for id, value in table.items():
            try:
                keys[id] = _read(id, value)
            except ValueError as mistake:
                mistakes.append(f"{FILE}: {mistake}")
        for clash, why in _clashes(keys):
            keys.pop(clash, None)
            mistakes.append(f"{FILE}: {why}")
        return cls(keys, tuple(mistakes))

    def of_command(self, command: Command) -> str:
        """The keys of a command, as users know them."""
        return key_names(self.keys.get(command.id, command.keys))

    def listed(self, *where: str) -> list[tuple[str, Command]]:
        """The commands of these screens with their keys; commands with equal texts are merged."""
        lines: dict[tuple[str, str], tuple[list[str], Command]] = {}
        for command in commands(*where):
            lines.setdefault((command.title, command.help), ([], command))[0].append(self.of_command(command))
        return [(_together(keys), command) for keys, command in lines.values()]


AS_DECLARED = Keymap({})


def keymap_of(app: object) -> Keymap:
    """The keymap of an app, or the default keys if it has none."""
    keymap: Keymap = getattr(app, "keymap", AS_DECLARED)
    return keymap


def _together(keys: list[str]) -> str:
    return " ".join(keys) if len(keys) <= MANY else f"{keys[0]}…{keys[-1]}"


def _read(id: str, value: object) -> str:
    """The keys of one entry in textual's format. Raises ValueError."""
    ids = [command.id for command in COMMANDS]
    if id not in ids:
        raise ValueError(f"no command '{id}'; {meant(id, ids)}`watchkeeper keys` lists all ids")
    keys = value if isinstance(value, list) else [value]
    if not keys or not all(isinstance(key, str) and key.strip() for key in keys):
        raise ValueError(f"{id}: expected a key or a list of keys, got {value!r}")
    return ",".join(_key(id, str(key).strip()) for key in keys)


def _key(id: str, key: str) -> str:
    name = character_to_key(key) if len(key) == 1 else key.lower()
    if name in TAKEN:
        raise ValueError(f"{id}: {key} is used by {TAKEN[name]} and does not reach the console; choose another key")
    plain = name.rpartition("+")[2]
    known = {member.value for member in Keys}
    if len(plain) > 1 and plain not in known and key_to_character(plain) is None:
        raise ValueError(f"{id}: unknown key '{key}'; {meant(plain, known)}examples: f5, ctrl+x, pageup")
    return name


def _clashes(keys: Mapping[str, str]) -> Iterable[tuple[str, str]]:
    """Changed commands whose key belongs to another command of the same screen, and the error text."""
    there: dict[str, list[Command]] = {}
    for command in COMMANDS:
        for key in keys.get(command.id, command.keys).split(","):
            there.setdefault(key, []).append(command)
    for key, those in there.items():
        for one in those:
            others = (o for o in those if o is not one and _clash(one, o, key))
            if one.id in keys and (other := next(others, None)) is not None:
                yield (
                    one.id,
                    f"{one.id}: {key_names(key)} is already used by {other.title} ({other.id}); choose another key",
                )


def _clash(one: Command, other: Command, key: str) -> bool:
    """Whether both can be on screen at once, unless the defaults let a screen override this key."""
    if one.where == other.where:
        return True
    if one.where in BESIDE and other.where not in BESIDE:
        return all(key not in command.keys.split(",") for command in commands(one.where))
    return other.where in BESIDE
