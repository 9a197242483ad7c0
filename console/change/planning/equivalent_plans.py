"""For one operation of an unfinished run: the new plan with which an operator would make the same change now.

| the operation …                          | is judged like              |
|------------------------------------------|-----------------------------|
| stops or starts a service                | `stop`, `start`             |
| sets the state of a server               | `drain`, `maint`, `ready`   |
| changes a weight                         | `set-weight`                |
| removes a member, or its vote            | `remove-member`             |
| adds a member, or gives it its vote      | `add-secondary`             |
| changes a priority, or moves the Primary | `set-priority`, `step-down` |
| changes a size while the service runs    | `resize`, `resize-oplog`    |

The actions keep their checks, so that no second list of checks can fall behind them. Whether a change lasts is no
matter of one operation, so they are planned with `--persist no`.
"""

from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.change.actions.members.configuration import check_reconfig, check_write_concern, list_even_voter_risks
from console.change.actions.members.remove_member import keep_other_votes
from console.change.actions.members.votes import check_voter_limit
from console.change.actions.nodes.service import ABSENCE_PARAMETER, can_redirect_traffic, find_node
from console.change.actions.pools.checks import check_health
from console.change.actions.pools.servers import list_exact_state_options
from console.change.operations.balancers.checks import check_handover
from console.change.operations.balancers.operations import StartOrStopFailoverService
from console.change.operations.maintenance.operations import ResizeOplog
from console.change.operations.members.keep_away import KEEP_AWAY_PARAMETER, NO
from console.change.operations.members.operations import Reconfigure, StepDown
from console.change.operations.members.stop_checks import check_state_allows_stop
from console.change.operations.nodes.node_state import is_down
from console.change.operations.nodes.operations import Resize, StartOrStopService
from console.change.operations.nodes.preparation import PlaceFile, RestoreFile, TurnUnusedService, is_unused
from console.change.operations.nodes.prepare_option import BY_HAND
from console.change.operations.pools.operations import SetAdminState, SetWeights, find_pool_member, to_backend_server
from console.change.operations.pools.persist_option import TEMPORARY
from console.change.planning.data_wait import PlanFactory
from console.change.planning.grading import grade_no_change, grade_operation
from console.change.values.action import ParameterValue, select_downtime_mark
from console.change.values.operation import Operation
from console.change.values.plan import Check, Plan, PlanError
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.replication.reachability import is_seen_up
from console.cluster.routing.virtual_addresses import find_failover_status
from console.cluster.snapshot import Admin, Health, MemberState, ServiceState, Snapshot
from console.cluster.snapshot.services import is_shut_down, list_service_nodes

OPENNESS_BY_STATE = {Admin.MAINT: 0, Admin.DRAIN: 1, Admin.READY: 2}
"""A drained server still gets its sticky clients, so a drain after maintenance lets clients in."""


class EquivalentPlanner(Immutable, kw_only=True):
    """Plans the operations of one run as new changes."""

    plan: Plan
    planner: PlanFactory
    observed: Snapshot
    predicted: Snapshot
    """The cluster after the operations that are sent before this one."""

    def list_plans(self, op: Operation) -> Iterator[Plan]:
        """Yield the new plans that would make this change. Raises PlanError.

        There is none if the operation is in effect, or only restores the observed state.
        """
        match op:
            case StartOrStopService():
                yield from self._plan_stop(op.node) if op.stopped_service else self._plan_start(op.node)
            case StartOrStopFailoverService():
                yield from self._plan_failover(op)
            case SetAdminState():
                yield from self._plan_admin_state(op)
            case SetWeights():
                yield from self._plan_weight(op)
            case Reconfigure():
                yield from self._plan_configuration(op)
            case StepDown() if (member := self.predicted.find_member(op.address)) and member.writable:
                yield self._make_plan("step-down", member.name)
            case Resize():
                yield from self._plan_size(op)
            case ResizeOplog() if op.size_bytes:
                yield self._make_plan("resize-oplog", op.member, {"size": op.size_bytes})
            case PlaceFile() | RestoreFile() | TurnUnusedService() if not is_unused(self.observed, op.node):
                raise PlanError(f"{op.node} may be in use by now, so its files and its service are not changed")

    def _make_plan(self, action: str, target: str, parameters: Mapping[str, ParameterValue] | None = None) -> Plan:
        return self.planner(self.predicted, action, target, parameters or {})

    def _plan_stop(self, name: str) -> Iterator[Plan]:
        """Yield the plan of `stop`, unless the node is stopped already.

        A node that has not begun to work may be stopped again, or a failed start could never be rolled back.
        """
        node = find_node(self.predicted, name)
        is_idle_balancer = not can_redirect_traffic(self.predicted, node) and is_down(self.predicted, name)
        if node.service_state is ServiceState.STOPPED or is_idle_balancer:
            return
        absence_s = self.plan.parameters.get(ABSENCE_PARAMETER.name, ABSENCE_PARAMETER.default)
        plan = self._make_plan(
            "stop", name, {ABSENCE_PARAMETER.name: absence_s, KEEP_AWAY_PARAMETER.name: NO, **TEMPORARY}
        )
        if (member := self.predicted.find_member(name)) and is_seen_up(member):
            state_check = check_state_allows_stop(member)
            plan = replace(plan, checks=tuple(check for check in plan.checks if check != state_check))
        yield plan

    def _plan_start(self, name: str) -> Iterator[Plan]:
        if find_node(self.observed, name).service_state is not ServiceState.RUNNING:
            yield self._make_plan("start", name, TEMPORARY if self.observed.find_app_server(name) else {})

    def _plan_failover(self, op: StartOrStopFailoverService) -> Iterator[Plan]:
        observed = find_failover_status(self.observed, op.node)
        predicted = find_failover_status(self.predicted, op.node)
        if op.verb == "start" and is_shut_down(self.observed.nodes, find_node(self.observed, op.node)):
            yield self.planner(self.observed, "start", op.node, {})  # nothing there can be read before its boot
        elif op.verb == "start" and not (observed and observed.is_running):
            yield self._make_plan("start", op.node)
        elif op.verb == "stop" and predicted and predicted.state is not ServiceState.STOPPED:
            impact = grade_operation(self.predicted, op)
            yield Plan(title=self.plan.title, checks=check_handover(self.predicted, predicted), impact=impact)

    def _plan_admin_state(self, op: SetAdminState) -> Iterator[Plan]:
        """Yield the plan of `drain`, `maint` or `ready` for each state that the operation would change."""
        actions: dict[str, bool] = {}
        for location, state in op.states:
            predicted = find_pool_member(self.predicted, location)
            observed = find_pool_member(self.observed, location) or predicted
            if observed is None or predicted is None:  # the load balancer refuses a server that it does not have
                continue
            openness = OPENNESS_BY_STATE[state]
            closes = openness < OPENNESS_BY_STATE[predicted.admin]
            opens = openness > max(OPENNESS_BY_STATE[observed.admin], OPENNESS_BY_STATE[predicted.admin])
            if closes or opens or not predicted.known:
                actions[state.value] = opens or actions.get(state.value, False)
        name = self._find_changed_server(op)
        server = self.predicted.find_app_server(name)
        for action, lets_clients_in in actions.items():
            options = {**dict(list_exact_state_options(Admin(action))), **TEMPORARY}
            parameters = {**options, **select_downtime_mark(self.plan.parameters)}
            plan = self.planner(self._keep_balancers_unread(), action, name, parameters)
            # A new drain would leave a server that is down in maintenance. This operation cannot.
            yield (
                replace(plan, checks=(*plan.checks, check_health(self.predicted, server)))
                if server and lets_clients_in
                else plan
            )

    def _keep_balancers_unread(self) -> Snapshot:
        """Return the predicted cluster, with the load balancers that the run has yet to start as they are now."""
        unread = {balancer.name: balancer for balancer in self.observed.balancers if balancer.health is not Health.UP}
        return replace(self.predicted, balancers=tuple(unread.get(b.name, b) for b in self.predicted.balancers))

    def _find_changed_server(self, op: SetAdminState) -> str:
        """The target of the run, or a server that shares its service."""
        locations = {location for location, _ in op.states}
        servers = map(self.predicted.find_app_server, list_service_nodes(self.predicted.nodes, self.plan.target))
        changed = (s.name for s in servers if s and not locations.isdisjoint(map(to_backend_server, s.entries)))
        return next(changed, self.plan.target)

    def _plan_weight(self, op: SetWeights) -> Iterator[Plan]:
        entries = ((find_pool_member(self.predicted, location), weight) for location, weight in op.weights)
        if changed := [weight for entry, weight in entries if entry and entry.weight != weight]:
            yield self._make_plan("set-weight", self.plan.target, {"weight": min(changed), **TEMPORARY})

    def _plan_configuration(self, op: Reconfigure) -> Iterator[Plan]:
        checks = check_reconfig(self.observed.replica_set)
        configs = {config.address: config for config in op.after}
        spares = {spare.address: spare.name for spare in self.predicted.spare_members}
        for address in op.list_reconfigured_members():
            config = configs.get(address)
            member = self.predicted.find_member(address)
            if member and member.configured:
                if config is None or config.votes < member.votes:
                    yield self._make_plan("remove-member", member.name, keep_other_votes(self.predicted))
                elif config.votes > member.votes:
                    yield self._plan_vote(op)
                elif config.priority != member.priority:
                    yield self._make_plan("set-priority", member.name, {"priority": config.priority})
            elif config and address in spares:
                yield self._make_plan("add-secondary", spares[address], {"votes": config.votes, **BY_HAND})
            elif config and not (member and member.state is MemberState.REMOVED):
                reason = "it does not answer as a removed member, and an initial sync would delete them"
                checks += (Check.from_failed_read(f"databases on {address}", reason),)
        yield Plan(
            title=self.plan.title,
            checks=checks,
            impact=grade_no_change(self.predicted, "replica_set", "no member is stopped"),
        )

    def _plan_vote(self, op: Reconfigure) -> Plan:
        """Return a plan with the checks and the impact of a new vote.

        One more working voter takes nothing away, but the other voters may have changed during its sync.
        """
        voters = sum(config.votes for config in op.after)
        checks = (check_voter_limit(op.after), *check_write_concern(self.observed.replica_set, op.after))
        was_safe = self.plan.impact.grade is SafetyGrade.SAFE
        impact = (
            grade_operation(self.predicted, op, "replica_set", list_even_voter_risks(voters))
            if was_safe
            else self.plan.impact
        )
        return Plan(title=self.plan.title, checks=checks, impact=impact)

    def _plan_size(self, op: Resize) -> Iterator[Plan]:
        """Yield the plan of `resize` for a running service.

        The size of a stopped service does no harm; its stop has been judged.
        """
        is_stopped = find_node(self.predicted, op.node).service_state is ServiceState.STOPPED
        sizes = {"memory": op.size.memory_bytes, "cpus": op.size.cpus}
        parameters = {name: value for name, value in sizes.items() if value}
        if parameters and not is_stopped and op.predict_snapshot(self.predicted) != self.predicted:
            yield self._make_plan("resize", op.node, parameters)
