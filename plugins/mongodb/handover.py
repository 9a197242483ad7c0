"""Steps down a Primary, and prepares the sync sources of the other members so that writes resume quickly.

A member whose sync source becomes unsuitable chooses one that is ahead of it. If it finds none, it stops replicating
for one second. After a step-down this affects the old Primary and all members that replicated from it. Majority writes
resume immediately only if enough members already replicate from the new Primary.

For some milliseconds the successor is not Primary yet and has no sync source; a member that fetches from it in that
time drops it as its source. A member that is told to use its current source also pauses for one second, but keeps it.

This delays a step-down by a second or two, and makes long pauses of writes rare: see docs/project/measurements.md.
It is left out if no client has written lately, because there is then nothing to pause.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress

import msgspec
from bson import Timestamp
from pymongo.errors import PyMongoError

from console.api import Refused, run_together, wait_until

from .configuration import Document
from .documents import get_term, is_writable
from .errors import DRIVER_ERRORS, convert_step_down_error, get_error_message
from .kept_client import CommandSender

SYNC_SWITCH_TIMEOUT_S = 6.0
"""Seconds for preparing all members; after that the step-down is sent in any case."""
WAIT_FOR_ALL_FOLLOWERS_S = 3.0
"""Seconds after which only as many members are prepared as a majority needs; before that, all of them."""
MAX_ATTEMPTS = 4
"""Attempts per member: one made while no member is ahead costs a second, and the next one succeeds."""
RETRY_DELAY_S = 1.2
"""Seconds to wait for a member without progress: it may be in its one-second pause."""
FOLLOWER_TIMEOUT_S = 3.0
"""Seconds for one command to a member, with its login. One that does not answer must leave time for the others."""
POLL_INTERVAL_S = 0.03
SYNC_SOURCE_SETTLE_TIME_S = 0.1
"""Seconds until a new source is final: a member reports it some ms before it may reject it as not ahead."""
CATCH_UP_WAIT_S = 0.15
"""Seconds within which a member that replicates has applied the Primary's last write."""
STEP_DOWN_DELAY_S = 0.75
"""Seconds into the pause of waiting members at which the Primary steps down, so that it ends after the election."""
QUIET_PERIOD_S = 10.0
"""After so long without a client's write, hardly any falls into a pause of half a second."""
OPLOG_READ_TIMEOUT_S = 0.5
OPLOG_NOOP_MESSAGE = "before a step-down"
"""The text of the oplog entry that makes the waiting members check their sync source."""


class Follower(msgspec.Struct):
    """A member that should replicate from `wanted_sync_source` when the Primary steps down."""

    address: str
    wanted_sync_source: str
    send: CommandSender
    attempts_left: int = MAX_ATTEMPTS
    current_source: str = ""
    """The sync source that it reported last; empty if it has none."""

    async def read_status(self) -> tuple[str, tuple[int, Timestamp] | None]:
        """Read its sync source and last applied write; after an error it is not queried again."""
        try:
            async with asyncio.timeout(FOLLOWER_TIMEOUT_S):
                status = await self.send({"replSetGetStatus": 1})
        except DRIVER_ERRORS:
            self.current_source = ""
            self.attempts_left = 0
            return "", None
        self.current_source = status.get("syncSourceHost") or ""
        return self.current_source, _get_applied_optime(status)

    async def wait_for_write(self, write: tuple[int, Timestamp]) -> tuple[str, tuple[int, Timestamp] | None]:
        """Return its status once it has applied this write or has another source, or after CATCH_UP_WAIT_S."""
        return await wait_until(
            self.read_status,
            CATCH_UP_WAIT_S,
            holds=lambda seen: seen[0] != self.wanted_sync_source or (seen[1] is not None and seen[1] >= write),
            interval_s=POLL_INTERVAL_S,
        )

    async def switch_source(self, deadline_s: float) -> None:
        """Send replSetSyncFrom once, and wait until the member reports a different source."""
        before = self.current_source
        self.attempts_left -= 1
        if await self.send_sync_from_command():
            timeout_s = min(deadline_s - time.monotonic(), RETRY_DELAY_S)
            await wait_until(
                self.read_status, timeout_s, holds=lambda seen: seen[0] != before, interval_s=POLL_INTERVAL_S
            )

    async def send_sync_from_command(self) -> bool:
        """Send replSetSyncFrom; after a refusal it is not sent again."""
        try:
            async with asyncio.timeout(FOLLOWER_TIMEOUT_S):
                await self.send({"replSetSyncFrom": self.wanted_sync_source})
        except DRIVER_ERRORS:
            self.attempts_left = 0
            return False
        return True


async def may_clients_write(list_written_collections: Callable[[float], Awaitable[list[str]]]) -> bool:
    """Whether clients have written lately, or the oplog does not show that in time."""
    try:
        async with asyncio.timeout(OPLOG_READ_TIMEOUT_S):
            return bool(await list_written_collections(QUIET_PERIOD_S))
    except Refused, TimeoutError:
        return True


async def prepare_sync_sources(send_to_primary: CommandSender, followers: Sequence[Follower]) -> None:
    """Set the sync sources until all members, or enough for a majority, replicate from them; never raises.

    Members that a majority does not need are paused when this returns, until the Primary has stepped down.
    """
    start_s = time.monotonic()
    deadline_s = start_s + SYNC_SWITCH_TIMEOUT_S
    with suppress(*DRIVER_ERRORS):
        majority, unready = await run_together(
            _read_write_majority(send_to_primary), _list_unready(send_to_primary, followers)
        )
        needed = min(len(followers), majority)
        while needed and time.monotonic() < deadline_s:
            chosen = _choose_next(followers, unready)
            ready = [follower for follower in followers if follower not in unready]
            if len(ready) >= needed and (chosen is None or time.monotonic() - start_s > WAIT_FOR_ALL_FOLLOWERS_S):
                await _pause_chained(send_to_primary, ready, needed)
                return
            # One at a time: a member may pause for a second, and the majority must continue to replicate.
            if chosen is not None:
                await chosen.switch_source(deadline_s)
            elif not any(follower.current_source == follower.wanted_sync_source for follower in unready):
                return
            unready = await _list_unready(send_to_primary, followers)


async def _pause_chained(send_to_primary: CommandSender, ready: Sequence[Follower], majority: int) -> None:
    """Pause members that replicate through another secondary, if the Primary has a majority without them."""
    chained = [follower for follower in ready if any(other.address == follower.wanted_sync_source for other in ready)]
    to_pause = chained[: max(0, 1 + len(ready) - majority)]
    if not to_pause:
        return
    start_s = time.monotonic()
    await run_together(*(follower.send_sync_from_command() for follower in to_pause))
    # They check their source at the next oplog entry, so write one now in case there are few writes.
    await send_to_primary({"appendOplogNote": 1, "data": {"watchkeeper": OPLOG_NOOP_MESSAGE}})
    await asyncio.sleep(start_s + STEP_DOWN_DELAY_S - time.monotonic())


async def require_primary(send: CommandSender, address: str, expected_term: int) -> None:
    """Raise Refused if the member is not Primary in the expected term."""
    try:
        hello = await send({"hello": 1})
    except PyMongoError as error:
        raise Refused(f"cannot query {address} before the step-down: {get_error_message(error)}") from None
    require_primary_in_hello(hello, address, expected_term)


def require_primary_in_hello(hello: Document, address: str, expected_term: int | None) -> None:
    """Raise Refused unless this is the answer of a Primary, and in the expected term if one is given."""
    if not is_writable(hello):
        raise Refused(f"{address} is no longer Primary; the current Primary is {hello.get('primary') or 'unknown'}")
    if expected_term is not None and get_term(hello) != expected_term:
        raise Refused(f"{address} is now Primary in term {get_term(hello)}, not in term {expected_term}")


async def step_down(send: CommandSender, address: str, period_s: int, catch_up_s: int, expected_term: int) -> None:
    """Step down the Primary of that term. Raises Refused or Unclear."""
    await require_primary(send, address, expected_term)
    try:
        await send({"replSetStepDown": period_s, "secondaryCatchUpPeriodSecs": catch_up_s})
    except PyMongoError as error:
        raise convert_step_down_error(error, address) from None


def format_step_down(address: str, period_s: int, catch_up_s: int, follow: Sequence[tuple[str, str]]) -> str:
    """All commands as typed into the MongoDB shell, one per line."""
    first = [
        f'db.adminCommand({{replSetSyncFrom: "{source}"}})  on {member}, unless it already does'
        + ("" if source == address else ", repeated just before the last command")
        for member, source in follow
    ]
    if follow:
        first.append(
            f'db.adminCommand({{appendOplogNote: 1, data: {{watchkeeper: "{OPLOG_NOOP_MESSAGE}"}}}})  on {address}'
        )
    last = f"{{replSetStepDown: {period_s}, secondaryCatchUpPeriodSecs: {catch_up_s}}}"
    return "\n".join([*first, f"db.adminCommand({last})  on {address}"])


async def _read_write_majority(send_to_primary: CommandSender) -> int:
    """How many members a majority write needs; 0 if every member replicates only from the Primary."""
    answer, status = await run_together(
        send_to_primary({"replSetGetConfig": 1}), send_to_primary({"replSetGetStatus": 1})
    )
    if not answer["config"].get("settings", {}).get("chainingAllowed", True):
        return 0
    return int(status.get("writeMajorityCount") or len(status["members"]) // 2 + 1)


async def _list_unready(send_to_primary: CommandSender, followers: Sequence[Follower]) -> list[Follower]:
    """Members that did not report their source twice, or have not applied the Primary's last write in time."""
    before = await run_together(*(follower.read_status() for follower in followers))
    if all(f.attempts_left == MAX_ATTEMPTS and f.current_source != f.wanted_sync_source for f in followers):
        return list(followers)  # no switch has to settle
    await asyncio.sleep(SYNC_SOURCE_SETTLE_TIME_S)
    last_write = _get_applied_optime(await send_to_primary({"replSetGetStatus": 1}))
    after = await run_together(*(follower.wait_for_write(last_write) for follower in followers))
    return [
        follower
        for follower, (first, _), (second, applied) in zip(followers, before, after, strict=True)
        if not (first == second == follower.wanted_sync_source and applied is not None and applied >= last_write)
    ]


def _choose_next(followers: Sequence[Follower], unready: Sequence[Follower]) -> Follower | None:
    """The member to prepare next: not one that is ready (it would pause), and not one whose source is not ready."""
    switching = {follower.address for follower in unready}
    sources = {follower.current_source for follower in followers}
    candidates = [
        f
        for f in unready
        if f.attempts_left and f.current_source != f.wanted_sync_source and f.wanted_sync_source not in switching
    ]
    # First the members that are already paused, last those that others replicate from.
    return min(candidates, key=lambda f: (bool(f.current_source), f.address in sources), default=None)


def _get_applied_optime(status: Document) -> tuple[int, Timestamp]:
    optime = status.get("optimes", {}).get("appliedOpTime", {})
    return int(optime.get("t", -1)), optime.get("ts", Timestamp(0, 0))
