"""The wait for a copy of data. It can take hours, so other changes must be possible meanwhile.

1. The run holds no lock while it waits. What clients get meanwhile does not stop it: it has nothing to hold back.
2. However the wait ends, the run takes the lock again, and waits for that if necessary. Only a stop needs no lock,
   and the removal of the member, which ends the run at once: a member that is added again is another run's.
3. It then reads the cluster again. If the reason to end the wait is gone, the wait continues.
4. Its further steps keep what others have changed in the configuration, and are judged again (precondition.py).
5. The default time limit counts from the last advance of the copy. A limit that the operator has given always holds.

Example: db4 has copied everything while Bob runs `restart db4`. The run waits for his lease by rule 2. It then finds
that db4 is behind again, releases the lease by rule 3, and gives the vote later.
"""

from collections.abc import Awaitable, Callable
from math import inf

from console.base.system.waiting import wait_until
from console.base.values.text import clean
from console.change.engine.cluster_lock import ClusterLock
from console.change.engine.holds import refresh_maintenance_holds
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.proof_reader import ProofEvaluator
from console.change.engine.run import Run
from console.change.engine.wait_progress import WaitProgress
from console.change.operations.members.other_members import adopt_other_members
from console.change.planning.registry import find_action
from console.change.values.plan import Plan
from console.change.values.proof import ProofResult
from console.cluster.snapshot import Health, MemberState, Snapshot
from console.cluster.snapshot.activity import Effect

LOCK_RETRY_INTERVAL_S = 1.0


class MemberLeft(Exception):
    """The member whose copy the run waits for was removed; the message names by whom, if that is known."""


class CopyWait:
    """Releases the lock of a run for such a wait, and takes it again."""

    def __init__(self, run: Run, cluster: LiveCluster, lock: ClusterLock, record_baseline: Callable[[], None]) -> None:
        """Prepare the wait. `record_baseline` makes what clients get now the measure for the rest of the run."""
        self._run = run
        self._cluster = cluster
        self._lock = lock
        self._record_baseline = record_baseline

    async def wait(
        self, prove: Callable[[], Awaitable[ProofResult | None]], reader: ProofEvaluator, progress: WaitProgress
    ) -> ProofResult | None:
        """The result of `prove` that still stands when the run has the lock again; None if the run was stopped.

        Raises MemberLeft.
        """
        run = self._run
        cluster = self._cluster
        while True:
            await self._lock.suspend()
            result = await prove()
            if result is None or not await self._take_lock(progress):
                return None
            await refresh_maintenance_holds(cluster, self._lock)
            snapshot = await cluster.poller.refresh(background=False, nodes=(run.plan.target,))
            self._require_member(snapshot)
            if self._still_stands(result, await reader.evaluate()):
                run.plan = adopt_other_members(run.plan, snapshot, cluster.plugins, has_waited=True)
                return result

    def observe(self, snapshot: Snapshot) -> None:
        """Look at one snapshot of the wait, for a takeover or the removal of the member. Raises MemberLeft.

        The run answers only for harm that begins once its member can have clients, so the baseline moves until then.
        """
        member = snapshot.find_member(self._run.plan.target)
        if member is None or member.state is not MemberState.SECONDARY or snapshot.lease:
            self._record_baseline()
        self._stop_if_taken_over()
        self._require_member(snapshot)

    def _require_member(self, snapshot: Snapshot) -> None:
        """Raise MemberLeft if the member was removed (rule 2).

        That includes a removal that this console has missed, so that it only sees the new addition.
        """
        run = self._run
        name = run.plan.target
        if run.stopped_by or not (snapshot.replica_set.is_known and snapshot.replica_set.primary):
            return
        change = snapshot.last_replica_set_change
        other = change if change and change.run != run.id and change.what.endswith(f" {name}") else None
        origin = f" ({clean(other.what)} by {clean(other.by)})" if other else ""
        member = snapshot.find_member(name) or snapshot.find_member_of_service(name)
        if member is None or not member.configured:
            raise MemberLeft(f"{name} was removed from the replica set{origin}")
        if other and run.plan.effect is Effect.ADD and other.what == f"{run.plan.action} {name}":
            raise MemberLeft(f"{name} was removed from the replica set, and added again{origin}")

    def _still_stands(self, result: ProofResult, latest: ProofResult) -> bool:
        """Whether the reason to end the wait still holds in the latest reading (rule 3)."""
        if result.is_satisfied:
            return latest.is_satisfied
        if result.is_permanent_failure:
            return latest.is_permanent_failure
        return has_fixed_deadline(self._run) or not (latest.is_satisfied or latest.is_advancing)

    async def _take_lock(self, progress: WaitProgress) -> bool:
        """Take the lock again; False if the run was stopped first (rule 2)."""
        run = self._run

        async def try_once() -> bool:
            await refresh_maintenance_holds(self._cluster, self._lock)
            self._stop_if_taken_over()
            self._require_member(self._cluster.poller.snapshot())
            if run.stopped_by:
                return False
            if obstacle := await self._lock.try_to_resume():
                self._record_baseline()
                await progress.report(f"waiting to continue: {clean(obstacle, 1000)}")
            return not obstacle

        return await wait_until(try_once, inf, stop=lambda _: run.stopped_by, interval_s=LOCK_RETRY_INTERVAL_S)

    def _stop_if_taken_over(self) -> None:
        """Stop the run if a colleague has taken it over, as one can while this console is suspended or cut off."""
        sharing = self._cluster.sharing
        if work := sharing and sharing.find_takeover(self._run.id):
            self._run.stop(f"the takeover by {clean(work.owner)}")


def has_fixed_deadline(run: Run) -> bool:
    """Whether the operator has given the time limit, or has asked for a rollback at it (rule 5)."""
    given = run.plan.parameters
    defaults = find_action(run.plan.action).parse_parameters({})
    has_other_limit = given.get("deadline") != defaults.get("deadline")
    return run.confirmation.has_deadline or has_other_limit or given.get("at-deadline") == "undo"


def describe_copy_leftover(plan: Plan, last: int, snapshot: Snapshot) -> str:
    """What a rollback from the step `last` cannot take back: mongod does not end an initial sync when it is removed."""
    member = snapshot.find_member(plan.target)
    has_joined = member is not None and member.configured
    has_waited = any(step.proof.waits_for_copy for step in plan.steps[:last])
    if not (plan.waits_for_copy and plan.effect is Effect.ADD and (has_joined or has_waited)):
        return ""
    if member is not None and member.state is MemberState.RECOVERING:  # it is in no initial sync, and may have had none
        return f"{plan.target} keeps its data"
    leftover = f"{plan.target} keeps the data that it has copied"
    has_ended = member is not None and (member.health is Health.DOWN or member.state is MemberState.SECONDARY)
    return leftover if has_ended else f"{leftover}, and can continue to copy until its mongod is stopped"
