"""Tells a health check that is set up wrongly from servers that are down.

A server that fails its check is unknown, and not down, if all of this holds:

1. No server has passed the check since this console started.
2. The failure is not the server's own report of a fault, such as HTTP 503.
3. Clients were served by a server while it failed the check for the same reason. Where no load balancer counts
   answers, a probe that succeeds while all servers in service fail alike shows that.
4. The server does not fail the checks of all load balancers too.

Without rule 3, a command that starts during an outage would call the outage a fault of the check.

Example: the servers expect a header that the check does not send. All answer it with 400, and their clients with 200.
"""

from collections.abc import Mapping, Sequence

from msgspec.structs import replace

from console.base.values.reason import Reason, ReasonCode
from console.cluster.observed import Observation
from console.cluster.snapshot import AppServer, Balancer, Health, Probe, SuccessState
from console.cluster.views import HealthView

FAULTY_CHECK_FIX = "correct [health] in the cluster file"
REJECTION_CODES = (ReasonCode.TLS, ReasonCode.TOKEN_REFUSED)
"""The failures that leave the health unknown, although the server has answered. Silence has findings of its own."""


class FaultyCheckDetector:
    """Finds the failures that are a fault of the health check.

    It remembers the reasons that clients have disproved, so that the state does not change with a pause in traffic.
    """

    def __init__(self) -> None:
        self._has_passed = False
        self._disproved_reasons: set[str] = set()

    def note_result(self, view: HealthView) -> None:
        self._has_passed |= view.health is Health.UP

    def discount_failures(
        self,
        servers: Sequence[AppServer],
        views: Mapping[str, Observation[HealthView]],
        balancers: Sequence[Balancer],
        probes: Sequence[Probe],
    ) -> Sequence[AppServer]:
        """Return the servers, with the health unknown where the failure is a fault of the check."""
        if self._has_passed:
            return servers
        doubtful = [server for server in servers if _has_doubtful_failure(server, views.get(server.name))]
        self._disproved_reasons.update(server.reason for server in doubtful if _serves_clients(server))
        if _are_probes_only_evidence(balancers, probes):
            self._disproved_reasons.update(_list_common_reason(doubtful, servers))
        names = {server.name for server in doubtful if server.reason in self._disproved_reasons}
        return [_make_unknown(server) if server.name in names else server for server in servers]


def _has_doubtful_failure(server: AppServer, seen: Observation[HealthView] | None) -> bool:
    """Whether a server's failure may be a fault of the check.

    It has not reported a fault itself, and not all load balancers see it fail.
    """
    has_failed = server.health is Health.DOWN or server.reason.code in REJECTION_CODES
    if not has_failed or seen is None or not seen.view.may_be_fault_of_check:
        return False
    entries = server.known_pool_entries
    return not (entries and all(entry.check is Health.DOWN for entry in entries))


def _are_probes_only_evidence(balancers: Sequence[Balancer], probes: Sequence[Probe]) -> bool:
    """Whether all probes succeed, and no load balancer counts which server has answered them."""
    is_counted = any(each.facts.has_response_counters and not each.facts.is_counted_in_logs for each in balancers)
    return bool(probes) and not is_counted and all(probe.result is SuccessState.YES for probe in probes)


def _list_common_reason(doubtful: Sequence[AppServer], servers: Sequence[AppServer]) -> set[Reason]:
    """The reason for which all servers in service fail; empty if they differ, or if a backup may have answered."""
    in_service = [server for server in servers if any(entry.serving for entry in server.entries)]
    has_backup = any(entry.backup for server in in_service for entry in server.entries)
    do_all_fail = {server.name for server in in_service} <= {server.name for server in doubtful}
    reasons = {server.reason for server in in_service}
    return reasons if do_all_fail and not has_backup and len(reasons) == 1 else set()


def _serves_clients(server: AppServer) -> bool:
    counted = [entry.traffic for entry in server.known_pool_entries if entry.traffic]
    has_fault = any(entry.fault for entry in server.entries)
    return not has_fault and sum(traffic.served for traffic in counted) > sum(traffic.failed for traffic in counted)


def _make_unknown(server: AppServer) -> AppServer:
    problem = f"this check has never worked ({server.reason}), although clients are served"
    reason = Reason(problem, ReasonCode.FAULTY_CHECK, fix=FAULTY_CHECK_FIX)
    return replace(server, health=Health.UNKNOWN, reason=reason, health_error="")
