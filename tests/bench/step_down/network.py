"""An address for the members, through which their round trips to each other take longer. Not every kernel has netem.

Each packet to that address comes back with source and destination exchanged, which keeps its checksums valid.
"""

import multiprocessing
import os
import select
import time
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager

from tests.bench.network import configure_device, open_device

DISTANT_ADDRESS = "192.0.2.2"
CLIENT_DRIVER = b"PyMongo"
"""A client names its driver in its first message. From then on, its connection is not delayed."""
TCP_SYN_FLAG = 0x02


@contextmanager
def delay_members(round_trip_s: float) -> Iterator[str]:
    """Yield the address that leads to 127.0.0.1. The caller must have a network namespace of its own."""
    device = open_device("members")
    configure_device([], "members", "127.0.0.1/32", DISTANT_ADDRESS)
    reflector = multiprocessing.get_context("fork").Process(target=_reflect_packets, args=(device, round_trip_s / 2))
    reflector.start()
    try:
        yield DISTANT_ADDRESS
    finally:
        reflector.kill()
        reflector.join()
        os.close(device)


def _reflect_packets(device: int, delay_s: float) -> None:
    client_connections: set[frozenset[bytes]] = set()
    queue: deque[tuple[float, bytes]] = deque()
    while True:
        timeout_s = max(0.0, queue[0][0] - time.monotonic()) if queue else None
        if select.select([device], [], [], timeout_s)[0] and (packet := os.read(device, 65536))[0] >> 4 == 4:  # IPv4
            reflected = packet[:12] + packet[16:20] + packet[12:16] + packet[20:]
            ports = frozenset((packet[20:22], packet[22:24]))
            if packet[33] & TCP_SYN_FLAG:
                client_connections.discard(ports)
            elif CLIENT_DRIVER in packet:
                client_connections.add(ports)
            if ports in client_connections:
                os.write(device, reflected)
            else:
                queue.append((time.monotonic() + delay_s, reflected))
        while queue and queue[0][0] <= time.monotonic():
            os.write(device, queue.popleft()[1])
