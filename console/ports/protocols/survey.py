"""What `init` asks of the bundled plugins, to follow the facts from one host to the whole cluster."""

from collections.abc import Collection, Mapping, Sequence
from typing import Protocol

from console.base.secrets import Secret
from console.ports.protocols.host import Shell, Tunnel
from console.ports.protocols.written import (
    Files,
    Inventory,
    WrittenApplication,
    WrittenBalancer,
    WrittenServer,
    WrittenSet,
    WrittenTls,
)

SURVEY_PLUGIN = "_discovery"
FLAG_PLUGIN = "flag-file"


class SurveysHosts(Protocol):
    """Reads what a host knows about other hosts. Each method with a shell raises ShellError."""

    async def read_balancers(self, shell: Shell, files: Files) -> tuple[list[tuple[str, WrittenBalancer]], list[str]]:
        """Return the plugin and configuration of each load balancer, and why other ones cannot be read."""

    async def read_peers(self, shell: Shell) -> tuple[Mapping[str, str], str]:
        """Return the addresses of other load balancers with their sources, and the sign that there is another one."""

    async def read_application(self, shell: Shell, inventory: Inventory) -> WrittenApplication:
        """Return the settings of the application, without its database login."""

    async def find_access_log(self, shell: Shell, inventory: Inventory) -> tuple[str, str]:
        """Return the path of a server's log of requests, empty if none is found; and a doubt, or why there is none."""

    def describe_flag_setup(self, inventory: Inventory, path: str) -> str:
        """Return what to do on this server so that a flag of the plugin FLAG_PLUGIN fails this path."""

    def check_flag_path(self, path: str) -> None:
        """Raise ValueError if a flag cannot be used with this checked path."""

    async def read_member_tls(self, shell: Shell, port: int) -> WrittenTls | None:
        """Return how the member with this port uses TLS; None if that is unknown."""

    async def read_local_authorities(self, shell: Shell) -> str:
        """Return the certificates that were added to those of the host's system."""

    async def look_up_addresses(self, shell: Shell, addresses: Sequence[str]) -> Mapping[str, Sequence[str]]:
        """Return the IP addresses and names that the host has for each address."""

    def list_aliases(self, addresses: Collection[str]) -> Sequence[str]:
        """Return the operator's names for SSH that stand for one of these addresses."""


class SurveysReplicaSet(Protocol):
    """Asks a replica set for its members, also with TLS and a login."""

    def parse(self, text: str) -> WrittenSet:
        """Return the set with this URI, or with these `HOST[:PORT],…`, without connecting. Raises ValueError."""

    def with_members(self, replica_set: WrittenSet, members: Sequence[WrittenServer]) -> WrittenSet:
        """Return the set with these members, also in its URI."""

    def with_tls(self, replica_set: WrittenSet, authorities: str, client_certificate: str) -> WrittenSet:
        """Return the set with TLS; options in its URI are kept. Raises ValueError for an unusable certificate."""

    def with_ca_file(self, replica_set: WrittenSet, path: str) -> WrittenSet:
        """Return the set whose URI names the file that has its authorities."""

    async def ask_members(self, replica_set: WrittenSet, tunnel: Tunnel | None) -> WrittenSet:
        """Return the set as a member reports it without a login; if none answers, a note says why."""

    async def log_in(
        self, replica_set: WrittenSet, tunnel: Tunnel | None, username: str, password: Secret | None
    ) -> WrittenSet:
        """Return the set with its hidden members too, and a note on each change that this user may not make.

        Raises Refused if this user, or a client without a name, cannot monitor it; OSError if no member answers.
        """
