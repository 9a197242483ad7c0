"""Finds the data that a resync has moved aside, on the hosts of the members."""

import asyncio
import time
from contextlib import suppress
from math import inf

from console import api
from plugins._shared.host.scripts import load_script

from .access import MemberAccess
from .data_directory import OLD_DATA_DIR_NAME
from .host import MemberHost

READ_TIMEOUT_S = 5.0
RECHECK_INTERVAL_S = 60.0
RETRY_INTERVAL_S = 600.0
"""When a host is read again: while it has old data, which another operator may delete; and after a refusal."""
READABLE_STATES = (api.MemberState.PRIMARY, api.MemberState.SECONDARY, api.MemberState.RECOVERING)
NO_ACCESS = "no access"
NO_OLD_DATA = "none"
UNKNOWN_SIZE = "unknown"
FIND_SCRIPT = load_script(__file__, "old_data.sh")


class _Reading(api.Immutable):
    process_id: str
    valid_until_s: float
    old_data: api.OldData | None = None


class OldDataFinder:
    """Finds the old data of all members, and remembers it.

    A resync restarts its member, so a host without old data is read only once for each process.
    """

    def __init__(self, access: MemberAccess) -> None:
        self._access = access
        context = access.context
        self._members = [node.name for node in context.lines if "member" in node.roles and node.name in context.hosts]
        self._readings: dict[str, _Reading] = {}
        self._paths: dict[str, str] = {}
        """The data directory of each process."""
        self._members_without_sudo: set[str] = set()
        """The members on which sudo is not asked again, because it may log the question."""

    async def list_old_data(self) -> list[api.OldData]:
        """Read the members that are due, and return all old data that is known."""
        await api.run_together(*map(self._read_if_due, self._members))
        return [reading.old_data for reading in self._readings.values() if reading.old_data]

    def forget(self, member: str) -> None:
        """Forget what was read of a member, after a change of its old data."""
        self._readings.pop(member, None)

    async def _read_if_due(self, member: str) -> None:
        try:
            itself = self._access.find_member_view(member).itself
        except api.Refused:
            return
        last = self._readings.get(member)
        now_s = time.monotonic()
        is_valid = last and last.process_id == itself.process_id and now_s < last.valid_until_s
        if is_valid or itself.state not in READABLE_STATES:
            return
        try:
            async with asyncio.timeout(READ_TIMEOUT_S):
                old_data = await self._read(member, itself.process_id)
            interval_s = RECHECK_INTERVAL_S if old_data else inf
        except (api.Refused, TimeoutError) as problem:
            old_data = last.old_data if last else None
            interval_s = RETRY_INTERVAL_S if isinstance(problem, api.Refused) else RECHECK_INTERVAL_S
        self._readings[member] = _Reading(itself.process_id, now_s + interval_s, old_data)

    async def _read(self, member: str, process_id: str) -> api.OldData | None:
        host = self._access.get_host(member)
        if process_id not in self._paths:
            self._paths[process_id] = await host.find_data_path(await self._access.read_process(member))
        path = self._paths[process_id]
        answer = await _find(host, path)
        if answer in (NO_ACCESS, UNKNOWN_SIZE) and member not in self._members_without_sudo:
            self._members_without_sudo.add(member)
            with suppress(api.Refused):
                answer = await _find(await host.as_owner_of(path), path)
                self._members_without_sudo.remove(member)
        if answer in (NO_ACCESS, NO_OLD_DATA):
            return None
        kib = api.parse_digits(answer)
        return api.OldData(member=member, path=f"{path}/{OLD_DATA_DIR_NAME}", size_bytes=kib and kib * 1024)


async def _find(host: MemberHost, path: str) -> str:
    output = await host.read_script(FIND_SCRIPT, path=path, old=OLD_DATA_DIR_NAME)
    return output.strip().rpartition("\n")[2]
