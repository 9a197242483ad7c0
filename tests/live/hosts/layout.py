"""The hosts of the lab: their roles, and their addresses on the two networks."""

import hashlib
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

Role = Literal["bastion", "app", "balancer", "member", "shared"]


@dataclass(frozen=True, slots=True)
class Host:
    """One machine."""

    name: str
    role: Role
    last_byte: int
    domain: str = ""
    spare: bool = False
    """Runs, but is in no replica set yet."""


BASTION = Host("bastion", "bastion", 10)
APPS = (Host("app1", "app", 11, "rack-a"), Host("app2", "app", 12, "rack-b"))
BALANCERS = (Host("lb1", "balancer", 31, "rack-a"), Host("lb2", "balancer", 32, "rack-b"))
MEMBERS = tuple(Host(f"db{n}", "member", 20 + n, f"rack-{rack}") for n, rack in enumerate("abc", 1))
SPARE = Host("db4", "member", 24, "rack-d", spare=True)
HOSTS = (BASTION, *APPS, *BALANCERS, *MEMBERS, SPARE)

HAPROXY_SOCKET = "/run/haproxy/admin.sock"
HAPROXY_CONFIG = "/etc/haproxy/haproxy.cfg"


@dataclass(frozen=True, slots=True)
class Layout:
    """The paths and networks of one lab; the networks are derived from its directory."""

    home: Path

    @property
    def tag(self) -> str:
        """A unique suffix for names outside the directory: a network interface, control groups."""
        return f"wk{hashlib.sha256(str(self.home).encode()).hexdigest()[:8]}"

    @property
    def network(self) -> str:
        """The first two bytes of every address; other labs have other ones."""
        return f"10.{100 + int(self.tag[2:], 16) % 150}"

    @property
    def gateway(self) -> str:
        """This machine's address on the service network."""
        return f"{self.network}.1.1"

    def service(self, host: Host) -> str:
        """A host's address on the service network, reachable from this machine."""
        return f"{self.network}.1.{host.last_byte}"

    def management(self, host: Host) -> str:
        """A host's address on the management network, which this machine cannot reach."""
        return f"{self.network}.2.{host.last_byte}"

    def folder(self, host: Host) -> Path:
        """The directory of one host."""
        return self.home / host.name

    def path(self, name: str) -> Path:
        """The path of a file of this lab."""
        return self.home / name

    def secret(self, name: str) -> str:
        """The contents of a secret file."""
        return self.path(name).read_text()


def find(name: str) -> Host:
    """The host with that name. Raises KeyError with the known names."""
    for host in HOSTS:
        if host.name == name:
            return host
    raise KeyError(f"no host {name!r}; there are: {', '.join(host.name for host in HOSTS)}")
