"""Stores the secrets of a first cluster file in the keyring, or in files that only their owner can read."""

import itertools
import os
import re
from pathlib import Path

lazy import keyring
lazy import keyring.errors

from console.base.secrets import Secret
from console.base.system.error import OperatorError
from console.base.values.text import clean
from console.cli.common.echo import echo
from console.cli.common.settings import APP_NAME, UsageError
from console.cli.setup.options import make_file_reference
from console.config.init_template import InitTemplate, SecretReference

ENV_VAR_PATTERN = re.compile(r"\$\{?(\w+)\}?")


def has_keyring() -> bool:
    """Whether there is a usable keyring.

    By that library's convention, one with a priority below 1 does not work, or stores plain text.
    """
    try:
        return bool(keyring.get_keyring().priority >= 1)
    except ImportError, AttributeError, ValueError, RuntimeError:  # the configured one is not installed or running
        return False


def store_in_keyring(password: Secret, prefix: str) -> SecretReference:
    """Store a password in the keyring, and return its reference. Raises OperatorError.

    An entry with another password is kept: another cluster file may refer to it.
    """
    names = (f"{prefix}-{number}" for number in itertools.count(1))
    try:
        name = next(name for name in names if keyring.get_password(APP_NAME, name) in (None, password.reveal()))
        keyring.set_password(APP_NAME, name, password.reveal())
    except keyring.errors.KeyringError as error:
        raise OperatorError(f"Cannot store the password in the keyring: {error}") from None
    echo(clean(f"stored {APP_NAME}/{name} in the keyring"), err=True)
    return {"keyring": f"{APP_NAME}/{name}"}


def store_secrets(template: InitTemplate, folder: Path, cluster: str) -> dict[str, SecretReference]:
    """Store each secret that was found or typed, and return its reference. Raises UsageError."""
    references: dict[str, SecretReference] = {}
    for number, token in enumerate(template.secrets_in_health_paths, 1):
        stored = store_token(token, number, folder, cluster)
        references[token] = (
            make_file_reference(Path(stored["file"])) if template.inventories and "file" in stored else stored
        )
    passwords = ((use, "password", login.password) for use, login in template.logins.items())
    for use, kind, secret in (*passwords, ("health", "token", template.health_token)):
        if isinstance(secret, Secret) and secret.reveal() not in references:
            try:
                path = _write_secret(secret.reveal().encode(), folder, f"{cluster}-{use}", kind)
            except OSError as error:
                raise UsageError(f"Cannot write to {folder}: {error.strerror}") from None
            echo(f"wrote {path}", err=True)
            references[secret.reveal()] = make_file_reference(path)
    return references


def store_token(token: str, number: int, folder: Path, cluster: str) -> dict[str, str]:
    """Store a token in a file that only its owner can read, or else name a variable for it. Return the reference."""
    if variable := ENV_VAR_PATTERN.fullmatch(token):
        name = variable[1]
        reason = "the load balancer reads it from its environment"
    else:
        try:
            path = _write_secret(token.encode(), folder, f"{cluster}-health", "token")
        except OSError as error:
            name = f"WK_HEALTH_TOKEN_{number}"
            reason = f"cannot write to {folder}: {error.strerror}"
        else:
            echo(f"wrote {path}: the token of the health check", err=True)
            return {"file": str(path)}
    echo(f"to do: export {name} with the token of the health check ({reason})", err=True)
    return {"env": name}


def _write_secret(token: bytes, folder: Path, prefix: str, kind: str) -> Path:
    """Write a secret to a numbered file, and return its path. Raises OSError.

    A file with another secret is kept: another cluster file may refer to it.
    """
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    paths = (folder / f"{prefix}-{number}.{kind}" for number in itertools.count(1))
    path = next(path for path in paths if not path.exists() or path.read_bytes() == token)
    if not path.exists():
        with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
            file.write(token)
    return path
