"""The secrets of a cluster file that this user does not have yet, as after a colleague has written the file."""

import os
from pathlib import Path

lazy import keyring
lazy import keyring.errors

from console.base.system.error import OperatorError
from console.base.system.files import expand_home, write_atomically
from console.base.values.immutable import Immutable
from console.config.clusterfile import ClusterFile
from console.watch.connections.file import list_secret_references


class MissingSecret(Immutable):
    """A reference to a file or to an entry of the keyring that can be created."""

    source: str
    name: str

    @property
    def place(self) -> str:
        return self.name if self.source == "file" else f"the keyring as {self.name}"

    def store(self, value: str) -> None:
        """Store it for this user only. Raises OperatorError."""
        if self.source == "file":
            _write_file(expand_home(self.name), value)
            return
        service, _, user = self.name.partition("/")
        try:
            keyring.set_password(service, user, value)
        except keyring.errors.KeyringError as error:
            raise OperatorError(f"Cannot store {self.name} in the keyring: {error}") from None


def find_missing_secrets(file: ClusterFile) -> dict[MissingSecret, list[str]]:
    """Return the secrets that can be created, each with the keys that refer to it.

    What exists is never replaced, even if it cannot be used.
    """
    missing: dict[MissingSecret, list[str]] = {}
    for key_path, reference in list_secret_references(file):
        [(source, name)] = reference.items()
        if isinstance(name, str) and _can_create(source, name):
            missing.setdefault(MissingSecret(source, name), []).append(key_path.removeprefix("$."))
    return missing


def _can_create(source: str, name: str) -> bool:
    if source == "file":
        return _is_free_in_own_folder(expand_home(name))
    return source == "keyring" and _is_free_in_keyring(name)


def _is_free_in_own_folder(path: Path) -> bool:
    """Whether nothing is at this path, and its folder is the user's own.

    Elsewhere, a private file would be in the way of the other users of the cluster file.
    """
    if not path.is_absolute() or os.path.lexists(path):
        return False
    folder = next(folder for folder in path.parents if os.path.lexists(folder))
    return os.access(folder, os.W_OK) and folder.stat().st_uid == os.geteuid()


def _is_free_in_keyring(name: str) -> bool:
    service, _, user = name.partition("/")
    try:
        return not keyring.get_password(service, user)
    except keyring.errors.KeyringError:
        return False


def _write_file(path: Path, value: str) -> None:
    try:
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        write_atomically(path, value)
    except OSError as error:
        raise OperatorError(f"Cannot write {path}: {error.strerror}") from None
