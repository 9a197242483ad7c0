"""Secrets: the cluster file refers to them, but never contains them; they are never printed."""

import os
from collections.abc import Collection, Iterator, Mapping
from pathlib import Path

lazy import keyring
lazy import keyring.errors

from console.base.system.files import expand_home, read_limited
from console.base.toml.textfile import decode_text
from console.base.values.masking import SECRET_MASK, mask_passwords, mask_query, mask_values
from console.base.values.reason import Reason, classify, describe_timeout

MAX_SECRET_BYTES = 64 * 1024
SECRET_SOURCES = ("env", "file", "keyring", "ask")
_SECRET_VARIABLES: set[str] = set()
"""The environment variables from which secrets were read."""
_SECRET_VALUES: set[str] = set()
"""Every secret of this process, also as `repr` quotes it."""
_TYPED_SECRETS_BY_FILE: dict[Path, dict[str, Secret]] = {}


class Secret:
    """A value that prints as `***`; made from `{ env = … }`, `{ file = … }` or `{ keyring = "service/user" }`."""

    __slots__ = ("_value",)

    def __init__(self, value: str) -> None:
        self._value = value
        _SECRET_VALUES.update((value, repr(value)[1:-1]))

    def reveal(self) -> str:
        """Return the value itself. Call this only to send the secret."""
        return self._value

    def __repr__(self) -> str:
        return SECRET_MASK


def list_secret_values() -> tuple[str, ...]:
    """Return every secret of this process, so that a text can be searched for them."""
    return tuple(_SECRET_VALUES)


def hide_secrets(message: str, secrets: Collection[str] = _SECRET_VALUES) -> str:
    """The message with `***` for every secret, and for other recognizable passwords and tokens."""
    return mask_query(mask_passwords(mask_values(message, secrets)))


def describe_error(error: BaseException | None) -> str:
    """The type and message of an unexpected error, without secrets."""
    return f"{type(error).__name__}: {hide_secrets(str(error))}"


def describe_plugin_failure(error: Exception, timeout_s: float) -> Reason:
    """Why a call of a plugin with this time limit has failed."""
    if isinstance(error, TimeoutError):
        return describe_timeout(timeout_s)
    return classify(f"its plugin failed: {describe_error(error)}")


def get_typed_secrets(cluster_path: Path) -> dict[str, Secret]:
    """Return the secrets that the operator has typed for `{ ask = … }`, by question.

    Each cluster file has its own, so that no secret reaches another cluster.
    """
    return _TYPED_SECRETS_BY_FILE.setdefault(cluster_path.absolute(), {})


def find_secret_references(value: object, path: str) -> Iterator[tuple[str, dict[str, object]]]:
    """Yield the path and the table of each reference to a secret, such as `{ env = … }`, in nested tables and lists."""
    match value:
        case dict() if len(value) == 1 and next(iter(value)) in SECRET_SOURCES:
            yield path, value
        case dict():
            for key, inner in value.items():
                yield from find_secret_references(inner, f"{path}.{key}")
        case list() | tuple():
            for index, inner in enumerate(value):
                yield from find_secret_references(inner, f"{path}[{index}]")


def resolve_secret(reference: object, typed: Mapping[str, Secret] | None = None) -> Secret:
    """Read the secret that a reference names. Raises ValueError with what was expected and the fix."""
    if isinstance(reference, str):
        raise ValueError(
            'a secret must not be written into the file: use { env = "…" }, { file = "…" } or { keyring = "…" }'
        )
    if not isinstance(reference, dict) or len(reference) != 1:
        raise ValueError('expected one of { env = "…" }, { file = "…" }, { keyring = "…" }')
    [(kind, name)] = reference.items()
    if not isinstance(name, str):
        raise ValueError(f"expected a name in {kind} = …, got {type(name).__name__}")
    if kind == "env":
        return _from_environment(name)
    if kind == "file":
        return _from_file(expand_home(name))
    if kind == "keyring":
        return _from_keyring(name)
    if kind == "ask":
        return _from_answers(name, typed or {})
    raise ValueError(f"unknown kind of secret '{kind}'; there are: {', '.join(SECRET_SOURCES)}")


def copy_safe_environment() -> dict[str, str]:
    """The environment for other programs: without the secrets of the cluster file."""
    return {name: value for name, value in os.environ.items() if name not in _SECRET_VARIABLES}


def _from_environment(name: str) -> Secret:
    _SECRET_VARIABLES.add(name)
    if not (value := os.environ.get(name)):
        raise ValueError(Reason(f"environment variable {name} is not set", fix="export it before starting"))
    return Secret(value)


def _from_file(path: Path) -> Secret:
    try:
        value = decode_text(read_limited(path, MAX_SECRET_BYTES)).strip()
        exposed = path.stat().st_mode & 0o077
    except OSError as error:
        raise ValueError(f"secret file {path} cannot be read: {error.strerror}") from None
    except ValueError as error:
        raise ValueError(f"secret file {path}: {error}") from None
    if exposed:
        raise ValueError(Reason(f"secret file {path} is readable by other users", fix=f"run `chmod 600 {path}`"))
    if not value:
        raise ValueError(f"secret file {path} is empty")
    return Secret(value)


def _from_keyring(name: str) -> Secret:
    service, _, user = name.partition("/")
    try:
        value = keyring.get_password(service, user)
    except keyring.errors.KeyringError as error:
        raise ValueError(f"{name} cannot be read from the keyring: {error}") from None
    if not value:
        fix = "run `watchkeeper config test` at a terminal, which asks for it"
        raise ValueError(Reason(f"the keyring has no entry {name}", fix=fix))
    return Secret(value)


def _from_answers(question: str, typed: Mapping[str, Secret]) -> Secret:
    if question not in typed:
        fix = 'open this cluster at a terminal, or change it in the cluster file to { file = "…" } or { env = "…" }'
        raise ValueError(Reason(f"'{question}' is not stored, and was not entered", fix=fix))
    return typed[question]
