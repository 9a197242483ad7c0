"""The host of one node, and which text from a host may be used as the name of another one."""

import re

from console.base.values.address import is_ip
from console.base.values.immutable import Immutable
from console.cluster.identity.machines import Machine
from console.cluster.layout import NodeLine
from console.ports.host_commands import ReadingShell
from console.ports.protocols import Shell, Shells

NAME_PATTERN = re.compile(r"\w[\w.-]{0,252}", re.ASCII)


class Host(Immutable, kw_only=True):
    """One node, and how its host is reached."""

    name: str
    address: str
    role: str
    port: int | None = None
    ips: frozenset[str] = frozenset()
    """The IP addresses of its address, as the host that has named it resolves them."""
    destination: str = ""
    """The name for `Shells.on`."""
    machine: Machine | None = None
    """What the machine reports about itself; None if the login has failed."""
    problem: str = ""
    has_sudo: bool = False
    is_root: bool = False
    is_local: bool = False
    """Whether its loopback address means the machine of the console."""

    @property
    def node(self) -> NodeLine:
        return NodeLine(name=self.name, address=self.address, roles=(self.role,), port=self.port)

    @property
    def all_ips(self) -> frozenset[str]:
        return self.ips | self.machine.ips if self.machine else self.ips

    def get_reading_shell(self, shells: Shells) -> Shell:
        """Return a shell for reads on this host, with sudo if this user has it."""
        return ReadingShell(shells.on(self.destination), as_root=self.has_sudo)


THIS_MACHINE = Host(name="this machine", address="127.0.0.1", role="")
"""The console's machine, as the one that has named the hosts in a local file.

It is not read, and SSH does not go through it.
"""


def is_plain_host(text: str) -> bool:
    """Whether a text is only a host name or an IP address, and no option, user, port, jump host or command.

    Only such text from a host is passed to SSH.
    """
    return bool(NAME_PATTERN.fullmatch(text)) or (is_ip(text) and "%" not in text)
