"""Sends commands to the admin socket of a lab's HAProxy."""

import socket
from typing import Literal

from console.lab.error import LabError
from console.lab.layout import Layout, Node

FRONTENDS = ("app-front", "web-front")
TIMEOUT_S = 5.0


def send(layout: Layout, node: Node, command: str) -> str:
    """Return the answer to one command. Raises OSError."""
    with socket.socket(socket.AF_UNIX) as admin:
        admin.settimeout(TIMEOUT_S)
        admin.connect(str(layout.socket(node.name)))
        admin.sendall(f"{command}\n".encode())
        with admin.makefile() as answer:
            return answer.read()


def set_frontends(layout: Layout, node: Node, verb: Literal["enable", "disable"]) -> None:
    """Enable or disable every frontend.

    Raises:
        LabError: the load balancer does not answer.
    """
    try:
        for frontend in FRONTENDS:
            send(layout, node, f"{verb} frontend {frontend}")
    except OSError as error:
        raise LabError(f"Cannot {verb} the frontends of {node.name}: {error}. See `watchkeeper lab status`") from error
