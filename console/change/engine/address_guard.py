"""Keeps the virtual addresses on load balancers that serve clients, in every step and rollback.

1. Right before a load balancer may take addresses again, it is tested: it may have loaded other files since the plan.
2. A step that may move an address is watched (move_watch.py). If clients fail, it is rolled back at once.
3. That rollback brings the address back, also if the former holder would not take it from a running host. The other
   hosts then leave the election for a moment.
4. After a failed reload, an address moves only to a standby that has just passed its test.

Example: with `nopreempt`, clients fail after `stop lb1` has moved the address to lb2. The rollback starts the failover
program on lb1. By rule 3, it also stops that on lb2, and starts it again once lb1 has the address.
"""

import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from console.base.system.waiting import wait_until
from console.base.values.text import join_names
from console.change.engine.move_watch import MoveWatch
from console.change.engine.state_keeper import StateKeeper
from console.change.operations.balancers.failover import explain_missing_detour
from console.change.operations.balancers.operations import StartOrStopFailoverService
from console.change.operations.balancers.proofs import FailoverServiceInState
from console.change.values.operation import Operation
from console.change.values.plan import Step
from console.change.values.proof import ProofResult, is_outdated
from console.cluster.routing.virtual_addresses import find_failover_status, list_rivals
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.failover import FailoverStatus
from console.ports.protocols import Verb
from console.watch.polling.polling import Poller

RETURN_TIMEOUT_S = 20.0


class AddressGuard:
    """Guards the virtual addresses during one run. It does nothing for steps that move no address."""

    def __init__(self, poller: Poller, sender: StateKeeper) -> None:
        self._poller = poller
        self._sender = sender
        self._watch: MoveWatch | None = None

    @property
    def failure(self) -> str | None:
        """How clients have failed after the present step; None if that has not been found."""
        return self._watch.failure if self._watch else None

    def find_failure(self, snapshot: Snapshot) -> str | None:
        return self._watch.find_failure(snapshot) if self._watch else None

    async def find_rejoin_problem(self, op: Operation) -> str | None:
        """Why the load balancer may not take addresses again; None if it may (rule 1).

        While clients fail after a move, there is no time for it, and the former holder has just worked.
        """
        if not op.started_failover or self.failure:
            return None
        return op.find_rejoin_problem(await self._poller.read_standbys())

    @asynccontextmanager
    async def watch_step(self, step: Step) -> AsyncIterator[None]:
        """Watch the clients while a step may move an address (rule 2). The block includes the rollback."""
        self._watch = self._make_watch(step)
        if self._watch is None:
            yield
            return
        async with self._watch.send_requests():
            yield
            if self.failure:
                await self._watch.wait_for_recovery()
                await self._poller.read_probes()  # the result of the run counts all their failures
        self._watch = None

    async def wait_for_clients(self) -> None:
        """Wait, after the proof of a move, until it is known whether clients are served."""
        if self._watch:
            await self._watch.wait_for_decision()

    async def find_detour_problem(self, node: str) -> str | None:
        """Why the addresses of this load balancer must stay there, after a new test of the standbys (rule 4)."""
        return explain_missing_detour(await self._poller.read_standbys(), node)

    async def bring_addresses_back(self, number: int, undo: Operation) -> str | None:
        """Return the addresses to their former holder, after the rollback has been sent (rule 3).

        Returns what is not as before the step. Raises LockLost.
        """
        node = undo.started_failover or undo.stopped_failover
        if not (self._watch and self.failure and node):
            return None
        own = find_failover_status(self._watch.before, node)
        if own is None or not own.held_addresses:
            return None
        began_s = time.monotonic()
        rivals = list_rivals(self._watch.before, own)
        for rival in rivals:
            await self._send(number, rival, "stop", f"return the address to {own.node}: stop {rival.title}")
        problems = []
        if not await wait_until(lambda: self._holds_again(own, began_s), RETURN_TIMEOUT_S):
            problems.append(f"{join_names(own.held_addresses)} did not return to {own.node}")
        for rival in rivals:
            if not (result := await self._start_again(number, rival)).is_satisfied:
                problems.append(f"{result.message}; run `start {rival.node}`")
        return "; ".join(problems) or None

    def _make_watch(self, step: Step) -> MoveWatch | None:
        op = step.op
        if not op.moves_virtual_address or step.undo is None:
            return None
        if op.started_failover:
            return MoveWatch(self._poller, joining_node=op.started_failover)
        own = find_failover_status(self._poller.snapshot(), op.stopped_failover or "")
        return MoveWatch(self._poller) if own and own.held_addresses else None

    def _holds_again(self, before: FailoverStatus, began_s: float) -> bool:
        now = find_failover_status(self._poller.snapshot(), before.node)
        if now is None or is_outdated(now.age_s, time.monotonic() - began_s):
            return False
        return set(before.held_addresses) <= set(now.held_addresses)

    async def _start_again(self, number: int, host: FailoverStatus) -> ProofResult:
        await self._send(number, host, "start", f"start {host.title} again")
        began_s = time.monotonic()
        proof = FailoverServiceInState(host.node, is_failover_running=True)
        return await wait_until(
            lambda: proof.evaluate(self._poller.snapshot(), time.monotonic() - began_s),
            RETURN_TIMEOUT_S,
            holds=lambda result: result.is_satisfied,
        )

    async def _send(self, number: int, host: FailoverStatus, verb: Verb, description: str) -> None:
        op = StartOrStopFailoverService(host.node, verb)
        await self._sender.send(number, op, description, RETURN_TIMEOUT_S, rolls_back=True)
