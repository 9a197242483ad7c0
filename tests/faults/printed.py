"""Runs commands on names, reasons and files that contain escape sequences; none may reach the terminal.

The cluster is in memory. All printed text passes console/cli/common/echo.py or console/cli/output/tables.py.
"""

import json
import os
import random
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from click.testing import CliRunner

from console.cli.common.exit_codes import run_for_exit_code
from console.cli.root import root
from tests.faults.figure import Figure
from tests.memory import WORLDS_BY_NAME, cluster_file

SEQUENCES = (
    *("\x1b[31m", "\x1b[2J", "\x1b]0;title\x07", "\x1b]52;c;aGk=\x07", "\x1b]8;;x:y\x1b\\", "\x1bP0q\x1b\\", "\x1bc"),
    *("\x9b2J", "\x9d0;x\x9c", "\r", "\x08", "\x7f", "\x0e", "\x85", "\u2028"),
    *("\u202a", "\u202b", "\u202d", "\u202e", "\u2066", "\u2067", "\u2068", "\u2069", "\u200e", "\u200f", "\u061c"),
)
"""Colours, clearing, titles, the clipboard, links, other control characters; then every bidirectional character."""
EVIL = "EVIL"
"""Stands for the sequences in a command."""
COMMANDS = (
    (EVIL,),
    (f"--{EVIL}",),
    ("status", EVIL),
    ("status", "--cluster", EVIL),
    ("status", "--cluster", f"{EVIL}.toml"),
    ("status", "--cluster", "unknown-key.toml"),
    ("status",),
    ("status", "--json"),
    ("check",),
    ("topology",),
    ("readiness",),
    ("plan", EVIL, "app1"),
    ("plan", "drain", EVIL),
    ("plan", "drain", "app1", f"--{EVIL}"),
    ("run", "drain", "app1", "--yes", "--reason", EVIL),
    ("journal", "show"),
    ("journal", "show", "--json"),
    ("journal", "export"),
    ("timeline",),
    ("runbook", "list"),
    ("runbook", "list", "--json"),
    ("runbook", "show", "mine"),
    ("runbook", "show", "broken"),
    ("runbook", "show", EVIL),
    ("runbook", "report", EVIL),
    ("logs", EVIL),
    ("raw", EVIL),
    ("keys",),
    ("plugins",),
    ("plugins", "--json"),
    ("--plain",),
)


def hostile(generator: random.Random) -> str:
    """Every sequence in a random order, each after a letter."""
    return "".join(f"x{one}" for one in generator.sample(SEQUENCES, len(SEQUENCES)))


def write_files(home: Path, evil: str) -> None:
    """A cluster, runbooks, keys and plugins with the sequences wherever a file may have text."""
    quoted = json.dumps(evil)  # TOML has the same escapes
    config = home / ".config" / "watchkeeper"
    node = f'\n[[nodes]]\nname = {quoted}\naddress = {quoted}\nroles = ["app"]\nspare = true\n'
    cluster = cluster_file("evil").replace('environment = "test"', f"environment = {quoted}") + node
    stage = f'[[stages]]\nname = {quoted}\nsays = {quoted}\nquestion = "ready?"\n'
    for path, text in {
        config / "clusters" / "evil.toml": cluster.replace('"rack-a"', quoted),
        config / "keys.toml": f"{quoted} = {quoted}\n",
        config / "runbooks" / "mine.toml": f"title = {quoted}\npurpose = {quoted}\n{stage}",
        config / "runbooks" / "broken.toml": f"title = {quoted}\n{quoted} = 1\n",
        config / "plugins" / "mine.py": f"raise ValueError({evil!r})\n",
        config / "plugins" / f"{evil.replace(chr(0), '')}.py": "",
        home / "unknown-key.toml": f'name = "x"\n{quoted} = 1\n',
    }.items():
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, "utf-8", newline="")


def printed(home: Path, words: Sequence[str], typed: str) -> str:
    """Everything that one command prints."""
    WORLDS_BY_NAME.clear()
    given: Mapping[str, str | None] = {
        **dict.fromkeys(name for name in os.environ if name.startswith(("WATCHKEEPER_", "XDG_"))),
        "HOME": str(home),
        "WATCHKEEPER_STATE_DIR": str(home / "state"),
    }
    with CliRunner().isolation(input=typed, env=given) as streams:
        run_for_exit_code(lambda: root.main(list(words), standalone_mode=False))
        return "".join(stream.getvalue().decode("utf-8", "replace") for stream in streams[:2])


def passed(text: str) -> Iterator[str]:
    """The characters of the text that a terminal does not print."""
    return (character for character in text if character != "\n" and not character.isprintable())


def measure(seed: int) -> Sequence[Figure]:
    """Every command with every sequence."""
    evil, wrong = hostile(random.Random(seed)), list[str]()
    before = Path.cwd()
    with tempfile.TemporaryDirectory(prefix="wk-") as folder:
        home = Path(folder)
        write_files(home, evil)
        os.chdir(home)
        try:
            for command in COMMANDS:
                text = printed(home, [word.replace(EVIL, evil) for word in command], f"{evil}\nplan drain {evil}\n")
                if found := sorted(set(map(ascii, passed(text)))):
                    wrong.append(f"watchkeeper {' '.join(command)}: {', '.join(found)}")
        finally:
            os.chdir(before)
    return (Figure("escape sequences printed", len(SEQUENCES) * len(COMMANDS), "reached the terminal", tuple(wrong)),)
