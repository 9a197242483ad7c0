"""Masks private keys on their host, so that the output of a command does not carry them to the console."""

from collections.abc import Sequence
from functools import cache
from pathlib import Path

KEY_MASK = "\x1a"
"""Stands for one byte of a key. It is the control character "substitute", which no configuration has by itself."""


@cache
def read_masking_functions() -> str:
    """The shell functions `mask_keys` and `run_masked`, without the comments that process lists would show."""
    lines = Path(__file__).with_suffix(".sh").read_text("ascii").splitlines(keepends=True)
    return "".join(line for line in lines if not line.startswith(("#", "\n")))


def add_key_masking(argv: Sequence[str]) -> list[str]:
    """Return a command that runs this one, and masks the private keys in its output.

    The masking is outside of any `sudo` in the command, so it needs neither root nor a rule.
    """
    return ["sh", "-c", f'{read_masking_functions()}run_masked "$@"', "sh", *argv]
