"""How requests reach the upstreams, and which ones go around them; nginx counts neither."""

import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from math import inf

from console.api import Bypass, Immutable, Layout, node_at, parse_digits, split
from plugins._shared.web_servers.nginx_blocks import Block, Pass, list_blocks, list_passes

from .upstreams import DEFAULT_PORT, HTTPS_PORT, Upstream

RELEVANT_FILE_PATTERN = re.compile(
    r"stream|_pass|include|upgrade|worker_shutdown_timeout|error_log|\bmap\b|\bset\b", re.IGNORECASE
)
"""What a file must contain to be parsed. That skips long lists of addresses or redirects."""
VARIABLE_TARGET_PATTERN = re.compile(r"(?:\w+://)?(\$\w+)")

DEFAULT_RETRY_CONDITIONS = ("error", "timeout")
LEVELS_ABOVE_ERROR = ("crit", "alert", "emerg")

Endpoint = tuple[str, int | None]
"""The name of a node or else a host, and a port."""


class Retries(Immutable, kw_only=True):
    """When nginx repeats a failed request on another server."""

    conditions: frozenset[str] = frozenset(DEFAULT_RETRY_CONDITIONS)
    """The words of `proxy_next_upstream`."""
    max_tries: float = inf


class Routing(Immutable, kw_only=True):
    """What the configuration says outside of the upstream blocks."""

    stream_upstreams: frozenset[str] = frozenset()
    websocket_upstreams: frozenset[str] = frozenset()
    used_upstreams: frozenset[str] = frozenset()
    direct_passes: tuple[tuple[str, str], ...] = ()
    """The directive and the address of each `proxy_pass` or similar that names no upstream."""
    retries_by_upstream: Mapping[str, Retries] = {}
    """What holds for all directives that forward to that upstream."""
    hides_errors: bool = False
    """Whether the failures of some upstream are written to no log."""
    error_logs: tuple[str, ...] = ()
    """The absolute paths of the error logs of the blocks that forward requests."""
    shutdown_timeout: str = ""
    """The value of `worker_shutdown_timeout`."""

    @property
    def reload_limit(self) -> str:
        """The directive that ends old workers after a reload, for `BalancerFacts`; empty for none. 0 is no limit."""
        return f"worker_shutdown_timeout {self.shutdown_timeout}" if re.search("[1-9]", self.shutdown_timeout) else ""


def parse_routing(files: Mapping[str, str], upstreams: Collection[str]) -> Routing:
    """Return how the configuration uses these upstreams, and what goes around them. Raises ParseError."""
    blocks = list_blocks(files, RELEVANT_FILE_PATTERN)
    passes = [resolved for each in list_passes(blocks) for resolved in _resolve_variable(each, blocks)]
    pools = {each.pool for each in passes}
    direct = (each for each in passes if each.pool and each.pool not in upstreams)
    logs = (words[0] for each in passes for words in each.block.find_arguments("error_log"))
    return Routing(
        stream_upstreams=frozenset(b.argument for b in blocks if b.name == "upstream" and b.is_inside("stream")),
        websocket_upstreams=frozenset(each.pool for each in passes if _passes_upgrades(each.block)),
        used_upstreams=frozenset(upstreams if "" in pools else pools),
        direct_passes=tuple(dict.fromkeys((each.directive, _get_address(each)) for each in direct)),
        retries_by_upstream=_find_retries(passes),
        hides_errors=any(_hides_errors(each.block) for each in passes if each.pool in upstreams),
        error_logs=tuple(dict.fromkeys(path for path in logs if path.startswith("/"))),
        shutdown_timeout=blocks[0].find_value("worker_shutdown_timeout"),
    )


class BypassIndex:
    """The ways to a server that a change of the managed upstreams does not close."""

    def __init__(
        self, layout: Layout, upstreams: Mapping[str, Upstream], routing: Routing, managed: Collection[str]
    ) -> None:
        self._layout = layout
        self._bypasses: defaultdict[Endpoint, list[Bypass]] = defaultdict(list)
        for directive, address in routing.direct_passes:
            self._add(address, f"`{directive}` to {address}", f"let that `{directive}` use an upstream, and reload")
        for name, upstream in upstreams.items():
            if name in managed:
                self._add_repeated_lines(upstream)
            elif name in routing.used_upstreams:
                fix = f"add {name} to `upstreams` in the cluster file, and repeat the change"
                for line in (line for line in upstream.servers if not line.is_down):
                    self._add(line.address, f"the unmanaged upstream {name}", fix)

    def find(self, address: str) -> tuple[Bypass, ...]:
        return tuple(self._bypasses.get(self._identify(address), ())) if self._bypasses else ()

    def _add_repeated_lines(self, upstream: Upstream) -> None:
        """Add a bypass for each earlier line with the same address, because only the last one is changed."""
        last = {line.address: line for line in upstream.servers}
        for line in upstream.servers:
            if line is not last[line.address] and not line.is_down:
                route = f"a second line for {line.address} in {upstream.name}"
                self._add(line.address, route, "remove one of the two lines, reload, and repeat the change")

    def _add(self, address: str, route: str, fix: str) -> None:
        self._bypasses[self._identify(address)].append(Bypass(route=route, fix=fix))

    def _identify(self, address: str) -> Endpoint:
        host, port = split(address)
        node = node_at(self._layout, address, "app")
        return node.name if node else host, port


def _resolve_variable(each: Pass, blocks: Sequence[Block]) -> Iterator[Pass]:
    """The directive itself, and a copy for each value that `set` or `map` gives to the variable in its target."""
    yield each
    if not (match := VARIABLE_TARGET_PATTERN.match(each.target)):
        return
    variable = match[1]
    for block in blocks:
        is_map = block.name == "map" and block.argument == variable
        for words in block.directives:
            if len(words) > 1 and (is_map or words[:2] == ["set", variable]):
                yield Pass(each.directive, each.target.replace(variable, words[-1], 1), each.block)


def _find_retries(passes: Sequence[Pass]) -> dict[str, Retries]:
    found: dict[str, Retries] = {}
    for each in passes:
        directive = each.directive.replace("_pass", "_next_upstream")
        conditions = frozenset(next(iter(each.block.find_arguments(directive)), DEFAULT_RETRY_CONDITIONS))
        max_tries = parse_digits(each.block.find_value(f"{directive}_tries")) or inf
        others = found.get(each.pool, Retries(conditions=conditions))
        found[each.pool] = Retries(
            conditions=conditions & others.conditions, max_tries=min(max_tries, others.max_tries)
        )
    return found


def _hides_errors(block: Block) -> bool:
    logs = block.find_arguments("error_log")
    return bool(logs) and all(words[0] == "/dev/null" or words[-1] in LEVELS_ABOVE_ERROR for words in logs)


def _passes_upgrades(block: Block) -> bool:
    return any(words[0].lower() == "upgrade" for words in block.find_arguments("proxy_set_header"))


def _get_address(each: Pass) -> str:
    if each.pool.startswith("unix:"):
        return each.target[each.target.index("unix:") :].removesuffix(":")
    if split(each.pool)[1]:
        return each.pool
    return f"{each.pool}:{HTTPS_PORT if each.scheme in ('https', 'grpcs') else DEFAULT_PORT}"
