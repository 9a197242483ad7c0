"""The SSH configuration for one host, by keyword, as `ssh -G` prints it."""

import getpass
import hashlib
import os
import pwd
import re
import socket
from collections.abc import Collection, Mapping
from pathlib import Path

from console.api import Immutable, expand_home

TOKEN_PATTERN = re.compile(r"%(.)")
VARIABLE_PATTERN = re.compile(r"\$\{(\w+)\}")
PATH_LIST_SEPARATOR = re.compile(r"\s+(?=[/~])")
"""Separates the names in a list that ssh prints without quotes; a name may contain spaces."""
INVALID_HOST_PATTERN = re.compile(r"^-|[\s\x00-\x1f'\"`$\\;&<>|(){}]")
"""What OpenSSH rejects in a host name: a leading `-`, and characters with a meaning in a shell."""
INVALID_USER_PATTERN = re.compile(r"^-|[\s\x00-\x1f'\"`;&<>|(){}]")
"""What OpenSSH rejects in a username, which may be `DOMAIN\\name` or `machine$`."""


class Configuration(Immutable):
    """The configuration of one host."""

    alias: str
    """The host name for which the configuration was read."""
    options: Mapping[str, tuple[str, ...]]
    """Values by keyword in lower case, including `none`."""

    @property
    def host(self) -> str:
        """The name or address to connect to."""
        return self.get("hostname") or self.alias

    @property
    def port(self) -> int:
        return int(self.get("port") or 22)

    @property
    def user(self) -> str:
        return self.get("user") or getpass.getuser()

    def get_all(self, keyword: str) -> tuple[str, ...]:
        """All values of a keyword; empty for `none`."""
        return tuple(value for value in self.options.get(keyword, ()) if value.lower() != "none")

    def get(self, keyword: str) -> str:
        """The first value of a keyword; empty if it is not set."""
        return next(iter(self.get_all(keyword)), "")

    def is_enabled(self, keyword: str) -> bool:
        return self.get(keyword).lower() not in ("", "no", "false")

    def get_seconds(self, keyword: str) -> float | None:
        """A time in seconds; None if it is not set."""
        return float(self.get(keyword) or 0) or None

    def get_algorithms(self, keyword: str, supported: Collection[str]) -> tuple[str, ...]:
        """A list of algorithms, without those that asyncssh does not support."""
        return tuple(name for name in self.get(keyword).split(",") if name in supported)

    def get_paths(self, keyword: str) -> tuple[Path, ...]:
        """One file for each value, `~`, variables and tokens expanded."""
        return tuple(expand_home(self.expand(value)) for value in self.get_all(keyword))

    def get_known_hosts_paths(self, keyword: str) -> tuple[Path, ...]:
        """The files of a list of known_hosts files."""
        return tuple(_rebase_on_home(name) for name in PATH_LIST_SEPARATOR.split(self.get(keyword)) if name)

    def expand(self, text: str) -> str:
        """Expand `%h` and the other tokens, and `${VARIABLE}`; unknown ones stay unchanged."""
        return self.expand_tokens(VARIABLE_PATTERN.sub(lambda match: os.environ.get(match[1], match[0]), text))

    def expand_tokens(self, text: str) -> str:
        local_host = socket.gethostname()
        tokens = {
            "%": "%",
            "d": str(Path.home()),
            "h": self.host,
            "i": str(os.getuid()),
            "j": self.get("proxyjump"),
            "k": self.get("hostkeyalias") or self.alias,
            "L": local_host.partition(".")[0],
            "l": local_host,
            "n": self.alias,
            "p": str(self.port),
            "r": self.user,
            "u": getpass.getuser(),
        }
        tokens["C"] = hashlib.sha1("".join(tokens[name] for name in "lhprj").encode()).hexdigest()
        return TOKEN_PATTERN.sub(lambda match: tokens.get(match[1], match[0]), text)


def get_home() -> Path:
    """The home directory that OpenSSH uses: from the user database, not from HOME."""
    try:
        return Path(pwd.getpwuid(os.getuid()).pw_dir)
    except KeyError:
        return Path.home()


def _rebase_on_home(name: str) -> Path:
    """A path in HOME, as elsewhere in the console, because OpenSSH expands `~` from the user database."""
    path = expand_home(name)
    return Path.home() / path.relative_to(get_home()) if path.is_relative_to(get_home()) else path
