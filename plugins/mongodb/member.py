"""Watches one member: the driver's awaitable hello reports changes at once; the rest is read at an interval."""

import asyncio
import time
from collections.abc import AsyncIterator, Callable, Collection, Coroutine
from contextlib import AbstractAsyncContextManager, asynccontextmanager, nullcontext, suppress
from math import inf
from typing import Any

from bson.errors import BSONError
from msgspec.structs import replace
from pymongo import monitoring
from pymongo.errors import ConnectionFailure, PyMongoError

from console.api import (
    MALFORMED,
    NO_REASON,
    AdaptiveInterval,
    Health,
    MemberView,
    Reason,
    ReasonCode,
    TaskOwner,
    Traffic,
    WriteProbe,
    classify,
    describe_timeout,
    run_together,
    strip_measurements,
    wait_for_shared,
    wait_until,
)
from console.internal_api import TUNNEL_FAILURES

from .client import Client, ClientOptions, Login, get_ping_ms, wait_for_event
from .configuration import Document
from .documents import (
    PRIMARY_STATE,
    SECONDARY_STATE,
    MemberReadings,
    add_problem_to_view,
    get_process_id,
    get_term,
    is_writable,
    make_failed_view,
    make_member_view,
)
from .errors import (
    AUTHENTICATION_FAILED_CODE,
    DRIVER_ERRORS,
    classify_connection_error,
    describe_command_error,
    get_error_code,
    is_connection_error,
)
from .kept_client import MAX_TURN_WAIT_S, ConnectionTurns
from .measurements import MEASUREMENTS
from .member_reader import MemberReader
from .release import describe_unsupported_version
from .rights import AllowedChanges
from .roles import format_monitor_grant
from .scheduler import MeasurementScheduler
from .status_times import TimedStatus, add_write_times, do_clocks_agree
from .tunnel import detect_member_tunnel_failure, get_tunnel, get_tunnel_failure

BACKOFF_FACTOR = 2.0
"""While nothing changes, the status is read this many times less often; it stays younger than FRESH_S."""
MIN_HEARTBEAT_INTERVAL_S = 0.5
"""The driver tries no connection more often than this, so no read can have a newer answer."""


class MemberWatcher(MemberReader, monitoring.ServerHeartbeatListener):
    """Keeps the newest observation of one member, and calls `publish` whenever it changes."""

    def __init__(
        self,
        address: str,
        options: ClientOptions,
        login: Login,
        timeout_s: float,
        publish: Callable[[MemberView], None],
        others_answer: Callable[[], bool],
        interval_s: float = 1.0,
    ) -> None:
        super().__init__(address, options, login, timeout_s, self)
        self._others_answer = others_answer
        """Whether any member has answered: then the TLS options, which are the same for all, are right."""
        self.allowed_changes: AllowedChanges | None = None
        """The changes that the operator's user may make; ignored for a member without access control."""
        self.all_watches: Collection[MemberWatcher] = ()
        """The watchers of all members, including this one."""
        self.interruption_count = 0
        """How often it has answered again after a lost connection, as after a restart."""
        self._has_lost_connection = False
        self._hello_reads: set[asyncio.Task[Document]] = set()
        self._found_down_s = -inf
        """When the latest heartbeat found the member down, if it did."""
        self._lacked_data = False
        self._publish = publish
        self._tunnel = get_tunnel(options)
        self._calls = TaskOwner()
        self._turns = ConnectionTurns(1)
        """Turns on the connection, each for a few commands, so that nobody waits for a complete read."""
        self._read_turns = ConnectionTurns(1)
        self._refresh_count = 0
        """How many callers wait for `refresh`."""
        self._complete_read_s = -inf
        """When the latest complete read that has ended began."""
        self._read_s = -inf
        """When the latest read of any kind began."""
        self._pace = AdaptiveInterval(interval_s, interval_s * BACKOFF_FACTOR)
        self._wake = asyncio.Event()
        """Set by a pushed change, and by `stop`."""
        self._closing = False
        self._scheduler = MeasurementScheduler(MEASUREMENTS, lambda: format_monitor_grant(login, options), self._turns)
        self._unreachable: tuple[Health, Reason] | None = (Health.UNKNOWN, Reason("not read yet", ReasonCode.NOT_READ))
        self._status_error = NO_REASON
        """Why it answers hello but not replSetGetStatus."""
        self._was_read = False
        """Whether the first read has ended."""
        self._first_read: asyncio.Task[MemberView] | None = None
        """The first read, which everyone who asks meanwhile waits for."""
        self._closing_since_s: float | None = None
        """Since when it has closed every connection."""
        self._last_probe: tuple[int | None, float, WriteProbe] | None = None
        """Term, time and result of the latest write probe."""

    def expire_measurements(self) -> None:
        self._scheduler.mark_all_due()

    @property
    def last_answered_as_primary(self) -> bool:
        """Whether its last hello was that of a Primary. This is much faster to ask than its view."""
        return is_writable(self._hello or {})

    @property
    def primary_term(self) -> int | None:
        """The member's term while it is a Primary that answers, and is not known to be locked."""
        hello = self._hello or {}
        locked = self._scheduler.results.member.backup_lock
        usable = not (self._unreachable or self._status_error or locked or self.is_in_other_replica_set)
        return get_term(hello) if is_writable(hello) and usable else None

    @property
    def member_id(self) -> int | None:
        """The member's ID in the configuration, while it answers as a member of this replica set."""
        if self._unreachable or self._status_error or self.is_in_other_replica_set:
            return None
        return next((entry.get("_id") for entry in (self._status or {}).get("members", ()) if entry.get("self")), None)

    @property
    def is_in_other_replica_set(self) -> bool:
        """Whether more members have another replica set ID; in a tie, the larger configuration decides."""
        others = (watch for watch in self.all_watches if watch.set_id and watch.set_id != self.set_id)
        return bool(self.set_id and self._status) and any(watch._rank_set() > self._rank_set() for watch in others)

    @property
    def _may_be_primary_of_other_set(self) -> bool:
        """Whether it answers as a second Primary whose replica set ID is not read yet.

        A second Primary counts only when its replica set ID is read, because each set has its own terms.
        """
        if self.set_id or not self.last_answered_as_primary:
            return False
        return any(watch.set_id and watch.primary_term is not None for watch in self.all_watches)

    def _publish_members_of_other_sets(self) -> None:
        """Publish the members that may belong to another replica set.

        The answer of this member can show that an earlier observation of another one was wrong.
        """
        for watch in self.all_watches:
            if watch.set_id != self.set_id and (watch.is_in_other_replica_set or watch._may_be_primary_of_other_set):
                self._publish(watch.view)

    def _rank_set(self) -> tuple[int, int]:
        """Return how many processes answer for this member's replica set, and the size of its configuration."""
        processes = {get_process_id(watch._hello or {}) for watch in self.all_watches if watch.set_id == self.set_id}
        return len(processes), len((self._config or {}).get("members", ()))

    @property
    def last_write_probe_result(self) -> WriteProbe | None:
        """The latest result in its present term as Primary."""
        if self._last_probe is None or self._last_probe[0] != self.primary_term:
            return None
        return replace(self._last_probe[2], age_s=time.monotonic() - self._last_probe[1])

    def record_write_probe(self, result: WriteProbe) -> None:
        """Keep a result; one that differs only in its latency is published with the next read."""
        before = self.last_write_probe_result
        self._last_probe = (self.primary_term, time.monotonic(), result)
        if not result.refusal_reason:
            probe = (
                Traffic(failed=1) if result.error else Traffic(succeeded=1, total_response_ms=result.latency_ms or 0.0)
            )
            self._scheduler.results.probe_totals += probe
        if result != before:
            self._publish(self.view)

    @property
    def has_ever_answered(self) -> bool:
        """Whether it has answered hello since this console started."""
        return self._hello is not None

    @property
    def view(self) -> MemberView:
        """The current observation; unknown, with the reason, if the answers are not valid."""
        try:
            return replace(self._make_view(), asked=self._was_read)
        except MALFORMED as error:
            return make_failed_view(self.address, Health.UNKNOWN, Reason(f"unexpected answer: {error}"))

    def _make_view(self) -> MemberView:
        if self._hello is None:
            return self._with_cause(make_failed_view(self.address, *self._explain_no_answer()))
        results = self._scheduler.results
        set_facts = add_write_times(results, self.timed_status, self._find_clock_of_writes())
        clock_ahead_s = self.timed_status.clock_ahead_s if self.timed_status else None
        facts = MemberReadings(
            address=self.address,
            hello_response=self._hello,
            status=self._status,
            config=self._config,
            ping_ms=self._ping_ms,
            version=self._version or "",
            member_with_measurements=replace(results.member, clock_ahead_s=clock_ahead_s),
            replica_set=replace(set_facts, write_probe=self.last_write_probe_result),
            write_concern=results.write_concern,
            may_step_down=self.allowed_changes.may_step_down if self.allowed_changes else None,
            may_reconfigure=self.allowed_changes is None or self.allowed_changes.may_reconfigure,
            has_access_control=self.access_control,
            awaits_config=self._awaits_config,
            index_work_count=results.index_work_count,
        )
        if self._unreachable:
            return self._with_cause(make_failed_view(self.address, *self._unreachable, facts))
        if self.is_in_other_replica_set:
            reason = Reason(
                f"it belongs to another replica set (replicaSetId {self.set_id}): check its address and its data"
            )
            return make_failed_view(self.address, Health.UNKNOWN, reason)
        view = make_member_view(facts)
        if self._status_error:
            return add_problem_to_view(view, self._status_error)
        if self._may_be_primary_of_other_set:
            return add_problem_to_view(
                view, Reason("it also answers as Primary, but its replica set ID is not read yet")
            )
        return view

    def _find_clock_of_writes(self) -> TimedStatus | None:
        """Return a status with the clock of the newest committed write, or None if that clock is unknown.

        Writes have the time of the Primary that made them; any clock will do if all agree.
        """
        term = (self._status or {}).get("optimes", {}).get("lastCommittedOpTime", {}).get("t")
        for watch in self.all_watches:
            if watch.status_as_primary and watch.status_as_primary.document.get("term") == term:
                return watch.status_as_primary
        statuses = [watch.timed_status for watch in self.all_watches if watch.timed_status]
        return self.timed_status if do_clocks_agree(statuses) else None

    def _with_cause(self, view: MemberView) -> MemberView:
        """The view of a member that cannot be read, with what keeps other clients out as well."""
        connections = self._scheduler.results.member.connections
        since_s = self._closing_since_s
        # The limit closes no open connection, so it does not explain the loss of a member that was far from it.
        may_be_full = connections is None or connections.is_near_limit
        closing_s = time.monotonic() - since_s if since_s is not None and may_be_full else None
        expired = view.itself.reason.code is ReasonCode.CERTIFICATE_EXPIRED
        return replace(
            view, itself=replace(view.itself, certificate_expired=expired, rejecting_clients_for_s=closing_s)
        )

    def started(self, event: monitoring.ServerHeartbeatStartedEvent) -> None:
        """Do nothing, because the start of a heartbeat carries no information."""

    def succeeded(self, event: monitoring.ServerHeartbeatSucceededEvent) -> None:
        """Take a new answer to hello. The server sends one as soon as its topology changes."""
        before = self._hello or {}
        self._hello = event.reply.document
        if self._has_lost_connection:
            self.interruption_count += 1
        self._has_lost_connection = False
        self._found_down_s = -inf
        self._record_missing_data()
        self._closing_since_s = None
        if not before and self._first_read and not self._closing:  # beside the login, which takes as long
            self._calls.start_shared(self._read_access_control(self._hello))
        topology = self._hello.get("topologyVersion")
        if self._unreachable or "topologyVersion" not in before or before["topologyVersion"] != topology:
            self._unreachable = None
            self._wake.set()  # its status has changed too
            self._publish(self.view)

    def failed(self, event: monitoring.ServerHeartbeatFailedEvent) -> None:
        """Record that the member is unreachable. The driver calls this as soon as a connection is closed."""
        self._has_lost_connection = True
        self._unreachable = classify_connection_error(event.reply, self._timeout_s)
        if failure := get_tunnel_failure(self._tunnel, self.address):
            self._unreachable = Health.UNKNOWN, classify(failure)
        closed = self._unreachable[1].code is ReasonCode.CONNECTION_CLOSED
        self._closing_since_s = (self._closing_since_s or time.monotonic()) if closed else None
        self._publish(self.view)
        if self._unreachable[0] is Health.DOWN:
            self._found_down_s = time.monotonic()
            for read in self._hello_reads:
                read.cancel()

    async def poll(self) -> None:
        """Read the status at an interval, and after each pushed change, until `stop`."""
        before = strip_measurements(await self.refresh())
        if not self._closing:
            self._wake.clear()  # the first heartbeat told nothing that this read did not
        while await self._wait_until_due():
            now = strip_measurements(await self._calls.run_shielded(self._read_in_turn(is_complete=False)))
            if now != before:
                before = now
                self._pace.record_change()

    async def _wait_until_due(self) -> bool:
        """Wait until the next read is due; return False after `stop`. A read for `refresh` postpones it."""
        await wait_for_event(self._wake, self._pace.interval_s)
        while not self._wake.is_set() and (left_s := self._read_s + self._pace.interval_s - time.monotonic()) > 0:
            await wait_for_event(self._wake, left_s)
        self._wake.clear()
        return not self._closing

    @asynccontextmanager
    async def use_client(self) -> AsyncIterator[Client]:
        """The open connection of this watch, for other reads. Raises ConnectionFailure after `stop`."""
        async with self._turns.take():
            if self._closing:
                raise ConnectionFailure("the connections to the replica set are closed")
            yield self._choose_client(self._hello or {})

    async def query[ResultT](self, read: Callable[[Client], Coroutine[Any, Any, ResultT]]) -> ResultT:
        """Run a read on the open connection, which a caller that gives up does not close. Raises what `read` raises."""

        async def read_in_turn() -> ResultT:
            async with self.use_client() as client:
                return await read(client)

        return await self._calls.run_shielded(read_in_turn())

    async def query_when_idle[ResultT](self, read: Callable[[Client], Coroutine[Any, Any, ResultT]]) -> ResultT:
        """Run a read like `query`, but let each `refresh` go first.

        This is for long series that no plan needs: between the commands of a read, they double its time.
        """
        await wait_until(lambda: not self._refresh_count, MAX_TURN_WAIT_S)
        return await self.query(read)

    def stop(self) -> None:
        """End `poll` after its present read."""
        self._closing = True
        self._scheduler.stop()
        self._wake.set()

    async def refresh(self, *, is_complete: bool = True) -> MemberView:
        """Read within the deadline, then publish and return the observation. The first read is always complete."""
        self._first_read = self._first_read or self._calls.start_shared(self._read_in_turn(is_complete=True))
        if not self._first_read.done():
            return await wait_for_shared(self._first_read)
        self._refresh_count += 1
        try:
            return await self._calls.run_shielded(self._read_in_turn(is_complete=is_complete))
        finally:
            self._refresh_count -= 1

    @property
    def _current_hello(self) -> Document | None:
        """The newest hello, if it needs no repetition: the server reports each change, and answered everything."""
        hello = self._hello or {}
        is_same_process = "topologyVersion" in hello and get_process_id(hello) == self._process_id
        pushed = is_same_process and not hello.get("arbiterOnly")
        return hello if pushed and not self._unreachable and not self._status_error else None

    async def _read_in_turn(self, *, is_complete: bool) -> MemberView:
        """Read the member when it is this caller's turn.

        Callers that have waited at the same time share one read, which is still newer than their questions.
        """
        asked_s = time.monotonic()
        async with self._take_turn(self._read_turns):
            if self._complete_read_s > asked_s or self._closing:
                return self.view
            began_s = time.monotonic()
            self._read_s = began_s
            view = await self._read_and_publish(is_complete=is_complete)
            if is_complete:
                self._complete_read_s = began_s
            return view

    def _take_turn(self, turns: ConnectionTurns) -> AbstractAsyncContextManager[None]:
        """Take a turn, unless the member is silent.

        The reads of a silent member do not wait for each other, because each of them takes long.
        """
        is_refusal = self._status_error.code is ReasonCode.LOGIN_REFUSED
        is_silent = self._was_read and (self._unreachable or (self._status_error and not is_refusal))
        return nullcontext() if is_silent else turns.take()

    def _contradicts_status(self, hello: Document) -> bool:
        """Whether a hello shows another state or configuration than the newest status.

        The pushed hello about a change can arrive after a status that already shows it.
        """
        status = self._status or {}
        shown = status.get("myState") == PRIMARY_STATE, status.get("myState") == SECONDARY_STATE
        is_other_config = hello.get("setVersion") != (self._config or {}).get("version")
        return shown != (is_writable(hello), bool(hello.get("secondary"))) or is_other_config

    async def _read_and_publish(self, *, is_complete: bool) -> MemberView:
        """Read the member, and publish and return its observation.

        With a current hello, read only what it does not contain. A complete read has more recent measurements.
        """
        current = self._current_hello
        hello = await self._read(current)
        if current is not None and self._status_error:
            self._publish(self.view)
            hello = await self._read()  # whether it answers at all
        elif current is not None and is_complete and not self._unreachable and self._contradicts_status(current):
            hello = await self._read()
        if not self._was_read and self._hello is None and self._unreachable and self._unreachable[0] is Health.UNKNOWN:
            # A first timeout at startup is more likely caused by this machine than by the member.
            hello = await self._read()
        self._was_read = True
        self._publish_members_of_other_sets()
        self._publish(view := self.view)
        if hello is not None and (self._version is None or get_process_id(hello) != self._process_id):
            with suppress(*DRIVER_ERRORS):  # retried with the next read
                async with self._take_turn(self._turns):
                    await self._identify_process(hello)
            self._publish(view := self.view)
        if not hello or not self._status or self._unreachable or self._status_error:
            return view
        if await self._scheduler.measure(self._choose_client(hello), hello, self._status, complete=is_complete):
            self._publish(view := self.view)
        return self.view if is_complete else view

    async def _read(self, current: Document | None = None) -> Document | None:
        """Read the status, and hello unless `current` is given; return that hello.

        An error is kept for the observation.
        """
        hello = current
        try:
            async with detect_member_tunnel_failure(self._tunnel, self.address), self._take_turn(self._turns):
                deadline_s = time.monotonic() + 2 * self._timeout_s  # for all calls together; each also has its own
                if hello is None:
                    hello = await self._wait_for_hello()
                    self._unreachable = None
                elif (ping_ms := get_ping_ms(self._main)) is not None:
                    self._ping_ms = ping_ms
                await self._calls.run_shielded(
                    self._read_state(hello, reread=current is None), deadline_s - time.monotonic()
                )
            self._status_error = NO_REASON
        except DRIVER_ERRORS as error:
            health, reason = classify_connection_error(error, self._timeout_s)
            if reason.code in TUNNEL_FAILURES:
                self._unreachable = health, reason
            elif not is_connection_error(error):
                self._status_error = classify(self._describe_refusal(error))
            elif hello is not None and health is not Health.DOWN:
                self._status_error = reason  # it answers hello, but is too busy to return its status
            else:
                # A closed port found by the monitor is more precise than the timeout of this call.
                self._unreachable = self._unreachable or (health, reason)
        except (BSONError, *MALFORMED) as error:
            self._status_error = Reason(f"unexpected answer: {type(error).__name__}: {error}")
        return hello

    async def _wait_for_hello(self) -> Document:
        """Read hello. Raises one of DRIVER_ERRORS.

        A heartbeat that finds the member down is the answer. The driver would wait for its whole time limit, and
        each reading of the cluster would take that long while a member is stopped.
        """
        read = self._calls.start_shared(self._read_hello())  # this also asks the driver for its next heartbeat
        self._hello_reads.add(read)
        read.add_done_callback(self._hello_reads.discard)
        if time.monotonic() - self._found_down_s >= MIN_HEARTBEAT_INTERVAL_S:
            await asyncio.wait([read], timeout=2 * self._timeout_s)
        if read.cancelled() or not read.done():
            raise TimeoutError
        return read.result()

    async def requires_login(self) -> bool | None:
        """Whether changes need a login; None if the member has not answered that question, and never has before."""
        if self._process_id is None and self._hello and not self._unreachable:  # a complete read takes much longer
            with suppress(*DRIVER_ERRORS):
                await self._calls.run_shielded(self._read_access_control(self._hello))
        elif self._process_id is None:
            await self.refresh()
        return None if self._process_id is None else self.access_control is not False

    def explain_unknown_login(self) -> Reason:
        """Why `requires_login` has no answer."""
        reason = self._unreachable[1] if self._unreachable else describe_timeout(self._timeout_s)
        return reason.add_context(f"cannot read whether {self.address} requires a login")

    async def close(self) -> None:
        try:
            await self._calls.finish()
        finally:
            await run_together(*(client.close() for client in (self._main, self._anonymous) if client))

    def _explain_no_answer(self) -> tuple[Health, Reason]:
        """Why there is no answer yet; a member that requires TLS or rejects the certificate closes the connection.

        So does a proxy in front of a member that is down: then other members answer.
        """
        health, reason = self._unreachable or (Health.UNKNOWN, Reason("no answer to hello yet", ReasonCode.NO_ANSWER))
        if reason.code is not ReasonCode.CONNECTION_CLOSED or self._others_answer():
            return health, reason
        tls = any(name.startswith("tls") for name in self._options)
        hint = "reject the client certificate: check tlsCertificateKeyFile" if tls else "require TLS: add tls=true"
        return Health.UNKNOWN, Reason(f"{reason} before any answer: the member may {hint} in `uri`", ReasonCode.TLS)

    def _describe_refusal(self, error: BaseException) -> str:
        if unsupported := describe_unsupported_version((self._hello or {}).get("maxWireVersion")):
            return unsupported
        if get_error_code(error) == AUTHENTICATION_FAILED_CODE and self._awaits_users():
            return Reason("the users have not been copied to it yet", ReasonCode.LOGIN_REFUSED)
        user = self._login.format_user(self._options)
        return describe_command_error(error, user) if isinstance(error, PyMongoError) else str(error)

    def _awaits_users(self) -> bool:
        """Whether a login fails only because the member has no users yet.

        A member gets the users with its initial sync. The password is right if another member accepts it.
        """
        self._record_missing_data()
        others = (watch for watch in self.all_watches if watch is not self)
        return self._lacked_data and any(watch._status and not watch._status_error for watch in others)

    def _record_missing_data(self) -> None:
        """Note whether the member lacks its data.

        A new member keeps the mark until it is first read: a refusal may arrive after the end of its sync.
        """
        hello = self._hello or {}
        has_data = is_writable(hello) or hello.get("secondary")
        self._lacked_data = not has_data or (self._lacked_data and self.set_id is None)
