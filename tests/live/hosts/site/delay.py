"""Delays every packet of a host until its input ends: `delay.py ADDRESS SECONDS`. Not every kernel has netem."""

import fcntl
import os
import select
import socket
import struct
import subprocess
import sys
import time
from collections import deque
from ipaddress import ip_network

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000


def delay_packets(address: str, delay_s: float) -> None:
    """Route the packets to a device of this process, and send them later. The routes end with the process."""
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH", b"delay", IFF_TUN | IFF_NO_PI))
    sender = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW)
    sender.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"eth0")
    subprocess.run(["ip", "link", "set", "delay", "up"], check=True)
    for half in ip_network(f"{address}/24", strict=False).subnets():
        subprocess.run(["ip", "route", "add", str(half), "dev", "delay", "src", address], check=True)
    os.write(sys.stdout.fileno(), b"ready\n")
    queue: deque[tuple[float, bytes]] = deque()
    while True:
        timeout_s = max(0.0, queue[0][0] - time.monotonic()) if queue else None
        readable, _, _ = select.select([device, sys.stdin], [], [], timeout_s)
        if sys.stdin in readable:
            return
        if readable and (packet := os.read(device, 65536))[0] >> 4 == 4:  # IPv4
            queue.append((time.monotonic() + delay_s, packet))
        while queue and queue[0][0] <= time.monotonic():
            packet = queue.popleft()[1]
            sender.sendto(packet, (socket.inet_ntoa(packet[16:20]), 0))


if __name__ == "__main__":
    delay_packets(sys.argv[1], float(sys.argv[2]))
