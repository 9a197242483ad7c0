"""The IP addresses of a host: its own, and the virtual ones of keepalived."""

import re
from collections.abc import Sequence

from console import api
from plugins._shared.host.facts import InterfaceAddress, InterfaceAddresses, ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.services import DEADLINE_S, Service, read_arguments, read_command_stdout

from .keepalived_config import AddressReader

DEFAULT_CONFIG_PATH = "/etc/keepalived/keepalived.conf"
CHECK_ADDRESSES_FIX = "check `addresses` in `failover`"


async def has_address(shell: api.Shell, address: str) -> bool:
    """Whether the host itself has this name or address."""
    own = {found.ip for found in await _list_addresses(shell)}
    return any(ip in own or ip.startswith("127.") for ip in await _resolve(shell, address))


async def find_virtual_addresses(
    shell: api.Shell, units: Sequence[Service], own_address: str
) -> tuple[tuple[str, ...], list[str]]:
    """Return the virtual addresses of a host, and notes on what is uncertain.

    They come from keepalived's configuration. If only root can read that, they are guessed from the interfaces.
    """
    addresses: list[str] = []
    notes = []
    for unit in (unit for unit in units if unit.matches_program("keepalived")):
        reader, path = await make_address_reader(shell, unit)
        try:
            await reader.read(path)
        except api.Refused as problem:
            addresses += await _list_additional_addresses(shell, own_address)
            notes.append(f"{problem}, so only virtual addresses that the host holds now are found")
        else:
            notes += [] if reader.addresses or reader.notes else [f"{path} has no virtual address for this host"]
        addresses += reader.addresses
        notes += reader.notes
    found = tuple(address for address in dict.fromkeys(addresses) if address != own_address)
    return found, [f"{note}; {CHECK_ADDRESSES_FIX}" for note in dict.fromkeys(notes)]


async def make_address_reader(shell: api.Shell, unit: Service) -> tuple[AddressReader, str]:
    """The reader for this unit of keepalived, and the path of its configuration."""
    command = " ".join(await read_arguments(shell, unit))
    path = _find_option(command, "-f", "--use-file") or DEFAULT_CONFIG_PATH
    host_name = (await read_command_stdout(shell, "uname", "-n")).strip().partition(".")[0]
    return AddressReader(shell, _find_option(command, "-i", "--config-id") or host_name), path


def _find_option(command: str, short: str, long: str) -> str | None:
    values = re.findall(rf"(?:^| )(?:{short} ?|{long}[ =])(\S+)", command)
    return values[-1] if values else None


async def _list_additional_addresses(shell: api.Shell, own_address: str) -> list[str]:
    """Return the IPv4 addresses of a host that keepalived seems to have added.

    keepalived adds a /32 or a secondary address after the one that an interface has, or uses an interface vrrp.N. The
    first address of an interface is the host's own, also if it is a /32, as in a VPN.
    """
    own = await _resolve(shell, own_address)
    seen = set()
    found = []
    for own_ipv4 in (each for each in await _list_addresses(shell) if ":" not in each.ip):
        interface = own_ipv4.interface
        rest = own_ipv4.attributes
        is_added = interface in seen and (rest.startswith("/32 ") or " secondary " in rest)
        if (is_added or interface.startswith("vrrp")) and interface != "lo" and " dynamic " not in rest:
            found.append(own_ipv4.ip)
        seen.add(interface)
    return [address for address in found if address not in own]


async def _list_addresses(shell: api.Shell) -> list[InterfaceAddress]:
    """Return the addresses of all interfaces, or an empty list on a host without `ip`.

    A lost connection is reported by the next read.
    """
    try:
        return await CommandRunner(shell, DEADLINE_S).read_fact(InterfaceAddresses())
    except ReadError:
        return []


async def _resolve(shell: api.Shell, address: str) -> list[str]:
    return [address, *(await read_command_stdout(shell, "getent", "ahosts", "--", address)).split()]
