"""Whether a server can be added to a backend at run time, and with which parameters.

A server added at run time does not use `default-server`, and accepts only some parameters of a server line.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import pairwise

from msgspec.structs import replace

from console.api import Backend, ServerModel, is_ip, join_names, split
from plugins.haproxy.answers import SERVER_TYPE, StatsRow
from plugins.haproxy.options import (
    RuntimeOptions,
    parse_options,
    parse_version,
    select_shared_options,
    supports_cookie,
    to_runtime_options,
)
from plugins.haproxy.proxies import ProxyConfig
from plugins.haproxy.server_lines import DISABLED_MARK
from plugins.haproxy.server_names import find_own_values, make_host_pattern
from plugins.haproxy.tokenizer import quote_word

DEFAULT_HEALTH_CHECK_OPTIONS = ("check", "inter", "2s", "fall", "3", "rise", "2")
"""The health check of a server if haproxy.cfg does not define one."""
DYNAMIC_BALANCE_ALGORITHMS = frozenset({"roundrobin", "leastconn", "first", "random", "unknown"})
"""Algorithms that allow changes of servers and weights at run time; HAProxy reports `random` as unknown."""
HASH_ALGORITHMS = frozenset({"source", "uri", "url_param", "hdr", "rdp-cookie", "hash"})
"""Algorithms that allow this only with a consistent hash."""


def needs_experimental_mode(version: str) -> bool:
    """Whether this version needs `experimental-mode on` for adding and deleting servers."""
    return (2, 4, 0) <= parse_version(version) < (2, 6, 0)


def make_backend(name: str, rows: list[StatsRow], config: Mapping[str, ProxyConfig], version: str) -> Backend:
    """The backend of that name, with the options and restrictions for adding a server."""
    own_rows = [row for row in rows if row["pxname"] == name]
    backend_row = next((row for row in own_rows if row["svname"] == "BACKEND"), {})
    servers = [row for row in own_rows if row["type"] == SERVER_TYPE]
    names = {row["svname"] for row in servers}
    facts = config.get(name)
    cookie = bool(backend_row.get("cookie"))
    template = find_template_server(servers, facts)
    words = _generalize_options(facts, template) if facts else ()
    options = _make_options(facts, words)
    models = _list_models(facts, version, cookie=cookie) if facts else {}
    usual = models.get(template) or _make_model(facts, template, version, cookie=cookie)
    follows_dns = facts is not None and facts.uses_resolver(template) and not is_ip(_get_host(facts, template))
    refusal = _check_algorithm(backend_row.get("algo", ""), facts)
    return Backend(
        name=name,
        refuses_servers=_check_version(version) or refusal or _check_options(options, version),
        refuses_weights=refusal or "",
        all_backups=facts is not None and facts.uses_all_backups,
        agents="agent-check" in options.arguments,
        options=usual.options,
        line=usual.line,
        closed_line=usual.closed_line,
        prefers_reload=follows_dns or (cookie and not supports_cookie(version)),
        models=tuple(model for model in models.values() if (model.options, model.line) != (usual.options, usual.line)),
        host_pattern=_find_host_pattern(facts, template),
        backup_option="backup",
        needs_ip=True,
        notes=tuple(_list_notes(facts, words, options, version, cookie=cookie)),
        missing=tuple(server for server in facts.options_by_server if server not in names) if facts else (),
    )


def _list_models(facts: ProxyConfig, version: str, *, cookie: bool) -> dict[str, ServerModel]:
    if (version, cookie) not in facts.cached_models:
        servers = (server for server in facts.options_by_server if server not in facts.template_servers)
        models = {server: _make_model(facts, server, version, cookie=cookie) for server in servers}
        facts.cached_models[version, cookie] = models
    return facts.cached_models[version, cookie]


def _make_model(facts: ProxyConfig | None, peer: str, version: str, *, cookie: bool) -> ServerModel:
    """Return the model of a new server: the line of a peer, with placeholders for name, address and cookie."""
    words = _generalize_options(facts, peer) if facts else ()
    with_cookie = ("cookie", "{server}") if cookie else ()
    shared = _make_line_options(peer, words) if facts else ("check",)
    state = ("enabled",) if facts and facts.may_disable_new_server else ()
    line = " ".join(["server {server} {address}", *map(quote_word, shared), *state, *with_cookie, "weight {weight}"])
    is_checked = facts is None or not {"check", "track"}.isdisjoint(parse_options(facts.add_inherited_options(shared)))
    closed = f"{line} disabled" if is_checked else f"{line} check disabled"  # it is tested before it gets clients
    return ServerModel(
        server=peer,
        options=" ".join([*_make_options(facts, words).arguments, *(with_cookie if supports_cookie(version) else ())]),
        line=line,
        closed_line=closed + DISABLED_MARK if facts else "",
    )


def format_options(row: StatsRow, facts: ProxyConfig | None, template: str, version: str) -> str:
    """The parameters for adding an existing server again."""
    words: tuple[str, ...]
    if facts is None:
        words = DEFAULT_HEALTH_CHECK_OPTIONS if row["status"].lower() != "no check" else ()
    else:
        configured = _find_server_options(facts, row["svname"], template)
        words = to_runtime_options(facts.add_inherited_options(configured)).arguments
        words = _with_check(words) if "track" in configured else words
    if row.get("cookie") and supports_cookie(version):
        words = (*words, "cookie", row["cookie"])
    return " ".join([*words, *(["backup"] if row.get("bck") == "1" else [])])


def find_template_server(servers: Iterable[StatsRow], facts: ProxyConfig | None) -> str:
    """The server to copy parameters from: the first regular one in haproxy.cfg, or else a backup; empty: none."""
    configured = facts.options_by_server if facts else {}
    backups_last = sorted(servers, key=lambda row: row.get("bck") == "1")
    return next((row["svname"] for row in backups_last if row["svname"] in configured), "")


def _find_server_options(facts: ProxyConfig, server: str, template: str) -> tuple[str, ...]:
    """Return the parameters of a server's line or, if it has none, those that it got when it was added."""
    if server in facts.options_by_server:
        return facts.list_options_to_copy(server)
    host = _find_host_pattern(facts, template)
    return tuple(
        word.replace("{host}", host).replace("{server}", server) for word in _generalize_options(facts, template)
    )


def _generalize_options(facts: ProxyConfig, template: str) -> tuple[str, ...]:
    """The parameters of a server's line, with placeholders for its names."""
    words = list(facts.list_options_to_copy(template))
    peer = next((parse_options(line) for name, line in facts.options_by_server.items() if name != template), None)
    for option, value in find_own_values(template, _get_host(facts, template), parse_options(words), peer).items():
        index = words.index(option)
        words[index : index + 2] = (option, value) if value else ()
    return tuple(words)


def _find_host_pattern(facts: ProxyConfig | None, template: str) -> str:
    return make_host_pattern(template, _get_host(facts, template)) or "{server}"


def _get_host(facts: ProxyConfig | None, server: str) -> str:
    return split(facts.addresses.get(server, ""))[0] if facts else ""


def _make_options(facts: ProxyConfig | None, template: Sequence[str]) -> RuntimeOptions:
    """The parameters of a new server, always with a health check, so that it is tested before it gets clients."""
    options = to_runtime_options(facts.add_inherited_options(template) if facts else DEFAULT_HEALTH_CHECK_OPTIONS)
    return replace(options, arguments=_with_check(options.arguments))


def _with_check(words: tuple[str, ...]) -> tuple[str, ...]:
    """The parameters with a separate health check: HAProxy does not support `track` for servers added at run time."""
    return words if "check" in words else (*DEFAULT_HEALTH_CHECK_OPTIONS, *words)


def _make_line_options(template: str, words: Sequence[str]) -> tuple[str, ...]:
    """Return the parameters for a new server's line, made from those of the server `template`.

    If that one has `track`, the new one tracks the server of its own name, or gets its own check.
    """
    tracked = next((value for word, value in pairwise(words) if word == "track"), "")
    backend, _, server = tracked.rpartition("/")
    if not tracked:
        return select_shared_options(words)
    check = ("track", f"{backend}/{{server}}") if backend and server == template else ("check",)
    shared = select_shared_options(words)
    position = 2 if shared[:1] == ("from",) else 0  # it replaces all parameters before it
    return (*shared[:position], *check, *shared[position:])


def _list_notes(
    facts: ProxyConfig | None, template: Sequence[str], options: RuntimeOptions, version: str, *, cookie: bool
) -> Iterator[str]:
    check = " ".join(DEFAULT_HEALTH_CHECK_OPTIONS)
    if facts is None:
        yield f"cannot read haproxy.cfg: this server gets {check}."
    elif "track" in template:
        yield f"the servers track the health checks of others (`track`); until the next reload this one gets {check}."
    elif "check" not in to_runtime_options(facts.add_inherited_options(template)).arguments:
        yield f"the servers have no health check; this one gets {check}."
    if options.deferred_until_reload:
        deferred = join_names(f"`{parameter}`" for parameter in options.deferred_until_reload)
        yield f"the next reload adds {deferred}, which HAProxy accepts in haproxy.cfg only."
    if cookie and not supports_cookie(version):
        yield (
            f"HAProxy {version} does not accept a cookie for a server added at run time: "
            "clients do not stick to it until the next reload."
        )


def _check_options(options: RuntimeOptions, version: str) -> str:
    if not options.unsupported:
        return ""
    return (
        f"its servers need `{'`, `'.join(options.unsupported)}`, which HAProxy {version} does not accept at run time: "
        "add the server to haproxy.cfg and reload"
    )


def _check_version(version: str) -> str | None:
    if parse_version(version) < (2, 5, 0):
        return f"HAProxy {version or 'of unknown version'} cannot add servers with health checks: 2.5 and newer can"
    return None


def _check_algorithm(algorithm: str, facts: ProxyConfig | None) -> str | None:
    is_consistent = facts is not None and facts.has_consistent_hash
    if algorithm in DYNAMIC_BALANCE_ALGORITHMS or (algorithm in HASH_ALGORITHMS and is_consistent):
        return None
    if algorithm in HASH_ALGORITHMS:
        if facts is None:
            return f"whether `balance {algorithm}` is consistent is unknown: set `config` to the path of haproxy.cfg"
        return f"`balance {algorithm}` allows this only with `hash-type consistent`"
    return f"`balance {algorithm}` does not allow this; roundrobin, leastconn and random do" if algorithm else "unknown"
