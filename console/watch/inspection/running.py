"""Lists the running operations of members. The list is never part of a snapshot, so it is not recorded."""

import asyncio

from console.base.secrets import describe_plugin_failure, hide_secrets
from console.base.system.error import OperatorError
from console.base.system.tasks import run_together
from console.base.values.text import format_name_suggestion, sanitize
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.inspection import MemberOperations
from console.ports.capabilities import supports
from console.ports.protocols import ListsOperations, Refused
from console.watch.inspection.raw import READ_TIMEOUT_S
from console.watch.instances.plugin_instances import PluginInstances

POLL_INTERVAL_S = 2.0


async def read_operations(plugins: PluginInstances, snapshot: Snapshot, member: str = "") -> list[MemberOperations]:
    """Return the running operations of one member, or of all except arbiters. Raises OperatorError.

    A failed read is in `problem`.
    """
    plugin = plugins.replica_set
    names = [m.name for m in snapshot.replica_set.members if not m.arbiter]
    if not supports(plugin, ListsOperations):
        raise OperatorError("Cannot list operations: the cluster file has no [replica_set] whose plugin supports that")
    if member and member not in names:
        raise OperatorError(
            f"no member with data '{member}'; {format_name_suggestion(member, names)}there are: {', '.join(names)}"
        )
    return list(await run_together(*(_read_member(plugin, name) for name in ([member] if member else names))))


async def _read_member(plugin: ListsOperations, member: str) -> MemberOperations:
    try:
        async with asyncio.timeout(READ_TIMEOUT_S):
            return sanitize(await plugin.list_operations(member))
    except Refused as refusal:
        problem = hide_secrets(str(refusal))
    except Exception as error:  # noqa: BLE001 - a plugin may raise anything
        problem = describe_plugin_failure(error, READ_TIMEOUT_S)
    return sanitize(MemberOperations(member=member, problem=problem))
