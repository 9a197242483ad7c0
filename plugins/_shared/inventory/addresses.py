"""The addresses of a host, and the virtual addresses of keepalived."""

import re
from collections.abc import Sequence
from ipaddress import ip_address

from console import api

from .services import Service, read_command_stdout

LIST_ADDRESSES_SCRIPT = 'PATH="$PATH:/usr/sbin:/sbin" ip -o address show'
KEEPALIVED_SCRIPT = (
    "cat /etc/keepalived/*.conf /etc/keepalived/*/*.conf | sed 's/[#!].*//' | tr '\\n' ';' | "
    "grep -o 'virtual_ipaddress[[:space:];]*{[^}]*'"
)
"""Prints only the addresses: the files also contain a password."""


async def has_address(shell: api.Shell, address: str) -> bool:
    """Whether the host itself has this name or address."""
    own = re.findall(r"inet6? ([^\s/]+)", await read_command_stdout(shell, "sh", "-c", LIST_ADDRESSES_SCRIPT))
    resolved = (await read_command_stdout(shell, "getent", "ahosts", address)).split()
    return any(ip in own or ip.startswith("127.") for ip in (address, *resolved))


def find_failover_service(units: Sequence[Service]) -> dict[str, str]:
    """The plugin and its unit, if exactly one runs keepalived."""
    names = [unit.name for unit in units if unit.program == "keepalived"]
    return {"plugin": "keepalived", "unit": names[0]} if len(names) == 1 else {}


async def find_virtual_addresses(shell: api.Shell, units: Sequence[Service], own_address: str) -> tuple[str, ...]:
    """From keepalived's configuration; if only root can read that, the additional addresses that the host has now."""
    if not any(unit.matches_program("keepalived") for unit in units):
        return ()
    found = re.findall(r"[{;]\s*([\da-fA-F.:]+)", await read_command_stdout(shell, "sh", "-c", KEEPALIVED_SCRIPT))
    if not found:
        interfaces = await read_command_stdout(shell, "sh", "-c", LIST_ADDRESSES_SCRIPT)
        found = re.findall(r"inet ([\d.]+)/(?:32 |.* secondary )", interfaces)
    return tuple(address for address in found if address != own_address and _is_ip(address))


def _is_ip(text: str) -> bool:
    try:
        ip_address(text)
    except ValueError:
        return False
    return True
