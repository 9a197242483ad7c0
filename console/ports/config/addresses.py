"""Finds addresses in the cluster file that cannot work."""

import re
from collections.abc import Iterator
from ipaddress import ip_address
from urllib.parse import urlsplit

from console.cluster.identity import TWIN
from console.ports.config.clusterfile import ClusterTable

EXPECTED = "expected a host name or an IP address alone"
LAST_PORT = 65535


def mistakes(table: ClusterTable) -> Iterator[str]:
    """Each invalid address or port, with its path and the fix."""
    twins = table.twins
    for number, node in enumerate(table.nodes):
        if says := _mistake(node.address):
            yield f"$.nodes[{number}].address: {says}"
        if node.port is not None and not 0 < node.port <= LAST_PORT:
            yield f"$.nodes[{number}].port: expected 1 to {LAST_PORT}, got {node.port}"
        if twin := twins.get(node.name):
            yield f"$.nodes[{number}].address: {TWIN.format(twin)}"


def _mistake(address: str) -> str:
    if _is_ip(address):
        return ""
    if not address.strip() or re.search(r"\s", address.strip()):
        return f"{EXPECTED}, got '{address}'"
    parts = urlsplit(address.strip() if "://" in address else f"//{address.strip()}")
    host = parts.hostname or ""
    try:
        port = parts.port
    except ValueError:
        return f"{EXPECTED}, got '{address}'"
    if address == host or address.lower() == host:
        return ""
    fix = f'address = "{host}"' + (f" and port = {port}" if port else "")
    return f"{EXPECTED}, got '{address}'" + (f"; write {fix}" if host else "")


def _is_ip(address: str) -> bool:
    try:
        ip_address(address)
    except ValueError:
        return False
    return True
