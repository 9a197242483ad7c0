"""What changes for a load balancer that gets the pool state of a peer, or of the holds.

Example: lb1 could not be reached during `maint app1`. `restart lb1` says that it also takes app1 out there.
"""

from collections.abc import Iterator

from console.base.values.caveat import Caveat, CaveatCode
from console.base.values.text import inflect, join_names
from console.change.operations.balancers.operations import RestorePools
from console.change.operations.balancers.pool_state import find_counterpart, index_servers
from console.change.planning.draft import Draft
from console.cluster.snapshot import PoolMember


def note_missed_holds(draft: Draft) -> Iterator[str]:
    """Name the servers that lose their clients, because the title of the plan does not."""
    for restore in (step.op for step in draft.plan.steps if isinstance(step.op, RestorePools)):
        names = [
            server.name
            for server in draft.snapshot.app_servers
            if any(_is_taken_out(entry, restore) for entry in server.known_pool_entries)
        ]
        if names:
            subject = inflect(len(names), "it is", "they are")
            reason = f"out of service on {restore.source_balancer}" if restore.source_balancer else "on hold"
            note = f"{restore.balancer} still uses {join_names(names)}, but will not afterwards: {subject} {reason}."
            yield Caveat(note, CaveatCode.MISSED_HOLD)


def _is_taken_out(entry: PoolMember, restore: RestorePools) -> bool:
    if entry.balancer != restore.balancer or not entry.serving:
        return False
    disabled = (server for server in restore.disabled_servers if server.backend in ("", entry.backend))
    return find_counterpart(index_servers(disabled), entry) is not None
