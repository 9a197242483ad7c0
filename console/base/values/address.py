"""Hosts and ports in one notation, so that two spellings of one address are equal."""

from collections.abc import Iterable, Mapping
from functools import lru_cache
from ipaddress import IPv6Address, ip_address

from console.base.values.text import parse_digits

ResolvedHosts = Mapping[str, frozenset[str]]
"""The IP addresses of each host name, resolved here; names that were not resolved are missing."""
HOST_CACHE_SIZE = 50_000
"""How many hosts are cached; the same ones occur in every snapshot."""
LOCALHOST_IPS: ResolvedHosts = {"localhost": frozenset({"127.0.0.1", "::1"})}
USUAL_LOOPBACK_IPS = ("127.0.0.1", "127.0.1.1")


def split(address: str) -> tuple[str, int | None]:
    """Host and port of `host`, `host:port` or `[ipv6]:port`."""
    host, colon, port = address.rpartition(":")
    if colon and (number := parse_digits(port)) is not None and (":" not in host or host.endswith("]")):
        return host.strip("[]"), number
    return address.strip("[]"), None


def join_address(host: str, port: int | None) -> str:
    """Return `host`, `host:port` or `[ipv6]:port`: the reverse of `split`."""
    if port is None:
        return host
    return f"[{host.strip('[]')}]:{port}" if ":" in host else f"{host}:{port}"


@lru_cache(maxsize=HOST_CACHE_SIZE)
def normalize_host(host: str) -> str:
    """Return the canonical host: lower case, without brackets and trailing dot, an IP address in its shortest form."""
    host = host.strip("[]").rstrip(".").lower()
    try:
        ip = ip_address(host)
    except ValueError:
        return host
    mapped = ip.ipv4_mapped if isinstance(ip, IPv6Address) else None
    return str(mapped or ip)


@lru_cache(maxsize=HOST_CACHE_SIZE)
def is_ip(host: str) -> bool:
    """Whether a canonical host is an IP address."""
    try:
        ip_address(host)
    except ValueError:
        return False
    return True


def is_loopback(host: str) -> bool:
    return ip_address(host).is_loopback if is_ip(host) else host == "localhost"


def is_simulated_host(host: str) -> bool:
    """Whether this is an unusual loopback address, such as 127.12.34.1, at which a test cluster simulates a host."""
    return host.startswith("127.") and host not in USUAL_LOOPBACK_IPS


def get_dns_domain(host: str) -> str:
    """Return `example.org` for `db1.example.org`, and an empty text for a short name or an IP address."""
    return "" if is_ip(host) else normalize_host(host).partition(".")[2]


def get_ips(host: str, resolved: ResolvedHosts) -> frozenset[str]:
    """The IP addresses of a canonical host, as far as they are known."""
    return frozenset({host}) if is_ip(host) else resolved.get(host) or LOCALHOST_IPS.get(host, frozenset())


def suggest_alias_setting(addresses: Iterable[str]) -> str:
    """The line of the cluster file that adds one of these addresses to a node."""
    hosts = dict.fromkeys(split(address)[0] for address in addresses)
    return " or ".join(f'`also = ["{host}"]`' for host in hosts)
