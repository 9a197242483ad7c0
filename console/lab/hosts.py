"""Child process: the network of the lab, with a relay in front of each service, and the SSH servers.

`console.lab.control` sends requests over the unix socket `hosts.sock`.
"""

import asyncio
import json
import signal
import sys
from pathlib import Path

from console.lab.layout import NODES, Layout
from console.lab.record import load_layout


async def _serve(layout: Layout) -> None:
    from console.lab.relay import RelayNetwork

    network = RelayNetwork()
    for node in NODES:
        public, real = layout.get_address(node), layout.get_listen_address(node)
        for port in layout.ports.list_for_role(node.role):
            await network.start_relay(node.name, (public, port), (real, port))

    async def handle_request(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        request = json.loads(await reader.readline())
        match request["do"]:
            case "partition":
                network.partition(request["node"], request["pid"])
            case "heal":
                network.heal(request["node"])
        writer.write(json.dumps(network.partitioned_nodes).encode() + b"\n")
        await writer.drain()
        writer.close()

    # Imported after the relays listen, because the database members wait for the relays only.
    from console.lab import ssh_server

    await ssh_server.listen(layout)
    # Last, because an answer means that everything is up.
    await asyncio.start_unix_server(handle_request, layout.get_socket_path("hosts"))

    stop = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    await stop.wait()


if __name__ == "__main__":
    asyncio.run(_serve(load_layout(Path(sys.argv[1]))))
