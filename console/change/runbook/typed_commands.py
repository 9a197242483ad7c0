"""A whole command that the operator types, as a parameter of the type `command`. It is shell text, as at a prompt."""

import shlex
import shutil
from collections.abc import Mapping
from contextlib import suppress
from functools import lru_cache
lazy import subprocess

from console.base.values.text import clean
from console.change.runbook.command_lines import split_command
from console.change.runbook.command_secrets import check_no_secret
from console.change.values.action import ParameterValue

SYNTAX_TIMEOUT_S = 10.0


def check_typed_command(text: str) -> None:
    """Raise ValueError with the fix for a text that must not run, before any node is taken out for it."""
    if hidden := next((character for character in text if not character.isprintable() and character not in "\t\n"), ""):
        raise ValueError(f"it has the invisible character {hidden!a}; type it again without that")
    check_no_secret(text)
    if all(line.strip()[:1] in ("", "#") for line in text.splitlines()) or text.lstrip().startswith("-"):
        raise ValueError("expected a program as the first word")
    if problem := _find_syntax_error(text):
        raise ValueError(f"it is no valid shell text: {problem}")


def quote_stored_commands(values: Mapping[str, ParameterValue], names: list[str]) -> dict[str, ParameterValue]:
    """The values of a run of 0.8.0, with these commands as shell texts that do what its operator has confirmed.

    That version has given `$HOME` or `*` to the program as they were. A text with several commands stays as it is.
    """
    quoted = dict(values)
    for name in values.keys() & names:
        with suppress(ValueError):
            quoted[name] = shlex.join(split_command(str(values[name])))
    return quoted


@lru_cache(maxsize=16)
def _find_syntax_error(text: str) -> str | None:
    """Return the syntax error that this machine's bash finds, without executing anything; otherwise None.

    Without bash, only the host tests the text.
    """
    bash = shutil.which("bash")
    if bash is None:
        return None
    try:
        result = subprocess.run(
            (bash, "--norc", "-n"),
            input=text,
            env={},
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            timeout=SYNTAX_TIMEOUT_S,
            check=False,
        )
    except OSError, subprocess.TimeoutExpired:
        return None
    return clean(result.stderr.partition("\n")[0].removeprefix(f"{bash}: ")) if result.returncode else None
