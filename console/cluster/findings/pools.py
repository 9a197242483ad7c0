"""Findings on pools that differ: between load balancers, from the configuration, or after a reload."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Literal

from console.base.values.text import format_grouped_by_value, inflect, join_names
from console.cluster.findings.decisions import find_decided_state
from console.cluster.findings.finding import (
    DiagnosisScope,
    FindingRank,
    Layer,
    make_critical,
    make_info,
    make_warning,
    register_diagnosis,
)
from console.cluster.routing.serving import group_by_backend
from console.cluster.routing.virtual_addresses import is_balancer_out_of_vip_rotation
from console.cluster.snapshot import Admin, AppServer, Finding, Health, PoolMember, SavedState, Snapshot

DOCS_SECTION_TITLE = "Application servers and backends"
MAX_CONFIGURATION_AGE_S = 60
"""How old the configuration of a load balancer may be.

A console sees the new state of a server at once, but reads the configuration rarely.
"""


@register_diagnosis(
    "drain-lost",
    title="{subject} takes traffic again after a reload",
    critical=FindingRank.DATA_AT_RISK + 30,
    warning=FindingRank.DATA_AT_RISK + 30,
    scope=DiagnosisScope.SERVER,
)
def detect_drain_lost_on_reload(snapshot: Snapshot) -> Iterator[Finding]:
    """A reload has put a server back into service. Critical if it was in maintenance, a warning if it was drained."""
    for server in snapshot.app_servers:
        lost = [
            entry
            for entry in server.known_pool_entries
            if entry.lost and not is_balancer_out_of_vip_rotation(snapshot, entry.balancer)
        ]
        if lost:
            was_maint = any(entry.lost is Admin.MAINT for entry in lost)
            admin = Admin.MAINT if was_maint else Admin.DRAIN
            balancers = join_names(entry.balancer for entry in lost)
            text = (
                f"{server.name} was in {admin} but takes traffic again in {join_backend_names(lost)}, "
                f"after a reload or restart of {balancers}. Run `{admin} {server.name}` to take it out of service "
                f"again, or `ready {server.name}` to leave it in service."
            )
            yield (make_critical if was_maint else make_warning)(server.name, text, f"{admin} {server.name}")


@register_diagnosis(
    "state-file-differs",
    title="The saved state of {subject} differs from the running one",
    critical=FindingRank.FUTURE_RISK + 45,
    warning=FindingRank.FUTURE_RISK + 45,
    info=FindingRank.NOTICE + 1,
    step="save the running state in the load balancer's state file",
)
def detect_outdated_state_file(snapshot: Snapshot) -> Iterator[Finding]:
    """The next reload would change the server's state, because the load balancer's state file has another one.

    Critical if that takes out all serving servers of a backend. Info if that file is written by your own tools.
    """
    for server in snapshot.app_servers:
        entries = [entry for entry in server.entries if entry.saved and entry.known and entry.differs_from_saved]
        if not entries or (saved := entries[0].saved) is None:
            continue
        if snapshot.may_be_changed(server.name):  # a change writes the file a moment before it sets the state
            continue
        admin = entries[0].admin
        backends = join_backend_names(entry for entry in entries if (entry.admin, entry.saved) == (admin, saved))
        text = f"{server.name} has the state {admin} in {backends}, but {saved.admin} in {saved.path}"
        if saved.is_foreign:
            yield make_info(server.name, f"{text}. A reload or restart loads that, unless the site saves it first.")
            continue
        advice, command = _advise_on_saved_state(snapshot, server, entries[0], saved)
        if emptied := [entry for entry in entries if _is_emptied_by_state_file(snapshot, entry)]:
            harm = f"A reload would take out all servers that are in service in {join_backend_names(emptied)}."
            yield make_critical(server.name, f"{text}, {advice} {harm}", command)
        else:
            yield make_warning(server.name, f"{text}, {advice}", command)


@register_diagnosis(
    "reload-empties-backend",
    title="A reload of {subject} would take all servers out",
    warning=FindingRank.FUTURE_RISK + 45,
    step="run `ready SERVER --persist force` for each server",
)
def detect_disabled_backend(snapshot: Snapshot) -> Iterator[Finding]:
    """The next reload would leave a backend without servers, because the configuration disables them all."""
    emptied: dict[str, list[str]] = {}
    for (balancer, name), pool in group_by_backend(snapshot).items():
        backend = snapshot.find_backend(balancer, name)
        disabled = {line.server for line in backend.written if line.is_disabled} if backend else set()
        serving = [entry for _, entry in pool if entry.serving] if disabled else []
        if serving and all(entry.server in disabled and _has_settled_without_state_file(entry) for entry in serving):
            emptied.setdefault(balancer, []).append(name)
    for balancer, names in emptied.items():
        text = f"The configuration of {balancer} disables all servers that are in service in {join_names(names)}"
        yield make_warning(balancer, f"{text}. Run `ready SERVER --persist force` for each, before the next reload.")


def _has_settled_without_state_file(entry: PoolMember) -> bool:
    return entry.saved is None and (entry.changed_s is None or entry.changed_s > MAX_CONFIGURATION_AGE_S)


@register_diagnosis(
    "state-file-blocks-start",
    title="{subject} cannot start with its state file",
    critical=FindingRank.FUTURE_RISK + 44,
    step="correct the state file of {subject}",
)
def detect_state_file_that_blocks_start(snapshot: Snapshot) -> Iterator[Finding]:
    """The load balancer would not start or reload, because it treats a warning about its state file as an error."""
    blocked: dict[str, list[tuple[AppServer, SavedState]]] = {}
    for server in snapshot.app_servers:
        for entry in server.entries:
            if entry.saved and entry.saved.start_problem and entry.known:
                blocked.setdefault(entry.balancer, []).append((server, entry.saved))
    for balancer, listed in blocked.items():
        server, saved = min(listed, key=lambda pair: _rank_for_repeating(snapshot, pair[0]))
        text = f"{balancer} would not start or reload: {saved.start_problem}."
        if saved.problem:
            yield make_critical(balancer, f"{text} This console cannot write the file: remove that line on the host.")
        else:
            command = f"{server.entries[0].admin} {server.name}"
            yield make_critical(balancer, f"{text} Run `{command}` to write the file again.", command)


@register_diagnosis(
    "state-file-overrides",
    title="An edit of the configuration does not apply to {subject}",
    warning=FindingRank.FUTURE_RISK + 46,
    step="set the configured value on the load balancer",
    scope=DiagnosisScope.SERVER,
)
def detect_overridden_configuration(snapshot: Snapshot) -> Iterator[Finding]:
    """The server's port was edited while it was out of service, and the load balancer still uses the old port."""
    for server in snapshot.app_servers:
        if conflicts := describe_state_file_conflicts(server):
            yield make_warning(server.name, f"{conflicts}.")


@register_diagnosis(
    "pool-membership",
    title="{subject} is in a backend on only some load balancers",
    warning=FindingRank.FUTURE_RISK + 40,
    scope=DiagnosisScope.SERVER,
)
def detect_membership_mismatch(snapshot: Snapshot) -> Iterator[Finding]:
    """The server is in a backend on one load balancer, but not on another."""
    answering = {each.name: set(each.backend_names) for each in snapshot.balancers if each.health is Health.UP}
    for server in snapshot.app_servers:
        listed = {(entry.balancer, entry.backend) for entry in server.entries}
        for backend in sorted({entry.backend for entry in server.known_pool_entries}):
            if absent := {name for name, own in answering.items() if backend in own and (name, backend) not in listed}:
                present = {entry.balancer for entry in server.known_pool_entries if entry.backend == backend}
                text = f"{server.name} is in {backend} on {join_names(present)}, but not on {join_names(absent)}."
                action = "remove-server" if server.name in snapshot.pool_changes.removed else "add-server"
                yield make_warning(server.name, text, f"{action} {server.name}")


@register_diagnosis(
    "removed-server-back",
    title="{subject} was removed, but is in service again",
    warning=FindingRank.DATA_AT_RISK + 30,
)
def detect_removed_server_in_service(snapshot: Snapshot) -> Iterator[Finding]:
    """A removed server gets clients again, for example because a reload has found it in the configuration."""
    for server in filter(None, map(snapshot.find_app_server, snapshot.pool_changes.removed)):
        ready = [entry for entry in server.known_pool_entries if entry.admin is Admin.READY]
        if ready and not snapshot.may_be_changed(server.name):
            name = server.name
            text = f"{name} was removed, but is ready in {join_backend_names(ready)} again."
            way_on = f"Run `remove-server {name}` again, or `ready {name}` to keep it."
            yield make_warning(name, f"{text} {way_on}", f"remove-server {name}")


@register_diagnosis(
    "added-server-gone",
    title="{subject} was added, but is in no backend",
    warning=FindingRank.FUTURE_RISK + 40,
)
def detect_added_server_in_no_backend(snapshot: Snapshot) -> Iterator[Finding]:
    """A server from `add-server` is in no backend any more. Without `spare`, it is `server-not-in-pool`."""
    are_all_read = all(balancer.health is Health.UP for balancer in snapshot.balancers)
    for name in (server.name for server in snapshot.spare_servers if are_all_read):
        if name in snapshot.pool_changes.added and not snapshot.may_be_changed(name):
            way_on = f"Run `add-server {name}` again, or `watchkeeper config update {name}` to remove its node."
            yield make_warning(name, f"{name} was added, but is in no backend any more. {way_on}", f"add-server {name}")


@register_diagnosis(
    "backend-empty",
    title="A backend of {subject} has no server",
    warning=FindingRank.REDUNDANCY + 90,
    step="add a server to that backend on {subject}, and reload it",
)
def detect_empty_backend(snapshot: Snapshot) -> Iterator[Finding]:
    """A backend that the cluster file names has no server, so every request for it fails."""
    filled = {(entry.balancer, entry.backend) for server in snapshot.app_servers for entry in server.entries}
    for balancer in (balancer for balancer in snapshot.balancers if balancer.health is Health.UP):
        names = {*balancer.backend_names, *(route.name for route in balancer.facts.backends)}
        if empty := sorted(name for name in names if (balancer.name, name) not in filled):
            backends = f"{inflect(len(empty), 'backend', 'backends')} {join_names(empty)}"
            yield make_warning(balancer.name, f"{balancer.name} has no server in the {backends}: requests there fail.")


@register_diagnosis(
    "weights-differ",
    title="The weight of {subject} differs between load balancers",
    warning=FindingRank.FUTURE_RISK + 70,
    scope=DiagnosisScope.SERVER,
)
def detect_weight_mismatch(snapshot: Snapshot) -> Iterator[Finding]:
    """The server has different weights on different load balancers. Weights from an agent are ignored."""
    for server in snapshot.app_servers:
        with_agent = {entry.backend for entry in server.entries if entry.agent is not None}
        for backend, weights in find_differing_values(server, "weight").items():
            if backend in with_agent:
                continue
            values = format_grouped_by_value(weights)
            text = f"The weight of {server.name} in {backend} differs between load balancers: {values}."
            yield make_warning(server.name, text, f"set-weight {server.name}")


@register_diagnosis(
    "server-not-in-config",
    title="{subject} was added at run time",
    warning=FindingRank.FUTURE_RISK + 60,
    step="add its line to the load balancer's configuration",
    scope=DiagnosisScope.SERVER,
)
def detect_server_not_in_config(snapshot: Snapshot) -> Iterator[Finding]:
    """The server was added at run time, so the next reload removes it."""
    for server in snapshot.app_servers:
        added = [entry for entry in server.known_pool_entries if entry.dynamic]
        if added:
            lines = dict.fromkeys(f"to backend {e.backend}: {_format_config_line(snapshot, e)}" for e in added)
            text = (
                f"{server.name} was added at run time: the next reload of "
                f"{join_names(entry.balancer for entry in added)} removes it. To keep it, add {'; '.join(lines)}"
            )
            yield make_warning(server.name, text)


@register_diagnosis(
    "server-only-in-config",
    title="{subject} was deleted at run time",
    info=FindingRank.NOTICE + 1,
    step="remove its line from the load balancer's configuration",
)
def detect_server_only_in_config(snapshot: Snapshot) -> Iterator[Finding]:
    """The server was deleted at run time, so the next reload adds it again."""
    configured: dict[str, list[str]] = {}
    for balancer in snapshot.balancers:
        for pool in balancer.pools if balancer.health is Health.UP else ():
            for server in pool.missing:
                configured.setdefault(server, []).append(f"{pool.name} on {balancer.name}")
    for server, pools in sorted(configured.items()):
        problem = f"{server} was deleted at run time, but is still configured in {join_names(pools)}"
        yield make_info(server, f"{problem}: a reload adds it again.")


@register_diagnosis(
    "weight-not-in-config",
    title="The weight of {subject} differs from the configuration",
    info=FindingRank.NOTICE + 1,
    step="correct its weight in the load balancer's configuration",
    scope=DiagnosisScope.SERVER,
)
def detect_weight_not_in_config(snapshot: Snapshot) -> Iterator[Finding]:
    """The server's weight was set at run time, so the next reload resets it. An agent would set its weight again."""
    for server in snapshot.app_servers:
        differing: dict[str, list[PoolMember]] = {}
        for entry in server.known_pool_entries:
            if entry.agent is None and entry.written_weight not in (None, entry.weight):
                differing.setdefault(f"{entry.weight} instead of {entry.written_weight}", []).append(entry)
        if differing:
            weights = ", ".join(f"{weight} in {join_backend_names(entries)}" for weight, entries in differing.items())
            text = f"The weight of {server.name} differs from the configuration: {weights}. A reload resets it."
            yield make_info(server.name, text)


@register_diagnosis(
    "backend-unpublished",
    title="{subject} sends no clients to an unpublished backend",
    critical=FindingRank.OUTAGE,
    layer=Layer.BALANCER,
    step="publish the backend on {hosts}",
)
def detect_unpublished_backend(snapshot: Snapshot) -> Iterator[Finding]:
    """HAProxy sends no clients to a backend, because that backend is unpublished."""
    unpublished = [entry for server in snapshot.app_servers for entry in server.entries if entry.unpublished]
    for balancer in snapshot.balancers:
        if names := sorted({e.backend for e in unpublished if e.known and e.balancer == balancer.name}):
            commands = "; ".join(f"publish backend {name}" for name in names)
            backends = f"{inflect(len(names), 'backend', 'backends')} {join_names(names)}"
            text = f"{balancer.name} sends no clients to the unpublished {backends}."
            yield make_critical(balancer.name, f"{text} Send `{commands}` to its stats socket.")


def describe_state_file_conflicts(server: AppServer) -> str:
    return "; ".join(e.saved.conflict for e in server.known_pool_entries if e.saved and e.saved.conflict)


def find_differing_values(server: AppServer, field: Literal["admin", "weight"]) -> dict[str, dict[str, object]]:
    """The backends in which load balancers have different values for a server, with the value of each."""
    by_backend: dict[str, dict[str, object]] = {}
    for entry in server.known_pool_entries:
        by_backend.setdefault(entry.backend, {})[entry.balancer] = getattr(entry, field)
    return {backend: values for backend, values in sorted(by_backend.items()) if len(set(values.values())) > 1}


def join_backend_names(entries: Iterable[PoolMember]) -> str:
    """Return the backends of these entries as a text, such as `app on lb1 and web on lb1`."""
    return join_names(f"{entry.backend} on {entry.balancer}" for entry in entries)


def explain_disabled_entries(entries: Sequence[PoolMember]) -> str:
    """Why load balancers keep these entries out of service; a failed name resolution comes first."""
    if unresolved := [entry for entry in entries if entry.unresolved]:
        names = join_names(entry.host_name or entry.server for entry in unresolved)
        return f"name resolution of {names} fails on {join_names(entry.balancer for entry in unresolved)}"
    if unpublished := [entry for entry in entries if entry.unpublished]:
        return f"the backend is unpublished ({join_backend_names(unpublished)})"
    sources = join_names(f"{entry.state_source} on {entry.balancer}" for entry in entries)
    return f"it follows the state of {sources}, which is out of service"


def _advise_on_saved_state(
    snapshot: Snapshot, server: AppServer, entry: PoolMember, saved: SavedState
) -> tuple[str, str]:
    """Return the end of the message on an outdated state file, and the action that corrects it.

    A running state counts as chosen only if all load balancers have it.
    """
    if not entry.needs_saving:
        return f"and cannot be saved: {saved.explain_refusal(entry.admin) or ''}.", ""
    admin = find_decided_state(snapshot, server) if find_differing_values(server, "admin") else entry.admin
    if admin is None:
        return "which the next reload loads.", ""
    command = f"{admin} {server.name}"
    purpose = "save the running state" if admin is entry.admin else "restore the state that was chosen last"
    return f"which the next reload loads. Run `{command}` to {purpose}.", command


def _rank_for_repeating(snapshot: Snapshot, server: AppServer) -> tuple[bool, ...]:
    """Return a sort key for the server whose state is best set again, to write the state file.

    Any change writes the whole file, so it is best to repeat one that changes no state and no hold.
    """
    return server.admin_states != {Admin.READY}, not server.is_serving, snapshot.find_hold(server.name) is not None


def _is_emptied_by_state_file(snapshot: Snapshot, entry: PoolMember) -> bool:
    """Whether it is in service, and the file takes out all such servers of its backend."""
    entries = (other for server in snapshot.app_servers for other in server.entries if other.serving)
    peers = (other for other in entries if (other.balancer, other.backend) == (entry.balancer, entry.backend))
    return entry.serving and all(other.is_saved_out_of_service for other in peers)


def _format_config_line(snapshot: Snapshot, entry: PoolMember) -> str:
    pool = snapshot.find_backend(entry.balancer, entry.backend)
    if pool is None:
        return f"{entry.server} {entry.address}"
    line = pool.line_of(entry.server, entry.address, entry.weight)
    return f"{line} {pool.backup_option}".rstrip() if entry.backup else line
