"""Starts an interpreter that reads its program from its input, so that no file and no process list contains it."""

import shlex

PERL_SETUP = "unset PERL_UNICODE PERLIO PERL5OPT"
"""Removes the user's settings that could turn the bytes of Perl's input and output into text."""


def format_perl_command(program: bytes, label: str) -> str:
    """Return the command that runs this program from its input, and reads no byte beyond it.

    `label` is for the administrator who sees the process.
    """
    size = len(program)
    loader = f"sysread(STDIN, $_, {size} - length, length) or exit until length == {size}; eval; die $@ if $@"
    return shlex.join(["perl", "-e", loader, label])


def format_python_arguments(program: bytes, label: str) -> str:
    """Return the arguments with which Python runs this program from its input, like `format_perl_command`."""
    loader = f"import os; exec(bytes(os.read(0, 1)[0] for _ in range({len(program)})))"
    return shlex.join(["-IBc", loader, label])
