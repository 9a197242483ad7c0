"""Applies a plan for a load balancer, and the rollback from each point, and checks what clients get in every state."""

from functools import reduce

from msgspec.structs import replace

from console.change.operations.balancers.operations import ReloadBalancer, RestorePools, StartOrStopFailoverService
from console.change.operations.nodes.operations import Resize, StartOrStopService
from console.change.values.operation import Operation, Wait
from console.change.values.plan import Plan
from console.change.values.proof import Proof
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.snapshot import ServiceState, Snapshot
from console.cluster.snapshot.failover import FailoverStatus, StandbyResult
from console.cluster.snapshot.inspection import Inspection, InspectionRequest, InspectionTopic
from plugins.memory.election import DEFAULT_VIRTUAL_ROUTER, VIRTUAL_ADDRESS
from tests.reference_rules.balancers import Site, hand_over, list_holders, to_pools
from tests.reference_rules.operations import Violation, parse_number, require
from tests.reference_rules.pictures import NOW_S, OLD_S, USUAL_CPUS, picture


def make_snapshot(site: Site) -> Snapshot:
    base, balancers, nodes, inspections = picture(to_pools(site)), [], [], []
    for number, (host, balancer) in enumerate(zip(site.hosts, base.balancers, strict=True)):
        name, node = balancer.name, base.nodes[0]
        state = {"off": ServiceState.STOPPED, "unknown": ServiceState.UNKNOWN}.get(host.vrrp, ServiceState.RUNNING)
        router = replace(
            DEFAULT_VIRTUAL_ROUTER,
            priority=200 - number,
            can_become_master=host.vrrp != "fault",
            preempts=site.preempts,
        )
        failover = FailoverStatus(
            node=name,
            state=state,
            starts_at_boot=state is ServiceState.RUNNING,
            addresses=(VIRTUAL_ADDRESS,),
            held_addresses=(VIRTUAL_ADDRESS,) * (host.vrrp == "holder"),
            routers=(router,) * (state is ServiceState.RUNNING),
            age_s=NOW_S,
        )
        if host.expired:
            failover = replace(failover, standby_result=StandbyResult(node=name, fault="expired", age_s=NOW_S))
        service = ServiceState.RUNNING if host.up else ServiceState.STOPPED
        size = replace(node.size, cpus=dict(site.cpus).get(name, USUAL_CPUS))
        balancers.append(replace(balancer, failover=failover, process_id=host.process))
        nodes.append(replace(node, name=name, roles=("balancer",), service_state=service, size=size))
        inspections.append(
            Inspection(request=InspectionRequest(InspectionTopic.RELOAD, name), problem="error" * (not host.valid))
        )
    return replace(base, balancers=tuple(balancers), nodes=tuple(nodes), inspections=tuple(inspections))


class BalancerSimulation:
    """Has the results of `Simulation`."""

    stops_writes = False

    def __init__(self, initial: Site, plan: Plan) -> None:
        self.steps = self.rollback_steps = 0
        self._initial, self._plan, self._target = initial, plan, parse_number(plan.target)
        holders = list_holders(initial)
        self._served = len(holders) == 1 and holders[0].serves
        self._closed = self._served and holders[0].closed

    def find_violation(self) -> str:
        site = self._initial
        for number, step in enumerate(self._plan.steps, 1):
            try:
                self._prove(step.precondition, site)
                before, site = site, self._apply(site, step.op)
                self._prove(step.proof, site)
                self.steps += 1
                for failed in (before, site):
                    self._roll_back(failed, number)
            except Violation as violation:
                return f"step {number} ({step.description}) or its rollback: {violation}"
        return ""

    def apply_steps(self) -> Site:
        """The site after the plan. Raises Violation."""
        return reduce(self._apply, (step.op for step in self._plan.steps), self._initial)

    def _prove(self, proof: Proof | None, site: Site) -> None:
        """The start of one host does not repair every outage, and a host with a lasting fault need not return."""
        own = site.hosts[self._target]
        if proof and self._served and not (own.banned or own.expired):
            result = proof.evaluate(make_snapshot(site), OLD_S)
            require(result.is_satisfied, f"its proof or precondition cannot hold: {result.message}")

    def _roll_back(self, site: Site, last: int) -> None:
        for step in reversed(self._plan.steps[:last]):
            site = self._apply(site, step.undo or Wait())
            self.rollback_steps += 1

    def _apply(self, site: Site, operation: Operation) -> Site:
        own = site.hosts[self._target]
        match operation:
            case StartOrStopService(verb=verb) if own.up != (verb == "start"):
                return self._change(site, up=not own.up, closed=False, process=own.process + 1)
            case StartOrStopFailoverService(verb="stop"):
                return self._change(site, vrrp="off")
            case StartOrStopFailoverService(pool_restore=preparation) if own.vrrp == "off":
                return self._change(self._apply(site, preparation or Wait()), vrrp="standby")
            case RestorePools(source_balancer=source, disabled_servers=closed):
                require(own.up, "a stopped load balancer is changed")
                return self._change(
                    site, closed=site.hosts[parse_number(source)].closed if source else own.closed or bool(closed)
                )
            case ReloadBalancer(disabled_servers=closed):
                require(own.valid and bool(closed) == own.closed, "a broken file is loaded, or maintenance ends")
                if self._plan.impact.grade is SafetyGrade.SAFE or not hand_over(self._initial, self._target):
                    self._change(site, closed=False)  # this moment may only be announced if it cannot be avoided
                return self._change(site, process=own.process + 1)
            case Resize(node=node, size=size):
                require(not own.up, f"{node} is resized while it runs")
                return replace(site, cpus=((node, size.cpus),))
        return site

    def _change(self, site: Site, **changes: object) -> Site:
        hosts = [replace(host, **changes) if number == self._target else host for number, host in enumerate(site.hosts)]
        able = [number for number, host in enumerate(hosts) if host.vrrp in ("holder", "standby")]
        winner = min(able, key=lambda number: site.preempts or hosts[number].vrrp != "holder", default=None)
        for number in able:
            hosts[number] = replace(hosts[number], vrrp="holder" if number == winner else "standby")
        require(not self._served or (able and hosts[winner].serves), "outage: no working load balancer has the address")
        require(not self._closed or hosts[winner].closed, "a server in maintenance gets clients")
        return replace(site, hosts=tuple(hosts))
