"""What a new host and its peers lack to share the virtual addresses.

1. The new host gets the files of a peer, with its own address and interface. Its name replaces the peer's in `@`.
2. It gets a lower priority than all peers, so that its start moves no address and breaks no connection.
3. With unicast, every host lists all others. The one listed address that none of them has is that of the old host.
4. It has all that the scripts of that peer need. What cannot be compared is named when no difference is left.

Example: pw2 has priority 108 and lists the lost pw1. pw4 gets 107 and lists pw2, and pw2 lists pw4 instead of pw1.
"""

import re
import shlex
from collections.abc import Iterator, Sequence

from console import api
from plugins._discovery.inventory.addresses import make_address_reader
from plugins._discovery.inventory.keepalived_config import AddressReader
from plugins._shared.host.facts import SYSTEM_PATH, Fact, InterfaceAddresses
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.services import Service, list_units
from plugins._shared.new_host import DEADLINE_S

from .scripts import compare_scripts

DEFAULT_PRIORITY = 100


class _Route(api.Immutable):
    interface: str
    own_ip: str


class _RouteTo(Fact[_Route]):
    """How a host would send to an address."""

    ip: str

    def make_argv(self) -> Sequence[str]:
        return "sh", "-c", f'{SYSTEM_PATH} ip -o route get "$1"', "sh", self.ip

    def parse(self, result: api.Completed) -> _Route:
        [(interface, own_ip)] = re.findall(r" dev ([\w.-]+) .*?\bsrc ([\da-f.:]+)", result.stdout)
        return _Route(interface, own_ip)


class _Host:
    """The addresses of one host, and its configuration on disk."""

    def __init__(self, name: str, shell: api.Shell, *, sudo: bool) -> None:
        self.name = name
        self.commands = CommandRunner(shell, DEADLINE_S, sudo=sudo, host=name)
        self.ips: set[str] = set()
        self.config = AddressReader(shell, name)
        self.file_reader = self.commands
        """The runner for its files, which reads as root if sudo allows that."""

    async def read(self, unit: str) -> None:
        """Read the addresses and the configuration. A missing one counts as empty. Raises Refused or ShellError."""
        self.ips = {address.ip for address in await self.commands.read_fact(InterfaceAddresses())}
        is_root = self.commands.uses_sudo and await self.commands.is_allowed_by_sudo(["env"])
        shell = api.ReadingShell(self.commands.shell, as_root=is_root)
        self.file_reader = CommandRunner(shell, DEADLINE_S, host=self.name)
        units = await list_units(self.commands.shell, [unit.removesuffix(".service")])
        service = units[0] if units else Service(plugin="systemd", name=unit, program="keepalived")
        self.config, path = await make_address_reader(shell, service)
        if (await shell.run(["test", "-e", path])).status == 0:
            await self.config.read(path)

    @property
    def priorities(self) -> list[int]:
        return [priority or DEFAULT_PRIORITY for priority in self.config.priorities]

    def sends_to(self, other: _Host) -> bool:
        return not self.config.peers or not other.ips.isdisjoint(self.config.peers)


async def compare_hosts(source_name: str, new: api.NewBalancer, unit: str, *, sudo: bool) -> api.Preparation:
    """Return what the new host and its peers lack, and how to prepare them. Raises Refused or ShellError."""
    host = _Host(new.name, new.shell, sudo=sudo)
    peers = [_Host(name, shell, sudo=sudo) for name, shell in new.peer_shells.items()]
    await api.run_together(*(each.read(unit) for each in (host, *peers)))
    source = next(peer for peer in peers if peer.name == source_name)
    if not source.config.addresses:
        raise api.Refused(f"no virtual address was found in the configuration on {source.name}")
    scripts = await compare_scripts(source.file_reader, source.config.files, host.file_reader)
    found = await _compare_configurations(host, source, peers, unit)
    missing = [*scripts.missing_files, *scripts.missing_programs]
    differences = (*found.differences, *(f"keepalived on {host.name} lacks {name}" for name in missing))
    if not differences and (notes := [*scripts.notes, *host.config.notes]):
        raise api.Refused("; ".join(notes))
    paths = [*scripts.missing_files, *(scripts.closed_paths if found.copies else ())]
    installs = (api.Instruction(f"On {host.name}, install {program}.") for program in scripts.missing_programs)
    return api.Preparation(
        differences=differences,
        copies=(*found.copies, *(api.FileCopy(source.name, path) for path in paths)),
        instructions=(*installs, *found.instructions),
    )


async def _compare_configurations(host: _Host, source: _Host, peers: Sequence[_Host], unit: str) -> api.Preparation:
    own_differences = list(_list_differences(host, source, peers))
    unaware = [peer for peer in peers if not peer.sends_to(host)]
    if not own_differences and not unaware:
        return api.Preparation()
    old_ip = _find_old_ip(host, peers)
    listed_ips = [ip for ip in source.config.peers if ip in host.ips] or source.config.peers
    new_ip = (await host.commands.read_fact(_RouteTo((listed_ips or source.config.addresses)[0]))).own_ip
    copied = []
    instructions = []
    if own_differences:
        copied = source.config.files
        edits = await _list_own_edits(host, source, peers, old_ip, new_ip)
        instructions.append(api.Instruction("", _format_sed(source.config.files, edits), host.name))
    for peer in unaware:
        if old_ip in peer.config.peers:
            *lines, last = _format_sed(peer.config.files, [_replace_peer(old_ip, new_ip)])
            reload = f"  systemctl reload {shlex.quote(unit)}"
            instructions.append(api.Instruction("", (*lines, f"{last} &&", reload), peer.name))
        else:
            instructions.append(api.Instruction(f"On {peer.name}, add {new_ip} to unicast_peer, and reload {unit}."))
    return api.Preparation(
        differences=(*own_differences, *(f"unicast_peer on {peer.name} lacks {new_ip}" for peer in unaware)),
        copies=tuple(api.FileCopy(source.name, path) for path in copied),
        instructions=tuple(instructions),
    )


def _list_differences(host: _Host, source: _Host, peers: Sequence[_Host]) -> Iterator[str]:
    if missing := set(source.config.addresses) - set(host.config.addresses):
        yield f"keepalived on {host.name} lacks {api.join_names(missing)}"
        return
    for peer in peers:
        if not host.sends_to(peer) or (peer.config.peers and not host.config.peers):
            yield f"unicast_peer on {host.name} lacks {peer.name}"
        if not peer.ips.isdisjoint(host.config.source_ips):
            yield f"{host.name} would send from the address of {peer.name}"
        if host.priorities == peer.priorities and max(host.priorities, default=1) > 1:
            yield f"{host.name} has the same priority as {peer.name}"
        elif None in host.config.priorities and min(peer.priorities, default=0) <= DEFAULT_PRIORITY:
            yield f"no priority is set for {host.name}, and the default of {DEFAULT_PRIORITY} is not below {peer.name}"


def _find_old_ip(host: _Host, peers: Sequence[_Host]) -> str:
    """The address of the replaced host; empty if no peer lists it (rule 3). Raises Refused."""
    unknown = {ip for peer in peers for ip in peer.config.peers}.difference(host.ips, *(peer.ips for peer in peers))
    if len(unknown) > 1:
        raise api.Refused(f"it is unclear which of the peers {api.join_names(unknown)} is replaced")
    return next(iter(unknown), "")


async def _list_own_edits(host: _Host, source: _Host, peers: Sequence[_Host], old_ip: str, new_ip: str) -> list[str]:
    """The commands of sed that make the source's files those of the new host."""
    theirs = await source.commands.read_fact(_RouteTo(new_ip))
    ours = await host.commands.read_fact(_RouteTo(theirs.own_ip))
    lowest = min((priority for peer in peers for priority in peer.priorities), default=DEFAULT_PRIORITY)
    priority = f"priority {max(1, lowest - 1)}"
    edits = [rf"s/\bpriority\s+\S+/{priority}/", r"s/state\s+MASTER/state BACKUP/"]
    has_own_lines = host.config.config_id in source.config.condition_ids
    if has_own_lines or None in source.config.priorities:
        edits.append(rf"/^[^#!]*virtual_router_id/s/$/\n  {priority}/")
    if not has_own_lines and source.config.config_id in source.config.condition_ids:
        edits.append(_replace_condition(source.config.config_id, host.config.config_id))
    edits += [_replace_peer(ip, theirs.own_ip) for ip in (old_ip, new_ip) if ip in source.config.peers]
    edits.append(rf"s/(_src_ip\s+)\S+/\1{new_ip}/")
    if ours.interface != theirs.interface:
        edits.append(f"s/{_match_word(theirs.interface)}/{ours.interface}/g")
    return edits


def _replace_condition(old_id: str, new_id: str) -> str:
    """Return the command of sed that gives the conditions `@old_id` the new name.

    Raises Refused for a name with unusual characters, which sed would take for commands.
    """
    if not re.fullmatch(r"[\w.-]+", old_id + new_id):
        raise api.Refused(f"the conditions for @{api.clean(old_id)} cannot be changed to @{api.clean(new_id)}")
    return rf"s/(@\^?){_match_word(old_id)}(\s)/\1{new_id}\2/g"


def _replace_peer(old_ip: str, new_ip: str) -> str:
    return f"/unicast_peer/,/}}/s/{_match_word(old_ip)}/{new_ip}/"


def _match_word(word: str) -> str:
    return r"\b" + word.replace(".", r"\.") + r"\b"


def _format_sed(files: Sequence[str], edits: Sequence[str]) -> tuple[str, ...]:
    script = "".join(f"\n  {edit}" for edit in edits)
    return tuple(shlex.join(["sed", "-i", "-E", "--follow-symlinks", *files, "-e", script]).splitlines())
