"""Reads the SSH configuration with asyncssh if no OpenSSH client is installed.

asyncssh rejects some lines that OpenSSH accepts, so it reads a copy in which these are converted.
"""

import re
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import cast

from console.api import expand_home, read_limited

from .configuration import Configuration
from .library import asyncssh

DURATION_KEYWORDS = ("connecttimeout", "serveraliveinterval")
SECONDS_PER_UNIT = {"": 1, "s": 1, "m": 60, "h": 3600, "d": 86400, "w": 604800}
DURATION_PATTERN = re.compile(r"(\d+)([smhdw]?)", re.IGNORECASE)
SETTING_PATTERN = re.compile(r"\s*(\w+)\s*[=\s]\s*(.*)")
COMMAND_KEYWORDS = ("proxycommand", "remotecommand", "localcommand", "knownhostscommand")
"""Keywords whose value is the rest of the line."""
DEFAULT_KEY_FILES = tuple(f"~/.ssh/id_{kind}" for kind in ("rsa", "ecdsa", "ecdsa_sk", "ed25519", "ed25519_sk"))
KNOWN_HOSTS_DEFAULTS = {
    "userknownhostsfile": ("UserKnownHostsFile", "~/.ssh/known_hosts ~/.ssh/known_hosts2"),
    "globalknownhostsfile": ("GlobalKnownHostsFile", "/etc/ssh/ssh_known_hosts /etc/ssh/ssh_known_hosts2"),
}
STRING_VALUED_KEYWORDS = ("HostKeyAlias", "IdentityAgent", "ProxyCommand", "ProxyJump", "BindAddress", "PKCS11Provider")
MAX_CONFIG_BYTES = 2**20
MAX_INCLUDE_DEPTH = 16
"""The same limit as in OpenSSH."""


def read_config(
    host: str, config: Path, *, user: str = "", port: int | None = None, address: str = ""
) -> Configuration:
    """The configuration of a host. Raises OSError, and ValueError with the position in the file."""
    with tempfile.TemporaryDirectory(prefix="watchkeeper-ssh-") as folder:
        files = [str(_copy_converted(config, Path(folder)))] if config.is_file() else None
        overrides = {**({"port": port} if port else {}), **({"username": user} if user else {})}
        options = asyncssh.SSHClientConnectionOptions(host=host, config=files, client_keys=None, **overrides)
        if options.config.has_match_final():
            options = asyncssh.SSHClientConnectionOptions(
                host=host, config=files, client_keys=None, final=True, **overrides
            )
    settings = _list_options(options, address or host)
    return Configuration(host, {keyword: values for keyword, values in settings if values})


def _list_options(options: asyncssh.SSHClientConnectionOptions, address: str) -> Iterator[tuple[str, tuple[str, ...]]]:
    config = options.config
    yield "hostname", (str(config.get("Hostname", address)),)
    yield "port", (str(options.port),)
    yield "user", (options.username,)
    yield "connecttimeout", (str(config.get("ConnectTimeout", 0)),)
    yield "serveraliveinterval", (str(config.get("ServerAliveInterval", 0)),)
    yield "serveralivecountmax", (str(options.keepalive_count_max),)
    yield "identitiesonly", ("yes" if config.get("IdentitiesOnly") else "no",)
    for keyword in ("IdentityFile", "CertificateFile"):
        files = cast(list[str], config.get(keyword, DEFAULT_KEY_FILES if keyword == "IdentityFile" else ()))
        yield keyword.lower(), tuple(file.replace("%", "%%") for file in files)
    for keyword, (name, default) in KNOWN_HOSTS_DEFAULTS.items():
        yield keyword, (" ".join(cast(list[str], config.get(name, default.split()))) or "none",)
    for keyword in STRING_VALUED_KEYWORDS:
        value = config.get(keyword, ())
        yield keyword.lower(), () if value == () else ("none" if value is None else str(value),)


def _copy_converted(path: Path, folder: Path, depth: int = 0) -> Path:
    """A file and its included files, converted for asyncssh."""
    if depth > MAX_INCLUDE_DEPTH:
        raise ValueError(f"{path}: more than {MAX_INCLUDE_DEPTH} levels of Include")
    lines = list[str]()
    block = "Host *"
    for line in _read_text(path).splitlines():
        match = SETTING_PATTERN.match(line)
        keyword, value = (match[1].lower(), _strip_comment(match[2])) if match else ("", "")
        if keyword == "include":
            copies = [
                str(_copy_converted(file, folder, depth + 1)) for name in value.split() for file in _glob_include(name)
            ]
            # After an Include, asyncssh applies the rest of the block to every host.
            lines += [f"Include {' '.join(copies)}", block] if copies else []
        elif keyword in COMMAND_KEYWORDS:
            lines.append(line)
        elif match:
            lines.append(f"{keyword} {_to_seconds(value) if keyword in DURATION_KEYWORDS else value}")
            block = lines[-1] if keyword in ("host", "match") else block
    copy = folder / f"{len(list(folder.iterdir()))}"
    copy.write_text("\n".join(lines), "utf-8")
    return copy


def _read_text(path: Path) -> str:
    try:
        return read_limited(path, MAX_CONFIG_BYTES).decode("utf-8", "replace")
    except ValueError as problem:
        raise ValueError(f"{path}: {problem}") from None


def _glob_include(pattern: str) -> list[Path]:
    """The files of one Include; relative names are in `~/.ssh`."""
    path = expand_home("~/.ssh") / expand_home(pattern.strip('"'))
    return sorted(file for file in Path(path.anchor).glob(str(path.relative_to(path.anchor))) if file.is_file())


def _strip_comment(value: str) -> str:
    """The line without a trailing comment, which OpenSSH 8.5 and newer allow after any value."""
    quoted = False
    for index, character in enumerate(value):
        if character == '"':
            quoted = not quoted
        elif character == "#" and not quoted and (index == 0 or value[index - 1].isspace()):
            return value[:index].rstrip()
    return value


def _to_seconds(value: str) -> str:
    """Convert `1m30s` to seconds and `none` to 0; an invalid value is kept, so that asyncssh reports it."""
    if value.lower() == "none":
        return "0"
    periods = DURATION_PATTERN.findall(value)
    valid = value and "".join(number + unit for number, unit in periods) == value
    return str(sum(int(number) * SECONDS_PER_UNIT[unit.lower()] for number, unit in periods)) if valid else value
