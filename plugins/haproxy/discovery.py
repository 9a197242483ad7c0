"""Reads haproxy.cfg to create a cluster file."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path

import msgspec
from msgspec.structs import replace

from console import api
from plugins._shared.host.managing_tools import find_managing_tool

from .checks import parse_health_check, split_address
from .config import is_loaded_from_folder, parse_backends
from .options import parse_options
from .proxies import ProxyConfig
from .sections import SECTION_KEYWORDS, Line, SourceFile, parse_files
from .sockets import Socket, choose_socket
from .state_setup import describe_template_lines

VARIABLE_PATTERN = re.compile(r"\$\{?\.?\w+(?:\[\*\])?\}?")
UNIX_SOCKET_PREFIXES = ("unix@", "abns@", "abnsz@", "/")
WILDCARD_HOSTS = frozenset({"", "*", "0.0.0.0", "::"})
"""Addresses that mean the one to which the client connected."""
CHECK_DIRECTIVES = ("option httpchk", "http-check")
DIRECTIVES_REPORTED_IF_SKIPPED = (
    "defaults",
    "backend",
    "listen",
    "server",
    "default-server",
    "stats socket",
    *CHECK_DIRECTIVES,
)
"""The beginnings of lines that are reported if they are skipped."""
HostPort = tuple[str, int | None]
TCP_PREFIXES = ("ipv4@", "ipv6@", "tcp@", "tcp4@", "tcp6@", "mptcp@", "mptcp4@", "mptcp6@")
WEB_PORTS = (80, 443)
"""Ports that are taken for HTTP in `mode tcp`, too."""
NO_CONFIG_EFFECT = "its running state is not compared with its configuration, and a reload reverts changes"
SectionLines = list[list[str]]
HOST_TEST_PATTERN = re.compile(
    r"(?:(?:req\.)?hdr(?:_dom|_end)?\(host\)|ssl_fc_sni|req[._]ssl_sni)\S*(?: -i| -m (?:str|dom|end))* (\w[\w.-]*)",
    re.IGNORECASE | re.ASCII,
)
HTTPS_REDIRECT_PATTERN = re.compile(r"(http-request )?redirect .*\b(scheme|location|prefix) https")


class DiscoveredBalancerConfig(msgspec.Struct):
    """The values found in a configuration so far."""

    backend_configs: Mapping[str, ProxyConfig]
    host_by_backend: Mapping[str, str]
    """The Host header that a backend sets for all requests."""
    sockets: list[Socket] = []
    servers: dict[HostPort, api.WrittenServer] = {}
    backends_by_server: dict[HostPort, list[str]] = {}
    health_check_backend_by_server: dict[HostPort, str] = {}
    """The backend whose health check a server has."""
    backends: dict[str, None] = {}
    notes: list[str] = []
    health_check_notes: set[str] = set()
    notes_by_backend: dict[str, tuple[str, ...]] = {}
    frontends_by_backend: dict[str, tuple[api.WrittenFrontend, ...]] = {}


class ConfigReader:
    """Reads files and directories in the order in which `haproxy -f` does."""

    @staticmethod
    async def read(path: str, files: api.Files) -> api.WrittenBalancer:
        return await ConfigReader.read_all((path,), files)

    @staticmethod
    async def read_all(paths: Sequence[str], files: api.Files) -> api.WrittenBalancer:
        sources = list[SourceFile]()
        size = 0
        for path in paths:
            in_folder = filter(is_loaded_from_folder, await files.matching(f"{path.rstrip('/')}/*.cfg"))
            for part in sorted(in_folder) or [path]:
                sources.append(SourceFile(part, await files.read(part)))
                size += len(sources[-1].text)
                if size > api.CONFIG_LIMIT_BYTES:
                    limit_kib = api.CONFIG_LIMIT_BYTES // 1024
                    raise ValueError(f"the files in {path} are larger than {limit_kib} KiB together")
        lines = list(_validate_lines(parse_files(sources)))
        if not any(line.words[0] in SECTION_KEYWORDS for line in lines):
            names = api.join_names(paths)
            raise ValueError(f"{names} is not a haproxy.cfg: it has no global, defaults, frontend or backend section")
        balancer = _parse_balancer(lines, paths, files)
        return replace(balancer, notes=(*balancer.notes, *_list_owner_notes(sources, lines)))


def _list_owner_notes(sources: Sequence[SourceFile], lines: Sequence[Line]) -> Iterator[str]:
    """Yield a note if a tool manages the file of a backend that has no state file either: it is never edited."""
    text_by_path = {source.path: source.text for source in sources}
    sections = (
        backend.lines for backend in parse_backends(lines).values() if backend.addresses and not backend.state_file
    )
    for header, *_, last in sections:
        if tool := find_managing_tool(text_by_path[header.path], header.number, last.number):
            fix = describe_template_lines(str(Path(sources[0].path).absolute()))
            yield f"{tool} manages {header.path}, so it is not edited: {fix}"
            return


def _validate_lines(lines: Iterable[Line]) -> Iterator[Line]:
    """Yield the lines, and raise ValueError at one that HAProxy refuses and that would be misread."""
    for line in lines:
        if line.has_open_quote:
            raise ValueError(f"{line.path}: line {line.number}: the quote is not closed")
        checked = line.words[:3] if line.words[0] in ("server", "stats", "backend", "listen") else line.words[:1]
        if invalid := next((word for word in checked if not word.isascii()), ""):
            fix = api.suggest_replacement(invalid) or "use ASCII letters"
            raise ValueError(f"{line.path}: line {line.number}: HAProxy does not accept {invalid!r}: {fix}")
        yield line


def _parse_balancer(lines: Sequence[Line], paths: Sequence[str], files: api.Files) -> api.WrittenBalancer:
    unconditional = [line for line in lines if not line.condition]
    draft = DiscoveredBalancerConfig(parse_backends(unconditional), dict(_list_host_headers(unconditional)))
    section = ""
    name = ""
    for line in lines:
        if line.condition:
            if " ".join(line.words).startswith(DIRECTIVES_REPORTED_IF_SKIPPED):
                start = " ".join(line.words[:3])
                draft.notes.append(
                    f"skipped `{start}`, which depends on `{line.condition}`: add it by hand if it applies"
                )
        elif line.words[0] in SECTION_KEYWORDS:
            section = line.words[0]
            name = line.words[1] if len(line.words) > 1 else ""
        elif section == "global":
            _parse_global_line(draft, line, files)
        elif section in ("backend", "listen"):
            note_count = len(draft.notes)
            _parse_backend_line(draft, line, name)
            if added := draft.notes[note_count:]:
                draft.notes_by_backend[name] = tuple(dict.fromkeys((*draft.notes_by_backend.get(name, ()), *added)))
    tcp_backends = tuple(_list_tcp_backends(unconditional, draft))
    frontends = tuple(_read_frontends(unconditional, draft, tcp_backends))
    with_conditions = parse_backends(lines) if len(lines) > len(unconditional) else draft.backend_configs
    socket, notes = choose_socket(draft.sockets, files)
    config = _make_config_setting(socket, paths)
    return api.WrittenBalancer(
        settings={"socket": socket, **config, "backends": tuple(draft.backends)},
        servers=tuple(
            replace(server, backends=tuple(draft.backends_by_server[key])) for key, server in draft.servers.items()
        ),
        frontends=frontends,
        notes=(*notes, *dict.fromkeys(draft.notes)),
        check_notes=tuple(sorted(draft.health_check_notes)),
        notes_by_backend=draft.notes_by_backend,
        backends_setting="backends",
        needs_sudo=bool(config and files.host),  # so that `config roles` prints the rules for writing the file
        tcp_backends=tcp_backends,
        ca_files=tuple(dict.fromkeys(_list_ca_files(unconditional, draft))),
        frontends_by_backend=dict.fromkeys(draft.backends, ()) | draft.frontends_by_backend,
        unused_backends=tuple(name for name in draft.backends if not with_conditions[name].frontends),
        peers=tuple(_list_peers(unconditional)),
    )


def _list_peers(lines: Iterable[Line]) -> Iterator[str]:
    for header, *body in _split_sections(lines):
        if header[0] == "peers":
            addresses = (split_address(words[2])[0] for words in body if words[0] in ("peer", "server") and words[2:])
            yield from (address for address in addresses if address not in WILDCARD_HOSTS)


def _list_host_headers(lines: Iterable[Line]) -> Iterator[tuple[str, str]]:
    for header, _, body in _list_proxies(lines):
        for words in body:
            match words:
                case ["http-request", "set-header", name, value] if name.lower() == "host" and "%" not in value:
                    yield from ((backend, value) for backend in header[1:2] if header[0] != "frontend")


def _list_tcp_backends(lines: Iterable[Line], draft: DiscoveredBalancerConfig) -> Iterator[str]:
    """Yield the backends that show no sign of HTTP.

    An HTTP check of another port is no sign of HTTP: that is how Patroni and Galera are checked.
    """
    with_http_check = {
        backend
        for key, backend in draft.health_check_backend_by_server.items()
        if draft.servers[key].check.path and draft.servers[key].check.port in (None, key[1])
    }
    for header, mode, _ in _list_proxies(lines):
        if header[0] != "frontend" and mode != "http":
            yield from (name for name in header[1:2] if name not in with_http_check)


def _list_ca_files(lines: Iterable[Line], draft: DiscoveredBalancerConfig) -> Iterator[str]:
    folder = next((line.words[-1] for line in lines if line.words[0] == "ca-base"), "")
    for config in draft.backend_configs.values():
        for server in config.options_by_server:
            path = parse_options(config.get_effective_server_options(server)).get("ca-file", "")
            if path and not path.startswith("@"):  # `@system-ca` is no file
                yield str(Path(folder, path))


def _make_config_setting(socket: str, paths: Sequence[str]) -> dict[str, str | tuple[str, ...]]:
    """Return the setting `config`, with which changes last; no setting for a TCP socket, as it needs a Unix socket."""
    if socket.startswith("tcp:"):
        return {}
    absolute = tuple(str(Path(path).absolute()) for path in paths)
    return {"config": absolute[0] if len(absolute) == 1 else absolute}


def _parse_global_line(draft: DiscoveredBalancerConfig, line: Line, files: api.Files) -> None:
    match line.words:
        case ["stats", "socket", address, *rest]:
            draft.sockets += Socket.parse_all(address, rest, files)
            _note_defaults(draft, line)
        case ["nbproc", count, *_] if count != "1":
            draft.notes.append(
                f"HAProxy runs {count} processes with separate server states, and a change reaches only one of them: "
                "use `nbthread` instead of `nbproc`"
            )


def _note_defaults(draft: DiscoveredBalancerConfig, line: Line) -> None:
    for name, value in line.used_variable_defaults:
        draft.notes.append(
            f"${{{name}}} was read as {value}, its default value: check that HAProxy does not set another one"
        )


def _parse_backend_line(draft: DiscoveredBalancerConfig, line: Line, backend: str) -> None:
    kind = line.words[0]
    configs = draft.backend_configs
    if kind not in ("server", "server-template", "dispatch") or len(line.words) < 2 or backend not in configs:
        return
    if configs[backend].disabled:
        draft.notes.append(f"skipped backend {backend}, which is disabled")
    elif kind == "dispatch":
        draft.notes.append(f"skipped {line.words[1]} in {backend}: an address of `dispatch` cannot be managed")
    elif kind == "server-template":
        draft.backends[backend] = None
        draft.notes.append(f"the servers of {backend} come from `server-template`: add a [[nodes]] table for each")
    elif len(line.words) > 2:
        draft.backends[backend] = None
        _parse_server_line(draft, line, backend)


def _parse_server_line(draft: DiscoveredBalancerConfig, line: Line, backend: str) -> None:
    _, name, address, *_ = line.words
    host, port = split_address(address)
    if variables := VARIABLE_PATTERN.findall(address):
        names = api.join_names(variables)
        draft.notes.append(f"the address of {name} in {backend} depends on {names}: add a [[nodes]] table with it")
    elif address.startswith(UNIX_SOCKET_PREFIXES):
        draft.notes.append(f"{name} in {backend} uses a Unix socket, {address}: add a [[nodes]] table for it")
    elif "@" in address and not address.startswith(TCP_PREFIXES):
        draft.notes.append(f"skipped {name} in {backend}: {address} is not the address of a host")
    elif host in WILDCARD_HOSTS:
        draft.notes.append(f"skipped {name} in {backend}: it forwards to the address to which the client connected")
    else:
        _note_defaults(draft, line)
        _add_server(draft, name, host, port, backend)


def _add_server(draft: DiscoveredBalancerConfig, name: str, host: str, port: int | None, backend: str) -> None:
    check = parse_health_check(draft.backend_configs, backend, name)
    if not check.settings.path and backend in draft.host_by_backend:
        check.settings = replace(check.settings, host=draft.host_by_backend[backend])
    key = host, port
    backends = draft.backends_by_server.setdefault(key, [])
    if backend in backends:
        other = draft.servers[key].name
        draft.notes.append(f"{name} in {backend} has the same address as {other}: this file has one node for both")
        if not check.enabled or draft.health_check_backend_by_server.get(key) == backend:
            return
    else:
        backends.append(backend)
    server = api.WrittenServer(name=name, address=host, port=port, check=check.settings)
    if port is None and check.settings.port is None:
        draft.notes.append(f"{name} in {backend} has no port of its own: add `port` to its node")
    if not check.enabled:
        known = draft.servers.setdefault(key, server)
        if key not in draft.health_check_backend_by_server and known.check != server.check:
            draft.notes.append(
                f"backends send requests to {known.name} with different Host headers or TLS: "
                f"this file has those of {backends[0]}"
            )
        return
    for phrase in check.unsupported_features:
        note = f"HAProxy {phrase} to check {backend}, which Watchkeeper does not: adapt `health`"
        draft.notes.append(note)
        draft.health_check_notes.add(note)
    first = draft.health_check_backend_by_server.setdefault(key, backend)
    if first == backend:
        draft.servers[key] = server
    elif draft.servers[key].check != check.settings:
        draft.notes.append(
            f"{first} and {backend} check the same servers differently: this file has the check of {first}"
        )


def _read_frontends(
    lines: Iterable[Line], draft: DiscoveredBalancerConfig, tcp_backends: Sequence[str]
) -> Iterator[api.WrittenFrontend]:
    """The addresses of sections that can reach servers. One that forwards HTTP, but has none to probe, gets a note."""
    http_backends = draft.backends.keys() - tcp_backends
    http_sections = http_backends.union(*(draft.backend_configs[name].frontends for name in http_backends))
    for header, mode, body in _list_proxies(lines):
        reachable = _list_reachable_backends(header, draft)
        if header[0] == "backend" or not reachable or ["disabled"] in body:
            continue
        binds = [words[1:] for words in body if words[0] == "bind" and words[1:]]
        if len(header) == 3:  # before HAProxy 1.6: `listen NAME ADDRESS`
            binds.append(header[2:])
        frontends = [frontend for bind in binds for frontend in _read_bind(*bind, http=mode == "http")]
        if binds and not frontends and http_sections.intersection(header[1:2]):
            draft.notes.append(
                f"cannot tell how clients reach {header[1]} at {binds[0][0]}: add a [[probes]] table with their URL"
            )
        if redirects_to_https(body):
            frontends = [frontend for frontend in frontends if frontend.tls]
        hosts = find_host_by_backend(header, body)
        if len(reachable) == 1 and hosts.keys().isdisjoint(draft.backend_configs):  # no other backend can answer
            hosts = {reachable[0]: ""}
        for backend, host in hosts.items():
            named = tuple(replace(frontend, host=host) for frontend in frontends)
            draft.frontends_by_backend[backend] = draft.frontends_by_backend.get(backend, ()) + named
        yield from frontends


def _list_reachable_backends(header: Sequence[str], draft: DiscoveredBalancerConfig) -> list[str]:
    """Return the backends with servers that a section can reach.

    A section without one only redirects, answers by itself, or shows statistics.
    """
    own = header[1:2] if header[0] == "listen" else ()
    configs = draft.backend_configs
    return [name for name in draft.backends if name in own or not configs[name].frontends.isdisjoint(header[1:2])]


def _list_proxies(lines: Iterable[Line]) -> Iterator[tuple[list[str], str, SectionLines]]:
    """The first line, the mode and the other lines of each `frontend`, `backend` and `listen` section."""
    default_modes: dict[str, str] = {}  # by name; the latest `defaults` is also stored without one
    for header, *body in _split_sections(lines):
        if "from" in header[1:-1]:
            inherited = default_modes.get(header[-1], "tcp")
        else:
            inherited = "tcp" if header[0] == "defaults" else default_modes.get("", "tcp")
        mode = next((words[-1] for words in reversed(body) if words[0] == "mode"), inherited)
        if header[0] == "defaults":
            default_modes |= dict.fromkeys(("", *header[1:2]), mode)
        elif header[0] in ("frontend", "backend", "listen"):
            yield header, mode, body


def _split_sections(lines: Iterable[Line]) -> list[SectionLines]:
    sections: list[SectionLines] = []
    for line in lines:
        if line.words[0] in SECTION_KEYWORDS:
            sections.append([])
        if sections:
            sections[-1].append(line.words)
    return sections


def _read_bind(addresses: str, *options: str, http: bool) -> Iterator[api.WrittenFrontend]:
    if "accept-proxy" in options:
        return
    for address in addresses.split(","):
        host, port = split_address(address)
        is_tcp = "@" not in address or address.startswith(TCP_PREFIXES)
        if port and is_tcp and "$" not in host and (http or port in WEB_PORTS):
            yield api.WrittenFrontend(address=host, port=port, tls="ssl" in options or (not http and port == 443))


def redirects_to_https(body: Sequence[list[str]]) -> bool:
    """Whether a section redirects to HTTPS.

    HAProxy then answers a request without TLS itself, also while all servers are down.
    """
    return any(HTTPS_REDIRECT_PATTERN.match(" ".join(words)) for words in body)


def find_host_by_backend(header: Sequence[str], body: Sequence[list[str]]) -> dict[str, str]:
    """Return the backends that a request for `/` can reach, each with the host name that selects it, or "" for any."""
    tests = {words[1]: " ".join(words[2:]) for words in reversed(body) if words[0] == "acl" and words[2:]}
    hosts = dict.fromkeys(header[1:2], "") if header[0] == "listen" else {}
    for words in body:
        match words:
            case ["default_backend" | "use_backend", backend]:
                hosts.setdefault(backend, "")
            case ["use_backend", backend, "if", name] if test := HOST_TEST_PATTERN.match(tests.get(name, "")):
                hosts[backend] = test[1]
            case ["use_backend", backend, "if", "{", *condition, "}"] if "}" not in condition:
                if test := HOST_TEST_PATTERN.match(" ".join(condition)):
                    hosts[backend] = test[1]
    return hosts
