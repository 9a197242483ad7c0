"""A real ssh-agent for one test."""

import shutil
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.plugins.support.unix_socket import is_listening


@dataclass(frozen=True)
class Agent:
    """The path of its socket."""

    socket: str

    def add(self, key: Path) -> None:
        subprocess.run(["ssh-add", "-q", str(key)], check=True, capture_output=True, env={"SSH_AUTH_SOCK": self.socket})


@contextmanager
def running(folder: Path) -> Iterator[Agent]:
    """Skips the test if the client programs of OpenSSH are missing."""
    if shutil.which("ssh-agent") is None or shutil.which("ssh-add") is None:
        pytest.skip("ssh-agent and ssh-add are not installed (openssh-client)")
    socket = folder / "agent.sock"
    process = subprocess.Popen(["ssh-agent", "-D", "-a", str(socket)], stdout=subprocess.DEVNULL)
    while not is_listening(socket):
        assert process.poll() is None
        time.sleep(0.01)
    yield Agent(str(socket))
    process.send_signal(signal.SIGTERM)
    process.wait()
