"""While the servers hang on a Primary that has fallen silent, nothing is repaired on the nodes that still run.

A host that is off refuses no connection, so each request waits for a timeout, also after the election. The servers
recover by themselves. New processes would wait for the silent member again, and a step-down adds an election.

1. That time begins when writes stop, and ends SERVER_HANG_TIME after the election. It goes on while the servers keep
   stalling in turns because of that member, and for RECOVERY_TIME after the last stall, or after it has returned.
   It ends at once if the servers have not recovered at all since the election, because then only a restart may help.
2. Meanwhile the step for late or failed requests is to wait, and also for a secondary that lags because it hangs too.
   A server whose own process or host is gone has its usual steps.
3. No server is restarted or taken out, and the new Primary is not moved. Other ways around the loss are still offered.

Example: mon1, with the Primary, loses its power. mon2 is elected after 12 s, and its server answers again after 55 s.
Until then, `restart mon2` would name a healthy machine.
"""

from collections.abc import Collection, Sequence
from datetime import datetime, timedelta

from console.cluster.findings.history import ELECTION_CODE
from console.cluster.findings.shared_faults import BACKEND_SYMPTOM_CODES, SERVER_SYMPTOM_CODES, SITE_SYMPTOM_CODES
from console.cluster.findings.silent_members import (
    LOST_MEMBER_CODES,
    SERVER_HANG_TIME,
    SILENT_MEMBER_CODE,
    is_member_silent,
)
from console.cluster.repair.attempts import Attempts
from console.cluster.repair.possible_step import PossibleStep
from console.cluster.replication.elections import measure_time_without_primary_s
from console.cluster.replication.reachability import is_unreachable_by_all
from console.cluster.site_model.symptoms import has_exited, is_timing_out
from console.cluster.snapshot import AppServer, Finding, Snapshot

RECOVERY_TIME = timedelta(seconds=45)
"""The time within which the timeouts of drivers end, and the servers work off their queues."""
SILENCE_CODES = (*LOST_MEMBER_CODES, "member-unreachable")
SYMPTOM_CODES = (ELECTION_CODE, *SERVER_SYMPTOM_CODES, *BACKEND_SYMPTOM_CODES, *SITE_SYMPTOM_CODES)


class LostPrimaryTracker:
    """Remembers the member on which the servers may hang."""

    def __init__(self) -> None:
        self._name = ""
        self._seen_at: datetime | None = None

    def find_awaited_member(self, snapshot: Snapshot, recovered_nodes: Collection[str]) -> str:
        """Return the name of the silent member on which the servers may still hang; empty if there is none."""
        codes = {finding.code for finding in snapshot.findings}
        silent = _find_silent_member(snapshot)
        is_over = self._seen_at is None or abs(snapshot.at - self._seen_at) > RECOVERY_TIME
        is_recent = _is_election_recent(snapshot)
        if silent and (is_recent or (SILENT_MEMBER_CODE in codes and not is_over)):
            self._name = silent
            self._seen_at = snapshot.at
        elif is_over or (silent and is_recent is False and ELECTION_CODE in codes):
            self._name = ""
            self._seen_at = None
        elif self._name in recovered_nodes:
            self._seen_at = snapshot.at
        return self._name


def _find_silent_member(snapshot: Snapshot) -> str | None:
    """Return the name of a lost member that is silent; None if there is none.

    A console that is short of CPU time misses answers too, but has no finding for that.
    """
    reported = {finding.subject for finding in snapshot.findings if finding.code in SILENCE_CODES}
    members = (member for member in snapshot.replica_set.members if member.configured and not member.arbiter)
    lost = (member.name for member in members if member.name in reported or is_unreachable_by_all(member))
    return next((name for name in lost if is_member_silent(name, snapshot)), None)


def _is_election_recent(snapshot: Snapshot) -> bool | None:
    """Whether the election was within SERVER_HANG_TIME; without a Primary, whether its loss or the last write was.

    None if that time is unknown, as in the first reading of a new Primary.
    """
    if primary := snapshot.replica_set.primary:
        return None if primary.election_at is None else snapshot.at - primary.election_at <= SERVER_HANG_TIME
    elapsed_s = measure_time_without_primary_s(snapshot)
    return None if elapsed_s is None else elapsed_s <= SERVER_HANG_TIME.total_seconds()


def describe_wait_for_timeouts(
    finding: Finding, suspects: Sequence[str], snapshot: Snapshot, attempts: Attempts
) -> str | None:
    """Return the instruction to wait while the servers hang on a silent member; None if it does not apply."""
    servers = filter(None, map(snapshot.find_app_server, suspects))
    is_symptom = finding.code in SYMPTOM_CODES and any(_may_only_hang(server, snapshot) for server in servers)
    is_lag = finding.code == "member-lagging" and finding.subject != attempts.awaited_member
    if attempts.awaited_member and (is_symptom or is_lag):
        return f"wait, and check the host of {attempts.awaited_member}: connections to it may still hang"
    return None


def is_premature(step: PossibleStep, snapshot: Snapshot, attempts: Attempts) -> bool:
    """Whether a step must wait while the servers hang on a silent member."""
    if not attempts.awaited_member:
        return False
    server = snapshot.find_app_server(step.target)
    if server and step.action == "restart":
        return not has_exited(server)
    if server and step.action in ("drain", "maint"):
        return _may_only_hang(server, snapshot)
    return step.action == "step-down"


def _may_only_hang(server: AppServer, snapshot: Snapshot) -> bool:
    return not (has_exited(server) or is_timing_out(snapshot.find_node(server.name)))
