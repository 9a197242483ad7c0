"""Reads from the configuration of a unit or a container where it may pass requests."""

import re
from contextlib import suppress

from plugins._shared.containers import configuration_check as containers
from plugins._shared.containers.service import inspect_container
from plugins._shared.host.facts import ReadError
from plugins._shared.host.loaded_files import read_matching_lines, search_files
from plugins._shared.host.node_commands import CommandRunner, reject_malformed
from plugins._shared.host.program_tests import find_program
from plugins._shared.host.programs import APACHE, NGINX, Program
from plugins._shared.host.services import Service
from plugins._shared.web_servers.nginx_statements import ParseError
from plugins.nginx.dump import parse_dump, run_dump
from plugins.systemd import configuration_check as units

from .forwarding import (
    APACHE_LINE_PATTERN,
    Address,
    list_apache_targets,
    list_nginx_targets,
    normalize_socket_path,
    parse_address,
)

MENTION_PATTERN = r"/[[:alnum:]_./@+-]+\.sock(et)?\b|(localhost|127\.0\.0\.1|\[::1\]|[[:space:]]):[0-9]{2,5}\b"
"""The pattern with which grep finds a Unix socket, or a port of this host."""
LIST_MENTIONS_SCRIPT = 'pattern=$1; shift; timeout 3 grep -RhosIE -- "$pattern" /dev/null "$@" | sort -u | head -n 50'
"""Prints the addresses that files mention. Only these leave the host, because the lines may have secrets."""


def find_web_server(service: Service) -> Program | None:
    """The program of this service, if the directives with which it passes requests on are known."""
    testable = find_program(service.program) or find_program(service.name.removesuffix(".service").partition("@")[0])
    readable = (NGINX, APACHE) if service.plugin == "systemd" else (NGINX,)
    if testable and testable.program in readable:
        return testable.program
    return NGINX if service.plugin != "systemd" and any(map(NGINX.is_run_by, service.arguments[:2])) else None


async def read_targets(
    commands: CommandRunner, engine: CommandRunner, service: Service, listener: Address
) -> list[Address]:
    """Where a web server passes the requests of this listener. `engine` may enter containers. Raises ReadError."""
    try:
        if service.plugin != "systemd":
            return list_nginx_targets(await _dump_container_configuration(engine, service), listener)
        test = await units.prepare_test(commands, service.name)
        files = await test.list_files() if test else []
        if not files:
            raise ReadError("its files are unknown")
        if find_web_server(service) is APACHE:
            return list_apache_targets(await read_matching_lines(commands, files, APACHE_LINE_PATTERN), listener)
        return list_nginx_targets(await read_matching_lines(commands, files, "^"), listener)
    except ParseError as error:
        raise ReadError(str(error)) from None


async def _dump_container_configuration(engine: CommandRunner, service: Service) -> dict[str, str]:
    """Return the text of each file that nginx loads in a container, from `nginx -T`. Raises ReadError."""
    argv = [service.plugin, "exec", service.name, "nginx", "-T"]
    with suppress(ReadError), reject_malformed("inspect"):  # behind a script, nginx usually has its default files
        container = await inspect_container(engine, service.plugin, service.name)
        if test := containers.prepare_test(service.plugin, service.name, container):
            argv = [*test.exec_argv, test.start.path, "-T", *test.arguments[1:]]
    return parse_dump("nginx -T", await run_dump(engine, argv, privileged=False))


async def list_mentioned_addresses(commands: CommandRunner, service: Service) -> list[Address]:
    """The local addresses in the arguments and files of any program, whatever they mean there. Raises ReadError."""
    values = [argument.rpartition("=")[2] for argument in service.arguments]
    paths = [*values, f"/etc/{service.program}"] if service.program else values
    files = [service.to_host_path(path) for path in paths if re.match("/etc/.|/.*[.](conf|cfg|ya?ml|toml)$", path)]
    output = await commands.run(["sh", "-c", LIST_MENTIONS_SCRIPT, "sh", MENTION_PATTERN, *filter(None, files)])
    words = [*output.stdout.split(), *(value for value in values if re.fullmatch(r"[\w.]*:\d+", value))]
    return [
        Address(path=normalize_socket_path(word)) if word.startswith("/") else parse_address(word) for word in words
    ]


async def is_socket_configured(commands: CommandRunner, service: Service, path: str) -> bool:
    """Whether a unit has this socket in its arguments, or listens on it by its configuration, as PHP-FPM does."""
    if any(normalize_socket_path(re.split("[=:]", argument)[-1]) == path for argument in service.arguments):
        return True
    if find_program(service.program):
        with suppress(ReadError):
            if test := await units.prepare_test(commands, service.name):
                lines = await search_files(commands, await test.list_files(), r"^\s*listen\s*=")
                return path in map(normalize_socket_path, re.findall(r"""/[^\s;"']+""", lines))
    return False
