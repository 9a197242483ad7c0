"""Opens a new connection to the virtual address every 20 ms; the servers themselves say which one has answered."""

import asyncio
import ssl
import threading
import time
from contextlib import ExitStack, suppress
from itertools import pairwise
from typing import Self

from tests.live.hosts.site.clients import ANY_CERTIFICATE
from tests.live.hosts.site.site import Site
from tests.live.hosts.site.web_servers import HOST_NAME

INTERVAL_S = 0.02
CONNECT_TIMEOUT_S = 0.9
"""Shorter than the time after which TCP repeats its first packet, which would hide a gap."""


class Arrivals:
    """Runs in a thread during a `with` block."""

    def __init__(
        self, site: Site, interval_s: float = INTERVAL_S, tls: ssl.SSLContext = ANY_CERTIFICATE, cookie: str = ""
    ) -> None:
        self._request = f"GET /name HTTP/1.0\r\n{f'Cookie: {cookie}\r\n' if cookie else ''}\r\n".encode()
        self._interval_s = interval_s
        self._tls = tls
        self.answers: list[tuple[float, str]] = []
        """When each successful request began, and its server."""
        self.attempts = 0
        self._address, self._stopping = site.virtual_address, threading.Event()
        self._thread = threading.Thread(target=lambda: asyncio.run(self._send_all()))

    def __enter__(self) -> Self:
        self._began_s = time.monotonic()
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._ended_s = time.monotonic()
        self._stopping.set()
        self._thread.join()

    @property
    def longest_gap_s(self) -> float:
        times = sorted([self._began_s, self._ended_s, *(at_s for at_s, _ in self.answers)])
        return max(later - earlier for earlier, later in pairwise(times))

    def count(self, server: str, start_s: float = 0, end_s: float = float("inf")) -> int:
        return sum(name == server and start_s <= at_s <= end_s for at_s, name in self.answers)

    async def _send_all(self) -> None:
        async with asyncio.TaskGroup() as group:
            while not self._stopping.is_set():
                group.create_task(self._send())
                await asyncio.sleep(self._interval_s)

    async def _send(self) -> None:
        self.attempts += 1
        began_s = time.monotonic()
        with suppress(OSError):
            reader, writer = await asyncio.wait_for(asyncio.open_connection(self._address, 443), CONNECT_TIMEOUT_S)
            with ExitStack() as stack:
                stack.callback(writer.transport.abort)  # closing TLS would outlast the event loop
                await writer.start_tls(self._tls, server_hostname=HOST_NAME, ssl_handshake_timeout=5)
                writer.write(self._request)
                answer = (await asyncio.wait_for(reader.read(), 5)).decode()
            if answer.startswith("HTTP/1.1 200"):
                self.answers.append((began_s, answer.rpartition("\n")[2]))
