"""Counts the failures that only nginx sees, from its error log.

A server does not log a request at which it has crashed, and logs a success for an answer that nginx then rejects.

1. An attempt has failed if nginx got no usable header. A later break is not counted: idle streams end in the same way.
2. nginx repeats the request on another server, so its client is served, unless that is turned off, the header was
   invalid, a POST may have reached the server, or the request has failed on every server.
3. The console's probes are no clients.

Example: a worker of app1 crashes at a GET and at a POST. app1 then has one retried request, and one failed request.
"""

import asyncio
import math
import re
import time
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cache
from typing import NamedTuple

from console import api
from console.internal_api import COUNTED_PROBE_AGENT, join_address
from plugins._logs.clients.client_counter import START_PERIOD_S, SUDO_READ_INTERVAL_S, BalancerErrors
from plugins._logs.clients.server_counter import MAX_READ_PAUSE_S
from plugins._logs.discovery import NodeScope
from plugins._logs.files import FileSource
from plugins._logs.host import LogHost
from plugins._logs.node import NodeLogs
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.programs import NGINX

from .process import add_port
from .routing import Routing

ATTEMPT_PATTERN = re.compile(
    r"\] \d+#\d+: \*(?P<connection>\d+) [^\n]* while (?:(?P<unsent>connecting|SSL handshaking) to"
    r"|sending request to|reading response header from) upstream, client: "
)
INVALID_ANSWER_PATTERN = re.compile(r"upstream sent (too big|invalid|duplicate|no valid)")
UNREPEATED_METHODS = ("POST", "PATCH", "LOCK")


class Attempt(NamedTuple):
    """One failed attempt of nginx to get the answer to a request."""

    request: tuple[str, str]
    """The number of the client's connection, and the method with the path."""
    address: str
    """That of the server. It is the name of the upstream if nginx has found no server to try."""
    is_final: bool
    """Whether nginx would not repeat the request, although another server is left."""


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
        self._positions: dict[str, str] = {}
        self._resolved: dict[str, set[str]] = {}

    def start_read(self, view: api.BalancerView, routing: Routing) -> None:
        """Begin a read if one is due. It runs in the background, so that a slow log does not delay the view."""
        now_s = time.monotonic()
        self._first_s = min(self._first_s, now_s)
        is_due = now_s - self._first_s < START_PERIOD_S or now_s - self._started_s >= SUDO_READ_INTERVAL_S
        if is_due and (self._task is None or self._task.done()):
            self._started_s = now_s
            read = self._read(view, routing, min(now_s - self._first_s, MAX_READ_PAUSE_S))
            self._task = self._tasks.start(f"reading the error log of {view.balancer}", read)

    async def close(self) -> None:
        await self._tasks.close()

    def _make_logs(self, paths: tuple[str, ...]) -> NodeLogs:
        files = [FileSource(NGINX.name, path, is_required=True) for path in paths]
        scope = NodeScope(roles=("balancer",), units=self._units, named_files=files, only_program=NGINX.name)
        return NodeLogs(LogHost(self._commands.shell, self._commands.host), scope)

    async def _read(self, view: api.BalancerView, routing: Routing, period_s: float) -> None:
        """Add the new attempts to `errors`, unless they are older than the period."""
        request = api.LogRequest(node=view.balancer, period_s=period_s, positions=self._positions, problems_only=True)
        excerpts = await self._open_logs(routing.error_logs).read(request)
        self._positions = self._positions | {each.location: each.position for each in excerpts}
        unread = (f"{each.location or view.balancer}: {each.problem}" for each in excerpts if each.problem)
        problem = next(unread, "") if excerpts else f"no error log was found on {view.balancer}"
        self.errors.problem = problem and f"the errors of nginx itself ({problem})"
        attempts: Counter[Attempt] = Counter()
        for excerpt in excerpts:  # nginx can write an entry into several logs
            attempts |= Counter(_list_attempts(excerpt.entries))
        if attempts:
            await self._count(attempts, view, routing)

    async def _count(self, attempts: Counter[Attempt], view: api.BalancerView, routing: Routing) -> None:
        entries = {address: entry for entry in reversed(view.servers) for address in await self._resolve(entry.address)}
        tried: defaultdict[tuple[str, str], set[str]] = defaultdict(set)
        for attempt, count in attempts.items():
            if attempt.address in view.backends:
                self.errors.by_backend[attempt.address] += api.Traffic(failed=count)
            elif entry := entries.get(attempt.address):
                tried[attempt.request].add(entry.server)
                pool = (each for each in view.servers if each.backend == entry.backend)
                is_last = all(each.server in tried[attempt.request] for each in pool if each.admin is api.Admin.READY)
                has_failed = attempt.is_final or is_last or entry.backend in routing.upstreams_without_retries
                outcome = api.Traffic(failed=count) if has_failed else api.Traffic(retried=count)
                self.errors.by_server[entry.server] += outcome

    async def _resolve(self, address: str) -> set[str]:
        """Return the ways in which the log can name a server. It has the IP address where the file has a name."""
        host, port = api.split(add_port(address))
        if address not in self._resolved and port and not api.is_ip(host):
            with suppress(ReadError):
                lines = (await self._commands.run(("getent", "ahosts", "--", host))).stdout.splitlines()
                self._resolved[address] = {join_address(line.partition(" ")[0], port) for line in lines}
        return {add_port(address), *self._resolved.get(address, ())}


def _list_attempts(entries: Sequence[api.LogEntry]) -> Iterator[Attempt]:
    for entry in entries:
        is_error = entry.source == NGINX.name and entry.level in ("error", "fatal")
        match = ATTEMPT_PATTERN.search(entry.text) if is_error and entry.peer else None
        if match and f'referrer: "{COUNTED_PROBE_AGENT}"' not in entry.text:
            may_have_written = not match["unsent"] and entry.request.partition(" ")[0] in UNREPEATED_METHODS
            is_final = may_have_written or bool(INVALID_ANSWER_PATTERN.match(entry.message))
            yield Attempt((match["connection"], entry.request), entry.peer, is_final)
