"""Application servers, load balancers, probes and journal copies in the connection test."""

from collections.abc import Iterable
from functools import partial

from console.cluster.base.reason import ReasonCode, classify
from console.cluster.base.times import format_date
from console.cluster.identity import Nodes, pools, split
from console.cluster.layout import NodeLine
from console.cluster.snapshot import Health, ProbeFailure
from console.cluster.views import BalancerView
from console.ports.config.clusterfile import ClusterFile
from console.ports.connections.row import LOOK_AT_IT, Failed, Skipped, Trial, Tries
from console.ports.instances import PluginInstances
from console.ports.prober import Prober
from console.ports.protocols import BalancerPort, HealthCheck, JournalCopy, NotKept, ReadsBack

WRONG_PATH = "Correct `path` in the [health] table, or read the log of the server"
FIXES = {
    ProbeFailure.ERROR: "The address answers with an error: run `watchkeeper check` for the cause",
    ProbeFailure.EXPIRED: "Renew the certificate of this address",
}
UNREACHED_FIX = (
    "Check `url` of the probe, and for https `host` and `ca_file`. Remove the probe if this machine may not connect"
)


def servers_and_balancers(trial: Trial, file: ClusterFile, reach: PluginInstances) -> list[Tries]:
    """One test for each server, load balancer and copy."""
    apps, views = Nodes(file.layout.role("app")), list[BalancerView]()
    servers, copies = [node for node in apps if not node.spare], reach.copies.items()
    return [
        *(trial.tried(node.name, "health", partial(_well, reach.check(node.name), node)) for node in servers),
        *(_balancer(trial, name, port, apps, views) for name, port in reach.balancers.items()),
        *(trial.tried(f"journal copy {name}", "answers", partial(_readable, port)) for name, port in copies),
    ]


async def _well(health: HealthCheck | None, node: NodeLine) -> str:
    if node.twin:
        raise Failed(
            f"it has the same address as {node.twin}: {node.address}", "Correct its address in the cluster file"
        )
    if health is None:
        raise Skipped("not tested: the cluster file has no [health] table")
    view = await health.look(node.name, node.address, node.check_port)
    if view.health is not Health.UP:
        rejected = classify(view.reason).code in (ReasonCode.HTTP_NOT_FOUND, ReasonCode.HTTP_CLIENT_ERROR)
        raise Failed(view.reason or str(view.health), otherwise=WRONG_PATH if rejected else LOOK_AT_IT)
    return "healthy" + (f", answered in {view.latency_ms:.0f} ms" if view.latency_ms is not None else "")


async def _balancer(trial: Trial, name: str, port: BalancerPort, nodes: Nodes, others: list[BalancerView]) -> None:
    """`others` are the load balancers that were tested before."""
    seen: list[BalancerView] = []
    await trial.tried(name, "answers", partial(_answers, port, seen))
    for view in seen:
        before = tuple(others)
        others.append(view)  # the tests run at the same time
        await trial.tried(name, "changes", partial(_may_change, view, before))
        await trial.tried(name, "backends", partial(_backends, view))
        await trial.tried(name, "servers", partial(_match, view, nodes))


async def _answers(port: BalancerPort, seen: list[BalancerView]) -> str:
    view = await port.look()
    if view.health is not Health.UP:
        raise Failed(view.reason or str(view.health))
    seen.append(view)
    return f"version {view.version}" if view.version else "it answers"


async def _may_change(view: BalancerView, others: Iterable[BalancerView] = ()) -> str:
    if twin := view.twin(others):
        raise Failed(f"it has the same address as {twin}: {view.endpoint}", "Correct its address in the cluster file")
    if view.writable is None:
        raise Skipped("unknown: it does not report whether changes are allowed")
    if not view.writable:
        why = view.writable_reason or "the connection is read-only"
        raise Failed(why, classify(why).fix or "Give the connection the right to make changes")
    return "changes are allowed"


async def _backends(view: BalancerView) -> str:
    there = ", ".join(view.backends)
    if view.reason or not there:
        says = view.reason or "it has no backend with servers"
        found = f"; found: {there}" if there else ""
        raise Failed(says, f"Correct its backends in the cluster file{found}")
    return there


async def _match(view: BalancerView, nodes: Nodes) -> str:
    found = pools(nodes, view.servers)
    known = {node.name: node for node in nodes}
    if strange := [name for name in found.entries if name not in known]:
        address, port = split(found.entries[strange[0]][0].address)
        raise Failed(
            f"unknown servers in its pools: {', '.join(strange)}; no node has this name or address",
            f'Add [[nodes]] with name = "{strange[0]}", address = "{address}" and roles = ["app"]'
            + (f", port = {port}" if port else "")
            + ", or add its address to `also` of its node",
        )
    away = sorted(name for name, node in known.items() if not found.entries[name] and not node.spare)
    return "every server matches a node" + (f"; in no pool: {', '.join(away)}" if away else "")


async def _readable(port: JournalCopy) -> str:
    if not isinstance(port, ReadsBack):
        raise Skipped("can only be tested by sending: watchkeeper journal copies")
    try:
        await port.head("connection-test")
    except NotKept as why:
        raise Failed(str(why), otherwise="Correct its [[journal]] table") from None
    return "can be read back"


def try_probes(trial: Trial, reach: PluginInstances) -> list[Tries]:
    """One test for each probe."""
    return [trial.one_by_one(prober.unmeasured.name, {"probe": partial(_request, prober)}) for prober in reach.probers]


async def _request(prober: Prober) -> str:
    reply = await prober.port.look()
    if reply.failure:
        raise Failed(reply.reason, FIXES.get(reply.failure, UNREACHED_FIX))
    latency = "" if reply.latency_ms is None else f" in {reply.latency_ms:.0f} ms"
    expiry = reply.certificate_expires_at
    return f"answered{latency}" + (f"; certificate valid until {format_date(expiry)}" if expiry else "")
