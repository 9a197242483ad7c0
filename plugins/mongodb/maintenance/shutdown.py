"""The time for which a secondary waits for its clients after SIGTERM, which MongoDB calls quiesce mode."""

from console import api
from plugins.mongodb.client import Client
from plugins.mongodb.configuration import Document
from plugins.mongodb.measurements import EXCLUDED_METRICS, EXCLUDED_STATUS_SECTIONS

from .access import MemberAccess, format_command

WAIT_PARAMETER = "shutdownTimeoutMillisForSignaledShutdown"
SECONDARY_READ_MODES = ("secondary", "secondaryPreferred", "nearest")
"""The read preferences that count. Direct connections, such as those of a console, read with `primaryPreferred`."""


class ShutdownWaitMixin:
    """Reads and sets how long a member waits at its stop, and counts the reads that this protects."""

    _access: MemberAccess

    async def read_shutdown_wait_s(self, member: str) -> float:
        return await self._access.query_as_monitor(member, _read_wait_s, "getParameter")

    async def count_secondary_reads(self, member: str) -> int:
        return await self._access.query_as_monitor(member, _count_secondary_reads, "serverStatus")

    async def require_shutdown_wait_permission(self, member: str) -> None:
        await self._access.require_privilege(member, "setParameter")

    async def set_shutdown_wait(self, member: str, process_id: str, wait_s: float) -> None:
        await self._access.send(member, _make_wait_command(wait_s), process=process_id)

    def set_shutdown_wait_command(self, member: str, wait_s: float) -> str:
        return format_command(_make_wait_command(wait_s), member)


async def _read_wait_s(client: Client) -> float:
    answer = await client.admin.command({"getParameter": 1, WAIT_PARAMETER: 1})
    return int(answer[WAIT_PARAMETER]) / 1000


async def _count_secondary_reads(client: Client) -> int:
    """Count the reads of clients that prefer a secondary or the nearest member.

    Those of other members are `internal`, and do not count. Raises Refused, or one of DRIVER_ERRORS.
    """
    status = await client.admin.command({"serverStatus": 1, **EXCLUDED_STATUS_SECTIONS, "metrics": EXCLUDED_METRICS})
    try:
        counters = status["readPreferenceCounters"]
        roles = counters["executedOnPrimary"], counters["executedOnSecondary"]
        return sum(int(role.get(mode, {}).get("external", 0)) for role in roles for mode in SECONDARY_READ_MODES)
    except KeyError:
        raise api.Refused("this version of MongoDB does not count reads by their read preference") from None


def _make_wait_command(wait_s: float) -> Document:
    return {"setParameter": 1, WAIT_PARAMETER: round(wait_s * 1000)}
