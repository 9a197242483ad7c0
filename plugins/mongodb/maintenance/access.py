"""Reaches a member by the name of its node: its host, and its connections with each user."""

import json
from collections.abc import AsyncIterator, Callable, Coroutine, Mapping
from contextlib import asynccontextmanager
from typing import Any

import pymongo
from pymongo.errors import OperationFailure

from console import api
from plugins.mongodb.client import Client, ClientOptions
from plugins.mongodb.configuration import Document
from plugins.mongodb.documents import get_process_id
from plugins.mongodb.errors import (
    DRIVER_ERRORS,
    UNAUTHORIZED_CODE,
    classify_connection_error,
    get_error_code,
    get_error_message,
    is_connection_error,
)
from plugins.mongodb.member import MemberWatcher
from plugins.mongodb.users import DatabaseUsers

from .host import MISSING_PERMISSION_HINT, MemberHost
from .process import MongodProcess, read_process

READ_TIMEOUT_S = 10.0
CHANGE_TIMEOUT_S = 300.0
PROCESS_ID_CHECK_TIMEOUT_S = 3.0
WRITE_CONCERN_FAILED_CODE = 64


class MemberAccess:
    """The access to each member by the name of its node. Its methods raise Refused."""

    def __init__(
        self,
        context: api.Context,
        options: ClientOptions,
        users: DatabaseUsers,
        watches: Mapping[str, MemberWatcher],
        find_node: Callable[[str], api.NodeLine | None],
    ) -> None:
        self.context = context
        self.options = options
        self._users = users
        self._watches = watches
        self._find_node = find_node

    def get_host(self, member: str) -> MemberHost:
        return MemberHost(member, self.context)

    def expire_measurements(self, member: str) -> None:
        """Have a member measured again, after a change of a value that is read only once a minute. Never raises."""
        for watch in self._watches.values():
            if self._is_named(watch.view, member):
                watch.expire_measurements()

    def get_name(self, address: str) -> str:
        """The node with this address in the configuration, or else the address. Never raises."""
        connections = [view.address for view in self.list_answering_views() if view.itself.address == address]
        return next((node.name for known in (*connections, address) if (node := self._find_node(known))), address)

    def list_answering_views(self) -> list[api.MemberView]:
        return [view for watch in self._watches.values() if (view := watch.view).itself.health is api.Health.UP]

    def is_answering(self, member: str) -> bool:
        return any(self._is_named(view, member) for view in self.list_answering_views())

    def may_be_running(self, member: str) -> bool:
        """Whether the member is not known to be down. A spare member counts as not running."""
        views = (watch.view for watch in self._watches.values() if self._is_named(watch.view, member))
        return any(view.itself.health is not api.Health.DOWN for view in views)

    def find_member_view(self, member: str) -> api.MemberView:
        """The latest view of a member that answers; without a name, that of the Primary."""
        views = self.list_answering_views()
        matches = [view for view in views if (self._is_named(view, member) if member else view.itself.writable)]
        if not matches:
            raise api.Refused(f"{member or 'the Primary'} cannot be read")
        if len({view.itself.process_id for view in matches}) > 1:
            raise api.Refused(f"several processes answer as {member or 'Primary'}")
        return matches[0]

    async def read_member_view(self, member: str) -> api.MemberView:
        """Return the latest view of a member that answers.

        A member that has missed its last read is read again, so that one late answer does not fail a whole run.
        """
        for watch in tuple(self._watches.values()):
            is_unknown = watch.view.itself.health is api.Health.UNKNOWN and self._is_named(watch.view, member)
            if is_unknown and not self.is_answering(member):
                await watch.refresh()
        return self.find_member_view(member)

    @asynccontextmanager
    async def use_monitoring_client(self, member: str) -> AsyncIterator[Client]:
        """The open connection of the monitoring user."""
        watch = self._watches[(await self.read_member_view(member)).address]
        try:
            async with watch.use_client() as client:
                with pymongo.timeout(READ_TIMEOUT_S):
                    yield client
        except DRIVER_ERRORS as error:
            raise api.Refused(_describe_error(error)) from None

    @asynccontextmanager
    async def open_new_monitoring_client(self, member: str) -> AsyncIterator[Client]:
        """Open a new connection of the monitoring user.

        Only a new connection shows that a client can still log in, such as with a new certificate.
        """
        view = await self.read_member_view(member)
        try:
            async with self._users.connect_as_monitor(view.address, login=True) as client:
                with pymongo.timeout(READ_TIMEOUT_S):
                    yield client
        except DRIVER_ERRORS as error:
            raise api.Refused(_describe_error(error)) from None

    async def query_as_monitor[ResultT](
        self, member: str, read: Callable[[Client], Coroutine[Any, Any, ResultT]], privilege: str
    ) -> ResultT:
        """Read over the open connections of the monitoring user: frequent logins would fill the member's log."""
        try:
            return await self._watches[self.find_member_view(member).address].query(read)
        except DRIVER_ERRORS as error:
            if get_error_code(error) == UNAUTHORIZED_CODE:
                problem = f"the monitoring user lacks the privilege {privilege}; {MISSING_PERMISSION_HINT}"
            elif is_connection_error(error):
                problem = api.Reason(f"{member} does not answer", api.ReasonCode.NO_ANSWER)
            else:
                problem = _describe_error(error)
            raise api.Refused(problem) from None

    async def read_process(self, member: str) -> MongodProcess:
        async with self.use_monitoring_client(member) as client:
            return await read_process(client)

    async def require_privilege(self, member: str, privilege: str) -> None:
        """Refuse unless the operator's user has this privilege."""
        if (await self.read_member_view(member)).access_control is False:
            return
        try:
            status = await self.send(member, {"connectionStatus": 1, "showPrivileges": True}, READ_TIMEOUT_S)
        except api.Unclear as problem:
            raise api.Refused(str(problem)) from None
        granted = status["authInfo"].get("authenticatedUserPrivileges", ())
        if not any({privilege, "anyAction"} & set(entry["actions"]) for entry in granted):
            raise api.Refused(f"the operator's user lacks the privilege {privilege}; {MISSING_PERMISSION_HINT}")

    async def send(
        self, member: str, command: Document, timeout_s: float = CHANGE_TIMEOUT_S, *, process: str | None = None
    ) -> Document:
        """Send a command with the operator's user; with `process`, only to that server process. Also raises Unclear."""
        address = (await self.read_member_view(member)).address
        try:
            kept = await self._users.get_operator_client(address)
            if process is None:
                return await kept.send(command, timeout_s)
            await kept.send({"ping": 1}, READ_TIMEOUT_S)  # the login may take long
            return await _send_to_process(kept.client, command, process)
        except DRIVER_ERRORS as error:
            is_refusal = (
                isinstance(error, OperationFailure) and not error.timeout and error.code != WRITE_CONCERN_FAILED_CODE
            )
            raise (api.Refused if is_refusal else api.Unclear)(_describe_error(error)) from None

    def _is_named(self, view: api.MemberView, member: str) -> bool:
        node = self._find_node(view.address) or self._find_node(view.itself.address)
        return member == (node.name if node else view.itself.address)


def format_command(command: Document, member: str) -> str:
    """The command as it is typed into mongosh."""
    fields = ", ".join(f"{name}: {json.dumps(value)}" for name, value in command.items())
    return f"db.adminCommand({{{fields}}})  on {member}"


async def _send_to_process(client: Client, command: Document, process: str) -> Document:
    # One deadline for both: a console that was suspended between them must not send to a restarted member.
    with pymongo.timeout(PROCESS_ID_CHECK_TIMEOUT_S):
        if not process or get_process_id(await client.admin.command("hello")) != process:
            raise api.Refused("the member was restarted since it was read")
        return await client.admin.command(dict(command))


def _describe_error(error: BaseException) -> str:
    if get_error_code(error) == UNAUTHORIZED_CODE:
        return f"a database user lacks a privilege; {MISSING_PERMISSION_HINT}"
    if is_connection_error(error):
        return f"the connection failed: {classify_connection_error(error, READ_TIMEOUT_S)[1]}"
    return f"MongoDB refused: {get_error_message(error)}"
