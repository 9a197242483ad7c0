"""Watches one member: the driver's awaitable hello reports changes at once; the rest is read at an interval."""

import asyncio
import time
from collections.abc import Callable, Collection
from contextlib import suppress

from bson.errors import BSONError
from msgspec.structs import replace
from pymongo.errors import PyMongoError
from pymongo.monitoring import (
    ServerHeartbeatFailedEvent,
    ServerHeartbeatListener,
    ServerHeartbeatStartedEvent,
    ServerHeartbeatSucceededEvent,
)

from console.api import (
    MALFORMED,
    Health,
    MemberView,
    Pace,
    Reason,
    ReasonCode,
    WriteProbe,
    classify,
    strip_measurements,
)

from .answers import MemberAnswers
from .client import Calls, Login, Options, measured_ping_ms
from .configuration import Document
from .documents import Facts, member_view, process_id, term, unseen, with_problem, writable
from .errors import (
    CALL_ERRORS,
    command_problem,
    connection_problem,
    is_connection_problem,
)
from .measurements import MEASUREMENTS
from .measuring import Measuring
from .release import describe_unsupported
from .rights import Allowed
from .roles import monitoring_grant

CALM_TIMES = 2.0
"""While nothing changes, the status is read this many times less often; it stays younger than FRESH_S."""


class MemberWatch(MemberAnswers, ServerHeartbeatListener):
    """The newest observation of one member; calls `publish` whenever it changes."""

    def __init__(
        self,
        address: str,
        options: Options,
        login: Login,
        deadline_s: float,
        publish: Callable[[MemberView], None],
        others_answer: Callable[[], bool],
        status_every_s: float = 1.0,
    ) -> None:
        super().__init__(address, options, login, deadline_s, self)
        self._others_answer = others_answer
        """Whether any member has answered: then the TLS options, which are the same for all, are right."""
        self.allowed: Allowed | None = None
        """The changes that the operator's user may make; ignored for a member without access control."""
        self.watches: Collection[MemberWatch] = ()
        """Those of all members, including this one."""
        self._publish = publish
        self._calls = Calls()
        self._pace = Pace(status_every_s, status_every_s * CALM_TIMES)
        self._news = asyncio.Event()
        """Set by a pushed change, and by the end."""
        self._closing = False
        self._measuring = Measuring(MEASUREMENTS, lambda: monitoring_grant(login, options))
        self._unreachable: tuple[Health, str] | None = (Health.UNKNOWN, Reason("not read yet", ReasonCode.NOT_READ))
        self._untold = ""
        """Why it answers hello but not replSetGetStatus."""
        self._asked = False
        """The first read has an answer."""
        self._first: asyncio.Task[MemberView] | None = None
        """The first read, which everyone who asks meanwhile waits for."""
        self._closing_since_s: float | None = None
        """Since when it has closed every connection."""
        self._probed: tuple[int | None, float, WriteProbe] | None = None
        """Term, time and result of the latest write probe."""

    @property
    def writable_term(self) -> int | None:
        """Its term while it is a Primary that answers, and is not known to be locked."""
        hello, locked = self._hello or {}, self._measuring.results.member.backup_lock
        usable = not (self._unreachable or self._untold or locked or self.is_foreign)
        return term(hello) if writable(hello) and usable else None

    @property
    def is_foreign(self) -> bool:
        """Whether more members have another replica set ID; in a tie, the larger configuration decides."""
        others = (watch for watch in self.watches if watch.set_id and watch.set_id != self.set_id)
        return bool(self.set_id and self._status) and any(watch._rank_set() > self._rank_set() for watch in others)

    def _rank_set(self) -> tuple[int, int]:
        processes = {process_id(watch._hello or {}) for watch in self.watches if watch.set_id == self.set_id}
        return len(processes), len((self._config or {}).get("members", ()))

    @property
    def write_probe(self) -> WriteProbe | None:
        """The latest result in its present term as Primary."""
        if self._probed is None or self._probed[0] != self.writable_term:
            return None
        return replace(self._probed[2], age_s=time.monotonic() - self._probed[1])

    def note_write_probe(self, result: WriteProbe) -> None:
        """Keep a result; one that differs only in its latency is published with the next read."""
        before, self._probed = self.write_probe, (self.writable_term, time.monotonic(), result)
        if result != before:
            self._publish(self.view)

    @property
    def has_answered(self) -> bool:
        """Whether it has answered hello since this console started."""
        return self._hello is not None

    @property
    def view(self) -> MemberView:
        """The current observation; unknown, with the reason, if the answers are not valid."""
        try:
            return replace(self._view(), asked=self._asked)
        except MALFORMED as error:
            return unseen(self.address, Health.UNKNOWN, f"unexpected answer: {error}")

    def _view(self) -> MemberView:
        if self._hello is None:
            return self._with_cause(unseen(self.address, *self._never_answered()))
        results = self._measuring.results
        facts = Facts(
            address=self.address,
            hello=self._hello,
            status=self._status,
            config=self._config,
            ping_ms=self._ping_ms,
            version=self._version or "",
            measured=results.member,
            replica_set=replace(results.replica_set, write_probe=self.write_probe),
            write_concern=results.write_concern,
            operable=self.allowed.changes if self.allowed else None,
            configurable=self.allowed is None or self.allowed.configures,
            access_control=self.access_control,
            awaits_config=self._awaits_config,
        )
        if self._unreachable:
            return self._with_cause(unseen(self.address, *self._unreachable, facts))
        if self.is_foreign:
            reason = f"it belongs to another replica set (replicaSetId {self.set_id}): check its address and its data"
            return unseen(self.address, Health.UNKNOWN, reason)
        view = member_view(facts)
        return with_problem(view, self._untold) if self._untold else view

    def _with_cause(self, view: MemberView) -> MemberView:
        """The view of a member that cannot be read, with what keeps other clients out as well."""
        connections, since_s = self._measuring.results.member.connections, self._closing_since_s
        # The limit closes no open connection, so it does not explain the loss of a member that was far from it.
        may_be_full = connections is None or connections.nearly_used
        closing_s = time.monotonic() - since_s if since_s is not None and may_be_full else None
        expired = classify(view.itself.reason).code is ReasonCode.CERTIFICATE_EXPIRED
        return replace(view, itself=replace(view.itself, certificate_expired=expired, closing_s=closing_s))

    def started(self, event: ServerHeartbeatStartedEvent) -> None:
        """A new heartbeat carries no information."""

    def succeeded(self, event: ServerHeartbeatSucceededEvent) -> None:
        """Called on every change: the server answers an awaitable hello as soon as its topology changes."""
        before, self._hello = self._hello or {}, event.reply.document
        self._closing_since_s = None
        topology = self._hello.get("topologyVersion")
        if self._unreachable or "topologyVersion" not in before or before["topologyVersion"] != topology:
            self._unreachable = None
            self._news.set()  # its status has changed too
            self._publish(self.view)

    def failed(self, event: ServerHeartbeatFailedEvent) -> None:
        """Called as soon as a connection is closed."""
        self._unreachable = connection_problem(event.reply, self._deadline_s)
        closed = classify(self._unreachable[1]).code is ReasonCode.CONNECTION_CLOSED
        self._closing_since_s = (self._closing_since_s or time.monotonic()) if closed else None
        self._publish(self.view)

    async def poll(self) -> None:
        """Read the status at an interval, and after each pushed change, until `stop`."""
        self._first = asyncio.create_task(self._calls.result(self._looked()))
        before = strip_measurements(await self._first)
        if not self._closing:
            self._news.clear()  # the first heartbeat told nothing that this read did not
        while await self._is_due():
            now = strip_measurements(await self._calls.result(self._looked(self._current_hello)))
            if now != before:
                before = now
                self._pace.hasten()

    async def _is_due(self) -> bool:
        """Wait until the next read; False at the end."""
        with suppress(TimeoutError):
            async with asyncio.timeout(self._pace.interval_s):
                await self._news.wait()
        self._news.clear()
        return not self._closing

    def stop(self) -> None:
        """End `poll` after its present read."""
        self._closing = True
        self._news.set()

    async def look(self) -> MemberView:
        """Read everything within the deadline, then publish and return the observation."""
        if self._first and not self._first.done():
            return await asyncio.shield(self._first)
        return await self._calls.result(self._looked())

    @property
    def _current_hello(self) -> Document | None:
        """The newest hello, if it needs no repetition: the server reports each change, and answered everything."""
        hello = self._hello or {}
        pushed = "topologyVersion" in hello and process_id(hello) == self._process and not hello.get("arbiterOnly")
        return hello if pushed and not self._unreachable and not self._untold else None

    async def _looked(self, current: Document | None = None) -> MemberView:
        """Read everything, or with a current hello, only what it does not contain and what has changed."""
        hello = await self._look(current)
        if current is not None and self._untold:
            self._publish(self.view)
            hello = await self._look()  # whether it answers at all
        if not self._asked and self._hello is None and self._unreachable and self._unreachable[0] is Health.UNKNOWN:
            # A first timeout at startup is more likely caused by this machine than by the member.
            hello = await self._look()
        self._asked = True
        self._publish(view := self.view)
        if hello is not None and (self._version is None or process_id(hello) != self._process):
            with suppress(*CALL_ERRORS):  # retried with the next read
                await self._meet(hello)
            self._publish(view := self.view)
        if not hello or not self._status or self._unreachable or self._untold:
            return view
        if await self._measuring.measure(self._client(hello), hello, self._status, complete=current is None):
            self._publish(view := self.view)
        return view if current else self.view

    async def _look(self, current: Document | None = None) -> Document | None:
        """The answer to hello, if any; an error is kept for the observation."""
        hello = current
        try:
            ends_s = time.monotonic() + 2 * self._deadline_s  # each call has its own deadline; this is for all of them
            if hello is None:
                hello = await self._calls.result(self._ask_hello(), 2 * self._deadline_s)
                self._unreachable = None
            elif (ping_ms := measured_ping_ms(self._main)) is not None:
                self._ping_ms = ping_ms
            await self._calls.result(self._ask(hello, again=current is None), ends_s - time.monotonic())
            self._untold = ""
        except CALL_ERRORS as error:
            health, reason = connection_problem(error, self._deadline_s)
            if not is_connection_problem(error):
                self._untold = self._refusal(error)
            elif hello is not None and health is not Health.DOWN:
                self._untold = reason  # it answers hello, but is too busy to return its status
            else:
                # A closed port found by the monitor is more precise than the timeout of this call.
                self._unreachable = self._unreachable or (health, reason)
        except (BSONError, *MALFORMED) as error:
            self._untold = f"unexpected answer: {type(error).__name__}: {error}"
        return hello

    async def asks_for_login(self) -> bool:
        """Whether changes need a login, if that can be read now."""
        if self._process is None:
            await self.look()
        return self.access_control is not False

    async def close(self) -> None:
        await self._calls.close()
        await asyncio.gather(*(client.close() for client in (self._main, self._anonymous) if client))

    def _never_answered(self) -> tuple[Health, str]:
        """Why there is no answer yet; a member that requires TLS or rejects the certificate closes the connection.

        So does a proxy in front of a member that is down: then other members answer.
        """
        health, reason = self._unreachable or (Health.UNKNOWN, Reason("no answer to hello yet", ReasonCode.NO_ANSWER))
        if classify(reason).code is not ReasonCode.CONNECTION_CLOSED or self._others_answer():
            return health, reason
        tls = any(name.startswith("tls") for name in self._options)
        hint = "reject the client certificate: check tlsCertificateKeyFile" if tls else "require TLS: add tls=true"
        return Health.UNKNOWN, Reason(f"{reason} before any answer: the member may {hint} in `uri`", ReasonCode.TLS)

    def _refusal(self, error: BaseException) -> str:
        if unsupported := describe_unsupported((self._hello or {}).get("maxWireVersion")):
            return unsupported
        user = self._login.shown(self._options)
        return command_problem(error, user) if isinstance(error, PyMongoError) else str(error)
