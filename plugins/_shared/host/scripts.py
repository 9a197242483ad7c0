"""Loads the shell programs that are sent to hosts."""

import shlex
from pathlib import Path


def load_script(module_path: str, name: str) -> str:
    """A file beside a module, without the comment at its top: process lists and the log of sudo would show that."""
    text = Path(module_path).with_name(name).read_text("utf-8")
    while text.startswith(("#", "\n")):
        text = text.partition("\n")[2]
    return text


def format_variables(**variables: object) -> str:
    """The lines that set these variables for the script after them."""
    return "".join(f"{name}={shlex.quote(str(value))}\n" for name, value in variables.items())
