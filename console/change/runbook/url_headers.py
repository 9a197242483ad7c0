"""The headers of a URL test. The journal stores the text of a runbook, so a secret may only be a reference there."""

import re
from collections.abc import Mapping

from console.change.runbook.command_secrets import check_no_secret
from console.change.runbook.tables import HeaderValue, fill_placeholders
from console.change.values.action import ParameterValue

NAME_PATTERN = re.compile(r"[A-Za-z0-9][\w.-]*", re.ASCII)
SECRET_EXAMPLE = '{ file = "~/secrets/key" }'


def check_header(name: str, value: HeaderValue, values: Mapping[str, ParameterValue]) -> None:
    """Check that a header has a valid name, and a text without a secret or a reference.

    Raises ValueError with the fix.
    """
    if not NAME_PATTERN.fullmatch(name):
        raise ValueError(f"{name!r} is no name of a header")
    if isinstance(value, str):
        _check_text(name, fill_placeholders(value, values))
    elif list(value) not in (["file"], ["env"], ["keyring"]):
        raise ValueError(
            f'expected a text for {name}, or one of {SECRET_EXAMPLE}, {{ env = "…" }}, {{ keyring = "…" }}'
        )
    elif not value.get("file", "/").startswith(("/", "~")):
        raise ValueError(f"the file for {name} needs an absolute path, or one that begins with ~")


def _check_text(name: str, text: str) -> None:
    if not (text.isascii() and text.isprintable()):
        raise ValueError(f"the value of {name} may have only printable ASCII characters")
    try:
        check_no_secret(f"{name}: {text}")
    except ValueError:
        problem = f"{name} seems to have a secret, which the journal would store"
        raise ValueError(f"{problem}. Write {SECRET_EXAMPLE} as its value") from None
