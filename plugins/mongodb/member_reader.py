"""The commands that read one member, and its newest answers."""

import asyncio
import time
from datetime import UTC, datetime

from pymongo.errors import OperationFailure, PyMongoError
from pymongo.monitoring import ServerHeartbeatListener

from .client import STREAMING_OPTIONS, Client, ClientOptions, Login, make_read_client
from .configuration import Document
from .documents import PRIMARY_STATE, get_config_version, get_process_id
from .errors import AUTHENTICATION_FAILED_CODE, INVALID_CONFIG_CODE, NOT_YET_INITIALIZED_CODE, UNAUTHORIZED_CODE
from .status_times import TimedStatus


class MemberReader:
    """Reads one member, and keeps its clients and the newest answer to each command.

    PyMongo's heartbeats never authenticate. A second client without a login is used for commands to members where the
    login does not work: an arbiter, which has no users, and a member without access control.
    """

    def __init__(
        self, address: str, options: ClientOptions, login: Login, timeout_s: float, listener: ServerHeartbeatListener
    ) -> None:
        self.address = address
        self.access_control: bool | None = None
        self.set_id: object = None
        """The replica set ID, which distinguishes sets of the same name."""
        self.timed_status: TimedStatus | None = None
        self.status_as_primary: TimedStatus | None = None
        """The latest status in which it was Primary."""
        self._options = options
        self._login = login
        self._timeout_s = timeout_s
        self._listener = listener
        self._database = login.get_auth_database(options)
        """Where the main client looks for the user."""
        self._main = self._connect(login, event_listeners=[listener], **STREAMING_OPTIONS)
        self._anonymous: Client | None = None
        self._hello: Document | None = None
        self._status: Document | None = None
        self._config: Document | None = None
        self._config_version: tuple[int, int] | None = None
        """Version and term of this configuration."""
        self._awaits_config = False
        self._ping_ms: float | None = None
        self._version: str | None = None
        """The version of the server; empty if it does not report it."""
        self._process_id: str | None = None
        """The server process whose version and access control were read."""
        self._identify_lock = asyncio.Lock()
        self._login_error: OperationFailure | None = None
        """The error of the last login, if the member has refused it and answered without one."""

    async def _read_hello(self) -> Document:
        start_s = time.monotonic()
        client = self._choose_client(self._hello or {})
        self._login_error = None
        try:
            hello = await client.admin.command("hello")
        except OperationFailure as error:
            if error.code == AUTHENTICATION_FAILED_CODE and await self._switch_database(client):
                return await self._read_hello()
            last = self._hello or {}
            if error.timeout or (last.get("setName") and self._is_right_client(last, client)):
                raise
            hello = await self._get_anonymous().admin.command("hello")  # it may have no users, or need no login
            self._login_error = error if error.code == AUTHENTICATION_FAILED_CODE else None
        elapsed_s = time.monotonic() - start_s
        self._hello = hello
        self._ping_ms = 1000 * elapsed_s
        return hello

    async def _switch_database(self, refused: Client) -> bool:
        """Replace the main client if the user is in another database; whether there is a new client to try."""
        await self._login.detect_auth_database(self.address, self._options, self._timeout_s)
        if (database := self._login.get_auth_database(self._options)) != self._database:
            previous = self._main
            self._database = database
            self._main = self._connect(self._login, event_listeners=[self._listener], **STREAMING_OPTIONS)
            await previous.close()
        return refused is not self._anonymous and refused is not self._main

    async def _read_state(self, hello: Document, *, reread: bool) -> None:
        """Read the status, and the configuration if it has changed or is to be read again."""
        if self._login_error:
            await self._identify_process(hello)
            if self._choose_client(hello) is self._main:
                raise self._login_error  # PyMongo delays a second attempt by longer than the deadline
        client = self._choose_client(hello)
        try:
            await self._read_status(hello, reread=reread)
        except OperationFailure as error:
            if error.timeout or self._is_right_client(hello, client):
                raise
            await self._identify_process(hello)  # a restart may have changed whether it needs a login
            await self._read_status(hello, reread=True)

    def _is_right_client(self, hello: Document, client: Client) -> bool:
        """Whether this client is right for the process; another read may have found meanwhile that it is not."""
        return get_process_id(hello) == self._process_id and client is self._choose_client(hello)

    async def _identify_process(self, hello: Document) -> None:
        """Read the version and access control of a new server process: a restart may have changed both."""
        await self._read_access_control(hello)
        async with self._identify_lock:
            if self._version is None:
                self._version = await read_version(self._choose_client(hello))

    async def _read_access_control(self, hello: Document) -> None:
        """Read whether the member has access control, once for each server process."""
        async with self._identify_lock:
            if get_process_id(hello) != self._process_id:
                async with self._connect(None) as client:  # not kept: most members need only the one with the login
                    access_control = await detect_access_control(client)
                self.access_control = access_control
                self._version = None
                self._process_id = get_process_id(hello)

    async def _read_status(self, hello: Document, *, reread: bool) -> None:
        if hello.get("arbiterOnly"):  # it has no users: only hello is available
            self._status = None
            self._config = None
            return
        client = self._choose_client(hello)
        self._awaits_config = False
        try:
            sent_at = datetime.now(UTC)
            self._status = await client.admin.command("replSetGetStatus")
            self.timed_status = TimedStatus(self._status, sent_at, datetime.now(UTC))
            if self._version == "":
                self._version = None  # ask again: a member that was still starting has refused the question
            if self._status.get("myState") == PRIMARY_STATE:
                self.status_as_primary = self.timed_status
        except OperationFailure as error:
            if error.timeout or hello.get("setName"):
                raise
            # hello shows that it is in no replica set; a member that never was in one has no users either.
            self._status = None
            self.timed_status = None
            self._awaits_config = error.code == NOT_YET_INITIALIZED_CODE
            if error.code != INVALID_CONFIG_CODE:
                return
        version = get_config_version(self._status or {})
        if reread or version is None or version != self._config_version:
            self._config = await read_config(client, self._status or {})
            self._config_version = version
            self.set_id = self._config.get("settings", {}).get("replicaSetId")

    def _choose_client(self, hello: Document) -> Client:
        """The client with the login, or the one without if the member needs no login or has no users."""
        return self._get_anonymous() if self.access_control is False or hello.get("arbiterOnly") else self._main

    def _get_anonymous(self) -> Client:
        if not self._login.is_configured(self._options):
            return self._main
        if self._anonymous is None:
            self._anonymous = self._connect(None)
        return self._anonymous

    def _connect(self, login: Login | None, **extra: object) -> Client:
        return make_read_client(self.address, self._options, login, self._timeout_s, **extra)


async def read_config(client: Client, status: Document) -> Document:
    """Read the configuration from its stored document.

    The command hides `newlyAdded`, which decides whether a vote counts. But while the disk hangs, only the command
    answers. It will do if the status shows that every vote counts.
    """
    try:
        return await client["local"]["system.replset"].find_one() or {}
    except PyMongoError as error:
        if not error.timeout:
            raise
        config: Document = (await client.admin.command("replSetGetConfig"))["config"]
        if sum(bool(member["votes"]) for member in config["members"]) != status.get("votingMembersCount"):
            raise
        return config


async def read_version(client: Client) -> str:
    """The version; empty if it needs a login (MongoDB 8.1 and newer) and the server has no users, like an arbiter."""
    try:
        return str((await client.admin.command("buildInfo"))["version"])
    except OperationFailure as error:
        if error.timeout:
            raise
        return ""


async def detect_access_control(client: Client) -> bool | None:
    """Whether the member has access control; None if its answer is inconclusive. Raises PyMongoError.

    The test is a harmless command without a login.

    The localhost exception does not allow getLog, so a replica set without users is not reported as open.
    """
    try:
        await client.admin.command("getLog", "*")
    except OperationFailure as error:
        return True if error.code == UNAUTHORIZED_CODE else None
    return False
