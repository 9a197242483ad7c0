"""The part of `start` that gives a load balancer the changes that it has missed while it was down.

1. If clients arrive as soon as it runs, its configuration is brought up to date first. Where that cannot keep a server
   out of service, the plan is not safe.
2. Otherwise its configuration is written last, so that the restored states last through its next reload.

Example: lb1 has no virtual address, and was down during `maint app2`. It starts with app2 disabled by rule 1.
"""

from collections.abc import Iterator, Mapping, Sequence

from msgspec.structs import replace

from console.base.values.reason import ReasonCode
from console.base.values.text import join_names
from console.change.actions.pools.persist import WRITE_TIMEOUT_S
from console.change.operations.balancers.checks import find_balancer
from console.change.operations.balancers.config_lines import (
    ConfigLinesRestored,
    RestoreConfigLines,
    list_missed_edits,
    starts_out_of_service,
)
from console.change.operations.balancers.operations import RestorePools
from console.change.operations.balancers.pool_state import (
    ChangedServer,
    MissedChanges,
    find_counterpart,
    index_servers,
    make_balancer_view,
)
from console.change.operations.pools.configuration_operations import LineEdit, must_last
from console.change.values.action import ParameterValue
from console.change.values.operation import Wait
from console.change.values.plan import Check, Plan, Step, merge_checks
from console.cluster.fault_tolerance.impact import RiskKind
from console.cluster.snapshot import Admin, Health, Snapshot
from console.cluster.views import BalancerView


def find_missed_changes(snapshot: Snapshot, source: str) -> MissedChanges:
    """The team's changes, with the names that the source has for their servers."""

    def identify(names: tuple[str, ...]) -> tuple[ChangedServer, ...]:
        return tuple(dict.fromkeys(server for name in names for server in _list_names(snapshot, name, source)))

    changes = snapshot.pool_changes
    return MissedChanges(
        added=identify(changes.added), removed=identify(changes.removed), reweighted=identify(changes.reweighted)
    )


def add_configuration_steps(
    snapshot: Snapshot, plan: Plan, restore: RestorePools, parameters: Mapping[str, ParameterValue], *, is_exposed: bool
) -> Plan:
    """Return the plan with steps that write the missed changes, and with the risks that remain.

    With `is_exposed`, the plan starts the service, and nothing keeps clients away until the pools are restored.
    """
    name = restore.balancer
    target = _read_configuration(snapshot, name)
    source = make_balancer_view(snapshot, restore.source_balancer)
    may_write = must_last(snapshot, parameters) and bool(restore.source_balancer or not snapshot.holds_problem)
    edits = list_missed_edits(target, source, restore) if may_write else []
    # The files of a host that is off are probably as writable as those of its peer.
    may_have_edits = may_write and not target.pools and any(not pool.refuses_lines for pool in source.pools)
    writes_first = is_exposed and bool(edits)
    returns_server = any(step.op.new_admin_state for step in plan.steps)
    step = _make_step(restore)
    if writes_first:
        plan = replace(plan, steps=(step, *plan.steps))
    if may_have_edits or (edits and (returns_server or not writes_first)):
        harm = f"A reload of {name} can revert the changes that it has missed: `watchkeeper check` then shows them"
        plan = replace(plan, steps=(*plan.steps, replace(step, failure_warning=harm)))
    if is_exposed and (reached := set(_list_reached_servers(target, restore, is_written=writes_first))):
        harm = f"{name} may get clients at once: for a moment, they can reach {join_names(reached)}"
        plan = plan.add_risk(RiskKind.CLIENT_HARM, harm)
    if is_exposed and (late := set(_list_late_servers(target, source, restore, edits))):
        plan = plan.add_risk(RiskKind.CLIENT_HARM, f"{name} may get clients while it still lacks {join_names(late)}")
    if lacking := set(_list_lacking_servers(target, source, restore)):
        plan = plan.add_risk(RiskKind.WEAKNESS, f"{name} lacks {join_names(lacking)} until `add-server`")
    return replace(plan, checks=tuple(merge_checks(plan.checks, _check_is_read(target))))


def _list_names(snapshot: Snapshot, name: str, source: str) -> Iterator[ChangedServer]:
    servers = [server for server in (*snapshot.app_servers, *snapshot.spare_servers) if server.name == name]
    entries = [entry for server in servers for entry in server.entries if entry.balancer == source]
    yield from (ChangedServer(entry.server, entry.address) for entry in entries)
    if not entries:
        yield ChangedServer(name, servers[0].address if servers else "")


def _read_configuration(snapshot: Snapshot, name: str) -> BalancerView:
    """Return the view of a load balancer; without backends if it does not answer, as they are only as last seen."""
    view = make_balancer_view(snapshot, name)
    return replace(view, pools=()) if find_balancer(snapshot, name).health is Health.UNKNOWN else view


def _make_step(restore: RestorePools) -> Step:
    return Step(
        description=f"write the missed changes to the configuration of {restore.balancer}",
        op=RestoreConfigLines(restore),
        proof=ConfigLinesRestored(restore),
        undo=Wait(),
        undo_note="the configuration keeps these changes",
        timeout_s=WRITE_TIMEOUT_S,
    )


def _list_reached_servers(target: BalancerView, restore: RestorePools, *, is_written: bool) -> Iterator[str]:
    """Yield the servers that are out of service or removed, but may be ready in a new process.

    A server whose line is unknown counts as one of them.
    """
    for server in (server for server in restore.disabled_servers if server.admin_state is not Admin.READY):
        backends = (backend for backend in target.pools if server.backend in ("", backend.name))
        found = [(pool, line) for pool in backends if (line := find_counterpart(index_servers(pool.written), server))]
        are_closed = [
            starts_out_of_service(target, pool, line) or (is_written and not pool.refuses_lines) for pool, line in found
        ]
        is_new = restore.missed_changes.has_added(server) and any(pool.written for pool in target.pools)
        if not all(are_closed) or not (found or is_new):
            yield server.server
    for backend in target.pools:
        removed = filter(restore.missed_changes.has_removed, backend.written)
        if not is_written or backend.refuses_lines:
            yield from (line.server for line in removed if not starts_out_of_service(target, backend, line))


def _list_late_servers(
    target: BalancerView, source: BalancerView, restore: RestorePools, edits: Sequence[LineEdit]
) -> Iterator[str]:
    """Yield the servers that the restore adds only after the start, because they get no line before it."""
    lines = index_servers(line for backend in target.pools for line in backend.written)
    new_lines = {edit.location.server for edit in edits}
    for other in source.servers:
        was_added = other.dynamic or restore.missed_changes.has_added(other)
        if other.serving and was_added and other.server not in new_lines and not find_counterpart(lines, other):
            yield other.server


def _list_lacking_servers(target: BalancerView, source: BalancerView, restore: RestorePools) -> Iterator[str]:
    """Yield the servers that somebody has configured only on the source. The restore adds all others."""
    for backend in (backend for backend in target.pools if backend.written):
        lines = index_servers(backend.written)
        for other in source.servers:
            is_configured = other.backend == backend.name and other.serving and other.dynamic is False
            if is_configured and not find_counterpart(lines, other) and not restore.missed_changes.has_added(other):
                yield other.server


def _check_is_read(target: BalancerView) -> Iterator[Check]:
    """Yield a warning for a configuration that is still being read, so that the plan waits for it."""
    for backend in target.pools:
        if backend.refuses_lines.code is ReasonCode.NOT_READ:
            yield Check.from_failed_read(f"configuration file of {target.balancer}", backend.refuses_lines)
