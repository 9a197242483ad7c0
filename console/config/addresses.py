"""Finds addresses in the cluster file that cannot work."""

import re
from collections.abc import Iterator
from urllib.parse import urlsplit

from console.base.values.address import is_ip
from console.cluster.identity.servers import DUPLICATE_ADDRESS_MESSAGE
from console.config.clusterfile import ClusterTable

HOST_FORMAT_HINT = "expected a host name or an IP address alone"
MAX_PORT = 65535


def find_address_errors(table: ClusterTable) -> Iterator[str]:
    """Each invalid address or port, with its path and the fix."""
    duplicates = table.duplicate_servers
    for index, node in enumerate(table.nodes):
        if error := _check_address(node.address):
            yield f"$.nodes[{index}].address: {error}"
        if node.port is not None and not 0 < node.port <= MAX_PORT:
            yield f"$.nodes[{index}].port: expected 1 to {MAX_PORT}, got {node.port}"
        if duplicate := duplicates.get(node.name):
            yield f"$.nodes[{index}].address: {DUPLICATE_ADDRESS_MESSAGE.format(duplicate)}"


def _check_address(address: str) -> str | None:
    """Return what is wrong with the `address` of a node, or None if it is a bare host name or IP address."""
    if is_ip(address):
        return None
    if not address.strip() or re.search(r"\s", address.strip()):
        return f"{HOST_FORMAT_HINT}, got '{address}'"
    parts = urlsplit(address.strip() if "://" in address else f"//{address.strip()}")
    host = parts.hostname or ""
    try:
        port = parts.port
    except ValueError:
        return f"{HOST_FORMAT_HINT}, got '{address}'"
    if address == host or address.lower() == host:
        return None
    fix = f'address = "{host}"' + (f" and port = {port}" if port else "")
    return f"{HOST_FORMAT_HINT}, got '{address}'" + (f"; write {fix}" if host else "")
