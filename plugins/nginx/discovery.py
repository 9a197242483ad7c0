"""Reads nginx.conf and its included files to create a cluster file."""

import re
from collections import defaultdict
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from pathlib import PurePosixPath

import msgspec

from console.api import (
    CONFIG_LIMIT_BYTES,
    Files,
    WrittenBalancer,
    WrittenCheck,
    WrittenFrontend,
    WrittenServer,
    join_names,
    parse_digits,
    split,
)
from console.internal_api import is_loopback
from plugins._shared.web_servers.nginx_blocks import (
    MAX_INCLUDE_DEPTH,
    Block,
    Pass,
    list_blocks,
    list_passes,
    resolve_include,
)
from plugins._shared.web_servers.nginx_statements import ParseError, check_syntax, parse_statements

from .upstreams import DEFAULT_PORT, HTTPS_PORT, ServerLine, Upstream, explain_managed_file, parse_upstreams

EXACT_SERVER_NAME_PATTERN = re.compile(r"[A-Za-z0-9][A-Za-z0-9.-]*")
"""A plain host name: not `_`, a wildcard, a regular expression or a variable."""
DEFAULT_PID_FILE = "/run/nginx.pid"
TLS_SCHEMES = ("https", "grpcs", "suwsgi")
REQUESTED_NAME_VARIABLES = frozenset({"$host", "$http_host", "$server_name"})


class ConfigReader:
    """Reads one file and its included files."""

    @staticmethod
    async def read(path: str, files: Files) -> WrittenBalancer:
        texts: dict[str, str] = {}
        try:
            await _read_with_includes(path, files, texts, 0)
            upstreams = parse_upstreams(texts)
        except ParseError as error:
            raise ValueError(str(error)) from None
        if not upstreams:
            raise ValueError(
                f"no `upstream` in {path} and its included files: check that this is the nginx.conf of a load balancer"
            )
        blocks = list_blocks(texts)
        upstreams, passes = _leave_out_web_server(upstreams, list(list_passes(blocks)))
        servers, server_notes = _read_servers(upstreams, passes)
        notes = dict.fromkeys((*server_notes, *_list_skipped(blocks), *_describe_direct_passes(upstreams, passes)))
        notes |= dict.fromkeys(filter(None, (explain_managed_file(texts, each) for each in upstreams.values())))
        ca_files = (each.block.find_value("proxy_ssl_trusted_certificate") for each in passes)
        settings = {"host": files.host or "local"}
        pid_file = blocks[0].find_value("pid")
        if pid_file.startswith("/") and pid_file.removeprefix("/var") != DEFAULT_PID_FILE:
            settings["pid_file"] = pid_file
        used = {each.pool for each in passes}  # with an empty name, a variable selects the upstream
        if not files.host:
            notes["nginx is assumed to run on this machine: if it runs on another host, give ssh://HOST/PATH"] = None
        return WrittenBalancer(
            settings={**settings, "upstreams": tuple(upstreams)},
            servers=tuple(servers),
            notes=tuple(notes),
            frontends=tuple(dict.fromkeys(_list_frontends(upstreams, passes))),
            backends_setting="upstreams",
            needs_access_logs=True,
            needs_sudo=bool(files.host),  # `nginx -T` opens the keys and logs, so only root can read the state
            tcp_backends=tuple(each.pool for each in passes if each.block.is_inside("stream")),
            ca_files=tuple(dict.fromkeys(str(PurePosixPath(path).parent / file) for file in ca_files if file)),
            frontends_by_backend=_find_frontends_by_pool(upstreams, passes),
            unused_backends=tuple(name for name in upstreams if used.isdisjoint((name, ""))),
        )


def _leave_out_web_server(
    upstreams: Mapping[str, Upstream], passes: Sequence[Pass]
) -> tuple[dict[str, Upstream], list[Pass]]:
    """The load balancer's part of an nginx that is also the web server of the application.

    A `server` is the application's own if it has the port of a server in an upstream that it does not use, and passes
    requests only to a process of its host. Example: `listen 8080` with `fastcgi_pass unix:/run/php.sock`.
    """
    passes_by_server = defaultdict[int, list[Pass]](list)
    for each in passes:
        passes_by_server[id(each.block.server)].append(each)

    def is_web_server(own: Sequence[Pass]) -> bool:
        if not all(_is_local_process(each.pool, upstreams) for each in own):
            return False
        others = (upstream for name, upstream in upstreams.items() if all(each.pool != name for each in own))
        ports = {split(line.address)[1] for upstream in others for line in upstream.servers}
        return any(frontend.port in ports for frontend in _read_listeners(own[0].block.server))

    kept = [each for own in passes_by_server.values() if not is_web_server(own) for each in own]
    unneeded = {each.pool for each in passes} - {each.pool for each in kept}
    return {name: upstream for name, upstream in upstreams.items() if name not in unneeded}, kept


def _is_local_process(pool: str, upstreams: Mapping[str, Upstream]) -> bool:
    addresses = [line.address for line in upstreams[pool].servers] if pool in upstreams else [pool]
    return len(addresses) == 1 and (addresses[0].startswith("unix:") or is_loopback(split(addresses[0])[0]))


def _list_frontends(upstreams: Container[str], passes: Sequence[Pass]) -> Iterator[WrittenFrontend]:
    """The addresses of HTTP servers that can pass requests to an upstream."""
    for each in passes:
        if (each.pool in upstreams or not each.pool) and not each.block.is_inside("stream"):
            yield from _read_listeners(each.block.server)


def _find_frontends_by_pool(upstreams: Iterable[str], passes: Sequence[Pass]) -> dict[str, tuple[WrittenFrontend, ...]]:
    """Where a request for `/` reaches each upstream. A stream is taken for HTTP only on the ports of the web."""
    found = dict.fromkeys(upstreams, tuple[WrittenFrontend, ...]())
    for each in (each for each in passes if each.pool in found):
        frontends = tuple(_read_listeners(each.block.server))
        if each.block.is_inside("stream"):
            on_web_ports = (frontend for frontend in frontends if frontend.port in (DEFAULT_PORT, HTTPS_PORT))
            found[each.pool] += tuple(msgspec.structs.replace(f, tls=f.port == HTTPS_PORT) for f in on_web_ports)
        elif _gets_start_page(each.block):
            found[each.pool] += frontends
    return found


def _gets_start_page(block: Block) -> bool:
    location = next((outer for outer in block.walk_outwards() if outer.name == "location"), block)
    return location.argument in ("/", "^/") or location.argument.startswith("@")


def _read_servers(upstreams: Mapping[str, Upstream], passes: Sequence[Pass]) -> tuple[list[WrittenServer], list[str]]:
    """One server for each address, and notes."""
    notes = []
    checks_by_pool = defaultdict[str, list[WrittenCheck]](list)
    for each in passes:
        checks_by_pool[each.pool].append(_make_check(each.scheme, each.block))
    pools_by_address = defaultdict[str, tuple[str, ...]](tuple)
    for pool, upstream in upstreams.items():
        for line in upstream.servers:
            if reason := _check_address(line):
                notes.append(f"a server of {pool} {reason}, {line.words[1][0]}: add a [[nodes]] table for it")
            elif pool not in pools_by_address[line.address]:
                pools_by_address[line.address] += (pool,)
    servers = []
    for address, pools in pools_by_address.items():
        host, _, port = address.rpartition(":")
        name = host.strip("[]")
        check, note = _choose_check(pools, checks_by_pool)
        servers.append(WrittenServer(name=name, address=name, port=parse_digits(port), check=check, backends=pools))
        if note:
            notes.append(note)
    return servers, notes


def _make_check(scheme: str, block: Block) -> WrittenCheck:
    """Return a check that asks as nginx sends requests: with TLS or without, and for which name.

    nginx has no health check of its own that could be copied.
    """
    tls = scheme in TLS_SCHEMES or block.find_value("proxy_ssl") == "on"
    names = [words[-1] for words in block.find_arguments("proxy_set_header") if words[0].lower() == "host"]
    if tls:
        names.append(block.find_value("proxy_ssl_name"))
    server_names = [name.removeprefix(".") for words in block.find_arguments("server_name") for name in words]
    if not REQUESTED_NAME_VARIABLES.isdisjoint(names):
        names += server_names
    return WrittenCheck(tls=tls, host=next(filter(EXACT_SERVER_NAME_PATTERN.fullmatch, names), ""))


def _choose_check(pools: Sequence[str], checks_by_pool: Mapping[str, list[WrittenCheck]]) -> tuple[WrittenCheck, str]:
    """The check for a server of these upstreams, and a note if they disagree. TLS wins, because it protects a token."""
    checks = [check for pool in pools for check in checks_by_pool.get(pool, ())]
    chosen = max(checks, key=lambda check: (check.tls, bool(check.host)), default=WrittenCheck())
    names = join_names(pools)
    if any(check.tls != chosen.tls for check in checks):
        return chosen, f"servers of {names} get requests with and without TLS: this file has TLS"
    if any(check.host not in ("", chosen.host) for check in checks):
        return chosen, f"servers of {names} get requests with different Host headers: this file has {chosen.host}"
    return chosen, ""


def _check_address(line: ServerLine) -> str | None:
    """Why a server has no address that can be written; None: it has one."""
    if line.address.startswith("unix:"):
        return "uses a Unix socket"
    if any(word.startswith("service=") for word, _, _ in line.words[2:]):
        return "comes from DNS records (`service`)"
    return None


def _describe_direct_passes(upstreams: Container[str], passes: Sequence[Pass]) -> Iterator[str]:
    for each in passes:
        if each.directive == "fastcgi_pass" and _is_local_process(each.pool, {}):
            continue  # the PHP of a web server
        if "$" not in each.target and each.pool not in upstreams and each.target not in upstreams:
            yield f"skipped `{each.directive} {each.target}`: only servers in an `upstream` can be managed"


def _list_skipped(blocks: Sequence[Block]) -> Iterator[str]:
    """Yield a note for each `state` file and each `health_check`, which are not read."""
    for block in blocks:
        for name, *arguments in block.directives:
            if name == "state" and len(arguments) == 1 and block.name == "upstream":
                yield (
                    f"NGINX Plus keeps servers in the `state` file {arguments[0]}, which is not read: "
                    'use plugin = "nginx-plus" with the `url` of its API and state_file = true, '
                    "and add a [[nodes]] table for each server"
                )
            if name == "health_check":
                yield "`health_check` is not read: set the path in [health]"


async def _read_with_includes(path: str, files: Files, texts: dict[str, str], depth: int) -> None:
    texts[path] = await files.read(path)
    if sum(map(len, texts.values())) > CONFIG_LIMIT_BYTES:
        raise ValueError(f"{path} and the files before it are larger than {CONFIG_LIMIT_BYTES // 1024} KiB together")
    check_syntax(path, texts[path])
    for statement in parse_statements(path, texts[path]):
        if statement.include_pattern and depth < MAX_INCLUDE_DEPTH:
            for included in await files.matching(resolve_include(next(iter(texts)), statement.include_pattern)):
                if included not in texts:
                    await _read_with_includes(included, files, texts, depth + 1)


def _read_listeners(server: Block) -> Iterator[WrittenFrontend]:
    directives = server.directives
    names = (name.removeprefix(".") for words in directives if words[0] == "server_name" for name in words[1:])
    name = next(filter(EXACT_SERVER_NAME_PATTERN.fullmatch, names), "")
    listens = [words[1:] for words in directives if words[0] == "listen" and len(words) > 1]
    is_tls_only = ["ssl", "on"] in directives  # the older way, which nginx accepts before 1.25.1
    for address, *options in listens or [["*"]]:
        if not address.startswith("unix:") and not {"quic", "proxy_protocol"} & set(options):
            host, port = split(f":{address}" if parse_digits(address) else address)
            yield WrittenFrontend(
                address=host, port=port or DEFAULT_PORT, tls=is_tls_only or "ssl" in options, host=name
            )
