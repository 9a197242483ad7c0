"""Decides whether a plan on screen must be made again.

1. A state counts at once. That is all that snapshots compare, but the number of sessions: health, roles, queues, lag,
   findings, holds, and what the hosts have answered.
2. An age counts at once when it passes the limit up to which a check relies on an observation.
3. Everything else that a plan reads, such as sessions, rates, used disk space and the runs of colleagues, differs a
   little in each snapshot. It counts when the plan is as old as an observation may be.

Example: the requests per second move, and the plan stays. A read of lb1 is overdue, and it is made again by rule 2.
"""

import time

from msgspec.structs import replace

from console.base.values.freshness import is_fresh
from console.change.planning.data_wait import list_age_limits_passed
from console.cluster.snapshot import AppServer, Snapshot
from console.watch.polling.polling import is_different


class PlanInputs:
    """What a plan was made from, and when."""

    def __init__(self, snapshot: Snapshot) -> None:
        self.snapshot = snapshot
        self._made_s = time.monotonic()

    def have_changed(self, newest: Snapshot, target: str) -> bool:
        return (
            is_different(_strip_session_counts(self.snapshot), _strip_session_counts(newest))
            or list_age_limits_passed(self.snapshot, target) != list_age_limits_passed(newest, target)
            or not is_fresh(time.monotonic() - self._made_s)
        )


def _strip_session_counts(snapshot: Snapshot) -> Snapshot:
    """Return the snapshot with 0 for each known number of sessions. Whether it is known is a state, and stays."""

    def strip(server: AppServer) -> AppServer:
        entries = tuple(replace(entry, sessions=0) if entry.sessions else entry for entry in server.entries)
        return replace(server, entries=entries)

    return replace(snapshot, app_servers=tuple(map(strip, snapshot.app_servers)))
