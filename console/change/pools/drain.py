"""drain: stop new traffic to an application server on every load balancer, and wait for its sessions to end."""

from collections.abc import Mapping

from console.change.model.action import Action, Value, make_deadline_parameters
from console.change.model.plan import Holding, Plan
from console.change.pools import abilities, reload, until
from console.change.pools import servers as pool
from console.change.pools.checks import balancer_checks, capacity_check, health_check
from console.change.pools.down_balancers import skip_down_balancers
from console.cluster.analysis.whatif import impact, without_server
from console.cluster.snapshot import Admin, Health, Snapshot
from console.cluster.snapshot.activity import Effect
from console.ports.protocols import SetsAdmin

WAITING = make_deadline_parameters(60.0, "How long to wait for sessions to end", "sessions remain", pool.CHOICES)
PARAMETERS = (*WAITING, until.PARAMETER)


def plan(snapshot: Snapshot, target: str, parameters: Mapping[str, Value]) -> Plan:
    """Drain on all load balancers or on none, then wait until no session is left."""
    server = pool.find(snapshot, target)
    drained = pool.drained_on(snapshot, server, server.pools)
    clients_return = any(entry.sticky and entry.admin is Admin.MAINT for entry in server.pools)
    waited = pool.wait_idle(snapshot, server, server.pools, float(parameters["deadline"]))
    return Plan(
        title=f"Drain {target}",
        checks=(
            *balancer_checks(snapshot, server),
            *abilities.drain_checks(snapshot, server),
            capacity_check(snapshot, server),
            *([health_check(server)] if clients_return and server.health is Health.DOWN else ()),
        ),
        steps=tuple(step for step in (drained, waited) if step) if drained else (),
        impact=impact(snapshot, without_server(snapshot, target)),
        fingerprint=pool.fingerprint(server),
        notes=(
            *pool.sticky_notes(server, maintained=False),
            *until.notes(str(parameters["until"])),
            *reload.state_notes(snapshot, server, Admin.DRAIN, parameters),
        ),
        hold=Holding(admin=Admin.DRAIN, for_s=until.seconds(str(parameters["until"]))),
    )


ACTION = Action(
    name="drain",
    does="Stop new traffic to a server and wait for its sessions to end",
    tier="app",
    effect=Effect.DRAIN,
    draft=skip_down_balancers(plan),
    reverse=pool.restore_admin,
    capabilities=(SetsAdmin,),
    parameters=PARAMETERS,
    targets=pool.servers,
)
