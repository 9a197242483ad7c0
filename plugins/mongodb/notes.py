"""Notes between open consoles: each is the comment of a waiting `hello`, which the others see in `$currentOp`.

That needs no write and no Primary, so read-only consoles and the recorder take part. A note ends with its console.
All consoles use the same member: of those that answer, the one with the lowest ID.
"""

from collections.abc import Callable, Mapping

import pymongo
from bson.errors import BSONError
from pymongo.errors import OperationFailure

from console.api import MALFORMED, Refused, TaskOwner

from .client import Client
from .configuration import Document
from .errors import DRIVER_ERRORS, UNAUTHORIZED_CODE, get_error_message
from .member import MemberWatcher

NOTE_PREFIX = "watchkeeper note "
MAX_NOTES = 50


class ConsoleNotes:
    """Shows the note of this console, and reads those of all.

    It reads on the connection of a watch. Showing needs a connection of its own, which the `hello` keeps busy.
    """

    def __init__(
        self, watches: Mapping[str, MemberWatcher], connect: Callable[[str, bool], Client], timeout_s: float
    ) -> None:
        self._watches = watches
        self._connect = connect
        self._timeout_s = timeout_s
        self._calls = TaskOwner()
        self._client: Client | None = None
        self._connected_to: tuple[str, int] | None = None
        """The address of the client, and the `interruption_count` of its member."""
        self._topology_version: Document | None = None
        self._may_see_all_users = True

    async def show(self, text: str, duration_s: float) -> None:
        """Show a note to the other consoles for this time. Raises Refused.

        The call itself is never cancelled, because PyMongo turns a cancellation into a different error.
        """
        watch = self._choose_member()
        try:
            await self._calls.run_shielded(self._send_waiting_hello(watch, text, duration_s))
        except (BSONError, *DRIVER_ERRORS, *MALFORMED) as error:
            raise Refused(f"cannot show a note on {watch.address}: {get_error_message(error)}") from None

    async def read(self) -> list[str]:
        watch = self._choose_member()
        try:
            return await watch.query_when_idle(lambda client: self._read(client, watch.access_control is not False))
        except (BSONError, *DRIVER_ERRORS, *MALFORMED) as error:
            raise Refused(f"cannot read the notes on {watch.address}: {get_error_message(error)}") from None

    async def close(self) -> None:
        try:
            await self._calls.close()
        finally:
            if self._client:
                await self._client.close()

    def _choose_member(self) -> MemberWatcher:
        ids = {watch: number for watch in self._watches.values() if (number := watch.member_id) is not None}
        if not ids:
            raise Refused("no member answers")
        return min(ids, key=ids.__getitem__)

    async def _send_waiting_hello(self, watch: MemberWatcher, text: str, duration_s: float) -> None:
        """Send a hello with the note. The member answers after this time, or as soon as its state changes."""
        client = await self._get_client(watch)
        with pymongo.timeout(self._timeout_s + duration_s):
            version = self._topology_version or (await client.admin.command("hello"))["topologyVersion"]
            answer = await client.admin.command(
                "hello", topologyVersion=version, maxAwaitTimeMS=round(1000 * duration_s), comment=NOTE_PREFIX + text
            )
        self._topology_version = answer["topologyVersion"]

    async def _get_client(self, watch: MemberWatcher) -> Client:
        """Return the client that shows notes; a new one after a restart of its member, which may now need a login."""
        if self._client is None or self._connected_to != (watch.address, watch.interruption_count):
            previous = self._client
            self._client = self._connect(watch.address, True)
            self._connected_to = watch.address, watch.interruption_count
            self._topology_version = None
            if previous:
                await previous.close()
        return self._client

    async def _read(self, client: Client, needs_login: bool) -> list[str]:
        """Read the notes. Without the privilege inprog, only those of the same user are seen."""
        query: Document = {"command.hello": {"$exists": True}, "command.comment": {"$regex": f"^{NOTE_PREFIX}"}}
        if needs_login:  # anybody may send a hello
            query = {**query, "effectiveUsers.0": {"$exists": True}}
        pipeline: list[Document] = [
            {"$currentOp": {"allUsers": self._may_see_all_users}},
            {"$match": query},
            {"$limit": MAX_NOTES},
            {"$project": {"comment": "$command.comment"}},
        ]
        try:
            entries = await (await client.admin.aggregate(pipeline)).to_list()
        except OperationFailure as error:
            if error.code != UNAUTHORIZED_CODE or not self._may_see_all_users:
                raise
            self._may_see_all_users = False
            return await self._read(client, needs_login)
        return [str(entry["comment"]).removeprefix(NOTE_PREFIX) for entry in entries]
