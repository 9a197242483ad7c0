"""Keeps each server that a runbook has changed on trial, for as long as it is in service and the runbook lasts.

1. Nothing else is taken out, and the run is not done, before the server has served as its peers do.
2. It is judged again and again on its newest requests, so that a good beginning cannot hide a late fault.
3. It has failed if it fails its clients in two periods in a row. One is not enough in a run of hours.
4. If it gets too few requests, it is "not measured", and the run goes on.
5. The servers come from the journal. So a resumed run tries them all again, because hours may have passed.
6. While majority writes wait for a stopped member, errors say nothing about a server. A wait would prolong them.
7. Errors that are too few for one period are added up, and compared with the servers that the run has not changed.
8. Refusals that stay undecided for long stop the run, or leave it incomplete. They would later count as usual.
9. While probes keep failing, the run is not done, although no server may be known as their cause.

In `cluster/availability`, returned_server.py says what the requests of a period show, and rare_errors.py has rule 7.
probe_failures.py has rule 9, and failed_trial.py acts on a failure.

Example: app1 has returned and served. During the drain of app2 it fails 9 of 30 requests, and then 6 of 6.
"""

import time
from collections.abc import Callable, Collection
from dataclasses import dataclass, field
from math import inf

from console.base.system.waiting import wait_until
from console.base.values.text import inflect, join_names
from console.change.runbook.cluster_state import SERVING_STATE
from console.change.runbook.context import RunbookContext
from console.change.runbook.error import StageError
from console.change.runbook.operator import StageTask, find_task
from console.change.runbook.probe_failures import MAX_CLEARING_WAIT_S, ProbeFailures
from console.cluster.availability.rare_errors import RareErrorDetector
from console.cluster.availability.regression import ServiceOutcomes
from console.cluster.availability.requests import has_undecided_refusals
from console.cluster.availability.returned_server import FULL_TRIAL_REQUESTS, MIN_TRIAL_REQUESTS, ReturnedServer, Trial
from console.cluster.replication.arbiters import is_stopped_beside_arbiter
from console.cluster.snapshot import Admin, AppServer, Snapshot

READ_INTERVAL_S = 0.5
PERIOD_REQUESTS = 30
"""The number of its requests after which a period ends in which the server has served (rule 2)."""
FIRST_RATE_WAIT_S = 3.0
"""The time that a console which has just started needs to learn whether the site has clients."""
RECOVERY_WAIT_S = 10.0
"""The longest wait for a server whose health check fails, as it may during an election."""
MAX_QUIET_WAIT_S = 30.0
"""The longest wait for a server's requests on a site that has few, or whose clients stick to its peers (rule 4)."""
MAX_DOUBT_WAIT_S = 60.0
"""The longest wait for a server whose answers show neither that it serves nor that it fails."""
LASTING_DOUBT_S = 45.0
"""The time from which undecided refusals are no burst (rule 8)."""
MAX_DOUBT_PAUSE_S = 5.0
UNDECIDED_REFUSALS_REASON = (
    "the changed servers refuse more requests than the site did before; their access logs show whether those come "
    "from your users or from a scanner"
)


@dataclass
class _Trial:
    """What is known about one server since its last change."""

    period: ReturnedServer
    began_s: float = field(default_factory=time.monotonic)
    has_served: bool = False
    is_suspect: bool = False
    """Whether it has failed its clients in the period before this one."""
    rare_errors: RareErrorDetector = field(init=False)

    def __post_init__(self) -> None:
        self.rare_errors = RareErrorDetector(self.period)

    def begin_period(self, snapshot: Snapshot, *, is_suspect: bool) -> None:
        self.period = ReturnedServer(name=self.period.name, before=snapshot)
        self.is_suspect = is_suspect
        self.has_served = not is_suspect
        self.began_s = time.monotonic()

    def has_passed(self, snapshot: Snapshot) -> bool:
        """Whether it has served as its peers do in this period. Errors that they all have do not count against it."""
        has_had_its_time = time.monotonic() - self.began_s >= MAX_QUIET_WAIT_S
        result = self.period.judge(snapshot, MIN_TRIAL_REQUESTS if has_had_its_time else FULL_TRIAL_REQUESTS)
        traffic = self.period.count_requests(snapshot)
        if result is not Trial.UNDECIDED:
            return result is Trial.PASSED
        has_served_many = traffic.answered >= PERIOD_REQUESTS and traffic.served > traffic.refused
        return has_served_many and self.period.shares_errors(snapshot)

    def has_bad_signs(self, snapshot: Snapshot) -> bool:
        """Whether something speaks against the server, although it has not failed."""
        return not self.has_passed(snapshot) and (self.is_suspect or self.period.has_bad_signs(snapshot))

    def is_in_doubt(self, snapshot: Snapshot) -> bool:
        """Whether it has bad signs that are more than a stray answer, and has not served although the site has."""
        if self.has_served or not self.has_bad_signs(snapshot):
            return False
        site = snapshot.availability.requests.totals - self.period.before.availability.requests.totals
        has_enough_answers = self.period.count_requests(snapshot).answered >= MIN_TRIAL_REQUESTS
        return self.is_suspect or (has_enough_answers and site.served > 0)


class ServerTrials:
    """The trials of one run in this console."""

    def __init__(self, context: RunbookContext) -> None:
        self.failures: dict[str, str] = {}
        """How each server fails its clients, until the run has acted on that."""
        self.has_lasting_doubt = False
        """Whether refusals have stayed undecided for long (rule 8)."""
        self._is_lasting_doubt_shown = False
        self._doubt_began_s = -inf
        self._doubt_seen_s = -inf
        self._context = context
        self._probe_failures = ProbeFailures(context.session.snapshot)
        self._trials: dict[str, _Trial] = {}
        self._changing_server = ""
        self._shown_doubts: dict[str, str] = {}
        self._accepted_names: set[str] = set()

    def begin_change(self, target: str) -> None:
        """End the trial of a server that is being changed. The guards of that change watch it meanwhile."""
        server = self._context.session.snapshot.find_server_of_service(target)
        self._changing_server = server.name if server else ""
        self._trials.pop(self._changing_server, None)
        self._accepted_names.discard(self._changing_server)

    def end_change(self, returned: ReturnedServer | None) -> None:
        """Begin the trial of the server that a change has returned. Its requests since that return already count."""
        self._changing_server = ""
        if returned:
            self._trials[returned.name] = _Trial(returned)

    def judge(self) -> None:
        """Judge each server on the newest snapshot (rules 2 and 3)."""
        snapshot = self._context.session.snapshot
        names = [server.name for server in self._list_servers(snapshot) if _gets_clients(server)]
        earlier = self._trials
        self._trials = {name: earlier.get(name) or _Trial(ReturnedServer(name=name, before=snapshot)) for name in names}
        self._follow_refusals(snapshot)
        self._probe_failures.add(snapshot)
        for name, trial in self._trials.items():
            if name in self.failures or name in self._accepted_names:
                continue
            trial.rare_errors.add(snapshot, names, time.monotonic())
            failure = trial.period.describe_failure(snapshot)
            if failure and trial.is_suspect:
                self.failures[name] = failure
            elif rare_failure := trial.rare_errors.describe_failure():
                self.failures[name] = rare_failure
            elif failure:
                trial.begin_period(snapshot, is_suspect=True)
            elif trial.has_passed(snapshot):
                trial.has_served = True
                if trial.is_suspect or trial.period.count_requests(snapshot).answered >= PERIOD_REQUESTS:
                    trial.begin_period(snapshot, is_suspect=False)

    def _follow_refusals(self, snapshot: Snapshot) -> None:
        """Note if refusals have been undecided for long while a server is on trial (rule 8)."""
        if not (self._trials and has_undecided_refusals(snapshot)):
            return
        now_s = time.monotonic()
        if now_s - self._doubt_seen_s > MAX_DOUBT_PAUSE_S:
            self._doubt_began_s = now_s
        self._doubt_seen_s = now_s
        self.has_lasting_doubt |= now_s - self._doubt_began_s >= LASTING_DOUBT_S

    def has_suspects(self) -> bool:
        """Whether a server on trial fails requests now, whatever the cause."""
        self.judge()
        faults = ServiceOutcomes.from_snapshot(self._context.session.snapshot).faults
        suspects = (name for name, trial in self._trials.items() if trial.is_suspect or faults.get(name))
        return (
            bool(self.failures) or self.has_lasting_doubt or any(name not in self._accepted_names for name in suspects)
        )

    def list_failing_without_peer(self) -> list[str]:
        """Return the servers on trial that fail requests while no other one is in service."""
        snapshot = self._context.session.snapshot
        return [name for name, trial in self._trials.items() if trial.period.fails_without_peer(snapshot)]

    async def wait_for_results(self, is_cancelled: Callable[[], bool], exempt: Collection[str] = ()) -> None:
        """Wait until a server has failed, or all have served, or have had their time (rules 1 and 4)."""
        began_s = time.monotonic()

        def is_decided() -> bool:
            self.judge()
            open_trials = (trial for name, trial in self._trials.items() if name not in exempt)
            lost = (server for server in self._list_servers(self._context.session.snapshot) if self._is_lost(server))
            may_recover = time.monotonic() - began_s < RECOVERY_WAIT_S and any(self._is_new_doubt(s.name) for s in lost)
            is_open = may_recover or any(self._is_open(trial, began_s) for trial in open_trials)
            return bool(self.failures) or is_cancelled() or not is_open

        async def read_and_decide() -> bool:
            await self._context.session.refresh_nodes()
            return is_decided()

        if not is_decided():
            await wait_until(read_and_decide, MAX_DOUBT_WAIT_S, interval_s=READ_INTERVAL_S)

    async def wait_for_rare_errors(self) -> None:
        """Wait until each server with rare errors has failed or is cleared (rule 7)."""

        def is_decided() -> bool:
            self.judge()
            open_trials = (trial for name, trial in self._trials.items() if name not in self.failures)
            return not any(trial.rare_errors.is_undecided(time.monotonic()) for trial in open_trials)

        await wait_until(is_decided, MAX_DOUBT_WAIT_S, interval_s=READ_INTERVAL_S)

    async def wait_for_probes(self, is_cancelled: Callable[[], bool]) -> None:
        """Wait until the failures of probes have ended, or have had their time (rule 9)."""

        def is_decided() -> bool:
            self.judge()
            return is_cancelled() or bool(self.failures) or not self.describe_failing_probe()

        await wait_until(is_decided, MAX_CLEARING_WAIT_S, interval_s=READ_INTERVAL_S)

    def describe_failing_probe(self) -> str | None:
        """Return a sentence on a probe that has just failed while a changed server is in service; otherwise None."""
        return self._probe_failures.describe() if self._trials else None

    async def check_before(self, task: StageTask, is_cancelled: Callable[[], bool], *, is_accepted: bool) -> None:
        """Wait until the returned servers have served, before a stage that may take a node out (rule 1).

        Raises StageError.

        With `is_accepted`, the operator has chosen to continue after the last problem of this stage.
        """
        own_nodes = (*task.nodes, task.fill_placeholders(task.stage.on))
        if is_accepted:
            self._accepted_names |= self._shown_doubts.keys()
        await self.wait_for_results(is_cancelled, own_nodes)
        self.raise_if_failed()
        if self._is_lasting_doubt_shown:
            self.has_lasting_doubt = False
        elif self.has_lasting_doubt:
            self._is_lasting_doubt_shown = True
            raise StageError(UNDECIDED_REFUSALS_REASON)
        doubts = {name: text for name, text in self.describe_doubts().items() if name not in own_nodes}
        self._shown_doubts = {name: text for name, text in doubts.items() if self._is_new_doubt(name)}
        if self._shown_doubts:
            texts = tuple(self._shown_doubts.values())
            raise StageError("nothing else is changed before each returned server serves: ", texts)

    def raise_if_failed(self) -> None:
        """Raise StageError if a server has failed its trial."""
        if self.failures:
            raise StageError("; ".join(self.failures.values()))

    def describe_doubts(self) -> dict[str, str]:
        """Return by name why a server that the run has changed, and has not meant to leave out, does not serve."""
        snapshot = self._context.session.snapshot
        doubts = {}
        for server in self._list_servers(snapshot):
            name = server.name
            trial = self._trials.get(name)
            if trial and trial.is_in_doubt(snapshot) and not is_stopped_beside_arbiter(snapshot):
                doubts[name] = (
                    f"{name} does not serve as its peers do: {trial.period.count_requests(snapshot).describe()}"
                )
            elif not trial and name in self._context.progress.failed_servers:
                fix = f"after its repair, run `watchkeeper run ready {name}`"
                doubts[name] = f"{name} has failed its clients, and is out of service; {fix}"
            elif not trial and self._is_lost(server):
                doubts[name] = f"{name} is ready, but gets no clients; `watchkeeper check` shows the cause"
        return doubts

    def describe_unmeasured(self) -> str | None:
        """Return the sentence on the servers that got too few requests (rule 4); None if every server has served."""
        doubts = self.describe_doubts()
        names = [name for name, trial in self._trials.items() if not trial.has_served and name not in doubts]
        if not names:
            return None
        verb = inflect(len(names), "serves", "serve")
        return f"Not measured: whether {join_names(names)} {verb} clients, because too few requests were counted"

    def _is_lost(self, server: AppServer) -> bool:
        """Whether it has served before the run, and gets no clients now although nobody has taken it out."""
        had_served = self._context.progress.first_cluster_state.get("servers", {}).get(server.name) == SERVING_STATE
        is_ready = any(entry.admin is Admin.READY and entry.weight for entry in server.entries)
        is_stopped = self._context.session.snapshot.find_planned_stop(server.name) is not None
        return had_served and is_ready and not (is_stopped or _gets_clients(server))

    def _is_new_doubt(self, name: str) -> bool:
        """Whether a doubt about this server is neither accepted, nor left to the comparison of the cluster.

        A server that is lost after a comparison of the cluster is reported by the next comparison.
        """
        progress = self._context.progress
        is_compared = name not in (*self._trials, *progress.failed_servers, *progress.changed_nodes)
        return name not in self._accepted_names and not is_compared

    def _is_open(self, trial: _Trial, wait_began_s: float) -> bool:
        """Whether more time may still decide this trial."""
        snapshot = self._context.session.snapshot
        if is_stopped_beside_arbiter(snapshot):  # rule 6
            return False
        server = snapshot.find_app_server(trial.period.name)
        if server is None or server.name in self._accepted_names or trial.period.fails_without_peer(snapshot):
            return False
        rate_per_s = snapshot.load.requests_per_s
        if trial.has_bad_signs(snapshot) or trial.rare_errors.is_undecided(time.monotonic()):
            return bool(rate_per_s)
        if trial.has_served or not any(e.serving and not e.backup and e.requests is not None for e in server.entries):
            return False
        if rate_per_s is None:
            return time.monotonic() - wait_began_s < FIRST_RATE_WAIT_S
        return rate_per_s > 0 and time.monotonic() - trial.began_s < MAX_QUIET_WAIT_S

    def _list_servers(self, snapshot: Snapshot) -> list[AppServer]:
        """Return the servers that the run has changed, without the one that it is changing now."""
        progress = self._context.progress
        tasks = ((find_task(progress, key), target) for key, target in progress.action_run_ids)
        targets = {target for task, target in tasks if task is None or not task.stage.read_only}
        names = {server.name for server in map(snapshot.find_server_of_service, targets) if server}
        return [server for server in snapshot.app_servers if server.name in names - {self._changing_server}]


def _gets_clients(server: AppServer) -> bool:
    return any(entry.serving for entry in server.entries)
