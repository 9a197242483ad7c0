"""Gives one run at a time the right to change the cluster.

Invariant: a run sends an operation only while it holds the lock. The lock has two parts: a file lock excludes the
consoles with the same state directory, and the lease in the replica set excludes all others.

1. If another run holds either part, this run is refused. It does not wait.
2. If the replica set cannot grant the lease, the run continues with the file lock alone, but only if its action allows
   that and the operator has confirmed it. Otherwise a replica set without a Primary could never be repaired.
3. An expired lease is taken over. Its change is unfinished, so the confirmed plan must have named that.
4. An election or reconfiguration is refused within `block_s` of the last one, unless the operator insists.
5. The lock is checked before each operation. A run that has lost it sends nothing more, not even a rollback, because
   another operator may be at work. A step that only waits does not ask the replica set.
6. A run that waits for a copy of data releases the lock (copy_wait.py). To get it again, it waits where rules 1, 2 and
   4 would refuse it. It reports a takeover by rule 3, because nobody may be watching by then. A run that has begun
   without the lease continues without it, because the copy may be what the lease waits for.

Example: Ann's laptop is suspended during `restart app2`, and her lease expires. Bob's next plan shows her unfinished
change, and takes the lease by rule 3. When the laptop wakes up, Ann's run stops by rule 5.
"""

import shlex
import time
from math import inf
from typing import Never

from console.base.system.tasks import TaskOwner
from console.base.values.duration import format_rounded_duration
from console.change.engine.lease import HeldLease, LeaseTaken, describe_holder
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.run import Run, RunRefused
from console.change.journal import events
from console.change.journal.host_lock import HostLock, HostLockTaken
from console.change.journal.record import format_user_at_host
from console.change.planning.registry import find_action
from console.change.planning.rules.common import check_lease_takeover
from console.change.sharing.sharing import RunTakenOver
from console.change.values.events import EventKind, join_sentences
from console.change.values.plan import describe_blocking_checks
from console.cluster.replication.arbiters import describe_losses_without_lease
from console.cluster.snapshot.activity import Activity, Effect
from console.ports.protocols import Holder, LeaseStore, Refused, Unclear

NO_LEASE_EXPLANATION = "Without it you can only move clients, or repair nodes that have failed"
NO_LEASE_HINT = "To continue without it, make sure that no other change is running, give --without-lease and type"
MAX_RENEWAL_AGE_S = 1.0
"""The age up to which a renewal counts as a check of the lease. Later, this process may have been suspended."""


class LockLost(Exception):
    """The run no longer holds the lock and must not send anything; the message gives the reason."""


class ClusterLock:
    """The right of one run to change the cluster."""

    def __init__(self, run: Run, cluster: LiveCluster) -> None:
        self.without_lease = False
        """Whether the lease could not be acquired, and the operator continues without it."""
        self._has_begun_without_lease = False
        self._run = run
        self._cluster = cluster
        self._host_lock: HostLock | None = None
        self._lease: HeldLease | None = None
        self._repeated_releases = TaskOwner()

    @property
    def previous_lease_holder(self) -> Holder | None:
        """Holder of the lease for the last change."""
        return self._lease.state.last if self._lease else None

    @property
    def fence(self) -> int | None:
        """The number of the lease."""
        return self._lease.state.fence if self._lease else None

    async def acquire(self) -> None:
        """Acquire the lock. Raises RunRefused or JournalError."""
        run = self._run
        try:
            host_lock = self._acquire_host_lock()
            if self._cluster.lease_store is None:
                return
            lease = await self._acquire_lease(self._cluster.lease_store, host_lock)
        except (HostLockTaken, LeaseTaken) as error:
            raise RunRefused(f"another change is running: {error}. Try again when it has ended") from None
        except (Refused, Unclear) as problem:
            await self._continue_without_lease(f"Could not acquire the lease: {problem}")
        else:
            await self._report_takeover(lease, host_lock)
            if run.plan.causes_election:
                await self._check_last_set_change(lease)

    async def suspend(self) -> None:
        """Release the lock, although the run continues (rule 6)."""
        await self.release()
        if self._lease and not self._lease.is_released:
            self._repeated_releases.start("releasing the lease", self._lease.keep_releasing())
        self._lease = None
        self.without_lease = False
        self._run.is_in_background = True

    async def try_to_resume(self) -> str | None:
        """Acquire the lock again; return why that is not possible now (rule 6). Raises JournalError."""
        if cooldown := self._describe_cooldown():
            return cooldown
        async with self._cluster.lock_queue:
            try:
                host_lock = self._acquire_host_lock()
                if self._cluster.lease_store:
                    lease = await self._acquire_lease(self._cluster.lease_store, host_lock)
                    await self._report_takeover(lease, host_lock)
            except (HostLockTaken, LeaseTaken) as error:
                await self.release()
                return f"another change is running: {error}"
            except (Refused, Unclear) as problem:
                if not self._has_begun_without_lease:
                    await self.release()
                    return f"cannot acquire the lease: {problem}"
                self.without_lease = True
            self._run.is_in_background = False
        return None

    async def check_held(self, step: int | None = None, *, changes_set: bool = False) -> None:
        """Make sure that the run still holds the lock. Raises LockLost or JournalError.

        `changes_set`: the replica set must also store that this run changes it.
        """
        await self._check_host_lock(step)
        if self._lease and (reason := await self._lease.read_loss_reason(self._describe_set_change(changes_set))):
            await self._report_loss(reason, step)

    async def check_known_loss(self, step: int) -> None:
        """Check that the run holds the lock, but ask the replica set only if the lease is in doubt."""
        await self._check_host_lock(step)
        if self._lease and self._lease.is_in_doubt:
            await self.check_held(step)

    async def share_and_check_held(self, step: int, *, changes_set: bool) -> None:
        """Share the run, and then do what `check_held` does. A run that a colleague has taken over has lost the lock.

        If possible, the same request renews the lease. Unless that has just succeeded, the lease is checked separately.
        """
        renewed_s = -inf

        def note_renewal() -> None:
            nonlocal renewed_s
            renewed_s = time.monotonic()

        if sharing := self._cluster.sharing:
            change = self._describe_set_change(changes_set)
            writer = self._lease.make_renewing_writer(change, note_renewal) if self._lease else None
            try:
                with sharing.write_next_with(writer):
                    await sharing.share_run(self._run.id, insist=not self.without_lease)
            except RunTakenOver as takeover:
                raise LockLost(f"the takeover by {takeover.owner}") from None
        if time.monotonic() - renewed_s > MAX_RENEWAL_AGE_S:
            await self.check_held(step, changes_set=changes_set)
        else:
            await self.check_known_loss(step)

    async def release(self) -> None:
        """Release the lock, whatever the outcome of the run; never raises."""
        if self._lease:
            await self._lease.release()
        if self._host_lock:
            # Dead runs stay recorded until a lease was acquired: only then are their leases certainly gone.
            self._host_lock.release(
                forget_dead=self._lease is not None or self._cluster.lease_store is None,
                leaves_lease=self._lease is not None and not self._lease.is_released,
            )
            self._host_lock = None

    async def close(self) -> None:
        """Release the lock at the end of the run. A lease that still could not be released then expires."""
        await self.release()
        await self._repeated_releases.close()

    async def _check_host_lock(self, step: int | None) -> None:
        if self._run.is_in_background:
            raise LockLost("the wait for a copy of data, during which it holds no lock")
        if self._host_lock and not self._host_lock.is_held:
            reason = "the loss of the lock on this machine: its file was deleted, so another console can get the lock"
            await self._report_loss(reason, step)

    async def _report_loss(self, reason: str, step: int | None) -> Never:
        """Record the loss of the lock, and raise LockLost. Raises JournalError if it cannot be recorded."""
        event = events.LeaseLost(message=reason, fence=self.fence)
        await self._cluster.journal.write(event, run=self._run.id, step=step)
        raise LockLost(reason)

    def _describe_set_change(self, changes_set: bool) -> str:
        return f"{self._run.plan.action} {self._run.plan.target}" if changes_set else ""

    def _acquire_host_lock(self) -> HostLock:
        """Acquire the lock of this machine. Raises HostLockTaken or JournalError."""
        journal = self._cluster.journal
        change = f"{self._run.plan.action} {self._run.plan.target}"
        self._host_lock = HostLock.acquire(journal.path.parent, journal.cluster, self._run.id, change)
        return self._host_lock

    async def _acquire_lease(self, store: LeaseStore, host_lock: HostLock) -> HeldLease:
        """Acquire the lease in the replica set. Raises LeaseTaken, Refused or Unclear."""
        run = self._run
        snapshot = self._cluster.poller.snapshot()
        if not snapshot.lease and (losses := describe_losses_without_lease(snapshot)):
            raise Refused(losses)  # an attempt would prolong the outage, and leave a claim that blocks the next change
        has_restarted = run.is_in_background and run.plan.effect.is_temporary  # a stop of its target is a fault now
        self._lease = await HeldLease.acquire(
            store,
            owner=format_user_at_host(),
            run=run.id,
            reason=run.confirmation.reason,
            status=lambda: ": ".join([run.plan.title, *(event.message for event in run.events[-1:])]),
            activity=Activity(run.plan.action, run.plan.target, Effect.OTHER if has_restarted else run.plan.effect),
            ttl_s=self._cluster.safety_settings.lease_ttl_s,
            takes_over=(run.id, *host_lock.crashed_run_ids),
        )
        return self._lease

    def _describe_cooldown(self) -> str | None:
        """Why the last change of the replica set delays this run; None if it does not (rules 4 and 6).

        It is read without the lease, so that this wait holds up no other change.
        """
        run = self._run
        change = self._cluster.poller.snapshot().last_replica_set_change
        block_s = self._cluster.safety_settings.block_s
        reconfigures = any(step.op.causes_election for step in run.plan.steps[run.step :])
        if not reconfigures or change is None or change.run == run.id or change.ago_s >= block_s:
            return None
        left = format_rounded_duration(max(1.0, block_s - change.ago_s))
        return f"the replica set has just been changed ({change.what} by {change.by}); {left} of the pause are left"

    async def _continue_without_lease(self, problem: str) -> None:
        """Record that the run continues without the lease. Raises RunRefused unless that is allowed and confirmed."""
        run = self._run
        journal = self._cluster.journal
        if run.plan.blocking_checks:  # without a Primary there is no lease: show the cause
            problem = f"{describe_blocking_checks(run.plan.blocking_checks)}; {problem}"
        if find_action(run.plan.action).needs_lease(run.plan, self._cluster.poller.snapshot()):
            raise RunRefused(join_sentences(problem, NO_LEASE_EXPLANATION))
        if not run.confirmation.without_lease:
            option = f"`--confirm {shlex.quote(journal.cluster)}`"
            raise RunRefused(join_sentences(problem, f"{NO_LEASE_HINT} {journal.cluster} ({option})"))
        self.without_lease = True
        self._has_begun_without_lease = True
        await journal.write(events.LeaseSkipped(message=problem), run=run.id, reason=run.confirmation.reason)
        await run.emit(EventKind.STEP_STARTED, None, join_sentences(problem, "Continuing without it, as confirmed"))

    async def _report_takeover(self, lease: HeldLease, host_lock: HostLock) -> None:
        """Report a lease that its previous holder did not release. Raises RunRefused unless the plan named it."""
        previous = lease.state.before
        journal = self._cluster.journal
        if previous is None or previous.run == self._run.id:
            return
        message = f"taken over from {previous.owner}, who did not finish: {previous.says} (run {previous.run})"
        interrupted = (run.summary for run in journal.list_unfinished_runs() if run.run_id == previous.run)
        message = "; ".join([message, *interrupted])
        await journal.write(events.LeaseTakenOver(message=message, fence=self.fence), run=self._run.id)
        was_shown = (
            previous.run in host_lock.crashed_run_ids
            or check_lease_takeover(previous) in self._run.confirmed_plan.checks
        )
        if not (was_shown or self._run.is_in_background):
            holder = describe_holder(previous)
            raise RunRefused(f"another change did not finish: {holder}. Check it, then confirm again")
        await self._run.emit(EventKind.STEP_STARTED, None, f"lease {message}")

    async def _check_last_set_change(self, lease: HeldLease) -> None:
        """Refuse a second election or reconfiguration within `block_s`, which would cause flapping."""
        run = self._run
        change = lease.state.set_change
        block_s = self._cluster.safety_settings.block_s
        if change is None or change.run == run.id or (change.finished and change.ago_s >= block_s):
            return
        when = f"{change.what} by {change.by} (run {change.run}), {change.ago_s:.0f} s ago"
        state = f"less than {block_s:g} s" if change.finished else "and its run has not ended"
        message = f"the replica set has just been changed: {when}, {state}"
        if not run.confirmation.skip_cooldown:
            raise RunRefused(f"{message}. Wait, or check the set and give --again")
        reason = run.confirmation.reason
        await self._cluster.journal.write(events.CooldownSkipped(message=message), run=run.id, reason=reason)
