"""Keeps the servers of a planned downtime out of service through a restart of a load balancer.

A load balancer that forgets their maintenance would send clients to an old version, or into a migration. So where no
state file keeps it, the runbook's `maint` is written to the configuration, as with --persist. Every `ready` that ends
such a hold reverts the line, because the next reload would otherwise take the server out again.
"""

from collections.abc import Mapping

from msgspec.structs import replace

from console.change.actions.pools.reload import read_configured_state
from console.change.operations.pools.abilities import keeps_changes_on_reload
from console.change.operations.pools.configuration_operations import WriteConfigLines
from console.change.values.action import DOWNTIME_PARAMETER, ParameterValue
from console.change.values.plan import Plan
from console.cluster.routing.downtime import may_be_in_unread_downtime
from console.cluster.snapshot import Admin, AppServer, PoolMember, Snapshot


def must_persist_downtime(snapshot: Snapshot, server: AppServer, parameters: Mapping[str, ParameterValue]) -> bool:
    """Whether this `maint` belongs to a downtime that needs the lines, and can write them."""
    is_needed = DOWNTIME_PARAMETER in parameters and bool(list_forgetful_entries(snapshot, server))
    return is_needed and can_write_lines(snapshot, server)


def must_persist_return(snapshot: Snapshot, server: AppServer, parameters: Mapping[str, ParameterValue]) -> bool:
    """Whether this `ready` must revert the lines of a downtime, and can write them."""
    hold = snapshot.find_hold(server.name)
    was_in_downtime = DOWNTIME_PARAMETER in parameters or (hold is not None and hold.is_persisted)
    was_in_downtime = was_in_downtime or may_be_in_unread_downtime(snapshot)
    is_disabled = any(read_configured_state(snapshot, entry) is Admin.MAINT for entry in server.entries)
    return was_in_downtime and is_disabled and can_write_lines(snapshot, server)


def tolerate_failed_write(plan: Plan, server: str) -> Plan:
    """A line that cannot be reverted, perhaps only on the standby, must not keep the site down."""
    warning = f"The next reload can take {server} out again: correct that, and run `ready {server} --persist yes`"
    steps = (
        replace(step, op=replace(step.op, best_effort=True), failure_warning=warning)
        if isinstance(step.op, WriteConfigLines)
        else step
        for step in plan.steps
    )
    return replace(plan, steps=tuple(steps))


def list_forgetful_entries(snapshot: Snapshot, server: AppServer) -> list[PoolMember]:
    """The entries that would be ready again after a restart of their load balancer, despite a plain `maint`."""
    return [
        entry
        for entry in server.entries
        if not (entry.dynamic or keeps_changes_on_reload(snapshot, entry))
        and not (entry.saved and entry.saved.predict_save(Admin.MAINT).admin is Admin.MAINT)
    ]


def can_write_lines(snapshot: Snapshot, server: AppServer) -> bool:
    backends = (snapshot.find_backend(entry.balancer, entry.backend) for entry in server.entries)
    return all(backend and (backend.lasts or not backend.refuses_lines) for backend in backends)
