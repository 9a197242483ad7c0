"""What a state file of the site overrules in the configuration at the next start. Pure.

HAProxy prefers the saved state and weight of a server, unless its line has changed since they were saved. It always
prefers the saved port. The site may save the file again at a reload, so the running port counts too.
"""

from collections.abc import Iterator, Mapping

from console.api import Admin, StateOverride

from .answers import ServerStates
from .checks import split_address
from .proxies import ProxyConfig
from .state_lines import ServerKey, StateLine


def list_site_overrides(
    name: str, backend: ProxyConfig, lines: Mapping[ServerKey, StateLine] | None, running: ServerStates
) -> Iterator[StateOverride]:
    """The servers of one backend for which the file matters. Without `lines`, it is unread, and may overrule all."""
    path = backend.state_file
    if lines is None:
        states = (Admin.READY, Admin.MAINT)
        yield from (
            StateOverride(server=server, path=path, states=states, is_read=False) for server in backend.addresses
        )
        return
    for (owner, server), line in lines.items():
        if owner != name:
            continue
        overruled = {
            Admin.READY: line.predict_admin(is_disabled=False) is not Admin.READY,
            Admin.MAINT: line.predict_admin(is_disabled=True) is Admin.READY,
        }
        ports = [line.port, *([running[name, server].port] if (name, server) in running else [])]
        override = StateOverride(
            server=server,
            path=path,
            states=tuple(admin for admin, is_overruled in overruled.items() if is_overruled),
            weight=line.configured_weight if line.weight != line.configured_weight else None,
            port=find_overruled_port(backend, server, ports),
        )
        if override != StateOverride(server=server, path=path):
            yield override


def find_overruled_port(backend: ProxyConfig, server: str, saved_ports: list[int]) -> int | None:
    """The port in the line of a server, if a saved one differs."""
    _, port = split_address(backend.addresses.get(server, ""))
    return port if any(saved != port for saved in saved_ports) else None
