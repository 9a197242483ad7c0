"""Hosts for the comparison of load balancers: real files and programs in a folder, and scripted addresses."""

import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path

from console import api
from tests.memory.nodes import MemoryShell

KEEPALIVED_PATH = "/etc/keepalived/keepalived.conf"
KEEPALIVED_CONFIG = """vrrp_instance www {
  state MASTER
  interface eth0
  priority 108
  unicast_src_ip 192.0.2.12
  unicast_peer {
    192.0.2.11
  }
  authentication {
    auth_pass hunter2
  }
  virtual_ipaddress {
    192.0.2.110/24 dev eth0
  }
}
"""


class FolderHost(MemoryShell):
    """Its /etc is below the folder, and it has no units."""

    def __init__(self, folder: Path, ip: str, interface: str = "eth0") -> None:
        self._etc = f"{folder}/etc/"
        self._output_by_command = {
            "ip -o address": f"2: {interface}    inet {ip}/24 scope global\n",
            "ip -o route": f"192.0.2.1 dev {interface} src {ip} uid 1000\n",
            "systemctl": "",
        }

    def locate(self, path: str) -> Path:
        located = Path(path.replace("/etc/", self._etc))
        located.parent.mkdir(parents=True, exist_ok=True)
        return located

    async def run(self, argv: Sequence[str], *, timeout_s: float = 10.0, stdin: bytes = b"") -> api.Completed:
        for command, output in self._output_by_command.items():
            if command in " ".join(argv):
                return api.Completed(status=0, stdout=output, stderr="")
        return self._execute(argv)

    def enter(self, lines: Sequence[str]) -> None:
        result = self._execute(["sh", "-ec", "  \n".join(["systemctl() { :; }", *lines])])  # as a screen pads them
        assert result.status == 0, result.stderr

    def _execute(self, argv: Sequence[str]) -> api.Completed:
        moved = [word.replace("/etc/", self._etc) for word in argv]
        done = subprocess.run(moved, capture_output=True, text=True, check=False)
        return api.Completed(status=done.returncode, stdout=done.stdout.replace(self._etc, "/etc/"), stderr=done.stderr)


class TwoHosts:
    """pw2 stays, and pw4 is new."""

    def __init__(self, folder: Path, new_interface: str = "eth0") -> None:
        self.pw2 = FolderHost(folder / "pw2", "192.0.2.12")
        self.pw4 = FolderHost(folder / "pw4", "192.0.2.14", new_interface)
        self.pw2.locate(KEEPALIVED_PATH).write_text(KEEPALIVED_CONFIG)
        self.new = api.NewBalancer(name="pw4", shell=self.pw4, peer_shells={"pw2": self.pw2})

    def copy_files(self, preparation: api.Preparation) -> None:
        for copy in preparation.copies:
            shutil.copy(self.pw2.locate(copy.path), self.pw4.locate(copy.path))

    def enter_lines(self, preparation: api.Preparation, *names: str) -> None:
        for instruction in preparation.instructions:
            if instruction.node in names:
                getattr(self, instruction.node).enter(instruction.lines)
