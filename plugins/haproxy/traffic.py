"""The counters of frontends, backends and servers in `show stat`.

Only HTTP mode has response times, and only as means. Requests that end in the old process after a reload are not
counted. The request of an HTTP/1 client that has given up still waits, unless HAProxy has `option abortonclose`, which
is the default since HAProxy 3.3.
"""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from functools import lru_cache
from typing import TypedDict

from msgspec.structs import replace

from console.api import AnswerCounters, BalancerFacts, BalancerRoute

from .answers import BACKEND_TYPE, FRONTEND_TYPE, SERVER_TYPE, StatsRow, get_int
from .proxies import ProxyConfig

RESPONSE_COUNT_COLUMNS = ("hrsp_1xx", "hrsp_2xx", "hrsp_3xx", "hrsp_4xx", "hrsp_5xx")
"""The columns that count answers. In `hrsp_other`, frontends and backends count requests that ended without any."""
COUNTER_COLUMNS = (
    *RESPONSE_COUNT_COLUMNS, "type", "stot", "bout", "rtime", "wretr", "wredis", "econ", "eresp", "cli_abrt", "srv_abrt"
)  # fmt: skip
COUNTERS_CACHE_SIZE = 1024
"""Those of idle servers stay the same from read to read."""
CLOSED_FRONTEND_STATUSES = ("STOP", "PAUSED")
MIN_LIMITED_RATE_SHARE = 0.9
"""From this share on, a rate counts as limited: `rate` is a sliding estimate that stays a little below its limit."""
RESPONSE_TIME_SAMPLES = 512
"""The requests in the average `rtime`: TIME_STATS_SAMPLES in the source, although the manual says 1024."""


class Counters(TypedDict, total=False):
    """The fields of a `PoolMember` that count its requests."""

    requests: int
    errors: int
    arrivals: int
    answers: AnswerCounters


def read_counters(row: StatsRow) -> Counters:
    """Return the counters of a row: of requests in HTTP mode, and of connections in TCP mode. Raises ParseError."""
    return _add_up_counters(tuple(map(row.get, COUNTER_COLUMNS))).copy()


@lru_cache(maxsize=COUNTERS_CACHE_SIZE)
def _add_up_counters(values: tuple[str | None, ...]) -> Counters:
    row = {column: value or "" for column, value in zip(COUNTER_COLUMNS, values, strict=True)}

    def add(*columns: str) -> int:
        return sum(get_int(row, column) or 0 for column in columns)

    is_server = row["type"] == SERVER_TYPE
    # A server counts each new attempt to connect as a session.
    arrivals = add("stot") - (add("wretr", "wredis") if is_server else 0)
    if not _counts_answers(row):
        answers = AnswerCounters(resets=add("eresp"), response_bytes=add("bout"))
        return {"requests": add("stot"), "errors": add("econ"), "answers": answers}
    answered = add(*RESPONSE_COUNT_COLUMNS)
    answers = AnswerCounters(
        redirects=add("hrsp_3xx"),
        refusals=add("hrsp_4xx"),
        # A request that is repeated on another server after an error is counted in both columns.
        retries=max(add("wretr"), add("wredis")) if is_server else 0,
        breaks=add("econ", "eresp"),
        aborts=add("cli_abrt"),
        mean_response_ms=get_int(row, "rtime"),
        response_sample_count=min(answered, RESPONSE_TIME_SAMPLES),
    )
    if row["type"] == FRONTEND_TYPE:
        return {"requests": answered, "errors": add("hrsp_5xx"), "answers": answers}
    # An answer that breaks off has been counted by its status already.
    truncated = min(add("srv_abrt"), add("eresp"))
    # A backend counts the 502, 503 or 504 that HAProxy sends for these; a server counts no answer.
    unanswered = add("econ", "eresp") - truncated if is_server else 0
    errors = add("hrsp_5xx") + unanswered + truncated
    return {"requests": answered + unanswered, "errors": errors, "arrivals": arrivals, "answers": answers}


def find_backends_with_open_upgrades(rows: Sequence[StatsRow]) -> set[str]:
    """Return the backends that have an open WebSocket.

    A server counts the answer to a WebSocket at once, a backend only when it closes. Raises ParseError.
    """
    open_upgrades = Counter[str]()
    for row in (row for row in rows if row.get("hrsp_1xx", "0") != "0" and row["type"] in (SERVER_TYPE, BACKEND_TYPE)):
        count = get_int(row, "hrsp_1xx") or 0
        open_upgrades[row["pxname"]] += count if row["type"] == SERVER_TYPE else -count
    return {backend for backend, count in open_upgrades.items() if count > 0}


def name_long_connections(row: StatsRow, *, has_open_upgrades: bool) -> str:
    """Return the kind of long connections that a server has, for `PoolMember.long_connections`; empty for none.

    In HTTP mode, each request of a keep-alive or HTTP/2 connection is balanced, so these do not count.
    """
    if row.get("mode") == "tcp":
        return "TCP connections"
    return "WebSockets" if has_open_upgrades and get_int(row, "hrsp_1xx") else ""


def read_balancer_traffic(
    rows: Sequence[StatsRow],
    managed: Collection[str],
    config: Mapping[str, ProxyConfig],
    free_connections: int | None,
) -> BalancerFacts:
    """The managed backends, and the frontends that lead to them. Raises ParseError."""
    backends = {row["pxname"]: row for row in rows if row["type"] == BACKEND_TYPE}
    unmanaged = {row["pxname"] for row in rows if row["type"] == SERVER_TYPE} - set(managed)
    upgrades = Counter[str]()
    refusals = Counter[str]()
    for row in (row for row in rows if row["type"] == SERVER_TYPE):
        upgrades[row["pxname"]] += get_int(row, "hrsp_1xx") or 0
        refusals[row["pxname"]] += get_int(row, "hrsp_4xx") or 0
    routes = [_read_backend(backends[name], upgrades[name], refusals[name]) for name in managed if name in backends]
    targets_by_frontend: dict[str, set[str]] = {}
    for backend, facts in config.items():
        for name in facts.frontends:
            targets_by_frontend.setdefault(name, set()).add(backend)
    managed_names = set(managed)
    frontends = []
    uncertain = []
    for row in (row for row in rows if row["type"] == FRONTEND_TYPE):
        name = row["pxname"]
        targets = targets_by_frontend.get(name, set()) | ({name} if name in backends else set())
        if targets & managed_names:
            frontends.append(_read_frontend(row, free_connections, shared=bool(targets & unmanaged)))
        elif not targets and not targets_by_frontend:
            uncertain.append(_read_frontend(row, free_connections, shared=bool(unmanaged)))
    # Without haproxy.cfg, a frontend may belong to another application; that does not matter if none takes clients.
    if not unmanaged or (not frontends and (len(uncertain) == 1 or all(map(_is_blocked, uncertain)))):
        frontends += uncertain
    aborting = [route for route in routes if route.answers and route.answers.aborts]
    return BalancerFacts(
        frontends=tuple(_add_aborts(frontend, aborting) for frontend in frontends),
        backends=tuple(routes),
        reload_limit=next((facts.reload_limit for facts in config.values()), ""),
    )


def _add_aborts(frontend: BalancerRoute, aborting_backends: Sequence[BalancerRoute]) -> BalancerRoute:
    """Return the frontend with the aborts and own refusals of the backends.

    A frontend counts a cancelled request as 4xx too, but only backends have the column `cli_abrt`.
    """
    counted = [backend.answers for backend in aborting_backends if backend.answers]
    if not (frontend.answers and counted):
        return frontend
    aborts = sum(answers.aborts for answers in counted)
    own_refusals = sum(answers.own_refusals for answers in counted)
    return replace(frontend, answers=replace(frontend.answers, aborts=aborts, own_refusals=own_refusals))


def _read_frontend(row: StatsRow, free_connections: int | None, *, shared: bool) -> BalancerRoute:
    """Return the state and the counters of a frontend.

    The errors of a shared frontend may be those of another application, so they are not counted.
    """
    sessions = get_int(row, "scur") or 0
    limit = get_int(row, "slim") or None
    if limit and free_connections is not None:
        limit = min(limit, sessions + free_connections)
    rate_limit = get_int(row, "rate_lim")
    is_rate_limited = rate_limit and (get_int(row, "rate") or 0) >= MIN_LIMITED_RATE_SHARE * rate_limit
    counters: Counters = {} if shared else read_counters(row)
    return BalancerRoute(
        name=row["pxname"],
        closed=row["status"] in CLOSED_FRONTEND_STATUSES,
        has_response_counters=_counts_answers(row),
        sessions=sessions,
        limit=limit,
        reached_rate_limit=rate_limit if is_rate_limited else None,
        **counters,
    )


def _read_backend(row: StatsRow, upgrades: int, server_refusals: int) -> BalancerRoute:
    """Return the state and the counters of a backend.

    A server counts the answer to a WebSocket at once, a backend only when it closes. Open ones are taken off the
    arrivals, so that they do not count as waiting.
    """
    counters = read_counters(row)
    if "arrivals" in counters:
        counters["arrivals"] -= max(0, upgrades - (get_int(row, "hrsp_1xx") or 0))
        answers = counters["answers"]
        counters["answers"] = replace(answers, own_refusals=max(0, answers.refusals - server_refusals))
    return BalancerRoute(
        name=row["pxname"],
        has_response_counters=_counts_answers(row),
        sessions=get_int(row, "scur"),
        highest_sessions=get_int(row, "smax"),
        queue=get_int(row, "qcur") or 0,
        **counters,
    )


def _counts_answers(row: StatsRow) -> bool:
    return bool(row.get("hrsp_5xx"))


def _is_blocked(frontend: BalancerRoute) -> bool:
    return frontend.closed or frontend.sessions == frontend.limit
