"""The network between the lab's nodes: a TCP relay in front of each service, which can be partitioned.

A partition works in both directions. Connections *to* the node (its service, SSH, a balancer's front ends and TCP stats
socket) and connections that the node's service process opened to other nodes stop moving bytes, with no reset;
new ones are accepted but receive nothing, not even a close. Data in flight arrives after `heal`.

Not affected: a load balancer's unix sockets, connections from commands run over SSH, and the processes' real
addresses (127.a.b.1xx), which nothing in the lab uses. The TCP handshake itself still succeeds, so a check that
only connects does not detect the partition; one that waits for an answer does.
"""

import asyncio
import socket
import struct
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import NoReturn

import psutil

Endpoint = tuple[str, int]
CHUNK_BYTES = 64 * 1024
PARTITION_CHECK_DELAY_S = 0.05  # a look at the sockets of a process costs 15 ms where the machine has many
SO_LINGER_RESET_ON_CLOSE = struct.pack("ii", 1, 0)  # SO_LINGER on, 0 s: close sends RST


class _Link(threading.Thread):
    """One relayed connection. A thread for each direction needs less CPU time than the event loop."""

    def __init__(
        self, node: str, client: socket.socket, source_port: int, service: Endpoint, on_end: Callable[[_Link], None]
    ) -> None:
        super().__init__(daemon=True)
        self.node = node
        self.source_port = source_port
        self.blocked_by: set[str] = set()
        self._client = client
        self._service = service
        self._on_end = on_end
        self._unblocked = threading.Event()
        self._is_broken = False

    def update_flow(self) -> None:
        """Forward or hold bytes according to the partitions; connect to the service when nothing blocks it."""
        if self.blocked_by:
            self._unblocked.clear()
            return
        self._unblocked.set()
        if self.ident is None:
            self.start()

    def run(self) -> None:
        with self._client as client, socket.socket() as server:
            try:
                server.connect(self._service)
            except OSError:
                self._reset(client)  # the service is dead: its client must get an error immediately
            else:
                answers = threading.Thread(target=self._forward, args=(server, client), daemon=True)
                answers.start()
                self._forward(client, server)
                answers.join()
        self._on_end(self)

    def _forward(self, source: socket.socket, target: socket.socket) -> None:
        """Pass on bytes, and then the end or the failure of the connection; a partition delays all of them."""
        try:
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(CHUNK_BYTES):
                self._unblocked.wait()
                target.sendall(data)
            self._unblocked.wait()
            if not self._is_broken:
                target.shutdown(socket.SHUT_WR)  # a half-closed connection stays open the other way
        except OSError:
            self._reset(source, target)

    def _reset(self, *ends: socket.socket) -> None:
        """Make these sockets close with RST, and wake the thread that reads from one."""
        self._unblocked.wait()
        self._is_broken = True
        for end in ends:
            with suppress(OSError):
                end.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, SO_LINGER_RESET_ON_CLOSE)
                end.shutdown(socket.SHUT_RD)


class RelayNetwork:
    """All relays and partitions of a lab."""

    def __init__(self) -> None:
        self.partitions: dict[str, int] = {}  # node name -> pid of its service process
        self._links: set[_Link] = set()  # each removes itself, in its own thread
        self._unchecked: set[_Link] = set()

    async def relay(self, node: str, listener: socket.socket, service: Endpoint) -> NoReturn:
        """Accept connections to a node, and pass them on to the real endpoint of its service."""
        listener.setblocking(False)
        while True:
            try:
                client, (_, source_port) = await asyncio.get_running_loop().sock_accept(listener)
            except OSError:  # too many open files, after a long partition
                await asyncio.sleep(1)
            else:
                client.setblocking(True)
                self._add_link(_Link(node, client, source_port, service, self._links.discard))

    def partition(self, node: str, pid: int) -> None:
        """Block connections to a node, and those that its service process `pid` has opened."""
        self.partitions[node] = pid
        ports = _list_local_ports(pid)
        for link in self._links.copy():
            if link.node == node or link.source_port in ports:
                link.blocked_by.add(node)
                link.update_flow()

    def heal(self, node: str) -> None:
        """Unblock a node, and send the waiting bytes."""
        self.partitions.pop(node, None)
        for link in self._links.copy():
            link.blocked_by.discard(node)
            link.update_flow()

    def _add_link(self, link: _Link) -> None:
        """Hold a new connection until it is clear whether a partition affects it."""
        self._links.add(link)
        if self.partitions:
            link.blocked_by.update(self.partitions)
            if not self._unchecked:
                asyncio.get_running_loop().call_later(PARTITION_CHECK_DELAY_S, self._release_links)
            self._unchecked.add(link)
        link.update_flow()

    def _release_links(self) -> None:
        """Release the new connections that no partition affects."""
        for node, pid in self.partitions.items():
            ports = _list_local_ports(pid)
            for link in self._unchecked:
                if link.node != node and link.source_port not in ports:
                    link.blocked_by.discard(node)
        while self._unchecked:
            self._unchecked.pop().update_flow()


def _list_local_ports(pid: int) -> set[int]:
    """Return the local ports of a process's TCP sockets; none if it is gone."""
    try:
        return {connection.laddr.port for connection in psutil.Process(pid).net_connections("tcp4")}
    except psutil.Error:
        return set()
