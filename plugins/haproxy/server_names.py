"""Parameters that name the server itself, such as `verifyhost`: a new server needs its own name in them."""

import re
from collections.abc import Mapping

from console.api import is_ip

NAME_OPTIONS = frozenset({"verifyhost", "check-sni", "sni"})
ADDRESS_OPTIONS = frozenset({"addr", "agent-addr"})
CONSTANT_PATTERN = re.compile(r"str\(([\w.-]+)\)")


def find_own_values(
    server: str, host: str, options: Mapping[str, str], peer_options: Mapping[str, str] | None
) -> dict[str, str]:
    """The parameters of this server alone, with `{host}` or `{server}` in their values; empty: leave it out.

    A value that a peer has too is that of a shared certificate. Without a peer, only the server's names are its own.
    """
    values = {}
    for option in (NAME_OPTIONS | ADDRESS_OPTIONS) & options.keys():
        value = options[option]
        constant = CONSTANT_PATTERN.fullmatch(value)
        name = constant[1] if constant else value
        pattern = make_host_pattern(server, name)
        is_own = bool(name == host or pattern) if peer_options is None else peer_options.get(option) != value
        if not is_own or (option == "sni" and not constant):
            continue
        placeholder = pattern if pattern and name != host else "{host}"
        if option in ADDRESS_OPTIONS:  # the default is the address of the server
            values[option] = ""
        else:
            values[option] = f"str({placeholder})" if constant else placeholder
    return values


def make_host_pattern(server: str, host: str) -> str | None:
    """`{server}.corp.test` for app1 at app1.corp.test; None if the host is not named after the server."""
    pattern, count = re.subn(rf"\b{re.escape(server)}\b", "{server}", host, count=1)
    return pattern if count and not is_ip(host) else None
