"""Asks a machine which one it is, with what every user may read."""

from collections import defaultdict
from collections.abc import Collection
from contextlib import suppress
from ipaddress import IPv6Address, ip_address

from console.api import Machine, ReadingShell, Shell, ShellError
from plugins._shared.host.scripts import load_script

TIMEOUT_S = 5.0
SCRIPT = load_script(__file__, "machine.sh")


async def read_machine(shell: Shell, names: Collection[str], *, with_containers: bool) -> Machine:
    """Return the name, the identity and the addresses of a machine, and how it resolves `names`. Raises ShellError."""
    argv = ["sh", "-c", SCRIPT, "sh", "yes" if with_containers else "no", str(len(names))]
    result = await ReadingShell(shell).run(
        argv, timeout_s=TIMEOUT_S, stdin="".join(f"{name}\0" for name in names).encode()
    )
    values: defaultdict[str, list[str]] = defaultdict(list)
    for label, *words in filter(None, map(str.split, result.stdout.splitlines())):
        values[label] += words
    if not values["hostname"]:
        raise ShellError("the host does not print its name; allow this user to run commands there")
    return Machine(
        hostname=values["hostname"][-1],
        instance_id=" ".join(values["instance"][-2:]),
        ips=_parse_ips(values["address"]),
        container_ips=_parse_ips(values["container"]) - _parse_ips(values["address"]),
        connected_ip=min(_parse_ips(values["connection"][-2:]), default=""),
        ips_by_name={name: _parse_ips(values[f"name:{name}"]) for name in names},
    )


def _parse_ips(words: list[str]) -> frozenset[str]:
    """Return the IP addresses among these words. The kernel prints one of IPv6 as hex digits without colons."""
    ips = set()
    for word in words:
        with suppress(ValueError):
            ips.add(str(IPv6Address(bytes.fromhex(word)) if word.isalnum() else ip_address(word)))
    return frozenset(ips)
