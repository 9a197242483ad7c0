"""Network namespaces and devices, with which a benchmark delays packets. Not every kernel has netem."""

import fcntl
import os
import struct
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

from tests.live.hosts.site.delay import IFF_NO_PI, IFF_TUN, TUNSETIFF


def enter_own_network() -> None:
    """Start this program again in a network namespace of its own, unless it already has one."""
    if Path("/proc/self/ns/net").samefile(f"/proc/{os.getppid()}/ns/net"):
        os.execvp("unshare", ["unshare", "--net", sys.executable, *sys.orig_argv[1:]])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


def open_device(name: str) -> int:
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH", name.encode(), IFF_TUN | IFF_NO_PI))
    return device


def configure_device(prefix: Sequence[str], name: str, address: str, destination: str) -> None:
    """The lab has loopback addresses, which Linux routes only with `route_localnet`."""
    script = f"""
        echo 1 >/proc/sys/net/ipv4/conf/{name}/route_localnet
        ip address add {address} dev {name}
        ip link set {name} up
        ip route add {destination} dev {name}
    """
    subprocess.run([*prefix, "sh", "-ec", script], check=True)
