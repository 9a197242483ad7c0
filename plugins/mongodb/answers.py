"""The commands that read one member, and its newest answers."""

import asyncio
import time
from datetime import UTC, datetime, timedelta

from pymongo.errors import OperationFailure
from pymongo.monitoring import ServerHeartbeatListener

from .client import WATCHED, Client, Login, Options, direct_client
from .configuration import Document
from .documents import clock_ahead_s, config_held, process_id
from .errors import AUTHENTICATION_FAILED, INVALID_CONFIG, NOT_YET_INITIALIZED, UNAUTHORIZED


class MemberAnswers:
    """Its clients, and the newest answer to each command.

    PyMongo's heartbeats never authenticate. A second client without a login is used for commands to members where the
    login does not work: an arbiter, which has no users, and a member without access control.
    """

    def __init__(
        self, address: str, options: Options, login: Login, deadline_s: float, listener: ServerHeartbeatListener
    ) -> None:
        self.address = address
        self.access_control: bool | None = None
        self.clock_ahead_s: float | None = None
        """By the local clock."""
        self.set_id: object = None
        """The replica set ID, which distinguishes sets of the same name."""
        self._options = options
        self._login = login
        self._deadline_s = deadline_s
        self._listener = listener
        self._database = login.database(options)
        """Where the main client looks for the user."""
        self._main = self._connected(login, event_listeners=[listener], **WATCHED)
        self._anonymous: Client | None = None
        self._hello: Document | None = None
        self._status: Document | None = None
        self._config: Document | None = None
        self._config_held: tuple[int, int] | None = None
        """Version and term of this configuration."""
        self._awaits_config = False
        self._ping_ms: float | None = None
        self._version: str | None = None
        """The version of the server; empty if it does not report it."""
        self._process: str | None = None
        """The server process whose version and access control were read."""
        self._meeting = asyncio.Lock()
        self._refused_login: OperationFailure | None = None
        """The error of the last login, if the member has refused it and answered without one."""

    async def _ask_hello(self) -> Document:
        began_s, at = time.monotonic(), datetime.now(UTC)
        client = self._client(self._hello or {})
        self._refused_login = None
        try:
            hello = await client.admin.command("hello")
        except OperationFailure as error:
            if error.code == AUTHENTICATION_FAILED and await self._switch_database(client):
                return await self._ask_hello()
            last = self._hello or {}
            if error.timeout or (last.get("setName") and self._met(last, client)):
                raise
            hello = await self._without_login().admin.command("hello")  # it may have no users, or need no login
            self._refused_login = error if error.code == AUTHENTICATION_FAILED else None
        took_s = time.monotonic() - began_s
        self._hello, self._ping_ms = hello, 1000 * took_s
        self.clock_ahead_s = clock_ahead_s(hello, at + timedelta(seconds=took_s / 2))
        return hello

    async def _switch_database(self, refused: Client) -> bool:
        """Replace the main client if the user is in another database; whether there is a new client to try."""
        await self._login.locate(self.address, self._options, self._deadline_s)
        if (database := self._login.database(self._options)) != self._database:
            previous, self._database = self._main, database
            self._main = self._connected(self._login, event_listeners=[self._listener], **WATCHED)
            await previous.close()
        return refused is not self._anonymous and refused is not self._main

    async def _ask(self, hello: Document, *, again: bool) -> None:
        """Read the status, and the configuration if it has changed or is to be read again."""
        if self._refused_login:
            await self._meet(hello)
            if self._client(hello) is self._main:
                raise self._refused_login  # PyMongo delays a second attempt by longer than the deadline
        client = self._client(hello)
        try:
            await self._ask_for_status(hello, again=again)
        except OperationFailure as error:
            if error.timeout or self._met(hello, client):
                raise
            await self._meet(hello)  # a restart may have changed whether it needs a login
            await self._ask_for_status(hello, again=True)

    def _met(self, hello: Document, client: Client) -> bool:
        """Whether this client is right for the process; another read may have found meanwhile that it is not."""
        return process_id(hello) == self._process and client is self._client(hello)

    async def _meet(self, hello: Document) -> None:
        """Read the version and access control of a new server process: a restart may have changed both."""
        async with self._meeting:
            if process_id(hello) != self._process:
                self.access_control, self._version = await self._tested_access_control(), None
                self._process = process_id(hello)
            if self._version is None:
                self._version = await self._told_version(hello)

    async def _tested_access_control(self) -> bool | None:
        """Test it with a client that is closed afterwards: most members need only the one with the login."""
        client = self._connected(None)
        try:
            return await access_control(client)
        finally:
            await client.close()

    async def _told_version(self, hello: Document) -> str:
        """The version; empty if it needs a login (MongoDB 8.1 and newer) and the member has no users (an arbiter)."""
        try:
            return str((await self._client(hello).admin.command("buildInfo"))["version"])
        except OperationFailure as error:
            if error.timeout:
                raise
            return ""

    async def _ask_for_status(self, hello: Document, *, again: bool) -> None:
        if hello.get("arbiterOnly"):
            self._status = self._config = None  # an arbiter has no users: only hello is available
            return
        client = self._client(hello)
        self._awaits_config = False
        try:
            self._status = await client.admin.command("replSetGetStatus")
        except OperationFailure as error:
            if error.timeout or hello.get("setName"):
                raise
            # hello shows that it is in no replica set; a member that never was in one has no users either.
            self._status, self._awaits_config = None, error.code == NOT_YET_INITIALIZED
            if error.code != INVALID_CONFIG:
                return
        held = config_held(self._status or {})
        if again or held is None or held != self._config_held:
            # The command hides `newlyAdded`, which decides whether a vote counts; the stored document contains it.
            self._config, self._config_held = await client["local"]["system.replset"].find_one() or {}, held
            self.set_id = self._config.get("settings", {}).get("replicaSetId")

    def _client(self, hello: Document) -> Client:
        """The client with the login, or the one without if the member needs no login or has no users."""
        return self._without_login() if self.access_control is False or hello.get("arbiterOnly") else self._main

    def _without_login(self) -> Client:
        if not self._login.exists(self._options):
            return self._main
        if self._anonymous is None:
            self._anonymous = self._connected(None)
        return self._anonymous

    def _connected(self, login: Login | None, **more: object) -> Client:
        timeout_ms = int(self._deadline_s * 1000)
        return direct_client(self.address, self._options, login, self._deadline_s, timeoutMS=timeout_ms, **more)


async def access_control(client: Client) -> bool | None:
    """Test it with a harmless command without a login; None if the answer is inconclusive. Raises PyMongoError.

    The localhost exception does not allow getLog, so a replica set without users is not reported as open.
    """
    try:
        await client.admin.command("getLog", "*")
    except OperationFailure as error:
        return True if error.code == UNAUTHORIZED else None
    return False
