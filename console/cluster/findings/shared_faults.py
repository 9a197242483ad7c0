"""Makes one finding of a fault that all servers of a backend show, but not all at the same moment.

Servers that wait for the same thing run out of workers one after the other. Each recovers when the load balancer takes
it out, and fails again when it returns. In any one snapshot some server looks healthy, and another would be blamed.
"""

from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta

from console.base.values.text import MAX_LISTED_NAMES, join_names
from console.cluster.findings.cause_graph import Explanation
from console.cluster.findings.finding import Layer, affects_verdict, get_layer
from console.cluster.findings.signs_of_life import is_host_silent
from console.cluster.routing.balancer_clients import list_standbys
from console.cluster.routing.serving import group_by_backend
from console.cluster.site_model.symptoms import has_exited
from console.cluster.snapshot import Admin, AppServer, Finding, Health, Severity, Snapshot
from console.cluster.snapshot.outcomes import add_up

SHARED_FAULT_CODE = "requests-failing"
SERVER_SYMPTOM_CODES = ("server-failing", "server-down", "server-unknown", "opinions-differ")
BACKEND_SYMPTOM_CODES = (SHARED_FAULT_CODE, "requests-slow", "no-serving-server", "only-backup-serving")
SITE_SYMPTOM_CODES = ("address-failing", "all-servers-unknown")
MAX_ROUND_DURATION = timedelta(seconds=60)
"""The time within which each server must have failed, for them to fail in turns."""
MAX_TURN_DURATION = timedelta(seconds=30)
"""The time after which the only server that fails has a fault of its own."""
MIN_RECOVERY_DURATION = timedelta(seconds=3)
"""How long a server must work to have recovered. It can be without a finding while one finding replaces another."""
MAX_QUIET_TIME = timedelta(seconds=15)
"""The time without any symptom after which the next one belongs to a new fault."""


class _Episode:
    """The recent symptoms of the servers of one backend."""

    def __init__(self) -> None:
        self.failed_at: dict[str, datetime] = {}
        self._failing: set[str] = set()
        """The servers that failed in the previous snapshot, which an idle console may have made several seconds ago."""
        self.has_turns = False
        """Whether a server began to fail after it, or another one, had recovered."""
        self.subject = ""
        """The subject of the shared finding; empty while the fault is not known to be shared."""

    def record(self, failing: set[str], now: datetime) -> None:
        lasting = self.list_failed_within(MIN_RECOVERY_DURATION, now) | (self._failing & failing)
        self._failing = failing
        recovered = self.list_failed_within(MAX_ROUND_DURATION, now) - lasting
        self.has_turns |= bool(recovered and failing - lasting)
        self.failed_at |= dict.fromkeys(failing, now)
        if self.subject and len(self.list_failed_within(MAX_TURN_DURATION, now)) < 2:
            self.failed_at = dict.fromkeys(failing, now)
            self.has_turns = False
            self.subject = ""

    def list_failed_within(self, period: timedelta, now: datetime) -> set[str]:
        return {name for name, at in self.failed_at.items() if abs(now - at) <= period}


class _SymptomIndex:
    """Finds the findings that may be symptoms in one backend, without a search through all of them."""

    def __init__(self, findings: Sequence[Finding]) -> None:
        self._findings = findings
        self._on_site: list[int] = []
        self._by_backend: dict[str, list[int]] = {}
        self._by_server: dict[str, list[int]] = {}
        for position, finding in enumerate(findings):
            if finding.code in BACKEND_SYMPTOM_CODES:
                self._by_backend.setdefault(finding.subject.partition("/")[2], []).append(position)
            elif finding.code in SERVER_SYMPTOM_CODES:
                self._by_server.setdefault(finding.subject, []).append(position)
            elif finding.code in SITE_SYMPTOM_CODES:
                self._on_site.append(position)

    def select(self, backend: str, servers: set[str]) -> list[Finding]:
        on_servers = (position for name in servers for position in self._by_server.get(name, ()))
        positions = sorted((*self._on_site, *self._by_backend.get(backend, ()), *on_servers))
        return [self._findings[position] for position in positions]


class SharedFaultTracker:
    """Remembers which servers of each backend have failed recently."""

    def __init__(self) -> None:
        self._episodes: dict[str, _Episode] = {}
        self._exited_at: dict[str, datetime] = {}

    def link(self, findings: list[Finding], snapshot: Snapshot) -> Iterator[Explanation]:
        """Links the symptoms of each shared fault to one finding on its backend."""
        now = snapshot.at
        self._episodes = {name: e for name, e in self._episodes.items() if e.list_failed_within(MAX_QUIET_TIME, now)}
        if not self._episodes and not any(finding.code in SERVER_SYMPTOM_CODES for finding in findings):
            return
        self._exited_at |= {server.name: now for server in snapshot.app_servers if has_exited(server)}
        # A server that was just started lacks its checks for a moment, which is no turn of a shared fault.
        starting = {name for name, at in self._exited_at.items() if abs(now - at) <= MAX_QUIET_TIME}
        covered: set[str] = set()
        candidates = _SymptomIndex(findings)
        for backend, servers in _list_servers_by_backend(snapshot).items():
            if len(servers) < 2 or servers & covered:
                continue
            symptoms = _list_symptoms(candidates.select(backend, servers), backend, servers)
            episode = self._episodes.setdefault(backend, _Episode())
            failing = {
                symptom.subject
                for symptom in symptoms
                if symptom.code in SERVER_SYMPTOM_CODES and (episode.subject or not _is_only_unread(symptom, snapshot))
            }
            episode.record(failing if episode.subject else failing - starting, now)
            if (
                not episode.subject
                and starting.isdisjoint(servers)
                and _is_shared(episode, servers, symptoms, now)
                and not _do_servers_pass_other_checks(servers, snapshot)
            ):
                episode.subject = _choose_subject(backend, snapshot)
            if episode.subject and symptoms:
                shared = _make_shared_finding(episode.subject, servers, failing, symptoms, snapshot)
                yield Explanation(shared, symptoms, is_new=True)
                covered |= servers


def _list_servers_by_backend(snapshot: Snapshot) -> dict[str, set[str]]:
    """The servers that run, and that are meant to get clients.

    One that returns from its repair keeps its old errors on the load balancers that have not made it ready yet.
    """
    servers: dict[str, set[str]] = {}
    for (_, backend), entries in group_by_backend(snapshot).items():
        ready = {server.name for server, entry in entries if entry.admin is Admin.READY and not entry.backup}
        servers.setdefault(backend, set()).update(ready)
    unhealthy = (server for server in snapshot.app_servers if server.health is not Health.UP)
    exited = {server.name for server in unhealthy if has_exited(server) or is_host_silent(server.name, snapshot)}
    held = {server.name for server in snapshot.app_servers if _has_fault_only_out_of_service(server)}
    standbys = list_standbys(snapshot)
    unused = {server.name for server in snapshot.app_servers if _is_out_for_clients(server, standbys)}
    refusing = {server.name for server in snapshot.app_servers if _turns_requests_away(server)}
    return {backend: names - exited - held - unused - refusing for backend, names in servers.items()}


def _turns_requests_away(server: AppServer) -> bool:
    """Whether the failures of a server are mostly refusals or redirects. It then waits for nothing that others need."""
    traffic = add_up([entry.traffic for entry in server.known_pool_entries if entry.fault and entry.traffic])
    return 2 * traffic.turned_away > traffic.failed


def _is_out_for_clients(server: AppServer, standbys: set[str]) -> bool:
    """Whether a server is out of service wherever there are clients.

    It may still be ready on a standby, which sends it nobody.
    """
    states = {entry.admin for entry in server.known_pool_entries if entry.balancer not in standbys}
    return bool(states) and Admin.READY not in states


def _has_fault_only_out_of_service(server: AppServer) -> bool:
    states = {entry.admin for entry in server.entries if entry.fault}
    return bool(states) and Admin.READY not in states


def _list_symptoms(findings: Sequence[Finding], backend: str, servers: set[str]) -> list[Finding]:
    """The findings on these servers and their clients, except those with a known cause, such as a lost Primary."""

    def is_symptom(code: str, subject: str) -> bool:
        if code in BACKEND_SYMPTOM_CODES:
            return subject.partition("/")[2] == backend
        return code in SITE_SYMPTOM_CODES or (code in SERVER_SYMPTOM_CODES and subject in servers)

    return [f for f in findings if affects_verdict(f) and is_symptom(*f.key) and is_symptom(*(f.cause or f.key))]


def _is_only_unread(symptom: Finding, snapshot: Snapshot) -> bool:
    """Whether only this console gets no answer from a server: it is in service, and its clients do not fail."""
    if symptom.code != "server-unknown" or snapshot.availability.requests.is_failing:
        return False
    server = snapshot.find_app_server(symptom.subject)
    return server is not None and all(entry.serving and not entry.fault for entry in server.known_pool_entries)


def _is_shared(episode: _Episode, servers: set[str], symptoms: Sequence[Finding], now: datetime) -> bool:
    """Whether all servers share one fault.

    They fail in turns; or all fail now, in ways so different that no finding on their backend sums them up.
    """
    if episode.has_turns:
        return servers <= episode.list_failed_within(MAX_ROUND_DURATION, now)
    is_summed_up = any(get_layer(symptom) is Layer.POOL for symptom in symptoms)
    codes = {symptom.code for symptom in symptoms if symptom.code in SERVER_SYMPTOM_CODES}
    are_ways_different = "server-failing" in codes and len(codes) > 1
    return are_ways_different and not is_summed_up and servers <= {symptom.subject for symptom in symptoms}


def _do_servers_pass_other_checks(names: set[str], snapshot: Snapshot) -> bool:
    """Whether checks fail on one load balancer, while this console and another one find all servers healthy."""
    servers = [server for server in snapshot.app_servers if server.name in names]
    entries = [entry for server in servers for entry in server.known_pool_entries]
    failing = {entry.balancer for entry in entries if entry.check is Health.DOWN}
    working = {entry.balancer for entry in entries} - failing - {entry.balancer for entry in entries if entry.fault}
    return bool(failing and working) and all(server.health is Health.UP for server in servers)


def _choose_subject(backend: str, snapshot: Snapshot) -> str:
    """The backend on a load balancer that has clients, because the first findings were on that one."""
    standbys = list_standbys(snapshot)
    balancers = (balancer for balancer, name in group_by_backend(snapshot) if name == backend)
    return f"{min(balancers, key=lambda name: (name in standbys, name))}/{backend}"


def _make_shared_finding(
    subject: str, servers: set[str], failing: set[str], symptoms: Sequence[Finding], snapshot: Snapshot
) -> Finding:
    title = f"All {len(servers)} running servers of {subject.partition('/')[2]} fail, together or in turns"
    return Finding(
        code=SHARED_FAULT_CODE,
        severity=choose_severity(symptoms, snapshot),
        subject=subject,
        title=title,
        message=f"{title}.{describe_affected_servers(failing)}",
        nodes=tuple(sorted(servers)),
    )


def choose_severity(symptoms: Sequence[Finding], snapshot: Snapshot) -> Severity:
    """The severity of a finding that stands for these symptoms."""
    is_critical = any(symptom.severity is Severity.CRITICAL for symptom in symptoms)
    return Severity.CRITICAL if is_critical or snapshot.availability.requests.is_failing else Severity.WARNING


def describe_affected_servers(names: set[str]) -> str:
    """A sentence to append to a message; empty without names."""
    listed = join_names(names) if len(names) <= MAX_LISTED_NAMES else f"{len(names)} servers"
    return f" Affected at the moment: {listed}." if names else ""
