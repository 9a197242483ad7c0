"""Follows the card from each fault until clients succeed. A fault ends by hand only on a host that the card names."""

import asyncio
import signal
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime, timedelta

from pymongo.errors import OperationFailure

from console.base.system.waiting import wait_until
from console.cluster.snapshot import Snapshot
from console.cluster.verdict.verdict import assess_cluster
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.presentation.card import list_causes, present_card
from console.session import Session
from tests.change.repair.card_follower import CardFollower
from tests.outages.application import HANG_S
from tests.outages.clients import Attempt, summarize
from tests.outages.cluster import Cluster, start_cluster
from tests.outages.fault import CAUSE_DEADLINE_S, WARM_UP_S, Fault
from tests.outages.incidents import list_incidents
from tests.outages.pool import BALANCERS, SERVERS, VIRTUAL_ADDRESS
from tests.outages.product import Reading, read_timeline, run_command
from tests.outages.replica_set import MEMBERS
from tests.outages.results import Count, Measure, Result
from tests.recorded_faults.recorder import record_console, save_recording

REPAIR_DEADLINE_S = 120.0
SUCCESS_TIME_S = 2.0
COMPARED_TIME_S = 4.0
CLOSING_DEADLINE_S = 15.0
TWO_POLLS_S = 4.0
MAX_USUAL_SESSIONS = 5
MAX_RISE_OF_FAILURES = 0.2
"""The share of failures in a few seconds varies by this much without any change."""


def _correct_application(cluster: Cluster, host: str) -> None:
    cluster.pool.set_mode("normal", host)


def _restore_configuration(cluster: Cluster, host: str) -> None:
    (cluster.machine.folder / f"{host}.cfg").write_text(cluster.pool.first_configurations[host])


def _raise_limit(cluster: Cluster, host: str) -> None:
    path = cluster.machine.folder / f"{host}.cfg"
    path.write_text(path.read_text().replace("maxconn 40\n", "maxconn 200\n"))


def _open_firewall(cluster: Cluster, _: str) -> None:
    cluster.machine.change_network("nft", "flush table inet faults")


def _add_address(cluster: Cluster, _: str) -> None:
    cluster.machine.change_network("ip", f"address replace {VIRTUAL_ADDRESS}/24 dev lan")


def _end_fail_points(cluster: Cluster, host: str) -> None:
    for name in ("stopReplProducer", "failCommand"):
        cluster.members.run(host, "configureFailPoint", name, mode="off")


def _end_freeze(cluster: Cluster, host: str) -> None:
    with suppress(OperationFailure):  # it has become Primary
        cluster.members.run(host, "replSetFreeze", 0)


YEAR = timedelta(days=365)
HAND_WORK: dict[str, tuple[Sequence[str], Callable[[Cluster, str], object]]] = {
    "limit-rate-of-shared-address": (BALANCERS, _restore_configuration),
    "deny-requests-by-rule": (BALANCERS, _restore_configuration),
    "remove-default-backend": (BALANCERS, _restore_configuration),
    "reach-frontend-maxconn": (BALANCERS, _raise_limit),
    "reach-global-maxconn": (BALANCERS, _raise_limit),
    "kill-name-server": (SERVERS, lambda cluster, _: cluster.machine.services["dns"]("start")),
    "suspend-balancer": (["lb2"], lambda cluster, host: cluster.machine.send(signal.SIGCONT, host)),
    "remove-virtual-address": (["lb1"], _add_address),
    "drop-packets-to-frontend": (["lb1"], _open_firewall),
    "expire-frontend-certificate": (BALANCERS, lambda cluster, _: cluster.pool.issue_certificate(YEAR)),
    "stall-replication-after-rest": (MEMBERS, _end_fail_points),
    "reject-writes": (MEMBERS, _end_fail_points),
    "freeze-all-members": (MEMBERS, _end_freeze),
    "disconnect-all-members": (MEMBERS, _open_firewall),
    "use-up-connections": (["db1"], lambda cluster, _: cluster.leak.close()),
    "expire-member-certificates": (MEMBERS, lambda cluster, host: cluster.members.rotate_certificates(YEAR, host)),
    "freeze-disk-of-primary": (["db1"], lambda cluster, _: cluster.members.frozen_disk.close()),
}
"""By fault: the hosts on which a person can end it, and how. Any other needs an action, or is in the application."""


@dataclass(frozen=True)
class RepairCase:
    fault: Fault

    @property
    def name(self) -> str:
        return f"repair-{self.fault.name}"

    def run(self) -> Result:
        with start_cluster(replace(self.fault.setup, services=True)) as cluster:
            attempts = cluster.start_clients()
            with record_console(cluster.machine.folder):
                repair = asyncio.run(self._follow(cluster, attempts))
            if repair.details["card"]:
                return repair
            account = self._compare_incidents(cluster, list(attempts))
        return Result(self.name, repair.details | account.details, [*repair.counts, *account.counts])

    def _compare_incidents(self, cluster: Cluster, attempts: Sequence[Attempt]) -> Result:
        """Both durations reach from the first failure to the last recovery.

        Without a probe, nothing counts the clients that a load balancer does not accept. They fail until the last one
        is back, so the whole incident is then compared.
        """
        incidents = list_incidents(read_timeline(cluster.file))
        details = {f"#{number}": row["says"] for number, row in enumerate(incidents, 1)}
        parts = [part for row in incidents for part in row["interruptions"] if part["service"] == self.fault.question]
        if self.fault.cause.code in ("balancer-down", "frontend-closed") and not self.fault.setup.probes:
            parts = incidents
        times = [_to_monotonic(part[edge]) for part in parts for edge in ("begin", "end")]
        start_s, end_s = _measure_failures(attempts)
        shown_start_s = min(times, default=start_s)
        error_s = (max(times, default=start_s) - shown_start_s) - (end_s - start_s)
        details["outage"] = (
            f"{end_s - start_s:.1f} s, difference {error_s:+.1f} s, of the start {shown_start_s - start_s:+.1f} s"
        )
        return Result(self.name, details, [Count(Measure.WRONG_DURATION, abs(error_s) > TWO_POLLS_S)])

    async def _follow(self, cluster: Cluster, attempts: list[Attempt]) -> Result:
        folder = cluster.machine.folder
        plugins = PluginLoader((find_bundled_dir("plugins"), folder / "watchkeeper" / "plugins"))
        hosts, correct = HAND_WORK.get(self.fault.name, (SERVERS, _correct_application))
        usual_verdict = "DEGRADED" if cluster.members.setup.lacks_redundancy else "HEALTHY"
        hand_work: list[tuple[float, str]] = []

        async def work_on(host: str) -> None:
            if host in hosts:
                hand_work.append((time.monotonic(), host))
                await asyncio.to_thread(correct, cluster, host)

        def is_healthy() -> bool:
            recent = [attempt for attempt in attempts if attempt.ended_s > time.monotonic() - SUCCESS_TIME_S]
            do_clients_succeed = bool(recent) and not any(attempt.failed for attempt in recent)
            return do_clients_succeed and assess_cluster(session.snapshot).condition in (usual_verdict, "HEALTHY")

        async with Session.open(ClusterFile.read(cluster.file, plugins), folder / "state", record=True) as session:
            await session.refresh()
            await asyncio.sleep(WARM_UP_S)
            assert await wait_until(is_healthy, CAUSE_DEADLINE_S), f"before the fault: {present_card(session.snapshot)}"
            attempts.clear()
            fault_s = time.monotonic()
            await asyncio.to_thread(self.fault.inject, cluster)
            assert await wait_until(lambda: any(a.failed for a in attempts), CAUSE_DEADLINE_S), "no client failed"
            await asyncio.sleep(self.fault.unattended_s)
            began_s = time.monotonic()
            follower = CardFollower(session, work_on)
            comparison = await _compare_with_status(cluster, follower)
            is_repaired = await follower.follow(is_healthy, REPAIR_DEADLINE_S)
            details = {
                "steps": "; ".join(follower.steps),
                "refused": "; ".join(follower.refusals),
                "failed": "; ".join(follower.failures),
                "clients": f"{summarize(attempts)} in {time.monotonic() - began_s:.0f} s",
                "card": "" if is_repaired else str(present_card(session.snapshot)),
            }
            # The console stays open until hanging requests have ended: a new process would report their errors.
            await wait_until(lambda: _count_sessions(session.snapshot) <= MAX_USUAL_SESSIONS, HANG_S)
            await wait_until(lambda: all(row.ended_at for row in session.recorder.incidents), CLOSING_DEADLINE_S)
        save_recording(self.fault.name, cluster.file, {self.fault.question: attempts}, fault_s, hand_work)
        periods = follower.run_periods
        counts = [
            Count(Measure.NOT_REPAIRED, not is_repaired),
            Count(Measure.REFUSED_STEP, len(follower.refusals), len(periods) + len(follower.refusals)),
            Count(Measure.HARMFUL_STEP, sum(_is_worse(attempts, began_s, *period) for period in periods), len(periods)),
        ]
        return Result(self.name, details | comparison.details, [*counts, *comparison.counts])


async def _compare_with_status(cluster: Cluster, follower: CardFollower) -> Result:
    """A new process must give the first step of the card. It is compared only if the card has not changed meanwhile."""
    session = follower.session
    if (step := await follower.wait_for_step(CAUSE_DEADLINE_S)) is None:
        return Result("", {})
    _, status = await asyncio.to_thread(run_command, cluster.file, "status")
    if not list_causes(session.snapshot) or follower.find_step().label != step.label:
        return Result("", {"status": "not compared, because the card has changed"})
    reading = Reading.parse(status)
    first = next((finding.next_step for finding in reading.findings if not finding.is_consequence), "")
    difference = "" if first == step.label else f"{reading}: {first}; the card has: {step.label}"
    return Result("", {"status": difference}, [Count(Measure.OTHER_STEP_IN_STATUS, bool(difference))])


def _count_sessions(snapshot: Snapshot) -> int:
    return sum(entry.sessions or 0 for server in snapshot.app_servers for entry in server.entries)


def _to_monotonic(text: str | None) -> float:
    """An interruption without an end lasts until now."""
    age_s = time.time() - datetime.fromisoformat(text).timestamp() if text else 0.0
    return time.monotonic() - age_s


def _measure_failures(attempts: Sequence[Attempt]) -> tuple[float, float]:
    """When the first failed request was sent, and when one that was sent after all failed ones was answered."""
    starts = [attempt.started_s for attempt in attempts if attempt.failed]
    last_s = max(starts)
    return min(starts), min((a.ended_s for a in attempts if a.started_s > last_s), default=time.monotonic())


def _is_worse(attempts: Sequence[Attempt], fault_s: float, start_s: float, end_s: float) -> bool:
    """Whether the requests that began during a run failed more often than those just before it."""
    before = [a.failed for a in attempts if max(fault_s, start_s - COMPARED_TIME_S) <= a.started_s < start_s]
    during = [a.failed for a in attempts if start_s <= a.started_s < end_s]
    if not any(before):
        return any(during)
    return sum(during) / max(1, len(during)) > sum(before) / len(before) + MAX_RISE_OF_FAILURES
