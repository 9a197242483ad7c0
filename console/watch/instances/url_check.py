"""Turns the URL of a runbook's condition into the settings of an HTTP health check.

1. A path belongs to the server on the target's machine, and without a target to the site, which is its first probe.
2. A complete URL must name a node, a virtual address or the host of a probe, as every other connection does.
3. The names and certificates are those that the cluster file has for that server or probe. No token is sent.
"""

from collections.abc import Collection, Mapping
from typing import Any, NamedTuple
from urllib.parse import SplitResult, urlsplit

from console.cluster.layout import NodeLine
from console.config.clusterfile import ClusterFile
from console.ports.protocols import Refused

TLS_KEYS = ("ca_file", "certificate_sha256")
PORT_BY_SCHEME = {"http": 80, "https": 443}


class UrlTarget(NamedTuple):
    """Where a request goes."""

    address: str
    port: int | None
    settings: Mapping[str, Any]
    """The settings for the plugin `http`."""


def resolve_url(file: ClusterFile, url: str, node: str, virtual_addresses: Collection[str]) -> UrlTarget:
    """Return where the request for a URL goes. Raises Refused with the fix.

    `node` is the server to which a path without a host belongs.
    """
    if url.startswith("/") and node:
        return _resolve_server_path(file, url, node)
    probes = {str(probe["url"]): probe for probe in file.table.probes if "url" in probe}
    if url.startswith("/"):
        if not probes:
            raise Refused("the cluster file has no [[probes]] table with the site's address: write a complete URL")
        site = urlsplit(next(iter(probes)))
        url = f"{site.scheme}://{site.netloc}{url}"
    parts = urlsplit(url)
    host = parts.hostname or ""
    for probe_url, probe in probes.items():
        if urlsplit(probe_url).hostname == host:
            return _make_target(host, parts, probe)
    if line := _find_node(file, host):
        return _resolve_node_url(file, line, parts)
    if host in (address.partition("/")[0] for address in virtual_addresses):
        return _make_target(host, parts, next(iter(probes.values()), {}))
    raise Refused(f"{host} is not in the cluster file: name a node, a virtual address, or the host of a probe")


def _resolve_server_path(file: ClusterFile, path: str, node: str) -> UrlTarget:
    line = _find_node(file, node)
    table = _get_health_table(file, node)
    if line is None or "app" not in line.roles or not table:
        raise Refused(f"{node} is no application server with a health check: write a complete URL")
    settings = {key: table[key] for key in ("scheme", "port", "host", "proxy_protocol", *TLS_KEYS) if key in table}
    return UrlTarget(line.address, line.check_port, {**settings, "path": path})


def _resolve_node_url(file: ClusterFile, line: NodeLine, url: SplitResult) -> UrlTarget:
    """Return where the request for a URL that names a node goes.

    Only the port of the health check is known to expect the PROXY protocol.
    """
    table = _get_health_table(file, line.name) if "app" in line.roles else {}
    target = _make_target(line.address, url, table)
    check_port = line.check_port or table.get("port") or PORT_BY_SCHEME[table.get("scheme", "http")]
    if "proxy_protocol" in table and target.port == check_port:
        return target._replace(settings={**target.settings, "proxy_protocol": table["proxy_protocol"]})
    return target


def _make_target(address: str, url: SplitResult, table: Mapping[str, Any]) -> UrlTarget:
    keys = ("host", *TLS_KEYS) if url.scheme == "https" else ("host",)
    settings = {key: table[key] for key in keys if key in table}
    path = (url.path or "/") + (f"?{url.query}" if url.query else "")
    return UrlTarget(address, url.port or PORT_BY_SCHEME[url.scheme], {**settings, "scheme": url.scheme, "path": path})


def _find_node(file: ClusterFile, name: str) -> NodeLine | None:
    """Return the node with this name or address, or None. Of the nodes with one address, a server comes first."""
    lines = sorted(file.layout.nodes, key=lambda line: (line.name != name, "app" not in line.roles))
    return next((line for line in lines if name.lower() in (line.name.lower(), line.address.lower())), None)


def _get_health_table(file: ClusterFile, node: str) -> Mapping[str, Any]:
    own = next((table.health for table in file.table.nodes if table.name == node), None) or {}
    return own if "plugin" in own else {**(file.table.health or {}), **own}
