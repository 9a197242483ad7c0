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

from console.lab.processes import list_local_ports

Endpoint = tuple[str, int]
PARTITION_CHECK_DELAY_S = 0.05  # a look at the sockets of a process costs 15 ms where the machine has many
SO_LINGER_RESET_ON_CLOSE = struct.pack("ii", 1, 0)  # SO_LINGER on, 0 s: close sends RST


class _LinkEnd(asyncio.Protocol):
    """One of the two sockets of a link."""

    def __init__(self, link: "_Link") -> None:
        self.link = link
        self.peer: _LinkEnd
        self.transport: asyncio.Transport | None = None
        self.congested = False  # the other end can't take more for now
        self.at_eof = False  # no more bytes come from here

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        assert isinstance(transport, asyncio.Transport)
        self.transport = transport
        self.link.on_connected(self)

    def data_received(self, data: bytes) -> None:
        if self.peer.transport:
            self.peer.transport.write(data)

    def eof_received(self) -> bool:
        self.at_eof = True
        if self.peer.transport:
            self.peer.transport.write_eof()
        if self.peer.at_eof:
            self.link.close()
        return True  # a half-closed connection stays open the other way

    def pause_writing(self) -> None:
        self.peer.congested = True
        self.peer.update_flow()

    def resume_writing(self) -> None:
        self.peer.congested = False
        self.peer.update_flow()

    def connection_lost(self, exc: Exception | None) -> None:
        self.transport = None
        self.link.on_closed(exc)

    def update_flow(self) -> None:
        """Read from here only while the bytes have somewhere to go."""
        if self.transport is None:
            return
        if self.congested or not self.link.can_forward:
            self.transport.pause_reading()
        else:
            self.transport.resume_reading()

    def reset(self) -> None:
        """Close immediately, with RST."""
        if self.transport:
            self.transport.get_extra_info("socket").setsockopt(
                socket.SOL_SOCKET, socket.SO_LINGER, SO_LINGER_RESET_ON_CLOSE
            )
            self.transport.abort()


class _Link:
    """One relayed connection: from the client to the relay, and from the relay to the service."""

    def __init__(self, network: "RelayNetwork", node: str, target: Endpoint) -> None:
        self.network = network
        self.node = node
        self.target = target
        self.client_end = _LinkEnd(self)
        self.server_end = _LinkEnd(self)
        self.client_end.peer, self.server_end.peer = self.server_end, self.client_end
        self.blocked_by: set[str] = set()
        self.broken = False
        self.source_port = 0
        self.connect_task: asyncio.Task[None] | None = None

    @property
    def can_forward(self) -> bool:
        """Whether both ends are connected and not partitioned."""
        return not self.blocked_by and self.client_end.transport is not None and self.server_end.transport is not None

    def on_connected(self, end: _LinkEnd) -> None:
        if end is self.client_end and end.transport:
            self.source_port = end.transport.get_extra_info("peername")[1]
            self.network.add_link(self)
        elif self.client_end.transport is None:
            end.reset()  # the client left while its service was being dialled
        # Not now: asyncio of Python 3.11.2 starts to read after `connection_made`, even if that paused the transport.
        asyncio.get_running_loop().call_soon(self.update_flow)

    def update_flow(self) -> None:
        """Forward or hold bytes according to the partitions; connect to the service when nothing blocks it."""
        if self.broken and not self.blocked_by:
            self.reset()
        elif self.connect_task is None and not self.blocked_by:
            self.connect_task = asyncio.get_running_loop().create_task(self._connect())
        self.client_end.update_flow()
        self.server_end.update_flow()

    async def _connect(self) -> None:
        try:
            await asyncio.get_running_loop().create_connection(lambda: self.server_end, *self.target)
        except OSError:
            self.on_closed(ConnectionRefusedError())  # the service is dead: its client must get an error immediately

    def on_closed(self, error: Exception | None) -> None:
        """One end has closed: close the other, immediately or after the partition."""
        if self.blocked_by:
            self.broken = True
        elif error:
            self.reset()
        else:
            self.close()

    def close(self) -> None:
        for end in (self.client_end, self.server_end):
            if end.transport:
                end.transport.close()
        self.network.remove_link(self)

    def reset(self) -> None:
        self.client_end.reset()
        self.server_end.reset()
        self.network.remove_link(self)


class RelayNetwork:
    """All relays and partitions of a lab."""

    def __init__(self) -> None:
        self._links: set[_Link] = set()
        self._partitions: dict[str, int] = {}  # node name -> pid of its service process
        self._unchecked: set[_Link] = set()

    async def start_relay(self, node: str, public: Endpoint, real: Endpoint) -> None:
        """Accept connections to a node at its public endpoint and pass them on to the real one.

        Raises OSError if the public endpoint is taken.
        """
        loop = asyncio.get_running_loop()
        await loop.create_server(lambda: _Link(self, node, real).client_end, *public, backlog=512)

    @property
    def partitioned_nodes(self) -> list[str]:
        return sorted(self._partitions)

    def partition(self, node: str, pid: int) -> None:
        """Block connections to a node, and those that its service process `pid` has opened."""
        self._partitions[node] = pid
        ports = list_local_ports(pid)
        for link in tuple(self._links):
            if link.node == node or link.source_port in ports:
                link.blocked_by.add(node)
                link.update_flow()

    def heal(self, node: str) -> None:
        """Unblock a node, and send the waiting bytes."""
        self._partitions.pop(node, None)
        for link in tuple(self._links):
            if node in link.blocked_by:
                link.blocked_by.discard(node)
                link.update_flow()

    def add_link(self, link: _Link) -> None:
        """Accept a new connection; hold it until it is clear whether a partition affects it."""
        self._links.add(link)
        if self._partitions:
            link.blocked_by.update(self._partitions)
            if not self._unchecked:
                asyncio.get_running_loop().call_later(PARTITION_CHECK_DELAY_S, self._release_links)
            self._unchecked.add(link)

    def _release_links(self) -> None:
        """Release the new connections that no partition affects."""
        links, self._unchecked = self._unchecked, set()
        for node, pid in self._partitions.items():
            ports = list_local_ports(pid)
            for link in links:
                if link.node != node and link.source_port not in ports:
                    link.blocked_by.discard(node)
        for link in links:
            link.update_flow()

    def remove_link(self, link: _Link) -> None:
        """Remove a closed connection."""
        self._links.discard(link)
        self._unchecked.discard(link)
