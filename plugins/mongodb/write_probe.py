"""Updates one small document on the Primary, with the default write concern of the set."""

import asyncio
import time
from collections.abc import Callable

from bson.errors import BSONError
from msgspec.structs import replace
from pymongo.errors import NotPrimaryError, OperationFailure, PyMongoError

from console.api import MALFORMED, Refused, TaskOwner, Traffic, WriteProbe

from .client import wait_for_event
from .errors import AUTHENTICATION_FAILED_CODE, DRIVER_ERRORS, UNAUTHORIZED_CODE, get_error_code, get_error_message
from .kept_client import KeptClient
from .lease import DATABASE, ClientGetter
from .member import MemberWatcher

WRITE_INTERVAL_S = 3.5
RETRY_DELAY_S = 1.0
DELAY_AFTER_REFUSAL_S = 30.0
"""The time from one write to the next: after a success, after a failure, and if the user may not write."""
WRITE_TIMEOUT_S = 2.5
"""The server ends a write after this time, so that blocked writes do not pile up."""
ANSWER_TIMEOUT_S = 60.0
"""How long to wait for a write that the server does not end. No other write is sent during this time."""
MAX_TIME_EXPIRED_CODE = 50
TASK_NAME = "probing writes"
TIMEOUT_MESSAGE = f"not acknowledged within {WRITE_TIMEOUT_S:g} s"
TIMEOUT_RESULT = WriteProbe(error=TIMEOUT_MESSAGE, has_timed_out=True)

PROBE_UPDATE_DOCUMENT = {"$set": {"format": 1}, "$currentDate": {"at": {"$type": "timestamp"}}}
UPDATE_COMMAND = {
    "update": "lease",  # every released operator role may write to this collection
    "updates": [{"q": {"_id": "write-probe"}, "u": PROBE_UPDATE_DOCUMENT, "upsert": True}],
    "maxTimeMS": int(WRITE_TIMEOUT_S * 1000),
}


def have_clients_written(before: Traffic | None, now: Traffic | None) -> bool:
    """Whether all writes between two totals succeeded in time. A single one may be a late write of the probe itself."""
    if before is None or now is None:
        return False
    writes = now - before
    return writes.succeeded > 1 and not writes.failed and (writes.response_ms or 0.0) < 1000 * WRITE_TIMEOUT_S


class WriteProber:
    """Sends one write at a time, and gives each result to the watch of the Primary."""

    def __init__(
        self,
        find_primary: Callable[[], MemberWatcher | None],
        get_client: ClientGetter,
        build_grant: Callable[[], str],
    ) -> None:
        self._find_primary = find_primary
        self._get_client = get_client
        self._build_grant = build_grant
        self._used_client: KeptClient | None = None
        self._written_address = ""
        self._write_task: asyncio.Task[WriteProbe | None] | None = None
        self._woken = asyncio.Event()
        self._has_result = asyncio.Event()
        self._tasks = TaskOwner()
        self._tasks.keep_running(TASK_NAME, self._run)

    async def wait_for_first_result(self) -> None:
        """Wait for the first result, which a command that reads the cluster once needs. Later calls return at once."""
        if not self._has_result.is_set() and self._find_primary():
            self._woken.set()
            await wait_for_event(self._has_result, 2 * WRITE_TIMEOUT_S + RETRY_DELAY_S)
        self._has_result.set()

    async def send_probe_write(self) -> bool:
        """Whether one additional write is acknowledged."""
        primary = self._find_primary()
        result = await self._write(primary.address) if primary else None
        return result is not None and result.latency_ms is not None

    async def close(self) -> None:
        """Send no further write."""
        await self._tasks.close()

    async def _run(self) -> None:
        while True:
            start_s = time.monotonic()
            if primary := self._find_primary():
                interval_s = await self._probe(primary)
                await asyncio.sleep(start_s + interval_s - time.monotonic())
            else:
                self._woken.clear()
                await wait_for_event(self._woken, RETRY_DELAY_S)

    async def _probe(self, primary: MemberWatcher) -> float:
        """Write, or keep waiting for the previous write; returns the time until the next one."""
        if self._write_task and self._written_address != primary.address:
            self._write_task.cancel()  # a former Primary may never answer
            self._write_task = None
        if self._write_task is None or self._write_task.done():
            self._written_address = primary.address
            self._write_task = self._tasks.start(TASK_NAME, self._write(primary.address))
        term = primary.primary_term
        totals = primary.view.itself.write_totals
        await asyncio.wait({self._write_task}, timeout=WRITE_TIMEOUT_S + 0.2)
        result = self._write_task.result() if self._write_task.done() else TIMEOUT_RESULT
        if result is None or primary.primary_term != term:
            return RETRY_DELAY_S
        before = primary.last_write_probe_result
        is_only_probe_late = result.has_timed_out and have_clients_written(totals, primary.view.itself.write_totals)
        result = replace(result, failed_twice=bool(result.error and before and before.error) and not is_only_probe_late)
        primary.record_write_probe(result)
        if result.failed_twice or not result.error:
            self._has_result.set()
        if result.refusal_reason:
            return DELAY_AFTER_REFUSAL_S
        return RETRY_DELAY_S if result.error else WRITE_INTERVAL_S

    async def _write(self, address: str) -> WriteProbe | None:
        """The result of one write; None if the member is no longer Primary."""
        try:
            kept = await self._get_client(address)
            if kept is not self._used_client:
                await kept.send({"ping": 1}, ANSWER_TIMEOUT_S)  # the login is no part of the latency
                self._used_client = kept
            start_s = time.monotonic()
            # As a command, it gets no write concern from the URI.
            answer = await kept.send(UPDATE_COMMAND, ANSWER_TIMEOUT_S, DATABASE)
            if failure := next(iter(answer.get("writeErrors", ())), answer.get("writeConcernError")):
                raise OperationFailure(failure["errmsg"], failure["code"])
        except NotPrimaryError:
            return None
        except Refused as refusal:
            return WriteProbe(refusal_reason=str(refusal))
        except (BSONError, *DRIVER_ERRORS, *MALFORMED) as error:
            return self._explain(error)
        return WriteProbe(latency_ms=1000 * (time.monotonic() - start_s))

    def _explain(self, error: Exception) -> WriteProbe:
        code = get_error_code(error)
        if code == MAX_TIME_EXPIRED_CODE:
            return TIMEOUT_RESULT
        if code not in (UNAUTHORIZED_CODE, AUTHENTICATION_FAILED_CODE):
            has_timed_out = isinstance(error, PyMongoError) and error.timeout
            return WriteProbe(error=get_error_message(error), has_timed_out=has_timed_out)
        if code == AUTHENTICATION_FAILED_CODE:
            return WriteProbe(refusal_reason="MongoDB refused the login in [replica_set.operator]; check its password")
        return WriteProbe(
            refusal_reason=f"the operator's user may not write. On the Primary, run `{self._build_grant()}`"
        )
