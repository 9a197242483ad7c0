"""Connections to one member, and their logins."""

import asyncio
import logging
import ssl
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, Self

from msgspec.structs import replace
from pymongo import AsyncMongoClient, MongoClient
from pymongo.errors import PyMongoError

from console.api import Immutable, Secret

from .errors import AUTHENTICATION_FAILED_CODE, DRIVER_ERRORS, get_error_code
from .uri import FILE_OPTIONS

logging.getLogger("pymongo").setLevel(logging.WARNING)  # its lower log levels contain commands and addresses

CLOSE_TIMEOUT_S = 2.0
STREAMING_OPTIONS = {"heartbeatFrequencyMS": 1000, "serverMonitoringMode": "stream"}
"""Options for a client whose member reports each change at once, in answer to an awaitable hello.

After a refused login, PyMongo sends no command before the next answer, so the interval must be shorter than deadlines.
"""
POLLING_OPTIONS = {"heartbeatFrequencyMS": 60_000, "serverMonitoringMode": "poll"}
"""Options for all other clients, which notice a change with their next command."""


async def wait_for_event(event: asyncio.Event, timeout_s: float) -> None:
    """Return when the event is set, or after this time."""
    with suppress(TimeoutError):
        async with asyncio.timeout(timeout_s):
            await event.wait()


class Client(AsyncMongoClient[dict[str, Any]]):
    """PyMongo's client, whose `close` does not wait for a member that does not answer."""

    async def __aenter__(self) -> Self:
        return self

    async def close(self) -> None:
        """End the sessions on the server if it answers in time, and close the connections."""
        is_closed = False
        try:
            is_closed = await self._close_in_time()
        finally:  # also after a cancellation: an unclosed client would connect again and again
            if not is_closed:
                await self._close_in_time()  # now without the sessions

    async def _close_in_time(self) -> bool:
        with suppress(TimeoutError):
            async with asyncio.timeout(CLOSE_TIMEOUT_S):
                await super().close()
                return True
        return False


ClientOptions = Mapping[str, Any]

X509_MECHANISM = "MONGODB-X509"
NO_USERNAME_MECHANISMS = (X509_MECHANISM, "MONGODB-AWS", "MONGODB-OIDC")
EXTERNAL_MECHANISMS = (*NO_USERNAME_MECHANISMS, "GSSAPI")
"""Mechanisms whose users are in the database `$external`."""


class Login(Immutable, kw_only=True):
    """A user of the replica set. With X.509 the username is the subject of the certificate, without a password."""

    username: str = ""
    password: Secret | None = None
    certificate_key_file: str = ""
    """The certificate and key of this user, instead of those in the URI."""
    auth_databases: list[str] | None = None
    """The databases in which the user may be, if the URI leaves that open.

    The first is used; `detect_auth_database` removes the wrong ones.
    """

    def with_fallback_auth_database(self, database: str, options: ClientOptions) -> Login:
        """Return a login that also tries the database of the URI's path, in case its user is not in `admin`."""
        merged = self.apply_to_options(options)
        uses_scram = self.password and merged.get("authmechanism", "SCRAM").startswith("SCRAM")
        if database in ("", "admin") or "authsource" in merged or not uses_scram:
            return self
        return replace(self, auth_databases=["admin", database])

    async def detect_auth_database(self, address: str, options: ClientOptions, timeout_s: float) -> None:
        """Find the user's database by trying the possible ones on a member, unless the right one is known."""
        with suppress(*DRIVER_ERRORS):
            await self.try_auth_databases(lambda login: make_read_client(address, options, login, timeout_s))

    async def try_auth_databases(self, connect: Callable[[Login], Client]) -> None:
        """Keep the first of several possible databases that accepts this login. Raises one of DRIVER_ERRORS."""
        if not self.auth_databases or len(self.auth_databases) == 1:
            return
        for database in (candidates := tuple(self.auth_databases)):
            try:
                async with connect(replace(self, auth_databases=[database])) as client:
                    await client.admin.command("ping")
            except DRIVER_ERRORS as error:
                if get_error_code(error) != AUTHENTICATION_FAILED_CODE or database == candidates[-1]:
                    raise
            else:
                self.auth_databases[:] = [database]
                return

    def format_user(self, options: ClientOptions) -> str:
        """The username to show; empty without a login."""
        file = self.certificate_key_file or options.get("tlscertificatekeyfile", "")
        return (self.username or str(file) or "unnamed") if self.is_configured(options) else ""

    def apply_to_options(self, options: ClientOptions) -> dict[str, Any]:
        """The options of the URI with this login; the password is left out for mechanisms that use none."""
        merged = dict(options)
        if self.certificate_key_file:
            merged |= {"tlscertificatekeyfile": self.certificate_key_file, "authmechanism": X509_MECHANISM}
            merged.pop("authsource", None)
        elif self.password and merged.get("authmechanism") == X509_MECHANISM:
            merged.pop("authmechanism")
            if merged.get("authsource") == "$external":
                merged.pop("authsource")
        if self.auth_databases:
            merged["authsource"] = self.auth_databases[0]
        if self.username:
            merged["username"] = self.username
        if self.password:
            merged["password"] = self.password.reveal()
        return merged

    def get_auth_database(self, options: ClientOptions) -> str:
        merged = self.apply_to_options(options)
        is_external = merged.get("authmechanism") in EXTERNAL_MECHANISMS
        return "$external" if is_external else str(merged.get("authsource", "admin"))

    def is_configured(self, options: ClientOptions) -> bool:
        needs_no_name = options.get("authmechanism") in NO_USERNAME_MECHANISMS
        return bool(self.username or self.certificate_key_file or needs_no_name)

    def validate(self, options: ClientOptions) -> None:
        """Raise ValueError if a file or password for the login is missing or invalid."""
        merged = self.apply_to_options(options) if self.is_configured(options) else strip_login(options)
        try:
            MongoClient("mongodb://localhost/", connect=False, **merged).close()
        except ssl.SSLError:
            raise ValueError(f"tlsCAFile {merged.get('tlscafile', '')} contains no certificate in PEM format") from None
        except OSError as error:
            name = next((name for option, name in FILE_OPTIONS.items() if merged.get(option) == error.filename), "")
            raise ValueError(f"cannot read {name} {error.filename}: {error.strerror}") from None
        except (PyMongoError, ValueError) as error:
            if "rivate key" in str(error):
                file = merged.get("tlscertificatekeyfile", "")
                raise ValueError(f"{file} must contain a certificate and its private key in PEM format") from None
            if "password is required" in str(error):
                raise ValueError(f"user '{self.username}' has no password: add password = {{ env = \"…\" }}") from None
            raise ValueError(str(error)) from None


def strip_login(options: ClientOptions) -> dict[str, Any]:
    return {name: value for name, value in options.items() if not name.startswith("auth")}


def make_client(address: str, options: ClientOptions, login: Login | None, timeout_s: float, **extra: Any) -> Client:
    """A client for this member only, whatever its state; with `login=None` it does not authenticate."""
    merged = login.apply_to_options(options) if login and login.is_configured(options) else strip_login(options)
    timeouts = dict.fromkeys(("connectTimeoutMS", "serverSelectionTimeoutMS"), int(timeout_s * 1000))
    # The name tells the console from clients. The one in the URI is often that of the application.
    fixed = {"appname": "watchkeeper", "directConnection": True, **POLLING_OPTIONS, **timeouts}
    client = Client(f"mongodb://{address}/", **{**merged, **fixed, **extra})
    tls: object = client.options.pool_options._ssl_context  # PyMongo has no public name for it
    if isinstance(tls, ssl.SSLContext):
        tls.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # as for HTTPS, the authority may be an intermediate one
    return client


def make_read_client(
    address: str, options: ClientOptions, login: Login | None, timeout_s: float, **extra: Any
) -> Client:
    """A client whose commands have the same time limit as its connection."""
    return make_client(address, options, login, timeout_s, timeoutMS=int(timeout_s * 1000), **extra)


def get_ping_ms(client: Client) -> float | None:
    """The average round-trip time that the driver measures; None before its first heartbeat."""
    [server] = client.topology_description.server_descriptions().values()
    return None if server.round_trip_time is None else server.round_trip_time * 1000
