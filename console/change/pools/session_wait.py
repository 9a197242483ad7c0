"""Waits for the sessions that a snapshot does not show: those of old workers, and those that nothing counts."""

import asyncio
import time
from collections.abc import Sequence

from console.change.model.proof import ProofResult
from console.change.pools.proofs import NoSessions, pool_at
from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Admin, PoolMember, Snapshot
from console.cluster.text import clean, count, join_names
from console.ports.instances import PluginInstances
from console.ports.protocols import FindsOldWorkers, OldWorkers
from console.ports.secrets import describe_error

GRACE_S = 30.0
"""How long sessions that cannot be seen get to end."""
READ_EVERY_S = 0.5
READ_WITHIN_S = 10.0


def limit_grace_s(deadline_s: float) -> float:
    """The grace period; it ends well before the deadline, at which the step would fail."""
    return min(GRACE_S, deadline_s / 2)


class Remark(Immutable):
    """Why one load balancer may still have sessions."""

    text: str
    waits: bool


class SessionWait:
    """The reads of one step that waits for sessions; old workers are read at no other time."""

    def __init__(self, proof: NoSessions, reach: PluginInstances, deadline_s: float) -> None:
        self._proof = proof
        self._reach = reach
        self._grace_s = limit_grace_s(deadline_s)
        self._workers: dict[str, OldWorkers] = {}
        self._read_s = float("-inf")

    async def evaluate(self, snapshot: Snapshot, since_s: float, *, sessions_ended: bool = False) -> ProofResult:
        """The result after `since_s` seconds; with `sessions_ended`, the operator has accepted that requests fail."""
        counted = self._proof.look(snapshot, since_s)
        if not counted.holds:
            return counted
        pools: dict[str, list[PoolMember]] = {}
        for pool in filter(None, (pool_at(snapshot, place) for place in self._proof.places)):
            pools.setdefault(pool.balancer, []).append(pool)
        if time.monotonic() - self._read_s >= READ_EVERY_S:
            await asyncio.gather(*(self._read(name, entries) for name, entries in pools.items()))
            self._read_s = time.monotonic()
        remarks = [remark for name, entries in pools.items() if (remark := self._judge(name, entries, since_s))]
        text = "; ".join(remark.text for remark in remarks)
        if not any(remark.waits for remark in remarks):
            return ProofResult(True, text or self._describe_success())
        if sessions_ended:
            return ProofResult(True, f"{text}; these sessions cannot be ended, and fail when the server stops")
        return ProofResult(False, text)

    def _describe_success(self) -> str:
        if not self._proof.uncounted:
            return self._proof.says
        names = join_names(place.balancer for place in self._proof.uncounted)
        return f"no request in flight: the old workers of {names} have ended"

    async def _read(self, name: str, pools: Sequence[PoolMember]) -> None:
        port = self._reach.balancers.get(name)
        if not isinstance(port, FindsOldWorkers):
            return
        try:
            async with asyncio.timeout(READ_WITHIN_S):
                found = await port.find_old_workers(sorted({pool.address for pool in pools}))
        except TimeoutError:
            found = OldWorkers(problem=f"no answer within {READ_WITHIN_S:g} s")
        except Exception as error:  # noqa: BLE001 - a plugin may raise anything
            found = OldWorkers(problem=f"its plugin failed: {describe_error(error)}")
        before = self._workers.get(name)
        if not (found.problem and before and before.process_ids):  # a failed read does not show that they have ended
            self._workers[name] = found

    def _judge(self, name: str, pools: Sequence[PoolMember], since_s: float) -> Remark | None:
        """None if this load balancer certainly has no session."""
        workers, server = self._workers.get(name), pools[0].server
        old = _describe(name, workers.process_ids) if workers and workers.process_ids else ""
        if workers and old and workers.connections != 0:
            number = workers.connections
            connections = "an unknown number of connections" if number is None else count(number, "connection")
            return Remark(f"{old} with {connections} to {server}", waits=True)
        # Sticky clients reach a draining server through the current workers, too.
        if any(p.sessions is None and (workers is None or (p.sticky and p.admin is Admin.DRAIN)) for p in pools):
            return self._allow_grace(f"the sessions of {server} on {name} cannot be seen", since_s)
        if workers and workers.problem:
            text = f"sessions from before a reload of {name} cannot be seen ({clean(workers.problem)})"
            return self._allow_grace(text, max(since_s, workers.reloaded_s))
        if workers and old:
            # It may still be receiving a request that it will send to this server.
            return self._allow_grace(f"{old} without a connection to {server}", max(since_s, workers.reloaded_s))
        return None

    def _allow_grace(self, text: str, passed_s: float) -> Remark:
        if passed_s < self._grace_s:
            return Remark(f"{text}: waiting for a grace period of {self._grace_s:g} s", waits=True)
        return Remark(f"{text}: the grace period of {self._grace_s:g} s is over", waits=False)


def _describe(balancer: str, process_ids: Sequence[int]) -> str:
    return f"{balancer} has {count(len(process_ids), 'old worker')} (PID {', '.join(map(str, process_ids))})"
