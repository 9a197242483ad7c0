"""The copy of a cluster file that a team shares: without the logins and the private paths of its author."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any
from urllib.parse import quote

from console.base.system.files import read_limited
from console.cli.common.settings import UsageError
from console.cli.role_scripts.written_secrets import list_written_secrets
from console.cluster.identity.shell_names import strip_jump_hosts
from console.config.clusterfile import MAX_FILE_BYTES, ClusterFile
from console.config.editing import change_settings
from console.config.locations import get_system_config_dir

SECRETS_FOLDER = "~/.config/watchkeeper/secrets"
PERSONAL_SETTINGS = ("shell.username", "shell.ask_sudo_password")
CERTIFICATE_MARK = "-----BEGIN CERTIFICATE-----"


def make_team_files(file: ClusterFile, users: Mapping[str, str], *, is_for_group: bool) -> dict[str, str]:
    """Return the team's cluster file and its certificates, by file name.

    `users` is as in `ScriptFile.new_users`. Raises UsageError if the cluster file would have a secret.
    """
    settings: dict[str, Any] = dict.fromkeys(PERSONAL_SETTINGS) if is_for_group else {}
    for table, user in users.items():
        if user:
            settings[f"{table}.username"] = user
            settings[f"{table}.password"] = {"file": f"{SECRETS_FOLDER}/{file.path.stem}-user-{user}.password"}
        else:
            settings[table] = None
    text = change_settings(file.text, settings)
    if is_for_group:
        text = _remove_ssh_users(text, file)
    if problems := list_written_secrets(text):
        raise UsageError(
            f"--scripts: nothing was written: every user could read a secret in the team's copy of {file.path}. "
            "Correct this, and run the command again:" + "".join(f"\n  {problem}" for problem in problems)
        )
    certificates = {}
    for path in sorted(file.path.absolute().parent.iterdir()):
        spellings = [spelling for spelling in _list_spellings(path) if spelling in text]
        if spellings and (certificate := _read_public_certificate(path)):
            certificates[path.name] = certificate
            for spelling in spellings:
                text = text.replace(spelling, str(get_system_config_dir() / "clusters" / path.name))
    return {f"{file.path.stem}.toml": text, **certificates}


def _remove_ssh_users(text: str, file: ClusterFile) -> str:
    """Turn `ann@lb1` into `lb1`, because each member of a group logs in with their own account."""
    for route in file.shell_hosts_by_node.values():
        login = strip_jump_hosts(route)
        text = text.replace(login, login.rpartition("@")[2])
    return text


def _list_spellings(path: Path) -> Iterator[str]:
    """The ways in which a setting or a URI can name this file."""
    names = [str(path)]
    if path.is_relative_to(Path.home()):
        names.append(f"~/{path.relative_to(Path.home())}")
    for name in names:
        yield from (name, quote(name), quote(name, safe=""))


def _read_public_certificate(path: Path) -> str | None:
    """Return the text of a file with a certificate and no private key, or else nothing: everybody can read the copy."""
    with suppress(OSError, ValueError):
        text = read_limited(path, MAX_FILE_BYTES).decode()
        if CERTIFICATE_MARK in text and "PRIVATE KEY" not in text:
            return text
    return None
