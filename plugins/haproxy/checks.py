"""Reads from haproxy.cfg how HAProxy checks the health of each server."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from itertools import pairwise

import msgspec
from msgspec.structs import replace

from console.api import WrittenCheck, parse_digits
from console.internal_api import ProxyProtocol

from .options import parse_options
from .proxies import CheckRule, ProxyConfig, parse_expect_rule

ALL_HTTP_STATUSES = range(100, 600)
DEFAULT_OK_STATUSES = range(200, 400)
"""The status codes that HAProxy accepts if no rule says otherwise."""
SUPPORTED_HTTP_METHODS = frozenset({"GET", "HEAD", "OPTIONS"})
OPTIONS_WITH_VALUE = frozenset({"meth", "uri", "uri-lf", "ver", "body", "body-lf"})
"""Parameters of `http-check send`; `hdr` has two values."""
TCP_COMPARISON_PHRASE = "compares answers (`tcp-check`)"
EXPRESSION_PREFIX = "%["
"""Begins a part of a value that HAProxy computes."""


class ParsedHealthCheck(msgspec.Struct):
    """The health check of one server, with the parts that Watchkeeper cannot reproduce."""

    settings: WrittenCheck
    enabled: bool = True
    """Whether HAProxy checks this server at all."""
    sni_name: str = ""
    """The name that it sends in the TLS handshake."""
    proxy_version: ProxyProtocol = "v1"
    """The version of the PROXY protocol, if a rule asks for that."""
    unsupported_features: list[str] = []
    """Unsupported parts, each as a phrase that follows "HAProxy"."""


def parse_health_check(config: Mapping[str, ProxyConfig], backend: str, server: str) -> ParsedHealthCheck:
    """The health check of one server; for `track`, that of the server that it tracks."""
    facts = config[backend]
    options = parse_options(facts.get_effective_server_options(server))
    tracked_backend, _, tracked = options.get("track", "").rpartition("/")
    other = config.get(tracked_backend or backend, ProxyConfig())
    is_tracking = tracked and tracked in other.options_by_server
    if is_tracking and "track" not in parse_options(other.get_effective_server_options(tracked)):
        check = parse_health_check(config, tracked_backend or backend, tracked)
        host, port = split_address(facts.addresses[server])
        tracked_host, tracked_port = split_address(other.addresses[tracked])
        if host == tracked_host and port != tracked_port:
            check.settings = replace(check.settings, port=check.settings.port or tracked_port)
        return check
    check = ParsedHealthCheck(WrittenCheck(port=parse_digits(options.get("port", ""))), enabled="check" in options)
    if address := options.get("addr"):
        check.unsupported_features.append(f"connects to {address}")
    _apply_server_options(check, options)
    for rule in facts.check_rules:
        _apply_rule(check, facts.check_type, rule)
    certificate_name = check.sni_name or _find_certificate_name(options)
    if facts.check_type == "httpchk":
        statuses, text, extras = _parse_expect_rules(facts.check_rules)
        check.unsupported_features += extras
        host = check.settings.host or (certificate_name if check.settings.tls else "")
        path = check.settings.path or "/"
        check.settings = replace(check.settings, path=path, host=host, statuses=statuses, text=text)
        if check.settings.tls and check.sni_name not in ("", host):
            check.unsupported_features.append(f"uses the name {check.sni_name} for TLS")
        if not any(rule[0] == "httpchk" or rule[1:2] == ("send",) for rule in facts.check_rules):
            check.unsupported_features.append(
                "sends no request, because `http-check` rules replace the request of `defaults`,"
            )
    else:
        # A check that only connects says nothing about the protocol, but the requests to the same port do.
        is_server_port = check.settings.port in (None, split_address(facts.addresses[server])[1])
        tls = check.settings.tls or facts.check_type == "ssl-hello-chk" or ("ssl" in options and is_server_port)
        proxy_protocol = check.settings.proxy_protocol or (_find_proxy_protocol(options) if is_server_port else "")
        host = certificate_name if tls else ""
        check.settings = WrittenCheck(port=check.settings.port, tls=tls, host=host, proxy_protocol=proxy_protocol)
        if facts.check_type not in ("", "tcp-check"):
            check.unsupported_features.append(f"uses `option {facts.check_type}`")
    return check


def _find_certificate_name(options: Mapping[str, str]) -> str:
    """The name that HAProxy expects in the server's certificate, unless it depends on the request."""
    constant = re.fullmatch(r"str\(([\w.-]+)\)", options.get("sni", ""))
    return constant[1] if constant else options.get("verifyhost", "")


def _find_proxy_protocol(options: Mapping[str, str]) -> ProxyProtocol:
    """The version of the PROXY protocol with which requests are sent; empty: none."""
    if any(name.startswith("send-proxy-v2") for name in options):
        return "v2"
    return "v1" if "send-proxy" in options else ""


def _apply_server_options(check: ParsedHealthCheck, options: Mapping[str, str]) -> None:
    """Apply TLS, the PROXY protocol and other options of a server line, which count without `http-check connect`.

    The check connects as requests do, but one with a separate port or address has options of its own.
    """
    separate = "port" in options or "addr" in options
    proxied = _find_proxy_protocol(options)
    check.proxy_version = proxied or "v1"
    tls = "check-ssl" in options or ("ssl" in options and not separate and "no-check-ssl" not in options)
    check.settings = replace(check.settings, tls=tls)
    check.sni_name = options.get("check-sni", "")
    if "check-send-proxy" in options or (proxied and not separate):
        check.settings = replace(check.settings, proxy_protocol=check.proxy_version)
    if (protocol := options.get("check-proto", options.get("proto", "h1"))) != "h1":
        check.unsupported_features.append(f"uses the protocol {protocol}")
    if "check-via-socks4" in options:
        check.unsupported_features.append("uses a SOCKS4 proxy")


def _apply_rule(check: ParsedHealthCheck, kind: str, rule: CheckRule) -> None:
    match rule:
        case ["httpchk", *request] if kind == "httpchk":
            _set_request(check, *_parse_httpchk(request))
        case ["http-check", "send", *words] if kind == "httpchk":
            _apply_send(check, words)
        case ["http-check", "connect", *words] if kind == "httpchk":
            _apply_connect(check, words)
        case ["tcp-check", "connect", *words] if kind == "tcp-check":
            _apply_connect(check, words)
        case ["tcp-check", *_] if kind == "tcp-check" and TCP_COMPARISON_PHRASE not in check.unsupported_features:
            check.unsupported_features.append(TCP_COMPARISON_PHRASE)


def _apply_connect(check: ParsedHealthCheck, words: Sequence[str]) -> None:
    options = dict(pairwise(words))
    if "default" not in words:
        check.settings = replace(check.settings, tls="ssl" in words, proxy_protocol="")
    check.sni_name = options.get("sni", check.sni_name)
    check.settings = replace(check.settings, port=parse_digits(options.get("port", "")) or check.settings.port)
    if address := options.get("addr"):
        check.unsupported_features.append(f"connects to {address}")
    if "send-proxy" in words:
        check.settings = replace(check.settings, proxy_protocol=check.proxy_version)


def _parse_httpchk(words: Sequence[str]) -> tuple[str, str, str]:
    """Method, path and Host header of `option httpchk [[METHOD] PATH [VERSION [HOST]]]`.

    Before HAProxy 3.1 there was no HOST, but headers could follow the version after a line break.
    """
    request = words if len(words) > 1 else ("OPTIONS", *(words or ("/",)))
    headers = (line.partition(":") for line in "".join(request[2:]).splitlines())
    hosts = [value.strip() for name, _, value in headers if name.lower() == "host"]
    return request[0], request[1], next(iter([*hosts, *request[3:]]), "")


def _apply_send(check: ParsedHealthCheck, words: Sequence[str]) -> None:
    """Apply an `http-check send` rule. What it leaves out stays as in `option httpchk`."""
    rest = iter(words)
    options: dict[str, str] = {}
    host = ""
    for word in rest:
        if word == "hdr":
            name = next(rest, "")
            value = next(rest, "")
            if name.lower() == "host" and EXPRESSION_PREFIX not in value:
                host = value
            else:
                check.unsupported_features.append(f"sends the header {name}")
        elif word in OPTIONS_WITH_VALUE:
            options[word] = next(rest, "")
    if "uri-lf" in options:
        check.unsupported_features.append("computes the path")
    if options.keys() & {"body", "body-lf"}:
        check.unsupported_features.append("sends a body")
    if token := re.search(r'"token"\s*:\s*"([^"\\]+)"', options.get("body", "")):
        check.settings = replace(check.settings, body_token=token[1])
    _set_request(check, options.get("meth", ""), options.get("uri", ""), host)


def _set_request(check: ParsedHealthCheck, method: str, path: str, host: str) -> None:
    check.settings = replace(check.settings, path=path or check.settings.path, host=host or check.settings.host)
    if method and method not in SUPPORTED_HTTP_METHODS:
        check.unsupported_features.append(f"sends {method}")


@cache
def _parse_expect_rules(rules: tuple[CheckRule, ...]) -> tuple[tuple[int | str, ...], str, tuple[str, ...]]:
    """The accepted status codes, the text that the answer must contain, and other conditions as phrases."""
    codes = set(ALL_HTTP_STATUSES)
    text = ""
    extras = []
    expected = [rule for rule in rules if rule[:2] == ("http-check", "expect")]
    for rule in expected:
        negated, kind, values = parse_expect_rule(rule[2:])
        matching = _parse_statuses(kind, values[0] if values else "")
        if matching is not None:
            codes = codes - matching if negated else codes & matching
        elif kind == "string" and not negated and not text:
            text = values[0] if values else ""
        else:
            negation = "! " if negated else ""
            extras.append(f"expects `{negation}{' '.join((kind, *values))}`")
    return tuple(to_status_ranges(codes if expected else DEFAULT_OK_STATUSES)), text, tuple(extras)


def _parse_statuses(kind: str, values: str) -> set[int] | None:
    """The status codes of `status 200,204-206` or `rstatus ^2`; None for any other match."""
    if kind == "rstatus":
        try:
            return {code for code in ALL_HTTP_STATUSES if re.search(values, str(code))}
        except re.error, OverflowError, RecursionError:
            return None
    if kind != "status":
        return None
    codes: set[int] = set()
    for part in values.split(","):
        first, _, last = part.partition("-")
        begin = parse_digits(first)
        end = parse_digits(last or first)
        if begin is None or end is None:
            return None
        codes.update(code for code in ALL_HTTP_STATUSES if begin <= code <= end)
    return codes


def to_status_ranges(codes: Iterable[int]) -> Iterator[int | str]:
    """Single codes, and ranges such as `200-399` for more than two in a row."""
    remaining = sorted(codes)
    while remaining:
        size = next((n for n in range(1, len(remaining)) if remaining[n] != remaining[0] + n), len(remaining))
        yield from remaining[:size] if size < 3 else [f"{remaining[0]}-{remaining[size - 1]}"]
        remaining = remaining[size:]


def split_address(text: str) -> tuple[str, int | None]:
    """Return the host and the port of an address.

    HAProxy reads the text after the last colon as the port, even for an IPv6 address without brackets.
    """
    address = text.partition("@")[2] or text
    host, colon, port = address.rpartition(":")
    if not colon or address.endswith("]"):
        return address.strip("[]"), None
    return host.strip("[]"), parse_digits(port) or None
