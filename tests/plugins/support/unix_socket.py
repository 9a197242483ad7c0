"""Whether a program that a test has started accepts connections."""

import socket
from pathlib import Path


def is_listening(path: Path) -> bool:
    """The file of a socket exists before its program listens, so only a connection is evidence."""
    with socket.socket(socket.AF_UNIX) as connection:
        return connection.connect_ex(str(path)) == 0
