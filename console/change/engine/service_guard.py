"""Notices when requests or writes get worse during a run.

Invariant: a run does not go on while clients get worse service than before its first step, unless the operator has
accepted that harm, or the remaining work restores service. `cluster/availability/regression.py` defines "worse".

1. After each step, the run waits until the counters can show its effect, and then compares. That wait ends as soon
   as enough requests have succeeded (`cluster/availability/proved_service.py`). A step that only waits or writes files
   has no effect of its own, so it runs during the wait for the step before it. A drain and the maintenance after it
   share one wait.
2. While the proof of a step is awaited, worse service fails the step, if it has a rollback and can be the cause
   (responsibility.py). A step that returns a node to service fails only if that node has a fault itself.
3. An announced interruption, such as an election, is tolerated until service has recovered, and at most for
   RECOVERY_TIMEOUT_S. For a moved address, address_guard.py decides much sooner whether clients fail.
4. A run that only has its node left to return does that, and reports the harm afterwards: the node may be the cure.
5. A plan that was confirmed as an outage is never stopped. So it does not wait until first signs of a fault are
   confirmed, which would only make the outage longer.
6. A repair of the replica set, or a harmless plan for a node while no server is healthy, is stopped only if requests
   or writes worked before it, and are now worse.
7. Failing writes are ignored if the run does not concern the replica set, and has no change left to make.
8. A new or returned server is watched until it has answered some requests. If it fails its clients, it is taken out
   again. `cluster/availability/returned_server.py` defines that.
9. A run with which a runbook repairs a fault of its servers is not stopped by failing requests. The counters may show
   that fault only after its first step. Rule 8 still applies, and the runbook judges the site at its end.
10. Service is also worse if the other servers become ever slower without the target (overload_watch.py).

Example: `restart app2` has drained app2, and the other servers begin to fail under the load. By rule 1 the run ends
before it stops app2. The same errors right after the step-down of `restart db1` are tolerated by rule 3.
"""

import time
from collections.abc import Sequence
from math import inf

from console.base.system.waiting import wait_until
from console.change.engine.address_guard import AddressGuard
from console.change.engine.overload_watch import OverloadWatch
from console.change.engine.request_watch import RequestWatch
from console.change.engine.responsibility import can_have_caused_failure
from console.change.engine.run import Run
from console.change.operations.nodes.node_state import is_down
from console.change.operations.pools.proofs import ServesTraffic
from console.change.operations.pools.session_wait import NoSessions
from console.change.planning.registry import find_action
from console.change.values.action import DOWNTIME_PARAMETER
from console.change.values.operation import Operation
from console.change.values.plan import Plan, Step
from console.change.values.proof import ProofResult
from console.cluster.availability.regression import ServiceOutcomes, list_regressions
from console.cluster.availability.requests import has_undecided_refusals
from console.cluster.availability.returned_server import ReturnedServer, Trial
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.snapshot import Admin, Snapshot, SuccessState
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.services import list_service_nodes
from console.watch.polling.polling import Poller

ERROR_REPORTING_DELAY_S = 1.5
"""The time after which the counters of the load balancers show the effect of an operation."""
FAULT_CONFIRMATION_S = 5.0
"""The longest wait for first signs of a fault to be confirmed."""
RECOVERY_TIMEOUT_S = 35.0
"""Time for an announced interruption to end, and for its errors to leave the window of the counters."""
MAX_TRIAL_S = 15.0
"""The longest wait for more requests, after a returned server has failed or refused some of its first ones."""
MAX_REFUSAL_WAIT_S = 65.0
"""The longest wait until unusual refusals have ended as a burst, or have turned out to be failures."""


class ServiceGuard:
    """Compares the success of requests and writes with that before the first step."""

    def __init__(self, run: Run, poller: Poller, addresses: AddressGuard) -> None:
        self._addresses = addresses
        self._run = run
        self._poller = poller
        self._before = poller.observe()
        self._baseline = ServiceOutcomes(answers={}, faults={})
        self._overload = OverloadWatch(run.plan.target, self._before)
        self._tolerated_until_s = 0.0
        self._interrupted = False
        self._recovered_at_s = inf
        self._proved_step: Step | None = None
        """The step whose proof has held in the latest evaluation."""
        self._since_proof = RequestWatch(poller)
        """The requests since that proof has begun to hold."""

    @property
    def returned_server(self) -> ReturnedServer | None:
        return self._run.returned_server

    @property
    def is_overloaded(self) -> bool:
        """Whether the other servers have been seen not to carry the load of the target."""
        return self._overload.overload is not None

    def describe_server_failure(self) -> str | None:
        """How the server that this run has returned fails its clients; None if it does not."""
        server = self.returned_server
        return server.describe_failure(self._poller.observe()) if server else None

    def note_operation(self, op: Operation) -> None:
        """Note an operation before it is sent, so that all requests to a server that it returns count (rule 8)."""
        plan = self._run.plan
        snapshot = self._poller.observe()
        server = snapshot.find_server_of_service(plan.target)
        if op.new_admin_state is Admin.READY and (returns_node(plan) or plan.effect is Effect.ADD) and server:
            self._run.returned_server = ReturnedServer(name=server.name, before=snapshot)

    async def watch_rolled_back_server(self, before: Snapshot) -> str | None:
        """How the server that a rollback has restarted and returned fails its clients; None if it does not.

        A new process loads the files as they are now. `before` is the cluster right before the return.
        """
        server = before.find_server_of_service(self._run.plan.target)
        if server is None or server.name in self._baseline.faults:
            return None
        returned = ReturnedServer(name=server.name, before=before)
        await self._wait_for_requests(returned)
        return returned.describe_failure(self._poller.observe())

    def note_proof_result(self, step: Step, result: ProofResult) -> None:
        """Note each evaluation of a step's proof, so that the requests count from when it has begun to hold."""
        if result.is_satisfied and step is not self._proved_step:
            self._since_proof = RequestWatch(self._poller)
        self._proved_step = step if result.is_satisfied else None

    def have_requests_confirmed(self, step: Step, snapshot: Snapshot) -> bool:
        """Whether the proof of this step holds, and need not be watched for the rest of its `stable_for_s`."""
        if step is not self._proved_step:
            return False
        return self._since_proof.has_proved_service(snapshot) and step.proof.is_confirmed_by_requests(snapshot)

    def has_proved_service(self, snapshot: Snapshot) -> bool:
        """Whether enough requests have succeeded since the latest operation that clients can notice."""
        watch = self._run.since_effect
        return watch is not None and watch.has_proved_service(snapshot)

    def record_baseline(self) -> None:
        self._before = self._poller.observe()
        self._baseline = ServiceOutcomes.from_snapshot(self._before)
        self._overload = OverloadWatch(self._run.plan.target, self._before)

    def can_be_cause(self) -> bool:
        """Whether this run can have caused what clients get now."""
        return can_have_caused_failure(self._run.plan, self._before, self._poller.observe())

    def tolerate_announced_outage(self, op: Operation) -> None:
        """Tolerate a brief outage for an election, a moved address, a member's step or an undrained stop (rule 3)."""
        snapshot = self._poller.observe()
        member = snapshot.find_member_of_service(self._run.plan.target)  # its steps can cause an election
        server = snapshot.find_server_of_service(op.stopped_service) if op.stopped_service else None
        if op.causes_election or op.moves_virtual_address or member or (server and server.is_always_ready):
            self.tolerate_brief_outage()

    def tolerate_brief_outage(self) -> None:
        """Note something that the operator has agreed to, and that clients notice for a moment."""
        self._tolerated_until_s = time.monotonic() + RECOVERY_TIMEOUT_S
        self._interrupted = False
        self._recovered_at_s = inf

    def may_still_recover(self) -> bool:
        """Whether the time for an announced interruption still runs, and the operator still waits."""
        is_waited_for = not (self._run.stopped_by or self._run.confirmation.is_repair)
        return is_waited_for and time.monotonic() < self._tolerated_until_s

    def find_regression(self, snapshot: Snapshot) -> str | None:
        """What has got worse, beyond what was announced; None if nothing has, or if rule 4 applies."""
        if self._must_return_node():
            return None
        harm = self._compare(snapshot)
        now_s = time.monotonic()
        # The counters may show the errors of an interruption a few seconds after writes have recovered.
        if now_s >= min(self._tolerated_until_s, self._recovered_at_s + FAULT_CONFIRMATION_S):
            return harm
        if harm or snapshot.availability.needs_more_readings:
            self._interrupted = self._interrupted or bool(harm)
            self._recovered_at_s = inf
        elif self._interrupted:
            self._recovered_at_s = min(self._recovered_at_s, now_s)
        return None

    def find_reason_to_roll_back(self, step: Step, snapshot: Snapshot, answered_s: float) -> str | None:
        """Return the regression that the rollback of an unproved step may end; None if there is none.

        `answered_s` is when its operation was answered, by the monotonic clock.
        """
        since_s = time.monotonic() - answered_s
        if since_s < ERROR_REPORTING_DELAY_S:
            return None
        if step.op.reloaded_service and self._run.plan.detour:
            return self.find_regression(snapshot) if self.can_be_cause() else None
        if step.undo is None or step.undo.is_wait:
            return None
        if step.op.stopped_service:
            result = step.proof.evaluate(snapshot, since_s)
            if not result.is_satisfied and not result.is_data_missing:
                return self._compare(snapshot)  # something else was stopped, so this is not the announced outage
        if not self.can_be_cause():
            return None
        # A node that returns is needed all the more if others fail.
        if self.returned_server:
            return self.returned_server.describe_failure(snapshot)
        is_return = step.undo.interrupts_service or step.op.started_service or step.op.new_admin_state is Admin.READY
        own_nodes = list_service_nodes(snapshot.nodes, self._run.plan.target)
        if is_return and not any(map(ServiceOutcomes.from_snapshot(snapshot).faults.get, own_nodes)):
            return None
        return self.find_regression(snapshot)

    async def watch_after_step(self, number: int, began_s: float) -> str | None:
        """Wait until the effect of a step that began at `began_s` (monotonic) is visible; return any regression."""
        steps = self._run.plan.steps
        op = steps[number - 1].op
        self.tolerate_announced_outage(op)
        await self._addresses.wait_for_clients()
        has_started = self._note_started_server(steps[number - 1])
        if self.returned_server and (has_started or _gives_full_share(self._run.plan, number)):
            await self._wait_for_requests(self.returned_server)
        if op.causes_election or op.stopped_service:  # clients notice these at the end of the step
            began_s = time.monotonic()
            self._run.since_effect = RequestWatch(self._poller)
        elif op.affects_clients and not self._is_proved_by_drain(steps, number):
            self._run.since_effect = self._since_proof
        if self._must_return_node(number) or self.describe_server_failure():
            return None
        continues_in_next_step = number < len(steps) and not steps[number].op.affects_clients
        needs_requests = not _is_proved_in_maint(steps[number - 1])
        harm: str | None = None

        def is_decided() -> bool:
            nonlocal harm
            snapshot = self._poller.observe()
            harm = self._addresses.find_failure(snapshot) or self.find_regression(snapshot)
            is_watched = not self._must_wait(snapshot, began_s, needs_requests=needs_requests)
            return is_watched or bool(harm or self._run.stopped_by or continues_in_next_step)

        await wait_until(is_decided, inf)
        return harm

    async def may_have_stopped_service(self) -> bool:
        """Whether the run may have stopped all requests, after a regression.

        The reading with its first errors also has earlier successes, so the next one decides.

        The target is read again first: the load balancers may have noticed its loss sooner than this console.
        """
        await self._poller.read_for_proof(self._run.plan.target)
        delay_s = ERROR_REPORTING_DELAY_S if self._poller.observe().availability.requests.traffic.failed else 0.0
        return await wait_until(lambda: _is_service_stopped(self._run.plan, self._poller.observe()), delay_s)

    def _note_started_server(self, step: Step) -> bool:
        """Whether this step has shown that a server which was never taken out gets clients again; see rule 8."""
        plan = self._run.plan
        if plan.effect is not Effect.START or not step.op.is_wait or not isinstance(step.proof, ServesTraffic):
            return False
        self._run.returned_server = ReturnedServer(name=step.proof.server, before=self._poller.observe())
        return True

    async def _wait_for_requests(self, server: ReturnedServer) -> None:
        """Wait until a returned server has answered some requests, or has failed (rule 8).

        Without clients, there is nothing to wait for.
        """
        began_s = time.monotonic()

        def is_decided() -> bool:
            snapshot = self._poller.observe()
            watched_s = time.monotonic() - began_s
            if self._run.stopped_by or server.judge(snapshot) is not Trial.UNDECIDED:
                return True
            if has_undecided_refusals(snapshot):
                return watched_s >= MAX_REFUSAL_WAIT_S
            if server.has_bad_signs(snapshot):
                return watched_s >= MAX_TRIAL_S
            return not snapshot.load.requests_per_s or watched_s >= FAULT_CONFIRMATION_S

        await wait_until(is_decided, inf)

    def _is_proved_by_drain(self, steps: Sequence[Step], number: int) -> bool:
        """Return whether this step is the maintenance after a drain that requests have proved (rule 1).

        If certain clients can reach a drained server, its maintenance has an effect and a wait of its own.
        """
        if number < 2:
            return False
        previous, step, *later = steps[number - 2 :]
        follows_drain = previous.proof.waits_for_sessions and step.op.new_admin_state is Admin.MAINT
        has_own_wait = any(each.proof.waits_for_sessions for each in later)
        return follows_drain and not has_own_wait and self.has_proved_service(self._poller.observe())

    def _must_return_node(self, done: int | None = None) -> bool:
        """Whether the run only has its node left to return (rule 4).

        `done` counts the completed steps; by default, the newest one is still running.
        """
        plan = self._run.plan
        unproved = plan.steps[max(0, self._run.step - 1) if done is None else done :]
        if not returns_node(plan) or any(step.op.interrupts_service for step in unproved):
            return False
        unsent = [step.op for step in plan.steps[self._run.step :]]
        if self.returned_server:  # such as the line that makes its return last
            return bool(unsent)
        return any(op.started_service or op.new_admin_state is Admin.READY or op.moves_virtual_address for op in unsent)

    def _must_wait(self, snapshot: Snapshot, began_s: float, *, needs_requests: bool) -> bool:
        """Whether it is too early to judge a step (rule 1), or a tolerated interruption still lasts (rule 3).

        After a step without an effect on clients, the time counts from the operation before it.
        """
        watch = self._run.since_effect
        is_proved = not needs_requests or self.has_proved_service(snapshot)
        delay_s = ERROR_REPORTING_DELAY_S if snapshot.load.requests_per_s and not is_proved else 0.0
        due_s = min(began_s, watch.began_s if watch else inf) + delay_s
        if snapshot.availability.needs_more_readings and not is_outage_confirmed(self._run.plan):
            due_s = began_s + (MAX_REFUSAL_WAIT_S if has_undecided_refusals(snapshot) else FAULT_CONFIRMATION_S)
        return bool(self._compare(snapshot)) or self._overload.has_first_signs or time.monotonic() < due_s

    def _compare(self, snapshot: Snapshot) -> str | None:
        """What has got worse since the first step, apart from what rules 5 to 7 and 9 ignore; or nothing."""
        plan = self._run.plan
        if is_outage_confirmed(plan):
            return None
        is_repair = self._run.confirmation.is_repair
        ignored = {"requests"} if is_repair else set()
        changes_follow = any(not step.op.is_wait for step in plan.steps[self._run.step :])
        if not changes_follow and not plan.causes_election and not snapshot.find_member_of_service(plan.target):
            ignored.add("writes")  # this run cannot be their cause, and has nothing left to hold back
        # An outage that grows, or becomes visible, must not stop its repair.
        action = find_action(plan.action)
        may_repair = plan.impact.is_harmless and not plan.reassurance
        repairs_servers = may_repair and action.tier != "replica_set" and not plan.impact.before.servers_up
        if is_repair or repairs_servers or action.repairs_replica_set:
            ignored |= {
                name for name, before in self._baseline.answers.items() if before.result is not SuccessState.YES
            }
        if "requests" not in ignored:
            self._overload.add_reading(snapshot, time.monotonic())
        regressions = list_regressions(self._baseline, ServiceOutcomes.from_snapshot(snapshot), ignored)
        return "; ".join(filter(None, (self._overload.overload, *regressions))) or None


def _is_proved_in_maint(step: Step) -> bool:
    """Return whether this is the wait of a drain whose maintenance has a wait of its own, which then proves both.

    Such a wait has no minimum time. First signs of a fault still hold the maintenance back.
    """
    return isinstance(step.proof, NoSessions) and step.proof.precedes_maint and not step.stable_for_s


def _gives_full_share(plan: Plan, number: int) -> bool:
    """Whether the target gets its share of the clients from this step on. A new server begins with a low weight."""
    op = plan.steps[number - 1].op
    if plan.effect is not Effect.ADD:
        return op.new_admin_state is Admin.READY
    return op.affects_clients and not any(step.op.affects_clients for step in plan.steps[number:])


def _is_service_stopped(plan: Plan, snapshot: Snapshot) -> bool:
    """Whether no request succeeds any more, and neither the replica set nor the loss of the target explains that."""
    requests = snapshot.availability.requests
    has_only_errors = requests.is_failing and requests.traffic.failed > 0 and not requests.traffic.succeeded_per_s
    has_other_cause = snapshot.availability.writes.is_failing or is_down(snapshot, plan.target)
    return (requests.result is SuccessState.NO or has_only_errors) and not has_other_cause


def is_outage_confirmed(plan: Plan) -> bool:
    """Whether the operator has confirmed the plan as an outage.

    A switch to backup servers is none. It is unsafe because they may fail the clients, and is rolled back if they do.
    """
    after = plan.impact.after
    relies_on_backups = plan.impact.before.servers_up and not after.servers_up and after.backup_server_count
    if relies_on_backups and DOWNTIME_PARAMETER not in plan.parameters:
        return False
    only_deletes_data = plan.impact.is_irreversible and not plan.effect.stops_service
    return plan.impact.grade is SafetyGrade.UNSAFE and not only_deletes_data


def returns_node(plan: Plan) -> bool:
    return plan.effect.returns_to_service or any(step.op.started_service for step in plan.steps)
