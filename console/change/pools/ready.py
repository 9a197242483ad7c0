"""ready: check the health of an application server, then put it back into service in every pool."""

from collections.abc import Mapping

from msgspec.structs import replace

from console.change.model.action import Action, Value
from console.change.model.plan import Holding, Plan, Step
from console.change.pools import persist, reload
from console.change.pools import servers as pool
from console.change.pools.checks import balancer_checks, health_check
from console.change.pools.down_balancers import skip_down_balancers
from console.cluster.analysis.whatif import impact, with_server
from console.cluster.diagnoses.pools import places
from console.cluster.snapshot import Admin, AppServer, Snapshot
from console.cluster.snapshot.activity import Effect
from console.ports.protocols import SetsAdmin


def plan(snapshot: Snapshot, target: str, parameters: Mapping[str, Value]) -> Plan:
    """Ready on all load balancers or on none; the proof is every health check."""
    server = pool.find(snapshot, target)
    places = [pool.place(entry) for entry in server.pools]
    written = persist.steps(snapshot, places, parameters, lambda line, _: line.ready if line else None)
    made_ready = step(server)
    return Plan(
        title=f"Make {target} ready",
        checks=(
            *balancer_checks(snapshot, server),
            health_check(server),
            *persist.checks(snapshot, places, parameters),
        ),
        steps=(*([made_ready] if made_ready else []), *written),
        impact=impact(snapshot, with_server(snapshot, target)),
        fingerprint=pool.fingerprint(server),
        notes=(*_notes(server), *reload.state_notes(snapshot, server, Admin.READY, parameters)),
        hold=Holding(admin=Admin.READY),
    )


def step(server: AppServer) -> Step | None:
    """The step that makes it ready, proved by every health check; None if it is ready everywhere."""
    made_ready = pool.set_admin(server.pools, Admin.READY, f"make {server.name} ready on every load balancer")
    return replace(made_ready, proof=pool.serves_again(server), patience_s=30.0, steady_s=1.0) if made_ready else None


def _notes(server: AppServer) -> tuple[str, ...]:
    """Which agent checks are turned on, and which may take the server out of service again."""
    off = [entry for entry in server.pools if entry.agent is False]
    deciding = [entry for entry in server.pools if entry.agent and entry.admin is not Admin.READY]
    notes = []
    if off:
        notes.append(f"The agent check of {server.name} in {places(off)} is turned on again.")
    if deciding:
        notes.append(
            f"The agent check of {server.name} in {places(deciding)} is on: if the agent requested "
            f"{deciding[0].admin}, it will request it again within seconds."
        )
    return tuple(notes)


def _out_of_service(snapshot: Snapshot, target: str) -> bool:
    return any(entry.admin is not Admin.READY for entry in pool.find(snapshot, target).pools)


ACTION = Action(
    name="ready",
    does="Check the health of a server, then put it back into service in every pool",
    tier="app",
    effect=Effect.READY,
    draft=skip_down_balancers(plan),
    reverse=pool.restore_admin,
    capabilities=(SetsAdmin,),
    parameters=(persist.PARAMETER,),
    targets=pool.servers,
    fixes=_out_of_service,
)
