"""How the change of a server lasts through a reload or a restart of its load balancers.

For each entry, the first of these rules applies:

1. The load balancer stores the change itself, as nginx does.
2. Its state file gets the new state.
3. The plan writes the server's line in the configuration. A line has no drain, so it disables a drained server.
4. The change does not last. The plan is then not safe, and its warning says how to change that.

`--persist no`, or `persist = false` in the cluster file, turns rules 3 and 4 off. A return still removes what a console
has written. It removes a `disabled` of an administrator only with `--persist force`, and always names it.

The rules also cover a load balancer that needs no change at run time. If the server was deleted there only at run time,
a reload brings it back as its line says, so that line is changed too.

Example: the state file never takes out the last server of a backend. So in a planned downtime, it keeps app1 and app2
in maintenance by rule 2, and app3 is disabled in haproxy.cfg by rule 3.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence

from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.base.values.reason import PASSING_CAUSES, Reason, ReasonCode
from console.base.values.text import join_names
from console.change.operations.pools.configuration_operations import LineEdit, WriteConfigLines, must_last
from console.change.operations.pools.configuration_proofs import ConfigLinesReverted, HasConfigLines
from console.change.operations.pools.operations import BackendServer, to_backend_server
from console.change.operations.pools.persist_option import FORCE, LASTING_CHECK_NAME, PERSIST_PARAMETER
from console.change.operations.pools.skipped_balancers import find_skipped_balancers
from console.change.values.action import ParameterValue
from console.change.values.plan import Check, Step, merge_checks
from console.change.values.pool_change import PoolChange, join_changes
from console.cluster.fault_tolerance.impact import Risk, RiskKind
from console.cluster.snapshot import Admin, AppServer, Backend, PoolMember, Snapshot, WrittenLine

WRITE_TIMEOUT_S = 30.0
"""The time limit for checking the new configuration and reading it again."""
ACCESS_FIX = "grant what `watchkeeper config roles` prints, or set `persist = false` in [safety]"
SAVE_FIX = "save the running states in that file afterwards, or use the state file of `watchkeeper config roles`"


Parameters = Mapping[str, ParameterValue]
ServerLineEditor = Callable[[WrittenLine | None, BackendServer], str | None]
"""Makes the new line of a server from the current one."""


class Obstacle(Immutable):
    """Why a change does not last on one load balancer."""

    balancer: str
    reason: Reason
    fix: str = ACCESS_FIX

    @classmethod
    def from_reason(cls, balancer: str, reason: Reason) -> Obstacle:
        """Return the obstacle for this reason, with its fix.

        Permissions cannot help against a fault of the files themselves, so such a reason brings its own fix.
        """
        has_own_fix = reason.code is ReasonCode.CONFIGURATION and reason.fix
        return cls(balancer, reason, reason.fix if has_own_fix else ACCESS_FIX)


def keeps_state(snapshot: Snapshot, entry: PoolMember, admin: Admin) -> bool:
    """Whether an entry that is set to `admin` still has that state after a reload, if its line is not changed.

    A drained server that comes back disabled counts as kept. The first source that has a state for the entry decides:
    the load balancer's own storage, a `disabled` in its line, the state file. Without any, a reload makes it ready.
    """
    backend = _find_backend(snapshot, entry)
    if backend.lasts:
        is_forgotten = admin is Admin.DRAIN and backend.forgets_drain
        return not is_forgotten
    if entry.dynamic:  # it was added at run time only, so a reload cannot put it back into service
        return True
    line = backend.line_written(entry.server) or backend.find_uneditable_line(entry.server)
    if line and line.is_disabled:
        is_line_overruled = _find_override(backend, entry.balancer, entry.server, Admin.MAINT) is not None
        return admin is not Admin.READY and not is_line_overruled
    if entry.saved:
        return entry.saved.predict_save(admin).admin is admin
    return admin is Admin.READY


def persist_withdrawal(snapshot: Snapshot, server: AppServer, admin: Admin, parameters: Parameters) -> PoolChange:
    """Return the change after which a reload leaves the server out of service."""
    if not must_last(snapshot, parameters):
        return PoolChange()
    volatile = [to_backend_server(entry) for entry in server.entries if not keeps_state(snapshot, entry, admin)]
    volatile += list_deleted_entries(snapshot, server)
    edits, obstacles = _plan_edits(snapshot, volatile, lambda line, _: line.maint if line else None)
    for location in volatile:
        backend = _find_backend(snapshot, location)
        if backend.lasts:
            obstacles.append(Obstacle(location.balancer, Reason("it stores no drain"), "leave out `--sticky keep`"))
        elif overruled := _find_override(backend, location.balancer, location.server, Admin.MAINT):
            obstacles.append(overruled)
        elif not explain_unwritable(backend, location.server) and not backend.line_written(location.server):
            problem = f"its configuration has no line for {location.server}"
            obstacles.append(Obstacle(location.balancer, Reason(problem), "add that line"))
    steps = []
    if edits:
        step = make_write_step(f"disable {_name_server(snapshot, edits)} in the configuration", edits)
        harm = f"A reload can put {server.name} back into service: correct that, and run `maint {server.name}`"
        steps.append(replace(step, failure_warning=harm))
    return replace(_report_obstacles(obstacles, f"puts {server.name} back into service"), line_steps=tuple(steps))


def persist_return(snapshot: Snapshot, server: AppServer, parameters: Parameters) -> PoolChange:
    """Return the change after which a reload leaves the server in service.

    It removes each `disabled` that a console has written. One that an administrator has written is always named as a
    risk, and is removed only with `--persist force`.
    """
    name = server.name
    hold = snapshot.find_hold(name)
    # A downtime of version 0.7.0 has written `disabled` without a mark, so only its hold shows who wrote it.
    has_console_written_lines = hold is not None and hold.is_persisted
    disabled_by_hand = [] if has_console_written_lines else list_disabled_by_hand(snapshot, server.entries)
    is_forced = parameters.get(PERSIST_PARAMETER.name) == FORCE
    left_disabled = [] if is_forced else disabled_by_hand

    locations = _list_lines_to_enable(snapshot, server, left_disabled)
    edits, obstacles = _plan_edits(snapshot, locations, lambda line, _: line.ready if line else None)
    for entry in server.entries:
        if entry in left_disabled:
            fix = f"remove `disabled` there, or run `ready {name} --persist {FORCE}`"
            obstacles.append(Obstacle(entry.balancer, Reason(f"its configuration disables {name}"), fix))
        elif obstacle := _find_return_obstacle(snapshot, entry):
            obstacles.append(obstacle)

    steps = (_make_enabling_step(snapshot, name, edits),) if edits else ()
    risks = []
    if disabled_by_hand:
        balancers = join_names(entry.balancer for entry in disabled_by_hand)
        risks.append(Risk(RiskKind.SIDE_EFFECT, f"{name} was disabled by hand on {balancers}"))
    reported = _report_obstacles(obstacles if must_last(snapshot, parameters) else (), f"can take {name} out again")
    return join_changes(PoolChange(line_steps=steps, risks=tuple(risks)), reported)


def _list_lines_to_enable(
    snapshot: Snapshot, server: AppServer, left_disabled: Sequence[PoolMember]
) -> list[BackendServer]:
    """Return where a return removes `disabled`. Where the server was deleted, it removes only that of a console."""
    locations = []
    for entry in server.entries:
        line = _find_line(snapshot, entry)
        if line and line.is_disabled and entry not in left_disabled:
            locations.append(to_backend_server(entry))
    for location in list_deleted_entries(snapshot, server):
        line = _find_line(snapshot, location)
        if line and line.is_disabled_by_console:
            locations.append(location)
    return locations


def _make_enabling_step(snapshot: Snapshot, name: str, edits: Sequence[LineEdit]) -> Step:
    """Return the step that removes `disabled` from the lines, and only warns if that fails.

    A line that cannot be written, perhaps only on the standby, must not keep the server from its clients.
    """
    step = make_write_step(f"enable {_name_server(snapshot, edits)} in the configuration", edits)
    harm = f"A reload can take {name} out of service again: correct that, and run `ready {name}`"
    return replace(step, op=WriteConfigLines(tuple(edits), best_effort=True), failure_warning=harm)


def persist_lines(
    snapshot: Snapshot,
    locations: Iterable[BackendServer],
    parameters: Parameters,
    edit: ServerLineEditor,
    weights: Mapping[BackendServer, int] | None = None,
    loaded: Sequence[LineEdit] = (),
) -> PoolChange:
    """Return the change after which a reload keeps a weight, an added server or a removal.

    The console's state file has none of these, so `edit` changes the line at each location. `weights` are the weights
    that the new lines set. `loaded` are the edits that an earlier step has made for a reload.
    """
    if not must_last(snapshot, parameters):
        return PoolChange()
    edits, obstacles = _plan_edits(snapshot, locations, edit, loaded)
    for location, weight in (weights or {}).items():
        if obstacle := _find_weight_override(_find_backend(snapshot, location), location, weight):
            obstacles.append(obstacle)
    added_servers = [each.location for each in edits if _find_line(snapshot, each.location) is None]
    for added in added_servers:  # a state file may still have the state of an earlier server with this name
        if obstacle := _find_override(_find_backend(snapshot, added), added.balancer, added.server, Admin.READY):
            obstacles.append(obstacle)
    steps = (make_write_step(f"update {_name_server(snapshot, edits)} in the configuration", edits),) if edits else ()
    return replace(_report_obstacles(obstacles, "reverts this change"), line_steps=steps)


def list_deleted_entries(snapshot: Snapshot, server: AppServer) -> list[BackendServer]:
    """Return the entries in which the server was deleted at run time, but still has its line.

    Empty if it is in no backend. That plan is refused, and must not share the last step of a running removal.
    """
    if not server.entries:
        return []
    skipped = find_skipped_balancers(snapshot)
    names = {server.name, *(entry.server for entry in server.entries if not entry.is_slot)}
    return [
        BackendServer(balancer.name, backend.name, name)
        for balancer in snapshot.balancers
        for backend in balancer.pools
        for name in backend.missing
        if name in names and balancer.name not in skipped and not backend.lasts
    ]


def list_disabled_by_hand[EntryT: (PoolMember, BackendServer)](
    snapshot: Snapshot, entries: Iterable[EntryT]
) -> list[EntryT]:
    return [entry for entry in entries if (line := _find_line(snapshot, entry)) and line.is_disabled_by_hand]


def make_write_step(description: str, lines: Iterable[LineEdit]) -> Step:
    op = WriteConfigLines(tuple(lines))
    new_lines = tuple((line.location, line.after) for line in op.edits)
    return Step(
        description=description,
        op=op,
        proof=HasConfigLines(new_lines),
        undo=WriteConfigLines(tuple(line.inverse for line in op.edits), best_effort=True),
        undo_note="restore the previous lines",
        undo_proof=ConfigLinesReverted(new_lines),
        timeout_s=WRITE_TIMEOUT_S,
    )


def _plan_edits(
    snapshot: Snapshot, locations: Iterable[BackendServer], edit: ServerLineEditor, loaded: Sequence[LineEdit] = ()
) -> tuple[list[LineEdit], list[Obstacle]]:
    """The lines that change, and why others cannot be written (rule 3)."""
    edits = []
    obstacles = []
    written = {each.location: each.after for each in loaded}
    for location in locations:
        backend = _find_backend(snapshot, location)
        line = backend.line_written(location.server)
        change = LineEdit(location, written.get(location, line.line if line else None), edit(line, location))
        if backend.lasts or (line and change.before == change.after):
            continue
        if reason := explain_unwritable(backend, location.server):
            obstacles.append(Obstacle.from_reason(location.balancer, reason))
        elif change.before != change.after:
            edits.append(change)
    return edits, obstacles


def explain_unwritable(backend: Backend, server: str) -> Reason | None:
    """Why the line of a server cannot be written; None: it can."""
    uneditable = backend.find_uneditable_line(server)
    reason = uneditable.reason if uneditable else backend.refuses_lines
    return reason or None


def _find_return_obstacle(snapshot: Snapshot, entry: PoolMember) -> Obstacle | None:
    """Return what can take a returned server out again at the next reload; None if nothing can.

    The plan corrects the lines that it can edit. That leaves the state files, and lines that it cannot edit or read.
    """
    backend = _find_backend(snapshot, entry)
    if overruled := _find_override(backend, entry.balancer, entry.server, Admin.READY):
        return overruled
    is_in_configuration = not entry.dynamic
    saved = entry.saved
    if is_in_configuration and saved and saved.predict_save(Admin.READY).admin is not Admin.READY:
        return Obstacle(entry.balancer, Reason(saved.explain_refusal(Admin.READY) or ""))
    uneditable = backend.find_uneditable_line(entry.server)
    if is_in_configuration and uneditable:
        may_be_disabled = uneditable.is_disabled is not False  # None: unknown
        if may_be_disabled:
            return Obstacle.from_reason(entry.balancer, uneditable.reason)
    if backend.uneditable:  # such lines show that the file was read
        return None
    failure = _find_read_failure(backend)
    return Obstacle.from_reason(entry.balancer, failure) if failure else None


def _find_weight_override(backend: Backend, location: BackendServer, weight: int) -> Obstacle | None:
    """Return the site's state file as an obstacle if it overrules this weight in the line of a server.

    HAProxy prefers the saved weight while the line has the weight that it had when the file was saved. Example: the
    line had 100 and the running server 50. A line with 100 then gives 50, and a line with 80 gives 80.
    """
    override = backend.find_override(location.server)
    if override is None:
        return None
    overruled_weight = override.weight  # 100 in the example, not the saved 50
    if weight != overruled_weight:
        return None
    problem = f"its state file {override.path} has another weight for {location.server}"
    return Obstacle(location.balancer, Reason(problem), SAVE_FIX)


def _find_override(backend: Backend, balancer: str, server: str, admin: Admin) -> Obstacle | None:
    """The state file of the site, if it overrules that state in the line of a server."""
    override = backend.find_override(server)
    if override is None or admin not in override.states:
        return None
    if not override.is_read:
        return Obstacle(
            balancer, Reason(f"its state file {override.path} cannot be read"), "let this user read that file"
        )
    problem = f"its state file {override.path} has another state for {server}"
    return Obstacle(balancer, Reason(problem), SAVE_FIX)


def _report_obstacles(obstacles: Sequence[Obstacle], effect: str) -> PoolChange:
    """Return the warning that a change does not last (rule 4).

    `effect` completes "the next reload …". The plan waits for a configuration that is still being read.
    """
    unread = [obstacle for obstacle in obstacles if _is_unread(obstacle.reason)]
    checks = [Check.from_failed_read(f"configuration file of {each.balancer}", each.reason) for each in unread]
    risks = []
    if known := [obstacle for obstacle in obstacles if obstacle not in unread]:
        balancers = join_names(obstacle.balancer for obstacle in known)
        first = known[0]
        problem = first.reason.problem
        checks.append(
            Check(
                name=LASTING_CHECK_NAME,
                ok=False,
                actual=f"not on {balancers}: {problem}",
                expected="yes",
                fix=first.fix,
                failure=f"the change does not last through a reload of {balancers}: {problem}",
                is_warning_only=True,
            )
        )
        risks.append(Risk(RiskKind.WEAKNESS, f"the next reload of {balancers} {effect}"))
    return PoolChange(checks=tuple(merge_checks((), checks)), risks=tuple(risks))


def _is_unread(reason: Reason) -> bool:
    return reason.code in PASSING_CAUSES


def _find_read_failure(backend: Backend) -> Reason | None:
    """Why its lines are unknown although it has a file. One of them may disable the server."""
    has_failed = not backend.written and backend.refuses_lines.code is not ReasonCode.OTHER
    return backend.refuses_lines if has_failed else None


def _find_backend(snapshot: Snapshot, entry: PoolMember | BackendServer) -> Backend:
    return snapshot.find_backend(entry.balancer, entry.backend) or Backend(name=entry.backend)


def _find_line(snapshot: Snapshot, entry: PoolMember | BackendServer) -> WrittenLine | None:
    return _find_backend(snapshot, entry).line_written(entry.server)


def _name_server(snapshot: Snapshot, edits: Sequence[LineEdit]) -> str:
    server = edits[0].location.server
    return f"the server {server}" if snapshot.find_balancer(server) else server
