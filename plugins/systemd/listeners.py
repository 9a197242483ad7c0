"""Whether a program could open its sockets at boot. Its own test of the configuration does not show that.

1. The folder of a socket, and HAProxy's chroot, must exist. One in /run must be created at boot.
2. An IPv4 address must be the host's own, or `ip_nonlocal_bind` must be saved. A virtual address comes too late.
3. No other unit may have the port now, or get it at boot.

Example: HAProxy binds the virtual address, and `ip_nonlocal_bind` was only set with `sysctl -w`. Rule 2 fails.
"""

import re
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from posixpath import dirname

from console import api
from plugins._shared.host.facts import InterfaceAddresses, ReadError
from plugins._shared.host.needs import Need, find_unmet_needs, list_lost_folders
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.programs import APACHE, HAPROXY, NGINX
from plugins._shared.host.scripts import load_script
from plugins._shared.host.service_processes import Listener as OpenSocket
from plugins._shared.host.service_processes import Listeners
from plugins._shared.host.units import MatchingUnits

from .configuration_check import UnitConfigurationTest, prepare_test
from .lasting_sockets import drop_test_sockets

SCRIPT = load_script(__file__, "listeners.sh")
SAVED_SETTING_SCRIPT = load_script(__file__, "saved_nonlocal_bind.sh")
CLOSED_FILES_SCRIPT = 'IFS=; for file in $@; do [ ! -e "$file" ] || [ -r "$file" ] || echo "$file"; done'
SETTING_PATTERN = re.compile(r"(bind|listen|stats\s+socket|chroot)[\s=]+(\S+)(.*)", re.IGNORECASE)
ADDRESS_PATTERN = re.compile(r"(?:ipv4@)?(?:(\d+\.\d+\.\d+\.\d+|\*|):)?(\d+)")
PATH_PATTERN = re.compile(r"(?:unix[:@])?(/[\w./@+-]+)")
ANY_ADDRESS = ("", "*", "0.0.0.0")
WEB_UNITS = tuple(f"{name}.service" for program in (APACHE, HAPROXY, NGINX) for name in program.unit_patterns)


class Listener(api.Immutable):
    """A TCP socket of IPv4."""

    ip: str
    port: str

    def overlaps(self, other: Listener) -> bool:
        return self.port == other.port and (self.ip == other.ip or self.ip in ANY_ADDRESS or other.ip in ANY_ADDRESS)


async def find_socket_fault(
    commands: CommandRunner, unit: str, test: UnitConfigurationTest, virtual_addresses: Collection[str]
) -> api.Verification | None:
    """Return why a unit could not open a socket at boot, or why that is unknown; None if it could. Raises ReadError."""
    files = await test.list_files()
    lines = await commands.read(["sh", "-c", SCRIPT, "sh", *files])
    listeners = list(parse_listeners(lines))
    faults = await api.run_together(
        _find_folder_fault(commands, list(parse_folders(lines))),
        _find_address_fault(commands, listeners, virtual_addresses),
        _find_port_fault(commands, unit, listeners),
        _find_closed_file(commands, files),
    )
    if fault := min(filter(None, faults), key=lambda each: each.is_passed is None, default=None):
        return api.Verification(fault.is_passed, f"{unit}: {fault.detail}", fault.fix)
    return None


def parse_listeners(lines: str) -> Iterator[Listener]:
    for _, value, options in _list_settings(lines):
        if (match := ADDRESS_PATTERN.fullmatch(value)) and not re.search(
            "transparent|freebind|namespace|udp|quic", options
        ):
            yield Listener(match[1] or "", match[2])


def parse_folders(lines: str) -> Iterator[Need]:
    for setting, value, _ in _list_settings(lines):
        if match := PATH_PATTERN.fullmatch(value):
            yield Need("path", match[1] if setting == "chroot" else dirname(match[1]), setting)


def _list_settings(lines: str) -> Iterator[tuple[str, str, str]]:
    for setting, values, options in SETTING_PATTERN.findall(lines):
        yield from ((setting, value, options) for value in values.strip("\"'").split(","))


async def _find_closed_file(commands: CommandRunner, files: Sequence[str]) -> api.Verification | None:
    if closed := (await commands.read(["sh", "-c", CLOSED_FILES_SCRIPT, "sh", *files])).splitlines():
        detail = f"this user may not read {closed[0]}, so its sockets are unknown"
        return api.Verification(None, detail, "make that file readable, if it has no secret")
    return None


async def _find_folder_fault(commands: CommandRunner, folders: Sequence[Need]) -> api.Verification | None:
    lasting = [folder for folder in folders if not folder.name.startswith(("/run/", "/var/run/"))]
    unmet, lost = await api.run_together(
        find_unmet_needs(commands, lasting, "create that folder"),
        list_lost_folders(commands, [f"{folder.name}/" for folder in folders]),
    )
    if lost and not (unmet and unmet.is_passed is False):
        detail = f"nothing creates {api.join_names(lost)} at boot for its socket"
        return api.Verification(False, detail, "add that folder to /etc/tmpfiles.d")
    return unmet


async def _find_address_fault(
    commands: CommandRunner, listeners: Sequence[Listener], virtual_addresses: Collection[str]
) -> api.Verification | None:
    ips = {each.ip for each in listeners if each.ip not in ANY_ADDRESS and not each.ip.startswith("127.")}
    if ips:
        ips -= {address.ip for address in await commands.read_fact(InterfaceAddresses())} - {*virtual_addresses}
    if not ips:
        return None
    sources = (await commands.read(["sh", "-c", SAVED_SETTING_SCRIPT])).splitlines()
    if "saved" in sources:
        return None
    detail = f"it binds {api.join_names(ips)}, which the host lacks at boot"
    fix = "correct the address, or add `net.ipv4.ip_nonlocal_bind=1` to a readable file in /etc/sysctl.d"
    if sources:
        return api.Verification(None, f"{detail}, and it is unknown whether {sources[0]} sets ip_nonlocal_bind", fix)
    return api.Verification(False, f"{detail}, and ip_nonlocal_bind is not saved in /etc/sysctl.d", fix)


async def _find_port_fault(commands: CommandRunner, unit: str, own: Sequence[Listener]) -> api.Verification | None:
    if not own:
        return None
    sockets, units = await api.run_together(
        _read_open_sockets(commands),
        commands.read_fact(MatchingUnits((unit, *WEB_UNITS), ("Id", "ActiveState", "UnitFileState"))),
    )
    if sockets is None or not units:
        return api.Verification(None, "the ports of the other units cannot be listed", "install `ss` from iproute2")
    itself = units[0].get("Id")
    taken = [each for each in sockets if each.unit != itself and any(map(_to_listener(each).overlaps, own))]
    others = [(each.unit, _to_listener(each)) for each in await drop_test_sockets(commands, taken)]
    for each in units:
        if each.get("Id") != itself and each.get("UnitFileState") == "enabled" and each.get("ActiveState") != "active":
            others += [(each["Id"], listener) for listener in await read_listeners(commands, each["Id"])]
    for name, other in others:
        if name != itself and any(map(other.overlaps, own)):
            return api.Verification(False, f"{name} also uses port {other.port}", f"change a port, or disable {name}")
    return None


async def _read_open_sockets(commands: CommandRunner) -> list[OpenSocket] | None:
    """Return the IPv4 sockets of all services; None if they cannot be listed."""
    try:
        sockets = await commands.read_fact(Listeners())
    except ReadError:
        return None
    return [each for each in sockets if each.unit.endswith(".service") and ":" not in each.ip]


def _to_listener(socket: OpenSocket) -> Listener:
    return Listener(socket.ip, str(socket.port))


async def read_listeners(commands: CommandRunner, unit: str) -> list[Listener]:
    """Return the TCP sockets in the configuration of a unit; none if that is unknown."""
    with suppress(ReadError):
        if test := await prepare_test(commands, unit):
            return list(parse_listeners(await commands.read(["sh", "-c", SCRIPT, "sh", *await test.list_files()])))
    return []
