"""maint: drain an application server where possible, then put it into maintenance; its health checks stop."""

from collections.abc import Mapping

from msgspec.structs import replace

from console.change.model.action import Action, ParameterValue
from console.change.model.plan import Plan, PlannedHold
from console.change.pools import abilities, drain, persist, reload, until
from console.change.pools import servers as pool
from console.change.pools.checks import check_backends, check_capacity
from console.change.pools.down_balancers import skip_down_balancers
from console.cluster.snapshot import Admin, Snapshot
from console.cluster.snapshot.activity import Effect
from console.ports.protocols import SetsAdmin


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """The steps of a drain, then maintenance on all load balancers or on none."""
    server = pool.find_server(snapshot, target)
    drain_plan = drain.make_plan(snapshot, target, parameters)
    entries = [pool.to_backend_server(entry) for entry in server.entries]
    maint_steps = pool.make_maint_steps(snapshot, server, float(parameters["deadline"]))
    persist_steps = persist.make_persist_steps(
        snapshot, entries, parameters, lambda line, _: line.maint if line else None
    )
    return replace(
        drain_plan,
        title=f"Put {target} into maintenance",
        checks=(
            *check_backends(snapshot, server),
            check_capacity(snapshot, server, Admin.MAINT),
            *persist.check_config_writable(snapshot, entries, parameters),
        ),
        steps=(*maint_steps, *persist_steps),
        hold=PlannedHold(admin_state=Admin.MAINT, duration_s=until.parse_duration_s(str(parameters["until"]))),
        notes=(
            *pool.list_drain_notes(server),
            *until.list_duration_notes(str(parameters["until"])),
            *abilities.list_drain_unsupported_notes(snapshot, server),
            f"The load balancers do not check {target} during maintenance; `ready {target}` checks its health first.",
            *reload.list_admin_state_reset_notes(snapshot, server, Admin.MAINT, parameters),
        ),
    )


ACTION = Action(
    name="maint",
    description="Drain a server, then put it into maintenance in every pool",
    tier="app",
    effect=Effect.MAINT,
    draft_plan=skip_down_balancers(make_plan),
    find_reversal=pool.find_admin_state_reversal,
    capabilities=(SetsAdmin,),
    parameters=(*drain.PARAMETERS, persist.PERSIST_PARAMETER),
    list_targets=pool.list_servers,
)
