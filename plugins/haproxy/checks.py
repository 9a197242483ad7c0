"""Reads from haproxy.cfg how HAProxy checks the health of each server."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from itertools import pairwise

import msgspec
from msgspec.structs import replace

from console.api import WrittenCheck, parse_digits

from .facts import BackendFacts, Rule
from .options import values_of
from .proxies import match_of

STATUSES = range(100, 600)
ACCEPTED = range(200, 400)
"""The status codes that HAProxy accepts if no rule says otherwise."""
SIMPLE_METHODS = frozenset({"GET", "HEAD", "OPTIONS"})
WITH_VALUE = frozenset({"meth", "uri", "uri-lf", "ver", "body", "body-lf"})
"""Parameters of `http-check send`; `hdr` has two values."""
FORMAT = "%["
"""Begins a part of a value that HAProxy computes."""


class Check(msgspec.Struct):
    """The health check of one server, and what a simple request does not do."""

    found: WrittenCheck
    used: bool = True
    """Whether HAProxy checks this server at all."""
    name: str = ""
    """The name that it sends in the TLS handshake."""
    more: list[str] = msgspec.field(default_factory=list)
    """Each as a phrase after "HAProxy …"."""


def check_of(config: Mapping[str, BackendFacts], backend: str, server: str) -> Check:
    """The health check of one server; for `track`, that of the server that it tracks."""
    facts = config[backend]
    given = values_of(facts.parameters(server))
    tracked_backend, _, tracked = given.get("track", "").rpartition("/")
    other = config.get(tracked_backend or backend)
    if tracked and other and tracked in other.servers and "track" not in values_of(other.parameters(tracked)):
        check = check_of(config, tracked_backend or backend, tracked)
        host, port = split(facts.addresses[server])
        tracked_host, tracked_port = split(other.addresses[tracked])
        if host == tracked_host and port != tracked_port:
            check.found = replace(check.found, port=check.found.port or tracked_port)
        return check
    check = Check(WrittenCheck(port=parse_digits(given.get("port", ""))), used="check" in given)
    if address := given.get("addr"):
        check.more.append(f"connects to {address}")
    _connects(check, given)
    for rule in facts.rules:
        _rule(check, facts.check, rule)
    if facts.check == "httpchk":
        statuses, text, more = _expected(facts.rules)
        check.more += more
        host = check.found.host or (check.name if check.found.tls else "")
        check.found = replace(check.found, path=check.found.path or "/", host=host, statuses=statuses, text=text)
        if check.found.tls and check.name not in ("", host):
            check.more.append(f"uses the name {check.name} for TLS")
        if not any(rule[0] == "httpchk" or rule[1:2] == ("send",) for rule in facts.rules):
            check.more.append("sends no request, because `http-check` rules replace the request of `defaults`,")
    else:
        check.found = WrittenCheck(port=check.found.port)
        if facts.check not in ("", "tcp-check"):
            check.more.append(f"uses `option {facts.check}`")
    return check


def _connects(check: Check, given: Mapping[str, str]) -> None:
    """Without `http-check connect`: as for requests, but a separate port or address has options of its own."""
    separate = "port" in given or "addr" in given
    proxied = any(name.startswith("send-proxy") for name in given)
    tls = "check-ssl" in given or ("ssl" in given and not separate and "no-check-ssl" not in given)
    check.found = replace(check.found, tls=tls)
    check.name = given.get("check-sni", "")
    if "check-send-proxy" in given or (proxied and not separate):
        check.more.append("uses the PROXY protocol")
    if (protocol := given.get("check-proto", given.get("proto", "h1"))) != "h1":
        check.more.append(f"uses the protocol {protocol}")
    if "check-via-socks4" in given:
        check.more.append("uses a SOCKS4 proxy")


def _rule(check: Check, kind: str, rule: Rule) -> None:
    match rule:
        case ["httpchk", *request] if kind == "httpchk":
            method, path, host = _request(request)
            _sends(check, method, path, host)
        case ["http-check", "send", *words] if kind == "httpchk":
            _sent(check, words)
        case ["http-check", "connect", *words] if kind == "httpchk":
            _connected(check, words)
        case ["tcp-check", "connect", *words] if kind == "tcp-check":
            _connected(check, words)
        case ["tcp-check", *_] if kind == "tcp-check" and "compares answers" not in " ".join(check.more):
            check.more.append("compares answers (`tcp-check`)")


def _connected(check: Check, words: Sequence[str]) -> None:
    own = dict(pairwise(words))
    if "default" not in words:
        check.found = replace(check.found, tls="ssl" in words)
        check.more = [phrase for phrase in check.more if "PROXY" not in phrase]
    check.name = own.get("sni", check.name)
    check.found = replace(check.found, port=parse_digits(own.get("port", "")) or check.found.port)
    if address := own.get("addr"):
        check.more.append(f"connects to {address}")
    if "send-proxy" in words:
        check.more.append("uses the PROXY protocol")


def _request(words: Sequence[str]) -> tuple[str, str, str]:
    """Method, path and Host header of `option httpchk [[METHOD] PATH [VERSION]]`; headers may follow the version."""
    request = words if len(words) > 1 else ("OPTIONS", *(words or ("/",)))
    headers = (line.partition(":") for line in "".join(request[2:]).splitlines())
    hosts = [value.strip() for name, _, value in headers if name.lower() == "host"]
    return request[0], request[1], hosts[0] if hosts else ""


def _sent(check: Check, words: Sequence[str]) -> None:
    """`http-check send`; what it leaves out stays as in `option httpchk`."""
    rest = iter(words)
    found: dict[str, str] = {}
    host = ""
    for word in rest:
        if word == "hdr":
            name, value = next(rest, ""), next(rest, "")
            if name.lower() == "host" and FORMAT not in value:
                host = value
            else:
                check.more.append(f"sends the header {name}")
        elif word in WITH_VALUE:
            found[word] = next(rest, "")
    if "uri-lf" in found:
        check.more.append("computes the path")
    if found.keys() & {"body", "body-lf"}:
        check.more.append("sends a body")
    _sends(check, found.get("meth", ""), found.get("uri", ""), host)


def _sends(check: Check, method: str, path: str, host: str) -> None:
    check.found = replace(check.found, path=path or check.found.path, host=host or check.found.host)
    if method and method not in SIMPLE_METHODS:
        check.more.append(f"sends {method}")


@cache
def _expected(rules: tuple[Rule, ...]) -> tuple[tuple[int | str, ...], str, tuple[str, ...]]:
    """The accepted status codes, the text that the answer must contain, and other conditions as phrases."""
    codes, text, more = set(STATUSES), "", []
    expected = [rule for rule in rules if rule[:2] == ("http-check", "expect")]
    for rule in expected:
        negated, kind, values = match_of(rule[2:])
        matching = _statuses(kind, values[0] if values else "")
        if matching is not None:
            codes = codes - matching if negated else codes & matching
        elif kind == "string" and not negated and not text:
            text = values[0] if values else ""
        else:
            more.append(f"expects `{'! ' * negated}{' '.join((kind, *values))}`")
    return tuple(ranges(codes if expected else ACCEPTED)), text, tuple(more)


def _statuses(kind: str, values: str) -> set[int] | None:
    """The status codes of `status 200,204-206` or `rstatus ^2`; None for any other match."""
    if kind == "rstatus":
        try:
            return {code for code in STATUSES if re.search(values, str(code))}
        except (re.error, OverflowError, RecursionError):
            return None
    if kind != "status":
        return None
    found: set[int] = set()
    for part in values.split(","):
        first, _, last = part.partition("-")
        begin, end = parse_digits(first), parse_digits(last or first)
        if begin is None or end is None:
            return None
        found.update(code for code in STATUSES if begin <= code <= end)
    return found


def ranges(codes: Iterable[int]) -> Iterator[int | str]:
    """Single codes, and ranges such as `200-399` for more than two in a row."""
    known = sorted(codes)
    while known:
        size = next((n for n in range(1, len(known)) if known[n] != known[0] + n), len(known))
        yield from known[:size] if size < 3 else [f"{known[0]}-{known[size - 1]}"]
        known = known[size:]


def split(where: str) -> tuple[str, int | None]:
    """HAProxy reads the text after the last colon as the port, even for an IPv6 address without brackets."""
    address = where.partition("@")[2] or where
    host, colon, port = address.rpartition(":")
    if not colon or address.endswith("]"):
        return address.strip("[]"), None
    return host.strip("[]"), parse_digits(port) or None
