"""drain: take the clients from an application server on every load balancer, and wait for its sessions to end."""

from collections.abc import Mapping

from console.base.values.duration import Duration, format_duration
from console.change.actions.pools import persist
from console.change.actions.pools import servers as pool
from console.change.actions.pools.checks import check_backends, check_capacity
from console.change.actions.pools.pool_change import Withdrawn, draft_pool_change
from console.change.operations.pools.configuration_operations import must_last
from console.change.operations.pools.persist_option import PERSIST_PARAMETER
from console.change.operations.pools.session_wait import CHOICES_ON_TIMEOUT, DEFAULT_DEADLINE_S
from console.change.values.action import Action, Parameter, ParameterValue, make_deadline_parameters
from console.change.values.plan import Plan, PlanError, PlannedHold
from console.cluster.snapshot import Admin, AppServer, PoolMember, Snapshot
from console.cluster.snapshot.activity import Effect
from console.ports.protocols import SetsAdmin

KEEP = "keep"
MOVE = "move"
NO_END_TIME = "open"
MAX_DURATION_S = 90 * 86400

UNTIL_PARAMETER = Parameter(
    name="until",
    value_type=str,
    default=NO_END_TIME,
    description="How long the server will be out of service, such as 30min, 2h or 1d; shown to other operators",
    hint="out of service for, such as 2h",
    is_rare=True,
)
DEADLINE_PARAMETERS = make_deadline_parameters(
    DEFAULT_DEADLINE_S, "How long to wait for sessions to end", "sessions remain", CHOICES_ON_TIMEOUT
)
PARAMETERS = (*DEADLINE_PARAMETERS, UNTIL_PARAMETER)


def _has_sticky_clients(snapshot: Snapshot, target: str) -> bool:
    server = snapshot.find_app_server(target)
    return server is not None and any(entry.sticky for entry in server.entries)


STICKY_PARAMETER = Parameter(
    name="sticky",
    value_type=str,
    default=MOVE,
    description="move: send clients with a sticky session to other servers; keep: let them stay on this server",
    choices=(KEEP, MOVE),
    hint="keep: they can still reach it",
    applies_to=_has_sticky_clients,
    is_rare=True,
)


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Plan the drain, after which the server has no clients, also after a reload."""
    server = pool.find_server(snapshot, target)
    needs_maint = any(_needs_maint(snapshot, entry, parameters) for entry in server.entries)
    admin = Admin.MAINT if needs_maint else Admin.DRAIN
    return make_withdrawal_plan(snapshot, server, admin, parameters, f"Drain {target}")


def _needs_maint(snapshot: Snapshot, entry: PoolMember, parameters: Mapping[str, ParameterValue]) -> bool:
    """Whether the state drain does not exist there, would leave clients on the server, or would not last."""
    if not pool.can_drain(snapshot, entry):
        return True
    if parameters[STICKY_PARAMETER.name] == KEEP:
        return False
    keeps_clients = entry.sticky or any(bypass.ends_with_maint for bypass in entry.bypasses)
    is_volatile = must_last(snapshot, parameters) and not persist.keeps_state(snapshot, entry, Admin.DRAIN)
    return keeps_clients or is_volatile


def make_withdrawal_plan(
    snapshot: Snapshot, server: AppServer, admin: Admin, parameters: Mapping[str, ParameterValue], title: str
) -> Plan:
    """Plan to give the server this state on all load balancers or on none, and to record a hold."""
    change = draft_pool_change(snapshot, server, Withdrawn(admin), parameters)
    return Plan(
        title=title,
        checks=(*check_backends(snapshot, server), check_capacity(snapshot, server, admin), *change.checks),
        steps=change.all_steps,
        risks=change.risks,
        state_fingerprint=pool.make_state_fingerprint(server),
        notes=(*change.notes, *list_until_notes(parameters)),
        hold=PlannedHold(admin_state=admin, duration_s=parse_until_s(parameters)),
    )


def parse_until_s(parameters: Mapping[str, ParameterValue]) -> float | None:
    """Return `--until`, such as `2h30m`, in seconds; None for `open`. Raises PlanError."""
    text = str(parameters["until"])
    if text.strip().lower() == NO_END_TIME:
        return None
    try:
        duration = Duration(text)
    except ValueError:
        duration = Duration(0)
    if not 0 < duration <= MAX_DURATION_S:
        problem = f"expected a duration of at most 90d such as 30min, 2h or 1d, or {NO_END_TIME}, got '{text}'"
        raise PlanError(problem, parameter="until")
    return float(duration)


def list_until_notes(parameters: Mapping[str, ParameterValue]) -> tuple[str, ...]:
    """The duration as it was understood; none for `open`."""
    seconds = parse_until_s(parameters)
    return () if seconds is None else (f"Out of service for {format_duration(seconds)}; other operators see this.",)


ACTION = Action(
    name="drain",
    description="Stop new traffic to a server and wait for its sessions to end",
    tier="app",
    effect=Effect.DRAIN,
    draft_plan=make_plan,
    changes_pools=True,
    unmanaged_fix=pool.FLAG_FIX,
    find_reversal=pool.find_admin_state_reversal,
    capabilities=(SetsAdmin,),
    parameters=(*PARAMETERS, STICKY_PARAMETER, PERSIST_PARAMETER),
    list_targets=pool.list_servers,
)
