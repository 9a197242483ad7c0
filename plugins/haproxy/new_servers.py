"""Compares the servers in the configuration of a new host with those of a peer."""

import re
from collections.abc import Collection, Iterator, Sequence

from console import api

from .config import parse_backends
from .options import parse_options
from .proxies import ProxyConfig
from .sections import Line

LOCAL_ADDRESS_PATTERN = re.compile(r"unix@|abnsz?@|/|(\w+@)?(127\.|(localhost|\[?::1]?)(:|$))", re.IGNORECASE)


def list_server_differences(wanted: Sequence[Line], present: Sequence[Line], path: str) -> list[str]:
    """Return how the backends and servers of a new host differ from the wanted ones.

    A clone has the right backends, but the servers from before the replacement.
    """
    wanted_backends = parse_backends(wanted)
    present_backends = parse_backends(present)
    if lacking := wanted_backends.keys() - present_backends.keys():
        return [f"{path} lacks the backend {api.join_names(lacking)}"]
    return [
        f"its backend {name} {difference}"
        for name, backend in wanted_backends.items()
        for difference in _compare_servers(backend, present_backends[name])
    ]


def list_local_servers(lines: Sequence[Line], names: Collection[str]) -> set[str]:
    """Those of these servers whose address means another machine on each host, such as 127.0.0.1."""
    addresses = (pair for backend in parse_backends(lines).values() for pair in backend.addresses.items())
    return {name for name, address in addresses if name in names and LOCAL_ADDRESS_PATTERN.match(address)}


def _compare_servers(wanted: ProxyConfig, present: ProxyConfig) -> Iterator[str]:
    if lacking := wanted.addresses.keys() - present.addresses.keys():
        yield f"lacks the server {api.join_names(lacking)}"
    if surplus := present.addresses.keys() - wanted.addresses.keys():
        yield f"still has the server {api.join_names(surplus)}"
    for name in sorted(wanted.addresses.keys() & present.addresses.keys()):
        addresses = {wanted.addresses[name], present.addresses[name]}
        if len(addresses) > 1 and not any(map(LOCAL_ADDRESS_PATTERN.match, addresses)):
            yield f"has {name} at {present.addresses[name]} instead of {wanted.addresses[name]}"
        if _describe_share(wanted, name) != _describe_share(present, name):
            yield f"has {name} with {_describe_share(present, name)} instead of {_describe_share(wanted, name)}"


def _describe_share(backend: ProxyConfig, server: str) -> str:
    options = parse_options(backend.get_effective_server_options(server))
    return f"`weight {options.get('weight', '1')}{' backup' if 'backup' in options else ''}`"
