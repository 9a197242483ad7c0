"""What a new host lacks to run HAProxy like a peer.

It is prepared when it has the peer's backends with their servers, and HAProxy accepts its configuration there. The
files need not be equal, so they may also come from a configuration management.
"""

import posixpath
import re
import shlex
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import pairwise

from console import api
from plugins._shared.host.closed_files import ClosedFiles
from plugins._shared.host.facts import InterfaceAddresses, ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.new_host import DEADLINE_S, list_missing_files

from .checker import Settings
from .config import is_loaded_from_folder, read_remote_file
from .configuration_check import verify_configuration
from .new_certificates import compare_certificates
from .new_servers import list_local_servers, list_server_differences
from .sections import Line, SourceFile, parse_files

BASE_BY_FILE_KEYWORD = {
    **dict.fromkeys(("ca-file", "ca-verify-file", "crl-file"), "ca-base"),
    **dict.fromkeys(("-f", "crt-list", "file", "lf-file", "lua-load", "ssl-dh-param-file", "tls-ticket-keys"), ""),
}
"""The words that precede a file, each with the setting that has the folder for a relative path."""
MAP_FILE_PATTERN = re.compile(r"\bmap\w*\((/[^,)]+)")
NONLOCAL_BIND_PATH = "/proc/sys/net/ipv4/ip_nonlocal_bind"
NONLOCAL_BIND_LINES = (
    "echo net.ipv4.ip_nonlocal_bind=1 >/etc/sysctl.d/90-haproxy.conf",
    "sysctl -p /etc/sysctl.d/90-haproxy.conf",
)


async def compare_hosts(
    source: str, new: api.NewBalancer, settings: Settings, paths: Sequence[str], units: Sequence[str]
) -> api.Preparation:
    """Return how the new host differs from the load balancer `source`, and how to prepare it.

    `paths` are the files and folders that the source has loaded. Raises Refused.
    """
    if not settings.config:
        raise api.Refused("set `config` to the path of haproxy.cfg")
    peer = CommandRunner(new.peer_shells[source], DEADLINE_S, sudo=settings.sudo, host=source)
    host = CommandRunner(new.shell, DEADLINE_S, sudo=settings.sudo, host=new.name)
    wanted = await _read_lines(peer, paths)
    present = await _read_lines(host, paths)
    if not wanted:
        raise api.Refused(f"{paths[0]} on {source} is missing or empty")
    differences = list_server_differences(wanted, present, paths[0])
    copied = list(paths) if differences else []
    planned = wanted if differences else present
    if not differences and (error := await _find_error(new.shell, settings)):
        differences.append(f"its configuration is {error}")
    if differences:
        copied += await list_missing_files(host, _list_named_files(planned))
    certificates = await compare_certificates(peer, host, planned, copies_hidden=bool(differences))
    differences += certificates.differences
    instructions = list(certificates.instructions)
    if local_servers := list_local_servers(planned, {source, *new.server_names}):
        local = api.join_names(local_servers)
        differences.append(f"`server` has a local address for {local}, which would lead to {new.name} itself")
        instructions.append(api.Instruction(f"On {new.name}, write the address of {local} into these `server` lines."))
    if foreign := await _list_foreign_addresses(peer, planned, new.virtual_addresses):
        differences.append(f"`bind` names {api.join_names(foreign)} of {source}")
        instructions.append(api.Instruction(f"On {new.name}, write its own address into these `bind` lines."))
    if await _binds_any_address(peer) and not await _binds_any_address(host):
        differences.append("it cannot listen on a virtual address that it does not hold")
        instructions.append(api.Instruction("", NONLOCAL_BIND_LINES, new.name))
    if not units:
        instructions.append(api.Instruction(f"Restart HAProxy on {new.name}."))
    return api.Preparation(
        differences=tuple(differences),
        copies=(*(api.FileCopy(source, path) for path in copied), *certificates.copies),
        instructions=tuple(instructions),
        restart_line=shlex.join(["systemctl", "restart", *units]) if units else "",
    )


async def _read_lines(host: CommandRunner, paths: Sequence[str]) -> list[Line]:
    """Return the lines of these files, and of the .cfg files in these folders. A missing file has none."""
    closed_files = ClosedFiles(host.shell, DEADLINE_S) if host.uses_sudo else None
    listing = await host.run(["env", "LC_ALL=C", "find", "-L", *paths, "-maxdepth", "1", "-type", "f"])
    if "Permission denied" in listing.stderr:
        raise ReadError(f"this user cannot open the folder of {paths[0]} on {host.host}")
    found = sorted(listing.stdout.splitlines())
    files = [file for path in paths for file in found if _is_loaded(file, path)]
    return parse_files([SourceFile(file, await read_remote_file(file, host, closed_files)) for file in files])


def _is_loaded(file: str, path: str) -> bool:
    return file == path or (posixpath.dirname(file) == path.rstrip("/") and is_loaded_from_folder(file))


async def _find_error(shell: api.Shell, settings: Settings) -> str | None:
    """Return why HAProxy rejects its configuration on a host, or None.

    A test that is not permitted is no error: the start of the load balancer is proved later.
    """
    with suppress(api.Refused):
        verification = await verify_configuration(shell, settings, None)
        if verification.is_passed is False:
            return verification.detail
    return None


def _list_named_files(lines: Sequence[Line]) -> Iterator[str]:
    last_values = {line.words[0]: line.words[-1] for line in lines}
    for line in lines:
        if line.words[0] == "errorfile":
            yield line.words[-1]
        for keyword, word in pairwise(line.words):
            yield from MAP_FILE_PATTERN.findall(word)
            if keyword in BASE_BY_FILE_KEYWORD and not word.startswith("@"):
                yield posixpath.join(last_values.get(BASE_BY_FILE_KEYWORD[keyword], ""), word)


async def _list_foreign_addresses(peer: CommandRunner, lines: Sequence[Line], virtual: Sequence[str]) -> set[str]:
    """The peer's own addresses in `bind` lines."""
    own = {address.ip for address in await peer.read_fact(InterfaceAddresses()) if address.interface != "lo"}
    binds = (line.words[1] for line in lines if line.words[0] == "bind" and line.words[1:])
    bound = {part.rpartition("@")[2].rpartition(":")[0].strip("[]") for bind in binds for part in bind.split(",")}
    return bound & own - set(virtual)


async def _binds_any_address(host: CommandRunner) -> bool:
    return (await host.run(["cat", NONLOCAL_BIND_PATH])).stdout.strip() == "1"
