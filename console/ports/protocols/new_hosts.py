"""What a person must change on the hosts when a machine is replaced. The console shows it, and never runs it."""

from collections.abc import Mapping
from typing import Protocol, runtime_checkable

from console.base.values.immutable import Immutable
from console.cluster.snapshot.preparation import Preparation
from console.ports.protocols.host import Shell


class NewBalancer(Immutable, kw_only=True):
    """The host of a future load balancer."""

    name: str
    shell: Shell
    peer_shells: Mapping[str, Shell]
    """The shells of the load balancers beside which it will run, by name.

    The plugin that is asked belongs to one of them.
    """
    virtual_addresses: tuple[str, ...] = ()
    server_names: tuple[str, ...] = ()
    """The names that the peers' backends have for the application servers of other machines."""


@runtime_checkable
class ComparesNewBalancers(Protocol):
    """A load balancer or failover plugin that finds what a new host lacks, compared with its own."""

    async def compare_new_balancer(self, new: NewBalancer) -> Preparation:
        """Return the differences, and the lines that correct them. Raises Refused or ShellError."""


@runtime_checkable
class EditsConnectionStrings(Protocol):
    """An application plugin that knows the files with the connection string."""

    def replace_host_command(self, old_host: str, new_host: str) -> str:
        """Return the command with which root replaces the host of a member in them."""
