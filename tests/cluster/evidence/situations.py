"""Faults with what their nodes report. Times are in seconds after the finding has opened."""

from collections import defaultdict
from collections.abc import Iterable
from datetime import datetime, timedelta
from typing import Any, Self

from msgspec.structs import replace

from console.cluster.evidence.clues import Clue, ClueKind, HostClues, Resource
from console.cluster.evidence.log_entries import LogEntry, LogExcerpt
from console.cluster.evidence.quotes import Fault
from console.cluster.evidence.reports import NodeReport
from console.cluster.evidence.scope import choose_scope
from console.cluster.evidence.selection import note_failures, select_evidence
from console.cluster.snapshot import Health, MemberState, Probe, ProbeFailure, Snapshot, SuccessState
from console.cluster.snapshot.evidence import Evidence, HostFact
from console.cluster.snapshot.inspection import MemberOperations, RunningOperation
from console.cluster.snapshot.traffic import ErrorPage
from console.presentation.card import list_causes
from tests.cluster import faults, pictures

SERVERS = "app1 app2 app3"
MISSING_SOCKET = "connect() to unix:/run/php/php8.2-fpm.sock failed (2: No such file or directory)"
OPEN_FILES = "__posix_open_file: /var/lib/mongodb/index-91.wt: handle-open: open: Too many open files"
AGE_S = 10


class Situation:
    """A finding that has been open for AGE_S. All nodes have a steady warning, and app2 also a steady error."""

    def __init__(self, snapshot: Snapshot) -> None:
        self.snapshot = snapshot
        self.entries: dict[str, list[LogEntry]] = defaultdict(list)
        self.clues: dict[str, list[Clue]] = defaultdict(list)
        self.runs: list[HostFact] = []
        self.excerpt_changes: dict[str, dict[str, Any]] = defaultdict(dict)
        self.other_logs: dict[str, list[LogExcerpt]] = defaultdict(list)
        self.reports: dict[str, NodeReport] = defaultdict(NodeReport)
        self.log(f"{SERVERS} lb1 lb2 db1 db2 db3", "Deprecated: strlen()", range(-4000, AGE_S, 9), level="warning")
        self.log("app2", "the report job found no printer", range(-4000, AGE_S, 7))

    def get_time(self, seconds: float) -> datetime:
        return self.snapshot.at + timedelta(seconds=seconds - AGE_S)

    def log(self, nodes: str, message: str, times: Iterable[float], **fields: Any) -> Self:
        fields = {"level": "error", "source": "nginx", **fields}
        entries = [LogEntry(at=self.get_time(time), message=message, **fields) for time in times]
        for node in nodes.split():
            self.entries[node] += entries
        return self

    def add_clue(self, nodes: str, kind: ClueKind, text: str, time: float | None = None, **fields: Any) -> Self:
        at = None if time is None else self.get_time(time)
        for node in nodes.split():
            self.clues[node].append(Clue(kind=kind, source="systemd", subject=text, text=text, at=at, **fields))
        return self

    def select(self, *, is_time_known: bool = True) -> Evidence:
        cause = list_causes(self.snapshot)[0]
        scope = choose_scope(cause, self.snapshot)
        for node in scope.nodes:
            entries = tuple(sorted(self.entries.pop(node, ()), key=lambda entry: entry.at))
            excerpt = LogExcerpt(node=node, source="nginx", location="error.log", entries=entries)
            logs = [replace(excerpt, **self.excerpt_changes[node]), *self.other_logs.pop(node, ())]
            self.reports[node].add_logs(logs, self.snapshot.at)
            self.reports[node].add_clues(HostClues(node=node, clues=tuple(self.clues[node])), self.snapshot.at)
        return self.select_again(is_time_known=is_time_known)

    def select_again(self, *, after_s: float = 0, is_time_known: bool = True) -> Evidence:
        """Without new answers of the hosts."""
        cause = list_causes(self.snapshot)[0]
        scope = choose_scope(cause, self.snapshot)
        now = self.get_time(AGE_S + after_s)
        fault = Fault(scope=scope, noticed_at=self.get_time(0), is_time_known=is_time_known, now=now)
        return select_evidence(cause, note_failures(fault, self.snapshot), self.snapshot, self.reports, self.runs)

    def list_quoted(self, *, is_time_known: bool = True) -> list[str]:
        return [quote.text for quote in self.select(is_time_known=is_time_known).quotes]

    def explain(self) -> Snapshot:
        return replace(self.snapshot, evidence=(self.select(),))


def one_server_fails() -> Situation:
    return Situation(pictures.failing("app2"))


def all_servers_fail() -> Situation:
    return Situation(faults.FAULTS["all-servers-failing"]())


def member_is_down() -> Situation:
    return Situation(faults.taken_over())


def socket_moved() -> Situation:
    situation = one_server_fails().log("app2", MISSING_SOCKET, range(-3, AGE_S))
    situation.log("lb1", "Server app/app2 is DOWN", [-4], source="haproxy", peer="app2", is_routine=True)
    return situation.add_clue("app2", ClueKind.CHANGE, "php8.2-fpm was restarted", -4)


def open_files(time: float = -1) -> Situation:
    situation = member_is_down().log("db1", OPEN_FILES, [time - 1], source="mongod")
    situation.log("db1", "Fatal assertion", [time] * 4, source="mongod", level="fatal")
    end = "mongod aborted (SIGABRT)"
    return situation.add_clue("db1", ClueKind.EXIT, end, time, is_own_failure=True, open_files_limit=256)


def hidden_crash_loop(error: str = "Error: EACCES: permission denied, open '/etc/parse/config.json'") -> Situation:
    snapshot = pictures.with_server(pictures.calm(), "app2", **faults.REFUSED, latency_ms=None)
    situation = Situation(faults.with_traffic(pictures.with_pools(snapshot, "app2", check=Health.DOWN, sessions=0)))
    situation.log("app2", error, range(-1, AGE_S, 3) if error else (), source="pm2-parse")
    text = "pm2-parse is active, but its processes keep ending and restarting"
    fields = {"is_own_failure": True, "is_hidden_crash_loop": True, "restart_count": 1}
    return situation.add_clue("app2", ClueKind.EXIT, text, AGE_S - 2, **fields)


def no_index() -> Situation:
    situation = all_servers_fail()
    scan = RunningOperation(id="1", command="find", collection="shop.history", duration_s=2, client="", plan="COLLSCAN")
    situation.reports["db1"].add_operations(
        MemberOperations(member="db1", operations=(scan,) * 4), situation.get_time(9)
    )
    return situation.add_clue(SERVERS, ClueKind.RESOURCE, "all 5 workers are busy", resource=Resource.WORKERS)


def unreadable_log() -> Situation:
    situation = one_server_fails()
    situation.excerpt_changes["app2"] = {
        "entries": (),
        "problem": "permission denied",
        "fix": "add ann to the group adm",
    }
    return situation


def session_store_is_dead(address: str = "db3:6379", time: float = -3) -> Situation:
    situation = all_servers_fail().log(SERVERS, f"Connection refused [tcp://{address}]", range(-2, AGE_S), source="PHP")
    at = situation.get_time(time)
    end = Clue(
        kind=ClueKind.EXIT,
        source="systemd",
        subject="redis-server",
        text="redis-server was killed",
        at=at,
        is_main=False,
    )
    situation.reports["db3"].add_clues(HostClues(node="db3", clues=(end,)), situation.snapshot.at)
    return situation


def maintenance_page() -> Situation:
    page = ErrorPage(status=503, title="Down for maintenance", retry_after="60")
    probe = Probe(name="site", result=SuccessState.NO, failure=ProbeFailure.ERROR, reason="HTTP 503", page=page)
    return Situation(replace(all_servers_fail().snapshot, probes=(probe,)))


def crawler(other_client: str = "192.0.2.7", since: int = -5) -> Situation:
    situation = all_servers_fail().add_clue(
        SERVERS, ClueKind.RESOURCE, "all 5 workers are busy", resource=Resource.WORKERS
    )
    for request, client, per_second in (("GET /archive", "192.0.2.66", 3), ("GET /list", other_client, 1)):
        times = [*range(since, AGE_S)] * per_second
        situation.log("lb1", "slow answer", times, level="warning", is_routine=True, request=request, client=client)
    return situation


def bound_to_loopback() -> Situation:
    snapshot = pictures.with_member(
        pictures.calm(), "db1", state=MemberState.SECONDARY, writable=False, believes_primary=None
    )
    for name in ("db2", "db3"):
        view = replace(dict(snapshot.find_member(name).seen_by)["db1"], health=Health.DOWN, state=MemberState.DOWN)
        snapshot = pictures.with_member(
            snapshot,
            name,
            health=Health.DOWN,
            state=MemberState.DOWN,
            reason="connection refused",
            seen_by=(("db1", view),),
        )
    situation = Situation(faults.with_traffic(snapshot, faults.FAILED))
    return situation.add_clue("db2 db3", ClueKind.LISTENER, "mongod listens only on 127.0.0.1:27017")
