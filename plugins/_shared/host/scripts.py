"""Loads the shell programs that are sent to hosts."""

import shlex
from pathlib import Path

REPLACE_FILE_PATH = str(Path(__file__).with_name("replace_file.sh"))
"""The functions with which every script writes a file, so that it always has one whole text."""


def load_script(module_path: str, name: str) -> str:
    """A file beside a module, without the comment at its top: process lists and the log of sudo would show that."""
    text = Path(module_path).with_name(name).read_text("utf-8")
    while text.startswith(("#", "\n")):
        text = text.partition("\n")[2]
    return text


def load_functions(path: str) -> str:
    """The functions of a shell file, without the comments between them."""
    lines = Path(path).read_text("utf-8").splitlines(keepends=True)
    return "".join(line for line in lines if not line.startswith(("#", "\n")))


def format_variables(**variables: object) -> str:
    """The lines that set these variables for the script after them."""
    return "".join(f"{name}={shlex.quote(str(value))}\n" for name, value in variables.items())
