"""Keeps the fault of a server that was taken out of service, which hides its errors and repairs nothing.

1. A server that failed only its health check works again when it passes that check.
2. A server that failed real requests works again when it is back in service, and answers them.
3. The hold of the server stores its fault for other consoles. An open console also remembers it without a hold.
"""

from collections.abc import Iterable, Iterator
from datetime import datetime, timedelta

from console.cluster.findings.cause_graph import Explanation
from console.cluster.findings.finding import DiagnosisScope, Layer, affects_verdict, make_warning, register_diagnosis
from console.cluster.findings.steps import UNREPAIRED_CODE, suggest_start
from console.cluster.snapshot import Admin, AppServer, Finding, Health, Snapshot
from console.cluster.snapshot.outcomes import add_up

DOCS_SECTION_TITLE = "Application servers and backends"
REQUESTS_FAULT = "requests"
HEALTH_FAULT = "health check"
"""What a server has failed. This value and REQUESTS_FAULT are stored in holds."""
FAULT_BY_CODE = {"server-failing": REQUESTS_FAULT, "server-down": HEALTH_FAULT}
MAX_TRIAL_TIME = timedelta(seconds=20)
"""The time in service without a finding after which a server works, even if no client has asked it."""


def find_server_fault(snapshot: Snapshot, name: str) -> str | None:
    """What this server fails by itself, or failed before its hold; None if nothing."""
    hold = snapshot.find_hold(name)
    return dict(_list_own_faults(snapshot.findings, snapshot)).get(name) or (hold and hold.fault) or None


@register_diagnosis(
    UNREPAIRED_CODE,
    title="{subject} is out of service because it failed",
    layer=Layer.SERVER,
    step=(suggest_start, "repair {subject}, then make it ready"),
    scope=DiagnosisScope.ON_DEMAND,
)
def report_unrepaired_server(server: AppServer, fault: str) -> Iterator[Finding]:
    """The server was taken out of service while it was failing, and the console has not seen it work since."""
    state = "drained" if Admin.DRAIN in server.admin_states else "in maintenance"
    yield make_warning(server.name, title=f"{server.name} is {state} because it failed its {fault}")


class UnrepairedServerTracker:
    """Remembers the last fault of each server until the server is seen to work."""

    def __init__(self) -> None:
        self._faults: dict[str, tuple[str, datetime]] = {}

    def link(self, findings: list[Finding], snapshot: Snapshot) -> Iterator[Explanation]:
        """Yield a finding for each unrepaired server that is out of service and has no other warning."""
        self._forget_working_servers(snapshot)
        failed_requests = {name for name, (fault, _) in self._faults.items() if fault == REQUESTS_FAULT}
        for name, fault in _list_own_faults(findings, snapshot):
            self._faults[name] = REQUESTS_FAULT if name in failed_requests else fault, snapshot.at
        faults = {hold.target: hold.fault for hold in snapshot.holds if hold.fault}
        faults |= {name: fault for name, (fault, _) in self._faults.items()}
        for name, fault in faults.items():
            server = snapshot.find_app_server(name)
            if server is None or not is_out_of_service(server) or _passes_failed_check(server, fault):
                continue
            if name in self._faults:
                self._faults[name] = fault, snapshot.at
            yield _explain_notices(findings, server, fault)

    def _forget_working_servers(self, snapshot: Snapshot) -> None:
        for name, (fault, seen_at) in list(self._faults.items()):
            server = snapshot.find_app_server(name)
            if server is None or _passes_failed_check(server, fault) or _has_served(server, snapshot.at - seen_at):
                del self._faults[name]


def is_out_of_service(server: AppServer) -> bool:
    return bool(server.admin_states) and Admin.READY not in server.admin_states


def _list_own_faults(findings: Iterable[Finding], snapshot: Snapshot) -> Iterator[tuple[str, str]]:
    """Yield the name and the fault of each server in service that fails by itself.

    What fails after a server was taken out is part of the work on it.
    """
    for finding in findings:
        if finding.code in FAULT_BY_CODE and not finding.cause and not finding.is_paused:
            server = snapshot.find_app_server(finding.subject)
            if server and Admin.READY in server.admin_states and not snapshot.find_planned_stop(server.name):
                yield server.name, FAULT_BY_CODE[finding.code]


def _passes_failed_check(server: AppServer, fault: str) -> bool:
    """Whether the server passes the health check that was its only fault (rule 1)."""
    return fault == HEALTH_FAULT and server.health is Health.UP


def _has_served(server: AppServer, quiet_time: timedelta) -> bool:
    """Whether the server is back in service, and answers real requests (rule 2)."""
    traffic = add_up([entry.traffic for entry in server.entries if entry.traffic])
    has_only_successes = 0 < traffic.served == traffic.attempts
    return server.is_serving and (has_only_successes or quiet_time > MAX_TRIAL_TIME)


def _explain_notices(findings: list[Finding], server: AppServer, fault: str) -> Explanation:
    """Make the notice that a server is out of service a consequence of its fault, because it would advise `ready`."""
    own = [f for f in findings if f.subject == server.name and f.code in (*FAULT_BY_CODE, "server-drained")]
    notices = [finding for finding in own if not affects_verdict(finding)]
    if warning := next(filter(affects_verdict, own), None):
        return Explanation(warning, notices)
    [cause] = report_unrepaired_server(server, fault)
    return Explanation(cause, notices, is_new=True)
