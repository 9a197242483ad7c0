"""Refuses a command that has a secret, because plans, the journal, the team and the host's process list all show it.

The test is the masking of logs, on the whole command: what that would hide is not stored. Before it, the parts are
taken out that only look like a secret, or say where one is.

Example: `mongosh --password Sommer2026` is refused, and `mongosh --password "$(cat /root/pw)"` is not.
"""

import re

from console.base.secrets import hide_secrets, list_secret_values
from console.base.values.masking import SECRET_MASK
from console.base.values.text import clean
lazy from console.cluster.evidence.masking import mask_command

MAX_QUOTED_LENGTH = 300
SUBSTITUTION_PATTERN = re.compile(r"\$\(([^()]*)\)")
HARMLESS_PATTERN = re.compile(
    r"""(?x)
    (?<!') \$ (?: \{\w+\} | [A-Za-z_]\w* | \d ) (?: /[\w./-]* )?  # a variable
    | (?<![^\s"'=<>@]) (?: \.{0,2} | ~ ) / [\w./{}-]+ (?![^\s"';&|)])  # a path
    | (?<![\w-]) (?: [0-9a-f]{40} | (?<=sha256:)[0-9a-f]{64} ) (?![\w-]) (?#a commit or an image)
    """
)
OWN_OPTION_PATTERN = re.compile(r"(?<![\w-])(?:(?:sudo|runuser)(?: -[A-Za-z])*? -u |mkdir -p |--?(?:u|user) \d+:\d+\b)")
"""Options that have the letters of a login, but name a user of the host or nothing at all."""
HEADER_PATTERN = re.compile(rf"(?i)(?:authorization|cookie): ?(?:\w+[ =])?{re.escape(SECRET_MASK)}(?=[\"'])")
"""A header whose value has been taken out. The masking would hide the rest of its line."""


def check_no_secret(command: str) -> None:
    """Raise ValueError with the fix if the command seems to have a secret, which its message masks."""
    text = _remove_harmless_parts(command)
    masked = hide_secrets(mask_command(text, list_secret_values()))
    has_known_secret = any(secret in command for secret in list_secret_values() if secret)
    if has_known_secret or _remove_quotes(masked) != _remove_quotes(text):
        shown = clean(hide_secrets(mask_command(_join_lines(command), list_secret_values())), MAX_QUOTED_LENGTH)
        raise ValueError(
            f"it seems to have a secret, which the journal would store: {shown}. "
            "Let the program read it from a file, or put the command into a script on the host"
        )


def _remove_harmless_parts(command: str) -> str:
    """The command with a mask for each such part. The command in a `$(…)` gets a line of its own."""
    text = _join_lines(command)
    text = "\n".join((SUBSTITUTION_PATTERN.sub(SECRET_MASK, text), *SUBSTITUTION_PATTERN.findall(text)))
    text = OWN_OPTION_PATTERN.sub(" ", HARMLESS_PATTERN.sub(SECRET_MASK, text))
    return HEADER_PATTERN.sub("", text)


def _join_lines(command: str) -> str:
    """The command with one space between its words, as the masking expects it between an option and its value."""
    return re.sub(r"(?:[ \t]|\\\n)+", " ", command)


def _remove_quotes(text: str) -> str:
    """Return the text without quotes and operators, because the masking of a value may take those that touch it."""
    return re.sub(r"""["';&|)]""", "", text)
