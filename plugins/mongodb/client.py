"""Connections to one member, and their logins."""

import asyncio
import logging
import ssl
from collections.abc import Callable, Coroutine, Mapping
from contextlib import suppress
from typing import Any, TypeVar

from msgspec.structs import replace
from pymongo import AsyncMongoClient, MongoClient
from pymongo.errors import PyMongoError

from console.api import Immutable, Secret

from .errors import AUTHENTICATION_FAILED, CALL_ERRORS, error_code
from .uri import FILES

logging.getLogger("pymongo").setLevel(logging.WARNING)  # its lower log levels contain commands and addresses

CLOSE_WITHIN_S = 2.0
WATCHED = {"heartbeatFrequencyMS": 1000, "serverMonitoringMode": "stream"}
"""Options for a client whose member reports each change at once, in answer to an awaitable hello.

After a refused login, PyMongo sends no command before the next answer, so the interval must be shorter than deadlines.
"""
UNWATCHED = {"heartbeatFrequencyMS": 60_000, "serverMonitoringMode": "poll"}
"""For all other clients: they notice a change with their next command."""
T = TypeVar("T")


class Calls:
    """The calls to one member. Each has its own deadline; if the caller is cancelled, its call still ends by itself."""

    def __init__(self) -> None:
        self._running: set[asyncio.Task[Any]] = set()

    async def result(self, call: Coroutine[Any, Any, T], within_s: float | None = None) -> T:
        """The result of a call. Raises its error, or TimeoutError if it takes longer."""
        task = asyncio.get_running_loop().create_task(call)
        self._running.add(task)
        task.add_done_callback(self._ended)
        await asyncio.wait({task}, timeout=within_s)
        if not task.done():
            raise TimeoutError
        return task.result()

    async def close(self) -> None:
        """Wait until every call has ended."""
        if self._running:
            await asyncio.wait(self._running)

    def _ended(self, task: asyncio.Task[Any]) -> None:
        self._running.discard(task)
        if not task.cancelled():
            task.exception()  # asyncio logs an error that nobody has read


class Client(AsyncMongoClient[dict[str, Any]]):
    """PyMongo's client, whose `close` does not wait for a member that does not answer."""

    async def close(self) -> None:
        """End the sessions on the server if it answers in time, and close the connections."""
        for _ in range(2):  # the second time without the sessions; an unclosed client would connect again and again
            with suppress(TimeoutError):
                async with asyncio.timeout(CLOSE_WITHIN_S):
                    return await super().close()


Options = Mapping[str, Any]

X509 = "MONGODB-X509"
NAMELESS = (X509, "MONGODB-AWS", "MONGODB-OIDC")
"""Mechanisms that need no username."""
EXTERNAL = (*NAMELESS, "GSSAPI")
"""Mechanisms whose users are in the database `$external`."""


class Login(Immutable, kw_only=True):
    """A user of the replica set. With X.509 the username is the subject of the certificate, without a password."""

    username: str = ""
    password: Secret | None = None
    certificate_key_file: str = ""
    """The certificate and key of this user, instead of those in the URI."""
    databases: list[str] | None = None
    """Where the user may be, if the URI leaves that open. The first is used; `locate` removes the wrong ones."""

    def with_fallback(self, database: str, options: Options) -> "Login":
        """The login whose user may be in the database of the URI's path, if it is not in `admin`."""
        given = self.applied(options)
        uses_scram = self.password and given.get("authmechanism", "SCRAM").startswith("SCRAM")
        if database in ("", "admin") or "authsource" in given or not uses_scram:
            return self
        return replace(self, databases=["admin", database])

    async def locate(self, address: str, options: Options, deadline_s: float) -> None:
        """Try the possible databases on a member, unless the right one is known."""
        timeout_ms = int(deadline_s * 1000)
        with suppress(*CALL_ERRORS):
            await self.try_databases(
                lambda login: direct_client(address, options, login, deadline_s, timeoutMS=timeout_ms)
            )

    async def try_databases(self, connect: Callable[["Login"], Client]) -> None:
        """Keep the first of several possible databases that accepts this login. Raises one of CALL_ERRORS."""
        if not self.databases or len(self.databases) == 1:
            return
        for database in (candidates := tuple(self.databases)):
            try:
                async with connect(replace(self, databases=[database])) as client:
                    await client.admin.command("ping")
            except CALL_ERRORS as error:
                if error_code(error) != AUTHENTICATION_FAILED or database == candidates[-1]:
                    raise
            else:
                self.databases[:] = [database]
                return

    def shown(self, options: Options) -> str:
        """The username to show; empty without a login."""
        file = self.certificate_key_file or options.get("tlscertificatekeyfile", "")
        return (self.username or str(file) or "unnamed") if self.exists(options) else ""

    def applied(self, options: Options) -> dict[str, Any]:
        """The options of the URI with this login; the password is left out for mechanisms that use none."""
        found = dict(options)
        if self.certificate_key_file:
            found |= {"tlscertificatekeyfile": self.certificate_key_file, "authmechanism": X509}
            found.pop("authsource", None)
        elif self.password and found.get("authmechanism") == X509:
            found.pop("authmechanism")
            if found.get("authsource") == "$external":
                found.pop("authsource")
        if self.databases:
            found["authsource"] = self.databases[0]
        if self.username:
            found["username"] = self.username
        if self.password:
            found["password"] = self.password.reveal()
        return found

    def database(self, options: Options) -> str:
        """The database of the user."""
        given = self.applied(options)
        return "$external" if given.get("authmechanism") in EXTERNAL else str(given.get("authsource", "admin"))

    def exists(self, options: Options) -> bool:
        """Whether a login is configured."""
        return bool(self.username or self.certificate_key_file or options.get("authmechanism") in NAMELESS)

    def check(self, options: Options) -> None:
        """Raises ValueError if a file or password for the login is missing or invalid."""
        given = self.applied(options) if self.exists(options) else anonymous(options)
        try:
            MongoClient("mongodb://localhost/", connect=False, **given).close()
        except ssl.SSLError:
            raise ValueError(f"tlsCAFile {given.get('tlscafile', '')} contains no certificate in PEM format") from None
        except OSError as error:
            name = next((name for option, name in FILES.items() if given.get(option) == error.filename), "")
            raise ValueError(f"cannot read {name} {error.filename}: {error.strerror}") from None
        except (PyMongoError, ValueError) as error:
            if "rivate key" in str(error):
                file = given.get("tlscertificatekeyfile", "")
                raise ValueError(f"{file} must contain a certificate and its private key in PEM format") from None
            if "password is required" in str(error):
                raise ValueError(f"user '{self.username}' has no password: add password = {{ env = \"…\" }}") from None
            raise ValueError(str(error)) from None


def anonymous(options: Options) -> dict[str, Any]:
    """The options without those for a login."""
    return {name: value for name, value in options.items() if not name.startswith("auth")}


def direct_client(address: str, options: Options, login: Login | None, deadline_s: float, **more: Any) -> Client:
    """A client for this member only, whatever its state; with `login=None` it does not authenticate."""
    given = login.applied(options) if login and login.exists(options) else anonymous(options)
    ours = {
        "directConnection": True,
        **UNWATCHED,
        "connectTimeoutMS": int(deadline_s * 1000),
        "serverSelectionTimeoutMS": int(deadline_s * 1000),
    }
    return Client(f"mongodb://{address}/", **{"appname": "watchkeeper", **given, **ours, **more})


def measured_ping_ms(client: Client) -> float | None:
    """The average round-trip time that the driver measures at each heartbeat; None before the first one."""
    [server] = client.topology_description.server_descriptions().values()
    return None if server.round_trip_time is None else server.round_trip_time * 1000
