"""Parameters of a server line, and which of them HAProxy accepts for a server that is added at run time.

This list is the same for HAProxy 2.5 to 3.4, except `cookie`. `default-server` does not apply to such a server.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from itertools import islice

from console.api import Immutable

SERVER_STATE_OPTIONS = {"backup": 0, "disabled": 0, "enabled": 0}
PER_SERVER_OPTIONS = {"id": 1, "guid": 1, "weight": 1, "cookie": 1, "redir": 1, "track": 1, **SERVER_STATE_OPTIONS}
"""Parameters that are not copied to another server, with the number of their values."""
DNS_OPTIONS = {"init-addr": 1, "resolvers": 1, "resolve-opts": 1, "resolve-prefer": 1, "resolve-net": 1}
"""Parameters for resolving a host name; a server added at run time has an IP address."""
NEGATING_OPTIONS = {
    "no-agent-check": "agent-check",
    "no-check": "check",
    "no-check-reuse-pool": "check-reuse-pool",
    "no-check-send-proxy": "check-send-proxy",
    "no-check-ssl": "check-ssl",
    "no-send-proxy-v2-ssl": "send-proxy-v2-ssl",
    "no-send-proxy-v2-ssl-cn": "send-proxy-v2-ssl-cn",
    "no-ssl": "ssl",
    "check-sni-auto": "no-check-sni-auto",
    "sni-auto": "no-sni-auto",
    "ssl-reuse": "no-ssl-reuse",
    "stick": "non-stick",
}
"""Parameters that only the configuration accepts. Each disables another parameter, which is then not sent."""
RELOAD_ONLY_OPTIONS = {
    "cc": 1,
    "log-bufsize": 1,
    "log-proto": 1,
    "max-reuse": 1,
    "non-stick": 0,
    "quic-cc-algo": 1,
    "tcp-ut": 1,
}
"""Parameters that are not accepted at run time, with the number of their values. The server works without them."""
UNSUPPORTED_OPTIONS = {"namespace": 1, "socks4": 1, "tcp-md5sig": 1}
"""Parameters that are not accepted at run time, and without which the server cannot be used."""

OPTIONS_WITH_VALUE = frozenset(
    {"addr", "agent-addr", "agent-inter", "agent-port", "agent-send", "alpn", "ca-file", "cc", "check-alpn"}
    | {"check-pool-conn-name", "check-proto", "check-sni", "ciphers", "ciphersuites", "client-sigalgs", "cookie"}
    | {"crl-file", "crt", "curves", "downinter", "error-limit", "fall", "fastinter", "guid", "hash-key", "healthcheck"}
    | {"id", "idle-ping", "init-addr", "init-state", "inter", "interface", "log-bufsize", "log-proto", "max-reuse"}
    | {"maxconn", "maxqueue", "minconn", "namespace", "npn", "observe", "on-error", "on-marked-down", "on-marked-up"}
    | {"pool-conn-name", "pool-low-conn", "pool-max-conn", "pool-purge-delay", "port", "proto", "proxy-v2-options"}
    | {"redir", "resolve-net", "resolve-opts", "resolve-prefer", "resolvers", "rise", "shard"}
    | {"sigalgs", "slowstart", "sni", "socks4", "source", "ssl-max-ver", "ssl-min-ver", "tcp-md5sig", "tcp-ut", "track"}
    | {"verify", "verifyhost", "weight", "ws", "ktls", "quic-cc-algo", "from"}
)
"""Parameters that are followed by a value, up to HAProxy 3.4, and `from` of 3.5."""

Version = tuple[int, int, int]


class RuntimeOptions(Immutable):
    """The parameters for a server that is added at run time."""

    arguments: tuple[str, ...]
    deferred_until_reload: tuple[str, ...] = ()
    """Parameters that take effect only after the next reload."""
    unsupported: tuple[str, ...] = ()
    """Required parameters that HAProxy does not accept at run time."""


def parse_version(text: str) -> Version:
    """The numbers of a version such as `2.8.25-5cf5d06`; zeros if there are none."""
    numbers = re.match(r"(\d+)\.(\d+)(?:\.(\d+))?", text)
    return (int(numbers[1]), int(numbers[2]), int(numbers[3] or 0)) if numbers else (0, 0, 0)


def supports_cookie(version: str) -> bool:
    """Whether an added server may have a cookie: since 3.0, and in older branches since a later release."""
    parsed = parse_version(version)
    return parsed >= (3, 0, 0) or (2, 8, 10) <= parsed < (2, 9, 0) or (2, 6, 18) <= parsed < (2, 7, 0)


def parse_options(words: Iterable[str]) -> dict[str, str]:
    """The parameters with their values, which are empty for those without one; the last one applies."""
    options: dict[str, str] = {}
    rest = iter(words)
    for word in rest:
        if word.startswith("no-"):
            options.pop(word.removeprefix("no-"), None)
        options[word] = next(rest, "") if _has_value(word) else ""
    return options


def find_keywords(words: Sequence[str]) -> Iterator[int]:
    """The positions of the parameters' names; the other words are their values."""
    position = 0
    while position < len(words):
        yield position
        position += 2 if _has_value(words[position]) else 1


def find_state(words: Sequence[str]) -> str | None:
    """The last of `disabled` and `enabled`, or of the variables that may stand for either; None without any."""
    keywords = [words[position] for position in find_keywords(words)]
    return next((word for word in reversed(keywords) if word in ("disabled", "enabled") or word[:1] == "$"), None)


def _has_value(word: str) -> bool:
    return word in OPTIONS_WITH_VALUE or word.startswith("set-proxy-v2-tlv-fmt(")


def select_shared_options(words: Iterable[str]) -> tuple[str, ...]:
    """The parameters to copy to the configuration line of another server in the same backend."""
    return tuple(word for option in _group_options(words, DNS_OPTIONS, PER_SERVER_OPTIONS) for word in option)


@lru_cache(maxsize=256)  # every read of a load balancer asks for each backend
def to_runtime_options(words: tuple[str, ...]) -> RuntimeOptions:
    """The parameters as `add server` accepts them."""
    kept: list[Sequence[str]] = []
    deferred: dict[str, None] = {}
    unsupported: dict[str, None] = {}
    for option in _group_options(words, RELOAD_ONLY_OPTIONS | UNSUPPORTED_OPTIONS, PER_SERVER_OPTIONS | DNS_OPTIONS):
        name = option[0]
        if name in NEGATING_OPTIONS:
            kept = [other for other in kept if other[0] != NEGATING_OPTIONS[name]]
            deferred.pop(NEGATING_OPTIONS[name], None)
        elif name in RELOAD_ONLY_OPTIONS:
            deferred[" ".join(option)] = None
        elif name in UNSUPPORTED_OPTIONS:
            unsupported[" ".join(option)] = None
        else:
            kept.append(option)
    kept.append(_list_implied_check_options(words))
    return RuntimeOptions(tuple(word for option in kept for word in option), tuple(deferred), tuple(unsupported))


def _list_implied_check_options(words: Sequence[str]) -> list[str]:
    """Return the parameters that make a check connect like the traffic.

    A check without its own port or address does so by itself, but only for a server in haproxy.cfg.
    """
    options = parse_options(words)
    if "port" in options or "addr" in options:
        return []
    implied = ["check-ssl"] if "ssl" in options else []
    if any(name.startswith("send-proxy") for name in options):
        implied.append("check-send-proxy")
    return [name for name in implied if name not in options and f"no-{name}" not in options]


def _group_options(
    words: Iterable[str], value_counts: Mapping[str, int], dropped: Mapping[str, int]
) -> Iterable[Sequence[str]]:
    """The parameters that servers share, each with its values if their number is known, otherwise word by word."""
    rest = iter(words)
    for word in rest:
        values = list(islice(rest, dropped.get(word, value_counts.get(word, 0))))
        if word not in dropped:
            yield (word, *values)
