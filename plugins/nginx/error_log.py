"""Counts the failures that only nginx sees, from its error log.

A server does not log a request at which it has crashed, and logs a success for an answer that nginx then rejects.

1. An attempt has failed if nginx got no complete answer. A timeout after the header does not count, because idle
   streams end in that way.
2. The client is served if `proxy_next_upstream` lets nginx repeat the request, and another server is left.
3. The console's probes are no clients.
4. Failures from before the first read are not counted. They only make a command wait for new ones.

Example: a worker of app1 crashes at a GET and at a POST. app1 then has one retried request, and one failed request.
"""

import asyncio
import math
import re
import time
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from functools import cache
from typing import NamedTuple

from console import api
from console.internal_api import COUNTED_PROBE_AGENT, join_address
from plugins._logs.clients.client_counter import START_PERIOD_S, SUDO_READ_INTERVAL_S, BalancerErrors
from plugins._logs.clients.server_counter import MAX_SILENCE_S
from plugins._logs.discovery import NodeScope
from plugins._logs.files import FileSource
from plugins._logs.host import LogHost
from plugins._logs.node import NodeLogs
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.programs import NGINX

from .process import add_port
from .routing import Retries, Routing

ATTEMPT_PATTERN = re.compile(
    r"\] \d+#\d+: \*(?P<connection>\d+) [^\n]* while (?:(?P<unsent>connecting|SSL handshaking) to"
    r"|sending request to|reading response header from|(?P<body>reading)) upstream, client: "
)
INVALID_ANSWER_PATTERN = re.compile(r"upstream sent (too big|invalid|duplicate|no valid)")
UNREPEATED_METHODS = ("POST", "PATCH", "LOCK")


class Attempt(NamedTuple):
    """One failed attempt of nginx to get the answer to a request."""

    request: tuple[str, str]
    """The number of the client's connection, and the method with the path."""
    address: str
    """That of the server. It is the name of the upstream if nginx has found no server to try."""
    conditions: frozenset[str] | None
    """The words that `proxy_next_upstream` needs to repeat the request; None if it cannot be repeated."""


class ErrorLog:
    """The failed attempts of one nginx since its first read."""

    def __init__(self, commands: CommandRunner, units: Sequence[str]) -> None:
        self.errors = BalancerErrors()
        self._commands = commands
        self._units = units
        self._open_logs = cache(self._make_logs)
        self._tasks = api.TaskOwner()
        self._task: asyncio.Task[None] | None = None
        self._first_s = math.inf
        self._started_s = -math.inf
        self._counted_since: datetime | None = None
        self._positions: dict[str, str] = {}
        self._resolved: dict[str, set[str]] = {}

    def start_read(self, view: api.BalancerView, routing: Routing) -> None:
        """Begin a read if one is due. It runs in the background, so that a slow log does not delay the view."""
        now_s = time.monotonic()
        self._first_s = min(self._first_s, now_s)
        self.errors.may_have_begun |= self._task is None
        is_due = now_s - self._first_s < START_PERIOD_S or now_s - self._started_s >= SUDO_READ_INTERVAL_S
        if is_due and (self._task is None or self._task.done()):
            self._started_s = now_s
            self._task = self._tasks.start(f"reading the error log of {view.balancer}", self._read(view, routing))

    async def close(self) -> None:
        await self._tasks.close()

    def _make_logs(self, paths: tuple[str, ...]) -> NodeLogs:
        files = [FileSource(NGINX.name, path, is_required=True) for path in paths]
        scope = NodeScope(roles=("balancer",), units=self._units, named_files=files, only_program=NGINX.name)
        return NodeLogs(LogHost(self._commands.shell, self._commands.host), scope)

    async def _read(self, view: api.BalancerView, routing: Routing) -> None:
        """Add the new attempts to `errors`."""
        is_first = self._counted_since is None
        self._counted_since = self._counted_since or datetime.now(UTC)
        request = api.LogRequest(
            node=view.balancer, period_s=MAX_SILENCE_S, positions=self._positions, problems_only=True
        )
        excerpts = await self._open_logs(routing.error_logs).read(request)
        self._positions = self._positions | {each.location: each.position for each in excerpts}
        unread = (f"{each.location or view.balancer}: {each.problem}" for each in excerpts if each.problem)
        problem = next(unread, "") if excerpts else f"no error log was found on {view.balancer}"
        problem = f"`error_log` of {view.balancer} leaves them out" if routing.hides_errors else problem
        self.errors.problem = problem and f"the errors of nginx itself ({problem})"
        attempts: list[Attempt] = []
        for excerpt in excerpts:
            known = set(attempts)  # nginx can write an entry into several logs
            new_entries = (entry for entry in excerpt.entries if entry.at >= self._counted_since)
            attempts += [attempt for attempt in _list_attempts(new_entries) if attempt not in known]
        if is_first:
            self.errors.may_have_begun = any(any(_list_attempts(excerpt.entries)) for excerpt in excerpts)
        if attempts:
            await self._count(attempts, view, routing)

    async def _count(self, attempts: Sequence[Attempt], view: api.BalancerView, routing: Routing) -> None:
        """Add the attempts to `errors`. A server is counted in its first backend."""
        entries = {address: entry for entry in reversed(view.servers) for address in await self._resolve(entry.address)}
        first_backends = {entry.server: entry.backend for entry in reversed(view.servers)}
        counting_backends = {entry.backend: first_backends[entry.server] for entry in view.servers}
        tried_by_request: dict[tuple[str, str], set[str]] = {}
        for attempt in attempts:
            tried = tried_by_request.pop(attempt.request, set())
            if backend := counting_backends.get(attempt.address):
                self.errors.by_backend[backend] += api.Traffic(failed=1)
            elif entry := entries.get(attempt.address):
                # nginx tries no server twice, so the client has then sent the same request again.
                tried = {entry.server} if entry.server in tried else tried | {entry.server}
                retries = routing.retries_by_upstream.get(entry.backend, Retries())
                if _is_repeated(attempt, retries, tried, _list_ready_servers(view, entry.backend)):
                    tried_by_request[attempt.request] = tried
                    self.errors.by_server[entry.server] += api.Traffic(retried=1)
                else:
                    self.errors.by_server[entry.server] += api.Traffic(failed=1)

    async def _resolve(self, address: str) -> set[str]:
        """Return the ways in which the log can name a server. It has the IP address where the file has a name."""
        host, port = api.split(add_port(address))
        if address not in self._resolved and port and not api.is_ip(host):
            with suppress(ReadError):
                lines = (await self._commands.run(("getent", "ahosts", "--", host))).stdout.splitlines()
                self._resolved[address] = {join_address(line.partition(" ")[0], port) for line in lines}
        return {add_port(address), *self._resolved.get(address, ())}


def _list_ready_servers(view: api.BalancerView, backend: str) -> list[str]:
    return [entry.server for entry in view.servers if entry.backend == backend and entry.admin is api.Admin.READY]


def _is_repeated(attempt: Attempt, retries: Retries, tried: set[str], ready: Sequence[str]) -> bool:
    is_allowed = attempt.conditions is not None and attempt.conditions <= retries.conditions
    return is_allowed and len(tried) < retries.max_tries and not tried.issuperset(ready)


def _list_attempts(entries: Iterable[api.LogEntry]) -> Iterator[Attempt]:
    for entry in entries:
        is_error = entry.source == NGINX.name and entry.level in ("error", "fatal")
        match = ATTEMPT_PATTERN.search(entry.text) if is_error and entry.peer else None
        if match is None or f'referrer: "{COUNTED_PROBE_AGENT}"' in entry.text:
            continue
        cause = _name_cause(entry.message)
        if match["body"] and cause == "timeout":
            continue
        may_have_written = not match["unsent"] and entry.request.partition(" ")[0] in UNREPEATED_METHODS
        conditions = frozenset({cause, "non_idempotent"} if may_have_written else {cause})
        yield Attempt((match["connection"], entry.request), entry.peer, None if match["body"] else conditions)


def _name_cause(message: str) -> str:
    """Return the word that `proxy_next_upstream` has for this failure."""
    if message.startswith("upstream timed out"):
        return "timeout"
    return "invalid_header" if INVALID_ANSWER_PATTERN.match(message) else "error"
