"""One change at a time: a lock for the consoles of this machine, then the lease for those of all machines."""

import shlex

from console.change.engine.lease import HeldLease, NotGranted, holder_says
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.run import Run, RunRefused
from console.change.journal.host_lock import HostLock, HostLockTaken
from console.change.journal.record import writer
from console.change.model.events import EventKind, sentences
from console.change.model.plan import refusals
from console.change.planning.planner import make_takeover_check
from console.change.planning.registry import action_named
from console.cluster.snapshot.activity import Activity
from console.ports.protocols import Holder, Refused, Unclear

ONLY_WITHOUT = "Without it you can only change app servers and load balancers, or repair the replica set"
HOW_WITHOUT = "To continue without it, make sure that no other change is running, give --without-lease and type"


class LockLost(Exception):
    """The run no longer holds the lock and must not send anything; the message gives the reason."""


def owner() -> str:
    """The user and host of this console: `ann@bastion1`."""
    return f"{writer()['user.name']}@{writer()['host.name']}"


class ClusterLock:
    """The right of one run to change the cluster."""

    def __init__(self, run: Run, cluster: LiveCluster) -> None:
        self.degraded = False
        """The lease could not be acquired, and the operator continues without it."""
        self._run = run
        self._cluster = cluster
        self._host_lock: HostLock | None = None
        self._lease: HeldLease | None = None

    @property
    def last_holder(self) -> Holder | None:
        """Holder of the lease for the last change."""
        return self._lease.state.last if self._lease else None

    @property
    def details(self) -> dict[str, object]:
        """Details for the journal."""
        return {"fence": self._lease.state.fence} if self._lease else {}

    async def acquire(self) -> None:
        """Acquire the lock. Raises RunRefused or JournalError."""
        run, journal = self._run, self._cluster.journal
        try:
            change = f"{run.plan.action} {run.plan.target}"
            self._host_lock = HostLock.acquire(journal.path.parent, journal.cluster, run.id, change)
            if self._cluster.lease_store is None:
                return
            self._lease = await HeldLease.begin(
                self._cluster.lease_store,
                owner=owner(),
                run=run.id,
                reason=run.confirmation.reason,
                words=lambda: ": ".join([run.plan.title, *(event.says for event in run.events[-1:])]),
                activity=Activity(run.plan.action, run.plan.target, run.plan.effect),
                ttl_s=self._cluster.safety.lease_ttl_s,
                takes_over=(run.id, *self._host_lock.dead),
            )
        except (HostLockTaken, NotGranted) as other:
            raise RunRefused(f"another change is running: {other}") from None
        except (Refused, Unclear) as problem:
            await self._continue_without_lease(f"Could not acquire the lease: {problem}")
        else:
            await self._report_takeover(self._lease, self._host_lock)
            if run.plan.causes_election:
                await self._check_last_set_change(self._lease)

    async def check(self, step: int | None = None, *, changes_set: bool = False) -> None:
        """Make sure that the run still holds the lock. Raises LockLost or JournalError.

        `changes_set`: the replica set must also store that this run changes it.
        """
        reason = ""
        if self._host_lock and not self._host_lock.held:
            reason = "the loss of the lock on this machine: its file was deleted, so another console can get the lock"
        elif self._lease:
            reason = await self._lease.lost(f"{self._run.plan.action} {self._run.plan.target}" if changes_set else "")
        if reason:
            detail = {"says": reason, **self.details}
            await self._cluster.journal.append("lease.lost", run=self._run.id, step=step, detail=detail)
            raise LockLost(reason)

    async def release(self) -> None:
        """Release it, whatever the outcome of the run; never raises."""
        if self._lease:
            await self._lease.end()
        if self._host_lock:
            # Dead runs stay recorded until a lease was acquired: only then are their leases certainly gone.
            self._host_lock.release(settled=self._lease is not None or self._cluster.lease_store is None)

    async def _continue_without_lease(self, problem: str) -> None:
        """Raises RunRefused unless the operator has confirmed it."""
        run, journal = self._run, self._cluster.journal
        if run.plan.refusals:  # without a Primary there is no lease: show the cause
            problem = f"{refusals(run.plan.refusals)}; {problem}"
        if action_named(run.plan.action).needs_lease:
            raise RunRefused(sentences(problem, ONLY_WITHOUT))
        if not run.confirmation.without_lease:
            option = f"`--confirm {shlex.quote(journal.cluster)}`"
            raise RunRefused(sentences(problem, f"{HOW_WITHOUT} {journal.cluster} ({option})"))
        self.degraded = True
        reason = run.confirmation.reason
        await journal.append("lease.degraded", run=run.id, reason=reason, detail={"says": problem})
        await run.tell(EventKind.DOING, None, sentences(problem, "Continuing without it, as confirmed"))

    async def _report_takeover(self, lease: HeldLease, host_lock: HostLock) -> None:
        """Report a lease that its previous holder did not release. Raises RunRefused if a person has not seen it."""
        before, journal = lease.state.before, self._cluster.journal
        if before is None or before.run == self._run.id:
            return
        message = f"taken over (fence {lease.state.fence}); not released before: {holder_says(before)}"
        if interrupted := next((left.says for left in journal.unfinished() if left.run == before.run), ""):
            message = f"{message}; {interrupted}"
        await journal.append("lease.taken_over", run=self._run.id, detail={"says": message, **self.details})
        was_shown = before.run in host_lock.dead or make_takeover_check(before) in self._run.plan.checks
        if self._run.confirmation.interactive and not was_shown:
            raise RunRefused(f"another change did not finish: {holder_says(before)}. Check it, then confirm again")
        await self._run.tell(EventKind.DOING, None, f"lease {message}")

    async def _check_last_set_change(self, lease: HeldLease) -> None:
        """Refuse a second election or reconfiguration within `block_s`, which would cause flapping."""
        run, change, block_s = self._run, lease.state.set_change, self._cluster.safety.block_s
        if change is None or change.run == run.id or (change.finished and change.ago_s >= block_s):
            return
        when = f"{change.what} by {change.by} (run {change.run}), {change.ago_s:.0f} s ago"
        state = f"less than {block_s:g} s" if change.finished else "and its run has not ended"
        message = f"the replica set has just been changed: {when}, {state}"
        if not run.confirmation.again:
            raise RunRefused(f"{message}. Wait, or check the set and give --again")
        reason = run.confirmation.reason
        await self._cluster.journal.append("override", run=run.id, reason=reason, detail={"says": message})
