"""maint: drain an application server where possible, then put it into maintenance; its health checks stop."""

from collections.abc import Mapping

from msgspec.structs import replace

from console.change.model.action import Action, Value
from console.change.model.plan import Holding, Plan
from console.change.pools import abilities, drain, persist, reload, until
from console.change.pools import servers as pool
from console.change.pools.checks import balancer_checks, capacity_check
from console.change.pools.down_balancers import skip_down_balancers
from console.cluster.snapshot import Admin, Snapshot
from console.cluster.snapshot.activity import Effect
from console.ports.protocols import SetsAdmin


def plan(snapshot: Snapshot, target: str, parameters: Mapping[str, Value]) -> Plan:
    """The steps of a drain, then maintenance on all load balancers or on none."""
    server = pool.find(snapshot, target)
    as_drain = drain.plan(snapshot, target, parameters)
    places = [pool.place(entry) for entry in server.pools]
    maintained = pool.taken_out(snapshot, server, float(parameters["deadline"]))
    written = persist.steps(snapshot, places, parameters, lambda line, _: line.maint if line else None)
    return replace(
        as_drain,
        title=f"Put {target} into maintenance",
        checks=(
            *balancer_checks(snapshot, server),
            capacity_check(snapshot, server, Admin.MAINT),
            *persist.checks(snapshot, places, parameters),
        ),
        steps=(*maintained, *written),
        hold=Holding(admin=Admin.MAINT, for_s=until.seconds(str(parameters["until"]))),
        notes=(
            *pool.sticky_notes(server),
            *until.notes(str(parameters["until"])),
            *abilities.undrained_notes(snapshot, server),
            f"The load balancers do not check {target} during maintenance; `ready {target}` checks its health first.",
            *reload.state_notes(snapshot, server, Admin.MAINT, parameters),
        ),
    )


ACTION = Action(
    name="maint",
    does="Drain a server, then put it into maintenance in every pool",
    tier="app",
    effect=Effect.MAINT,
    draft=skip_down_balancers(plan),
    reverse=pool.restore_admin,
    capabilities=(SetsAdmin,),
    parameters=(*drain.PARAMETERS, persist.PARAMETER),
    targets=pool.servers,
)
