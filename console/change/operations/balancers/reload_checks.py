"""What a reload of a load balancer would load besides the intended change, and whether it can load its files."""

from collections.abc import Iterator

from msgspec.structs import replace

from console.base.values.text import join_names
from console.change.values.plan import Check
from console.cluster.fault_tolerance.impact import Risk, RiskKind
from console.cluster.snapshot import Admin, Health, Snapshot
from console.cluster.snapshot.questions import ReloadQuestion
from console.cluster.views import BalancerView


def check_loaded_changes(view: BalancerView) -> tuple[Check, ...]:
    """The differences between the running process and all that a new one reads."""
    return *_check_resets(view), *check_state_file(view), *_check_overrides(view)


def list_reload_risks(snapshot: Snapshot, view: BalancerView) -> Iterator[Risk]:
    if taken_out := [entry.server for entry in view.servers if entry.serving and entry.is_saved_out_of_service]:
        yield Risk(RiskKind.CLIENT_HARM, f"its state file takes {join_names(taken_out)} out of service")
    if (resets := _describe_resets(view)) and any(entry.fault or entry.check is Health.DOWN for entry in view.servers):
        yield Risk(RiskKind.CLIENT_HARM, f"a server fails, and {resets}")
    if reverted := set(_list_reverted_changes(snapshot, view)):
        yield Risk(RiskKind.WEAKNESS, f"it reverts {join_names(reverted)}")


def check_configuration(snapshot: Snapshot, name: str) -> Check:
    inspection = snapshot.get_inspection(ReloadQuestion(name))
    problem = inspection.problem
    check = Check(
        name=f"configuration of {name}",
        ok=not problem,
        actual=problem or "valid",
        expected="can be loaded",
        fix=f"correct this on {name} first",
    )
    if inspection.answer and (unchecked := inspection.answer.inconclusive_test):
        return replace(
            check, ok=False, actual=f"not checked: {unchecked.detail}", fix=unchecked.fix, is_warning_only=True
        )
    return check


def _check_resets(view: BalancerView) -> Iterator[Check]:
    """Check that the file leaves each backend a server in service, and warn of what it would reset.

    The file decides on servers and weights: an edit of it cannot be told apart from a change at run time.
    """
    disabled = _find_disabled_lines(view)
    serving = [entry for entry in view.servers if entry.serving]
    kept = {
        e.backend for e in serving if not e.dynamic and e.written_weight != 0 and (e.backend, e.server) not in disabled
    }
    if emptied := {entry.backend for entry in serving} - kept - {pool.name for pool in view.pools if pool.missing}:
        value = f"none in {join_names(emptied)}"
        fix = "add the servers that are in service to the configuration"
        yield Check(name="servers in service after the reload", ok=False, actual=value, expected="at least 1", fix=fix)
    if resets := _describe_resets(view):
        name = f"changes of the backends of {view.balancer}"
        yield Check(name=name, ok=False, actual=resets, expected="none", is_warning_only=True)


def _describe_resets(view: BalancerView) -> str | None:
    """Return how the file would change servers and weights; None if it agrees with the running process."""
    weighted = (entry for entry in view.servers if entry.weight and entry.written_weight not in (None, entry.weight))
    ready = (entry for entry in view.servers if entry.admin is Admin.READY)
    disabled = _find_disabled_lines(view)
    changes = [
        *(f"disables {entry.server}" for entry in ready if (entry.backend, entry.server) in disabled),
        *(f"removes {entry.server}" for entry in view.servers if entry.dynamic),
        *(f"adds {server}" for pool in view.pools for server in pool.missing),
        *(f"gives {entry.server} weight {entry.written_weight}" for entry in weighted),
    ]
    return f"the configuration {join_names(changes)}" if changes else None


def _list_reverted_changes(snapshot: Snapshot, view: BalancerView) -> Iterator[str]:
    """The resets that are no edit of the file: the team has made these changes, and they were not written."""
    changes = snapshot.pool_changes
    for server in snapshot.app_servers:
        for entry in (entry for entry in server.known_pool_entries if entry.balancer == view.balancer):
            backend = snapshot.find_backend(entry.balancer, entry.backend)
            line = backend.line_written(entry.server) if backend else None
            if entry.dynamic and server.name in changes.added:
                yield f"the addition of {server.name}"
            elif entry.admin is Admin.READY and line and line.is_disabled_by_console:
                yield f"the return of {server.name}"
    yield from (f"the removal of {name}" for pool in view.pools for name in pool.missing if name in changes.removed)


def _find_disabled_lines(view: BalancerView) -> set[tuple[str, str]]:
    return {(pool.name, line.server) for pool in view.pools for line in pool.written if line.is_disabled}


def check_state_file(view: BalancerView) -> Iterator[Check]:
    """Yield a failed check if an old saved state would take a server out. The site may still save its own file."""
    outdated = [entry for entry in view.servers if entry.serving and entry.differs_from_saved]
    if not outdated:
        return
    is_own = any(entry.is_saved_out_of_service for entry in outdated)
    kept = {e.backend for e in view.servers if e.serving and not e.dynamic and not e.is_saved_out_of_service}
    servers = join_names(entry.server for entry in outdated)
    yield Check(
        name=f"state file of {view.balancer}",
        ok=False,
        actual=f"takes {servers} out of service",
        expected="has the running states",
        fix=f"run `ready` for {servers} first" if is_own else "save the running states in it first",
        is_warning_only=all(entry.backend in kept for entry in outdated),
    )


def _check_overrides(view: BalancerView) -> Iterator[Check]:
    """Warn of settings that a state file overrules: such an edit is not loaded, although the reload succeeds."""
    disabled = _find_disabled_lines(view)
    weights = {(entry.backend, entry.server): entry.written_weight for entry in view.servers}
    overruled: dict[str, list[str]] = {}
    for pool in view.pools:
        for override in (override for override in pool.overrides if override.is_read):
            key = pool.name, override.server
            applies_by_setting = {
                f"port {override.port}": override.port is not None,
                f"weight {override.weight}": override.weight is not None and override.weight == weights.get(key),
                "`disabled`": Admin.MAINT in override.states and key in disabled,
            }
            for setting in (setting for setting, applies in applies_by_setting.items() if applies):
                overruled.setdefault(override.path, []).append(f"{setting} of {override.server}")
    for path, settings in overruled.items():
        yield Check(
            name=f"settings that a state file overrules on {view.balancer}",
            ok=False,
            actual=f"{join_names(settings)}, by {path}",
            expected="none",
            fix="set them at run time first, and save the states again",
            is_warning_only=True,
            is_harm=True,
        )
