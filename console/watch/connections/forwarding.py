"""What an administrator can do where sshd refuses to forward, for `init` and `config test`."""

from collections.abc import Collection

from console.base.values.address import join_address
from console.base.values.text import join_names
from console.ports.bundled_shell import RefusedForwarding, ReportsRefusals

MAX_LISTED_ADDRESSES = 24
"""The most addresses that are listed. Of more, only the ports are named, so that the line is never cut off."""
MAX_LISTED_HOSTS = 8


async def list_refusals(shells: object) -> Collection[RefusedForwarding]:
    tunnel = getattr(shells, "tunnel", None)
    return await tunnel.list_refusals() if isinstance(tunnel, ReportsRefusals) else ()


def describe_refusals(refusals: Collection[RefusedForwarding]) -> str:
    hosts = sorted({refusal.gateway for refusal in refusals})
    return f"sshd forbids forwarding on {f'{len(hosts)} hosts' if hosts[MAX_LISTED_HOSTS:] else join_names(hosts)}"


def list_sshd_lines(refusals: Collection[RefusedForwarding]) -> list[str]:
    """The block for sshd_config. It is the same for all hosts, because each may have to stand in for another."""
    users = sorted({refusal.user for refusal in refusals})
    addresses = {join_address(refusal.host, refusal.port) for refusal in refusals}
    if len(addresses) > MAX_LISTED_ADDRESSES:
        addresses = {f"*:{refusal.port}" for refusal in refusals}
    return [
        f"Match User {','.join(users)}",
        "AllowTcpForwarding local",
        f"PermitOpen {' '.join(sorted(addresses))}",
    ]


def describe_sshd_lines(refusals: Collection[RefusedForwarding]) -> str:
    return ", ".join(f"`{line}`" for line in list_sshd_lines(refusals))
