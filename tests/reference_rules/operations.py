"""The effect of each operation on an abstract cluster; Watchkeeper's own prediction is not used."""

from collections.abc import Callable, Iterable
from string import ascii_lowercase
from typing import Any

from msgspec.structs import replace

from console.change.operations.maintenance.operations import (
    DeleteOldData,
    EndOperation,
    MoveDataFilesAside,
    ReleaseBackupLock,
    ResizeOplog,
    RotateCertificates,
    SaveOplogRetention,
    SetCompatibilityVersion,
)
from console.change.operations.members.operations import ForceReconfigure, Freeze, Reconfigure, StepDown
from console.change.operations.nodes.operations import Resize, StartOrStopService
from console.change.operations.pools.operations import (
    AddServers,
    BackendServer,
    DeleteServers,
    EndSessions,
    SetAdminState,
    SetWeights,
)
from console.change.operations.sizes.operations import GrowStorageLayer, SaveCacheSize, SetCacheSize
from console.change.values.operation import Wait
from console.cluster.views import MemberConfig
from plugins.memory.member_files import DEFAULT_DISK
from tests.reference_rules import reference
from tests.reference_rules.pictures import USUAL_CPUS
from tests.reference_rules.states import REMOVED, M, Place, S, State, is_accepted


class Violation(Exception):
    """A step harms clients, or MongoDB or HAProxy would refuse it."""


def require(condition: object, problem: str) -> None:
    if not condition:
        raise Violation(problem)


def parse_number(name: str) -> int:
    """0 for `app1` and for `db1:27017`."""
    return int(name.partition(":")[0].lstrip(ascii_lowercase)) - 1


def finish_requests(state: State, locations: Iterable[BackendServer]) -> State:
    """The moment at which these entries have no request in flight."""
    for location in locations:
        state = _change_entry(state, location, busy=False)
    return state


def admit_requests(state: State) -> State:
    """A moment later: clients have sent requests wherever they can."""
    for number, server in enumerate(state.servers):
        for entry in server.places:
            if not entry.busy and reference.gets_clients(entry):
                location = BackendServer(entry.balancer, entry.backend, f"app{number + 1}")
                state = _change_entry(state, location, busy=True)
    return state


def _set_admin(state: State, operation: SetAdminState, _: State) -> State:
    for location, admin in operation.states:
        state = _change_entry(state, location, admin=admin.value)
    return state


def _set_weights(state: State, operation: SetWeights, _: State) -> State:
    for location, weight in operation.weights:
        state = _change_entry(state, location, weight=weight)
    return state


def _add_servers(state: State, operation: AddServers, initial: State) -> State:
    for added in operation.server_specs:
        location, number = added.location, parse_number(added.location.server)
        if _find_entry(state, location) is None:
            entry = _find_entry(initial, location) or Place(balancer=location.balancer, backend=location.backend)
            entry = replace(entry, admin="maint", weight=added.weight, busy=False)
            state = _change_server(state, number, places=(*_get_server(state, number).places, entry))
    return state


def _delete_servers(state: State, operation: DeleteServers, _: State) -> State:
    for location in operation.backend_servers:
        if entry := _find_entry(state, location):
            require(entry.admin == "maint", f"{location} is deleted outside maintenance")
            number = parse_number(location.server)
            others = tuple(other for other in state.servers[number].places if other is not entry)
            state = _change_server(state, number, places=others)
    return state


def _turn_service(state: State, operation: StartOrStopService, _: State) -> State:
    """A start succeeds: the node becomes healthy and catches up."""
    number, starts = parse_number(operation.node), operation.verb == "start"
    if starts == _is_running(state, operation.node) and not _is_looping(state, operation.node):
        return state
    if operation.node.startswith("app"):
        return _change_server(
            state, number, running=starts, says="up" if starts else "down", looping=False, failing=False
        )
    require(number not in state.primaries, "the Primary is stopped without a step-down")
    if state.members[number].data == "aside":
        return _change_member(state, number, up=True, recovering=True, data="old and new", damaged=False)
    faults = dict.fromkeys(("recovering", "stale", "locked", "silent"), False)
    return _change_member(
        state,
        number,
        stuck="",
        up=starts,
        newest=starts,
        cache_bytes=state.members[number].stored_cache_bytes,
        **faults,
    )


def _resize(state: State, operation: Resize, _: State) -> State:
    is_live = operation.node.startswith("db") and state.members[parse_number(operation.node)].resizes_live
    require(is_live or not _is_running(state, operation.node), f"{operation.node} is resized while it runs")
    if operation.size.memory_bytes:
        state = _change_memory(state, operation.node, memory_bytes=operation.size.memory_bytes)
    cpus = dict(state.cpus) | {operation.node: operation.size.cpus or USUAL_CPUS}
    return replace(state, cpus=tuple((name, count) for name, count in cpus.items() if count != USUAL_CPUS))


def _change_memory(state: State, name: str, **changes: int) -> State:
    """The host may reboot at any time, so the stored cache must fit too."""
    state = _change_member(state, number := parse_number(name), **changes)
    member = state.members[number]
    require(member.up or "memory_bytes" in changes, "the cache of a stopped member is changed")
    require(max(member.cache_bytes, member.stored_cache_bytes) < member.memory_bytes, "the cache exceeds the memory")
    return state


def _grow_layer(state: State, operation: GrowStorageLayer, _: State) -> State:
    number, position = (
        parse_number(operation.node),
        [found.layer for found in DEFAULT_DISK.layers].index(operation.layer),
    )
    sizes = list(state.members[number].layer_bytes)
    require(operation.size_bytes > sizes[position], "data is cut off")
    sizes[position] = sizes[position - 1] if position else operation.size_bytes
    return _change_member(state, number, layer_bytes=tuple(sizes))


def _move_data(state: State, operation: MoveDataFilesAside, _: State) -> State:
    number = parse_number(operation.member)
    require(not _is_running(state, operation.member), "the files of a running member are moved")
    require(state.members[number].data != "old and new", "data is overwritten")
    require(operation.is_restore or reference.has_other_majority(state, number, set()), "no majority keeps the data")
    return _change_member(state, number, data="own" if operation.is_restore else "aside")


def _delete_old_data(state: State, operation: DeleteOldData, _: State) -> State:
    number = parse_number(operation.member)
    require(state.members[number].data == "old and new", "its only data is deleted")
    return _change_member(state, number, data="own")


def _resize_oplog(state: State, operation: ResizeOplog, _: State) -> State:
    member = state.members[number := parse_number(operation.member)]
    hours = member.retention_hours if operation.retention_hours is None else operation.retention_hours
    require(hours <= (member.stored_hours or 0), "a restart would shorten the oplog")
    return _change_member(state, number, oplog_bytes=operation.size_bytes or member.oplog_bytes, retention_hours=hours)


def _end_operation(state: State, operation: EndOperation, _: State) -> State:
    number = parse_number(operation.member)
    require(state.members[number].operation == "query", "another or a protected operation is ended")
    return _change_member(state, number, operation="none")


def _set_compatibility(state: State, operation: SetCompatibilityVersion, _: State) -> State:
    require(all(member.upgraded for member in state.members), "an old member is cut off")
    return replace(state, compatibility=operation.release_series)


def _step_down(state: State, operation: StepDown, _: State) -> State:
    """Only the term changes here: the simulation continues with each possible successor."""
    require((state.primaries, state.term) == ((parse_number(operation.address),), operation.term), "it is not Primary")
    require(reference.list_successors(state), "no member can take over")
    return replace(state, term=state.term + 1)


def _freeze(state: State, operation: Freeze, _: State) -> State:
    return _change_member(state, parse_number(operation.address), frozen=operation.seconds > 0)


def _reconfigure(state: State, operation: Reconfigure, initial: State) -> State:
    members = _configure(state, operation.after, initial)
    if members != state.members:
        require(_configure(state, operation.before, initial) == state.members, "it expects another configuration")
        require(operation.term in (None, state.term), "it expects another term")
        refusal = reference.reconfigure(state, members)
        require(not refusal, refusal)
    return replace(state, members=members)


def _force_reconfigure(state: State, operation: ForceReconfigure, initial: State) -> State:
    members = tuple(replace(member, newly_added=False) for member in _configure(state, operation.after, initial))
    require([member.up for member in state.members] == [not member.removed for member in members], "wrong members stay")
    return replace(state, members=members)


def _configure(state: State, lines: Iterable[MemberConfig], initial: State) -> tuple[M, ...]:
    """A member that returns has its data; a new one acknowledges nothing until the plan has waited for it."""
    members = dict.fromkeys(range(len(state.members)), REMOVED)
    known = dict(enumerate(initial.members)) | {
        n: member for n, member in enumerate(state.members) if not member.removed
    }
    for line in lines:
        number = parse_number(line.address)
        member = known.get(number, replace(REMOVED, up=True, removed=False, recovering=True))
        require(number < len(initial.members) or member.newest or not line.votes, "it votes before its initial sync")
        members[number] = replace(member, votes=bool(line.votes), priority=line.priority)
    require(is_accepted(tuple(members.values())), "MongoDB does not accept the configuration")
    return tuple(members.values())


def finish_sync(state: State, name: str) -> State:
    """The moment at which a new member has caught up."""
    require(parse_number(name) < len(state.members), f"{name} is not in the configuration")
    return _change_member(state, parse_number(name), recovering=False, newest=True)


def _is_running(state: State, node: str) -> bool:
    number = parse_number(node)
    if node.startswith("app"):
        return _get_server(state, number).running
    return state.members[number].up or bool(state.members[number].stuck)


def _is_looping(state: State, node: str) -> bool:
    number = parse_number(node)
    return _get_server(state, number).looping if node.startswith("app") else state.members[number].stuck == "loop"


def _get_server(state: State, number: int) -> S:
    return (*state.servers, S())[number]  # the spare has the next number


def _find_entry(state: State, location: BackendServer) -> Place | None:
    require(state.balancers[parse_number(location.balancer)].up, f"{location.balancer} does not answer")
    for entry in _get_server(state, parse_number(location.server)).places:
        if entry.balancer == location.balancer and entry.backend == location.backend:
            return entry
    return None


def _change_entry(state: State, location: BackendServer, **changes: Any) -> State:
    number, found = parse_number(location.server), _find_entry(state, location)
    require(found, f"{location} does not exist")
    entries = (replace(entry, **changes) if entry is found else entry for entry in state.servers[number].places)
    return _change_server(state, number, places=tuple(entries))


def _change_server(state: State, number: int, **changes: Any) -> State:
    server = replace(_get_server(state, number), **changes)
    return replace(state, servers=(*state.servers[:number], server, *state.servers[number + 1 :]))


def _change_member(state: State, number: int, **changes: Any) -> State:
    member = replace(state.members[number], **changes)
    return replace(state, members=(*state.members[:number], member, *state.members[number + 1 :]))


EFFECTS: dict[type, Callable[[State, Any, State], State]] = {
    Wait: lambda state, _operation, _initial: state,
    EndSessions: lambda state, operation, _initial: finish_requests(state, operation.backend_servers),
    SetAdminState: _set_admin,
    SetWeights: _set_weights,
    AddServers: _add_servers,
    DeleteServers: _delete_servers,
    StartOrStopService: _turn_service,
    Resize: _resize,
    SetCacheSize: lambda state, op, _: _change_memory(state, op.member, cache_bytes=op.size_bytes),
    SaveCacheSize: lambda state, op, _: _change_memory(state, op.member, stored_cache_bytes=op.size_bytes),
    GrowStorageLayer: _grow_layer,
    MoveDataFilesAside: _move_data,
    DeleteOldData: _delete_old_data,
    ResizeOplog: _resize_oplog,
    SaveOplogRetention: lambda state, op, _: _change_member(state, parse_number(op.member), stored_hours=op.hours),
    RotateCertificates: lambda state, op, _: _change_member(state, parse_number(op.member), certificate=op.fingerprint),
    EndOperation: _end_operation,
    ReleaseBackupLock: lambda state, op, _: _change_member(state, parse_number(op.member), locked=False),
    SetCompatibilityVersion: _set_compatibility,
    StepDown: _step_down,
    Freeze: _freeze,
    Reconfigure: _reconfigure,
    ForceReconfigure: _force_reconfigure,
}
"""From a state, an operation and the state before its plan to the next state. Each may raise Violation."""
