"""Whether mongod can listen on the addresses in `net.bindIp`, and whether the other members reach it there."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from ipaddress import IPv4Address, IPv6Address, ip_address

from console import api
from plugins.mongodb.maintenance.host import MemberHost

from .membership import Membership
from .settings import BIND_IP, Settings

Addresses = set[IPv4Address | IPv6Address]

OWN_ADDRESSES = "(own)"
TIMEOUT_MARK = "(timeout)"
LOOKUP_TIMEOUT_S = 2
RESOLVE_SCRIPT = f"""PATH=$PATH:/usr/sbin:/sbin
grep -qs 1 /proc/sys/net/ipv4/ip_nonlocal_bind || echo '{OWN_ADDRESSES}' $(ip -o address | awk '{{print $4}}')
look_up() {{ timeout {LOOKUP_TIMEOUT_S} getent ahosts -- "$1"; case $? in 124 | 143) echo '{TIMEOUT_MARK}' ;; esac; }}
for name; do echo "$name" $(look_up "$name" | cut -d' ' -f1) & done; wait"""
"""Prints the addresses of the host, unless it can listen on any; then each name with its addresses, or the mark."""


async def find_address_defects(
    host: MemberHost, written: Settings, running: Settings | None, membership: Membership
) -> list[str]:
    """Return why mongod could not listen on its addresses, or could not be reached there.

    Names are resolved on the host, as mongod does. Raises Refused, also if a slow lookup may explain a defect.
    """
    if _listens_everywhere(written):
        return []
    names = {*_list_names(written), *_list_names(running or written), api.split(membership.address)[0]} - {"", "*"}
    result = await host.run(("sh", "-c", RESOLVE_SCRIPT, "sh", *sorted(names)))
    defects = list(list_address_defects(written, running, membership, parse_addresses(result.stdout)))
    slow = [line.split()[0] for line in result.stdout.splitlines() if line.endswith(TIMEOUT_MARK)]
    if defects and slow:
        raise api.Refused(api.describe_timeout(LOOKUP_TIMEOUT_S).add_context(f"the lookup of {api.clean(slow[0])}"))
    return defects


async def choose_bind_ip(host: MemberHost, address: str) -> str:
    """Return a `net.bindIp`: loopback and the member's address, or behind NAT the IPv4 addresses of its host.

    Raises Refused.

    mongod finds itself in the replica set by its name, which Debian resolves to 127.0.1.1 on the host itself.
    """
    name = api.split(address)[0]
    resolved = parse_addresses((await host.run(("sh", "-c", RESOLVE_SCRIPT, "sh", name))).stdout)
    own = {ip for ip in resolved.get(OWN_ADDRESSES, ()) if ip.version == 4 and not ip.is_loopback}
    chosen = own & resolved.get(name, set()) or own
    loopback = {"127.0.0.1", *(str(ip) for ip in resolved.get(name, ()) if ip.version == 4 and ip.is_loopback)}
    return ",".join([*sorted(loopback), *(sorted(map(str, chosen)) or [name])])


def parse_addresses(output: str) -> dict[str, Addresses]:
    """Return the addresses in each line by its first word, which may be an address itself."""
    addresses: dict[str, Addresses] = {}
    for words in map(str.split, output.splitlines()):
        for word in words:
            with suppress(ValueError):
                addresses.setdefault(words[0], set()).add(ip_address(word.partition("/")[0]))
    return addresses


def list_address_defects(
    written: Settings, running: Settings | None, membership: Membership, resolved: Mapping[str, Addresses]
) -> Iterator[str]:
    """Yield what is wrong with `net.bindIp`, given the addresses to which the names resolve.

    Behind NAT, the address in the set is not one of the host; then any other address than loopback may be right.
    """
    setting = f"{BIND_IP} is {api.clean(written[BIND_IP])}"
    own = resolved.get(OWN_ADDRESSES, set())
    bound = _resolve(written, resolved)
    public = {address for address in bound if not address.is_loopback}
    if own and (foreign := sorted(str(address) for address in public - own if address.version == 4)):
        yield f"{setting}, but the host does not have the address {foreign[0]}"
        return
    if running and not _listens_everywhere(running) and _resolve(running, resolved) <= bound:
        return
    name = api.split(membership.address)[0]
    named = resolved.get(name, set())
    is_local_set = name == "localhost" or name.startswith("127.")
    # Debian resolves the name of a host to 127.0.1.1 on that host only.
    needed = named if is_local_set else {address for address in named & own if not address.is_loopback}
    reachable = needed & bound if needed else public | (named & bound)
    if name and not reachable:
        yield f"{setting}, but the other members connect to {membership.address}"
    elif named and named.isdisjoint(bound) and all(address.is_loopback for address in named):
        yield f"{setting}, but {name} is {min(map(str, named))} on its own host, where mongod must reach itself"


def _list_names(settings: Settings) -> list[str]:
    """Return the names and addresses in `net.bindIp`, without Unix sockets."""
    return [name.strip() for name in settings[BIND_IP].split(",") if "/" not in name]


def _listens_everywhere(settings: Settings) -> bool:
    return not {"*", "0.0.0.0", "::"}.isdisjoint(_list_names(settings))


def _resolve(settings: Settings, resolved: Mapping[str, Addresses]) -> Addresses:
    return {address for name in _list_names(settings) for address in resolved.get(name, ())}
