"""Sends requests to the unix sockets of a lab's hosts process and load balancers."""

import json
import socket
from typing import Literal

from console.lab.error import LabError
from console.lab.layout import Layout, Node

NETWORK_TIMEOUT_S = 5.0
FRONTEND_NAMES = ("app-front", "web-front")
HAPROXY_TIMEOUT_S = 5.0


def send_partition_command(layout: Layout, command: str, node: str = "", pid: int = 0) -> list[str]:
    """Ask the hosts process to `list`, `partition` or `heal`; return the names of the partitioned nodes.

    Raises LabError if the hosts process does not answer, so no node of the lab can be reached.
    """
    request = json.dumps({"do": command, "node": node, "pid": pid})
    try:
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(NETWORK_TIMEOUT_S)
            connection.connect(str(layout.get_socket_path("hosts")))
            connection.sendall(request.encode() + b"\n")
            with connection.makefile("rb") as answers:
                return [str(name) for name in json.loads(answers.readline())]
    except (OSError, ValueError) as error:
        raise LabError(
            f"The network of lab {layout.name!r} does not answer at {layout.get_socket_path('hosts')} ({error}). "
            "Restart the lab with `watchkeeper lab down` and `watchkeeper lab up`"
        ) from error


def send_to_haproxy(layout: Layout, node: Node, command: str) -> str:
    """Return the answer to one command. Raises OSError."""
    with socket.socket(socket.AF_UNIX) as admin:
        admin.settimeout(HAPROXY_TIMEOUT_S)
        admin.connect(str(layout.get_socket_path(node.name)))
        admin.sendall(f"{command}\n".encode())
        with admin.makefile() as answer:
            return answer.read()


def set_frontends_enabled(layout: Layout, node: Node, verb: Literal["enable", "disable"]) -> None:
    """Enable or disable every frontend. Raises LabError if the load balancer does not answer."""
    try:
        for frontend in FRONTEND_NAMES:
            send_to_haproxy(layout, node, f"{verb} frontend {frontend}")
    except OSError as error:
        raise LabError(f"Cannot {verb} the frontends of {node.name}: {error}. See `watchkeeper lab status`") from error
