"""Simulated clients, servers and counters, read through the store as a console reads them.

The counters follow HAProxy 2.6: a server counts an answer when it begins, a backend when it ends.
"""

import heapq
import random
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

from console.cluster.incidents.tracker import IncidentTracker
from console.cluster.layout import Layout, NodeLine
from console.cluster.merging.observation_store import ObservationStore
from console.cluster.snapshot import Admin, Health, PoolMember, Probe, Snapshot, Traffic
from console.cluster.verdict.verdict import assess_cluster
from console.cluster.views import BalancerView, HealthView
from plugins.haproxy.answers import BACKEND_TYPE, FRONTEND_TYPE, SERVER_TYPE
from plugins.haproxy.traffic import RESPONSE_TIME_SAMPLES, read_balancer_traffic, read_counters
from tests.cluster.incidents.series import at

Answer = tuple[int, float]
"""A status, and the seconds until it is sent."""
QUICK: Answer = (200, 0.005)


@dataclass
class Row:
    kind: str
    counts: Counter[str] = field(default_factory=Counter)
    time_sum_ms: float = 0.0
    timed: int = 0

    def add_time(self, seconds: float) -> None:
        self.timed += 1
        self.time_sum_ms *= 1 if self.timed <= RESPONSE_TIME_SAMPLES else 1 - 1 / RESPONSE_TIME_SAMPLES
        self.time_sum_ms += 1000 * seconds

    def read(self, name: str) -> dict[str, str]:
        mean_ms = round(self.time_sum_ms / min(max(1, self.timed), RESPONSE_TIME_SAMPLES))
        proxy = "app" if self.kind == SERVER_TYPE else name
        columns = {"pxname": proxy, "type": self.kind, "status": "UP", "hrsp_5xx": 0, "rtime": mean_ms, **self.counts}
        return {key: str(value) for key, value in columns.items()}


class Site:
    """One load balancer; change `answers`, `own_status` and the like between calls of `run`."""

    def __init__(self, *weights: int, sticky: bool = False, seed: int = 0) -> None:
        self.weights = {f"app{number}": weight for number, weight in enumerate(weights or (1, 1, 1), 1)}
        self.answers: dict[str, Answer] = dict.fromkeys(self.weights, QUICK)
        self.own_status = 0
        """The load balancer answers users itself."""
        self.repeats_errors = False
        self.down: set[str] = set()
        """The servers whose health checks time out."""
        self.drained: set[str] = set()
        self.users_per_s = 10.0
        self.sticky = sticky
        self.random = random.Random(seed)
        self.now_s = 0.0
        self.results: list[tuple[float, float, int]] = []
        """Start, end and status of each request of a user."""
        self._events: list[tuple[float, float, Callable[[], None]]] = []
        self._turns = Counter[str]()
        self._process = 0
        self.reload()
        self.open_console()
        self.after(0, self._send_users)

    def open_console(self) -> None:
        nodes = tuple(NodeLine(name=name, address=name, roles=("app",)) for name in self.weights)
        self.store = ObservationStore(Layout(cluster="shop", nodes=nodes))
        self.tracker = IncidentTracker()

    def reload(self) -> None:
        self._process += 1
        self._started_s = self.now_s
        self._rows = {name: Row(SERVER_TYPE) for name in self.weights}
        self._rows |= {"web": Row(FRONTEND_TYPE), "app": Row(BACKEND_TYPE)}

    def after(self, seconds: float, action: Callable[[], None]) -> None:
        heapq.heappush(self._events, (self.now_s + seconds, self.random.random(), action))

    def repeat(self, interval_s: float, action: Callable[[], object]) -> None:
        action()
        self.after(interval_s, lambda: self.repeat(interval_s, action))

    def send(
        self,
        answer: Answer | None = None,
        own_status: int = 0,
        server: str = "",
        open_s: float = 0.0,
        healthy_answer: Answer = QUICK,
    ) -> None:
        """A request with this answer; without one, that of a user. `open_s`: how long it stays open afterwards.

        `healthy_answer`: what the user gets from a server whose answer is QUICK.
        """
        start_s = self.now_s
        server = server or self.choose_server()
        if self.repeats_errors and self.answers[server][0] >= 500:
            self._rows[server].counts.update(("stot", "wretr", "wredis"))
            server = min(self.answers, key=self.answers.__getitem__)
        user_answer = healthy_answer if self.answers[server] == QUICK else self.answers[server]
        status, seconds = (own_status, 0.0) if own_status else answer or user_answer
        rows = [self._rows[name] for name in (("web",) if own_status else ("web", "app", server))]
        column = f"hrsp_{status // 100}xx"
        for row in rows:
            row.counts.update(("stot", "scur"))

        def end() -> None:
            for row in rows:
                row.counts.update({"scur": -1, column: row.kind != SERVER_TYPE})
                row.add_time(seconds)
            if answer is None:
                self.results.append((start_s, self.now_s, status))

        self.after(seconds, lambda: rows[-1].counts.update({column: not own_status}))
        self.after(seconds + open_s, end)

    def start_probe(self, size: int = 1, answer: Answer | None = None) -> None:
        """A round of the console's probe every 2 s; by default it gets what users get. Only its counts are reported."""
        totals = Traffic()

        def send_round() -> None:
            nonlocal totals
            for server in (self.choose_server() for _ in range(size)):
                status, seconds = answer or self.answers[server]
                self.send((status, seconds), server=server)
                totals += Traffic(failed=1) if status >= 500 else Traffic(succeeded=1, refused=status // 100 == 4)
            self.store.put(Probe(name="site", totals=totals), self.now_s)

        self.after(0.5, lambda: self.repeat(2.0, send_round))

    def run(self, seconds: float, interval_s: float = 1.0) -> list[Snapshot]:
        return list(self._read_for(seconds, interval_s))

    def _read_for(self, seconds: float, interval_s: float) -> Iterator[Snapshot]:
        for _ in range(round(seconds / interval_s)):
            end_s = self.now_s + interval_s
            while self._events and self._events[0][0] <= end_s:
                self.now_s, _, action = heapq.heappop(self._events)
                action()
            self.now_s = end_s
            for name in self.weights:
                late = HealthView(server=name, health=Health.UNKNOWN, reason="no answer within 2 s")
                self.store.put(late if name in self.down else HealthView(server=name, health=Health.UP), end_s)
            self.store.put(self._make_view(), end_s)
            snapshot = self.store.make_snapshot(end_s, at(end_s))
            self.tracker.update(snapshot)
            yield snapshot

    def _send_users(self) -> None:
        if self.users_per_s:
            self.send(own_status=self.own_status)
        self.after(self.random.expovariate(self.users_per_s or 1.0), self._send_users)

    def choose_server(self) -> str:
        if self.sticky:
            return self.random.choices(list(self.weights), list(self.weights.values()))[0]
        name = min(self.weights, key=lambda name: (self._turns[name] + 1) / self.weights[name])
        self._turns[name] += 1
        return self.choose_server() if name in self.down | self.drained else name

    def _make_view(self) -> BalancerView:
        rows = {name: row.read(name) for name, row in self._rows.items()}
        servers = tuple(
            PoolMember(
                balancer="lb1",
                backend="app",
                server=name,
                admin=Admin.DRAIN if name in self.drained else Admin.READY,
                check=Health.DOWN if name in self.down else Health.UP,
                check_says="",
                weight=weight,
                sessions=self._rows[name].counts["scur"],
                queue=0,
                sticky=self.sticky,
                **read_counters(rows[name]),
            )
            for name, weight in self.weights.items()
        )
        return BalancerView(
            balancer="lb1",
            health=Health.UP,
            process_id=self._process,
            uptime_s=int(self.now_s - self._started_s),
            servers=servers,
            facts=read_balancer_traffic(list(rows.values()), ["app"], {}, None),
        )


def summarize(snapshot: Snapshot) -> tuple[str, str, list[str]]:
    """The verdict, the state of requests, and the causes of faults."""
    causes = [f"{f.code} {f.subject}" for f in snapshot.findings if not f.cause and f.severity != "info"]
    return assess_cluster(snapshot).condition, snapshot.availability.requests.state, causes
