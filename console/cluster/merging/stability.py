"""Remembers which application servers fail again and again, and what happened to the process of each member."""

from collections import deque

from msgspec.structs import replace

from console.cluster.snapshot import Health, Member, Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.outcomes import Traffic
from console.cluster.snapshot.replica_set import INSTABILITY_WINDOW_S
from console.cluster.views import HealthView, MemberView

FLAP_THRESHOLD = 3
FLAP_WINDOW_S = 60.0
"""The time within which a server must begin to fail FLAP_THRESHOLD times to be unstable."""


class FlapDetector:
    """Remembers when each server began to fail, and keeps an unstable one down."""

    def __init__(self) -> None:
        self._failing: set[str] = set()
        self._failed_s: dict[str, deque[float]] = {}

    def assess_health(self, view: HealthView, at_s: float) -> HealthView:
        """The result of a health check at a second of the monotonic clock; an unstable server stays down."""
        failed_s = self._failed_s.setdefault(view.server, deque(maxlen=FLAP_THRESHOLD))
        if view.health is Health.DOWN and view.server not in self._failing:
            self._failing.add(view.server)
            failed_s.append(at_s)
        elif view.health is Health.UP:
            self._failing.discard(view.server)
            if len(failed_s) == FLAP_THRESHOLD and at_s - failed_s[0] <= FLAP_WINDOW_S:
                return replace(view, health=Health.DOWN, reason=f"unstable: {FLAP_THRESHOLD} failures within a minute")
        return view


class UptimeCorrector:
    """Corrects for how long a member reports to have seen its peers.

    A member that was paused does not know that, and reports that it has seen its peers all the time.
    """

    def __init__(self) -> None:
        self._processes: dict[str, str | None] = {}
        """The process that answered the latest read, by address; None if none did."""
        self._returned_s: dict[str, float] = {}

    def cap_peer_uptimes_after_restart(self, view: MemberView, at_s: float) -> MemberView:
        """The view at a second of the monotonic clock, with no peer seen for longer than the member is back."""
        if not view.asked:
            return view
        process = view.itself.process_id if view.itself.health is Health.UP else None
        if self._processes.setdefault(view.address, process) != process:
            self._processes[view.address] = process
            self._returned_s[view.address] = at_s
        if view.address not in self._returned_s:
            return view
        uptime_s = at_s - self._returned_s[view.address]
        peers = (replace(peer, uptime_s=min(peer.uptime_s, uptime_s)) if peer.uptime_s else peer for peer in view.peers)
        return replace(view, peers=tuple(peers))


class ProcessTracker:
    """Counts the restarts of each member, and the writes of all their processes."""

    def __init__(self) -> None:
        self._latest: dict[str, Member] = {}
        """The latest report of each member that has the identity of its process, by name."""
        self._planned: set[str] = set()
        """The members whose next start is the work of an operator."""
        self._restarts_s: dict[str, list[float]] = {}
        self._write_totals = Traffic()

    def add_counts(self, snapshot: Snapshot, now_s: float) -> Snapshot:
        members = tuple(self._track(member, snapshot, now_s) for member in snapshot.replica_set.members)
        return replace(
            snapshot, replica_set=replace(snapshot.replica_set, members=members, write_totals=self._write_totals)
        )

    def _track(self, member: Member, snapshot: Snapshot, now_s: float) -> Member:
        name = member.name
        activity = snapshot.lease.activity if snapshot.lease else None
        is_target = (
            activity and activity.target == name and (activity.effect.stops_service or activity.effect is Effect.START)
        )
        if is_target or (not member.process_id and snapshot.find_planned_stop(name)):
            self._planned.add(name)
        restarts_s = [at_s for at_s in self._restarts_s.get(name, ()) if now_s - at_s < INSTABILITY_WINDOW_S]
        if member.process_id:
            before = self._latest.get(name, member)
            is_new = before.process_id != member.process_id
            if is_new and name not in self._planned:
                restarts_s.append(now_s)
            if not is_target:
                self._planned.discard(name)
            if member.write_totals and before.write_totals and not is_new:
                self._write_totals += member.write_totals - before.write_totals
            self._latest[name] = member
        self._restarts_s[name] = restarts_s
        return (
            replace(member, restart_count=len(restarts_s), restart_age_s=now_s - restarts_s[-1])
            if restarts_s
            else member
        )
