"""What operators have already tried against the present faults.

1. An action that has failed is used up, until another one has changed its target.
2. A completed action that leaves the cluster in the same state, such as a restart, is used up while the fault lasts.
3. Any other completed action applies again only if its effect was lost, and that is a new fault.
4. A run that its operator has stopped is no attempt, unless it has started a service that is stopped again.
5. A run that was rolled back, after which its server worked, is no attempt against a later fault of that server.
"""

from collections.abc import Collection
from datetime import datetime, timedelta

from console.base.values.immutable import Immutable
from console.base.values.outcome import Outcome
from console.cluster.site_model.readings import State, read_node
from console.cluster.snapshot import ServiceState, Snapshot

REPEATABLE_ACTIONS = ("restart", "reload", "resync", "step-down")
"""The actions whose plans are accepted again right after they have run."""
SETTLING_TIME = timedelta(seconds=12)
"""How long after a repair the counters and health checks still show the fault."""


class Attempt(Immutable, kw_only=True):
    """A run that has ended."""

    action: str
    target: str
    outcome: Outcome
    at: datetime
    """Its end; of another operator's run, only the start is known."""
    has_service_exited: bool = False
    """Whether the program itself has failed, and not the command that starts it."""
    stopped_after_step: int | None = None
    """The step after which its operator has stopped it; 0 before its first step, and None if it was not stopped."""
    has_left_server_working: bool = False
    """Whether its target is a server that was seen to work when the run ended."""

    @property
    def is_done(self) -> bool:
        return self.outcome is Outcome.DONE

    def is_withdrawn(self, snapshot: Snapshot) -> bool:
        """Whether its operator has stopped the run, so that it is no attempt (rule 4)."""
        node = snapshot.find_node(self.target)
        if self.stopped_after_step and self.action == "start" and node:
            return node.service_state is not ServiceState.STOPPED
        return self.stopped_after_step is not None

    def precedes_fault(self, snapshot: Snapshot) -> bool:
        """Whether its server has failed only after the rollback of the run (rule 5)."""
        was_harmless = self.outcome is Outcome.FAILED and self.has_left_server_working
        return was_harmless and not is_working_server(snapshot, self.target)

    def describe_failure(self) -> str:
        return f"{self.action} {self.target} {'did not help' if self.is_done else 'has failed'}"


class Attempts(Immutable):
    """The runs since the cluster was last healthy."""

    runs: Collection[Attempt] = ()
    running_change: str = ""
    recovered_nodes: Collection[str] = ()
    """The servers and members that have just become healthy again, for example after work on their hosts."""
    new_subjects: Collection[str] = ()
    """The subjects whose faults have only just appeared, so that their services and logs have not been read again."""
    running_target: str = ""
    hung_servers: Collection[str] = ()
    """The servers that gave no answer at some time during these faults."""
    awaited_member: str = ""
    """The lost member on which the servers may still hang (lost_primary.py)."""

    @property
    def _newest_first(self) -> list[Attempt]:
        ended = (run for run in self.runs if run.outcome not in (Outcome.REFUSED, Outcome.RUNNING))
        return sorted(ended, key=lambda run: run.at, reverse=True)

    def find_used_up(self, action: str, target: str) -> Attempt | None:
        """The attempt because of which this action is not offered."""
        has_changed = False
        for attempt in (attempt for attempt in self._newest_first if attempt.target == target):
            if attempt.action == action:
                is_used_up = action in REPEATABLE_ACTIONS if attempt.is_done else not has_changed
                return attempt if is_used_up else None
            has_changed |= attempt.is_done
        return None

    def count_exits(self, target: str) -> int:
        """How often its program has ended during a start."""
        return sum(attempt.has_service_exited for attempt in self.runs if attempt.target == target)

    def list_targets(self, action: str) -> list[str]:
        return [attempt.target for attempt in self._newest_first if attempt.action == action]

    def find_settling(self, targets: Collection[str], now: datetime) -> Attempt | None:
        """A completed run on one of these nodes whose effect may not be visible yet."""
        recent = (attempt for attempt in self._newest_first if abs(now - attempt.at) < SETTLING_TIME)
        return next((attempt for attempt in recent if attempt.is_done and attempt.target in targets), None)


def is_working_server(snapshot: Snapshot, name: str) -> bool:
    server = snapshot.find_app_server(name)
    return server is not None and read_node(snapshot, server).state is State.WORKS
