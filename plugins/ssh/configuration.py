"""The SSH configuration for one host, by keyword, as `ssh -G` prints it."""

import getpass
import os
import pwd
import re
import socket
from collections.abc import Collection, Mapping
from pathlib import Path

from console.api import Immutable

TOKEN = re.compile(r"%(.)")
VARIABLE = re.compile(r"\$\{(\w+)\}")
NEXT_FILE = re.compile(r"\s+(?=[/~])")
"""Separates the names in a list that ssh prints without quotes; a name may contain spaces."""
NOT_A_HOST = re.compile(r"^-|[\s\x00-\x1f'\"`$\\;&<>|(){}]")
"""What OpenSSH rejects in a host name: a leading `-`, and characters with a meaning in a shell."""
NOT_A_USER = re.compile(r"^-|[\s\x00-\x1f'\"`;&<>|(){}]")
"""The same for a username, which may be `DOMAIN\\name` or `machine$`."""


class Configuration(Immutable):
    """The configuration of one host."""

    asked: str
    """The host name for which the configuration was read."""
    lines: Mapping[str, tuple[str, ...]]
    """Values by keyword in lower case, including `none`."""

    @property
    def host(self) -> str:
        """The name or address to connect to."""
        return self.value("hostname") or self.asked

    @property
    def port(self) -> int:
        """The port to connect to."""
        return int(self.value("port") or 22)

    @property
    def user(self) -> str:
        """The user to log in as."""
        return self.value("user") or getpass.getuser()

    def values(self, keyword: str) -> tuple[str, ...]:
        """All values of a keyword; empty for `none`."""
        return tuple(value for value in self.lines.get(keyword, ()) if value.lower() != "none")

    def value(self, keyword: str) -> str:
        """The first value of a keyword; empty if it is not set."""
        return next(iter(self.values(keyword)), "")

    def enabled(self, keyword: str) -> bool:
        """Whether a keyword is set to yes."""
        return self.value(keyword).lower() not in ("", "no", "false")

    def seconds(self, keyword: str) -> float | None:
        """A time in seconds; None if it is not set."""
        return float(self.value(keyword) or 0) or None

    def algorithms(self, keyword: str, known: Collection[str]) -> tuple[str, ...]:
        """A list of algorithms, without those that asyncssh does not support."""
        return tuple(name for name in self.value(keyword).split(",") if name in known)

    def files(self, keyword: str) -> tuple[Path, ...]:
        """One file for each value, `~`, variables and tokens expanded."""
        return tuple(Path(self.expanded(value)).expanduser() for value in self.values(keyword))

    def known_hosts(self, keyword: str) -> tuple[Path, ...]:
        """The files of a list of known_hosts files."""
        return tuple(_at_home(name) for name in NEXT_FILE.split(self.value(keyword)) if name)

    def expanded(self, text: str) -> str:
        """Expand `%h` and the other tokens, and `${VARIABLE}`; unknown ones stay unchanged."""
        here = socket.gethostname()
        tokens = {
            "%": "%",
            "d": str(Path.home()),
            "h": self.host,
            "i": str(os.getuid()),
            "j": self.value("proxyjump"),
            "k": self.value("hostkeyalias") or self.asked,
            "L": here.partition(".")[0],
            "l": here,
            "n": self.asked,
            "p": str(self.port),
            "r": self.user,
            "u": getpass.getuser(),
        }
        text = VARIABLE.sub(lambda found: os.environ.get(found[1], found[0]), text)
        return TOKEN.sub(lambda found: tokens.get(found[1], found[0]), text)


def home() -> Path:
    """The home directory that OpenSSH uses: from the user database, not from HOME."""
    try:
        return Path(pwd.getpwuid(os.getuid()).pw_dir)
    except KeyError:
        return Path.home()


def _at_home(name: str) -> Path:
    """A path in HOME, as elsewhere in the console, because OpenSSH expands `~` from the user database."""
    path = Path(name).expanduser()
    return Path.home() / path.relative_to(home()) if path.is_relative_to(home()) else path
