"""The `[replica_set]` table of a cluster file."""

import msgspec

from console.api import Secret

from . import uri as uris
from .client import ClientOptions, Login


class OperatorSettings(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """The user for changes to the replica set; the other user only monitors it."""

    username: str = ""
    password: Secret | None = None
    certificate_key_file: str = ""
    """Certificate and key for X.509, if this user has a different one than in the URI."""

    @property
    def login(self) -> Login:
        """The login for a connection."""
        return Login(username=self.username, password=self.password, certificate_key_file=self.certificate_key_file)


class ReplicaSetSettings(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """The `[replica_set]` table: one replica set and the users for it."""

    uri: str
    """`mongodb://` or `mongodb+srv://` with the members and connection options, without user and password."""
    username: str = ""
    password: Secret | None = None
    operator: OperatorSettings | None = None
    deadline_s: float = 1.5
    status_every_s: float = 1.0
    write_probe: bool = False
    """Whether to test writes with one small document in the console's own database, as the operator's user."""

    def __post_init__(self) -> None:
        try:
            uri = uris.parse(self.uri)
        except ValueError as error:
            raise ValueError(f"uri: {error}") from None
        if uri.username or uri.password:
            raise ValueError('uri: must not contain a user; set username, and password = { file = "…" }')
        check_login("uri", self.login, uri.options)
        if self.operator:
            if not self.operator.login.is_configured(uri.options):
                raise ValueError("operator.username: missing; it is required")
            check_login("operator", self.operator.login, uri.options)

    @property
    def login(self) -> Login:
        """The login of the monitoring user."""
        return Login(username=self.username, password=self.password)


def check_login(key: str, login: Login, options: ClientOptions) -> None:
    try:
        login.validate(options)
    except ValueError as error:
        raise ValueError(f"{key}: {error}") from None
