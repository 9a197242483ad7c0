"""sshd gives a command to the user's login shell as one text, which csh and fish read differently from sh."""

import re
import shlex
from collections.abc import Sequence

SPECIAL_PATTERN_BY_SHELL = {"csh": r"[\n!]", "fish": r"\\"}
"""What needs a backslash also between single quotes, by the end of the shell's name."""


def depends_on_login_shell(argv: Sequence[str]) -> bool:
    return any(re.search(pattern, word) for pattern in SPECIAL_PATTERN_BY_SHELL.values() for word in argv)


def format_command(argv: Sequence[str], login_shell: str = "") -> str:
    command = shlex.join(["env", "LC_ALL=C", *argv])
    for name, pattern in SPECIAL_PATTERN_BY_SHELL.items():
        if login_shell.endswith(name):
            return re.sub(pattern, r"\\\g<0>", command)
    return command
