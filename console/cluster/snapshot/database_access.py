"""The replica set as an application server sees it."""

from console.base.values.immutable import Immutable
from console.base.values.reason import NO_REASON, Reason, WithReasons


class DatabasePath(WithReasons, kw_only=True):
    """The result of a test of the connection from an application server to one address."""

    address: str
    ips: tuple[str, ...] = ()
    """The IP addresses to which the name resolves on that server; empty if it does not resolve."""
    port_problem: Reason = NO_REASON
    """Why no connection was made; empty if one was, or if none was tried. Without `ips`: the lookup timed out."""

    @property
    def is_broken(self) -> bool:
        return not self.ips or bool(self.port_problem)


class ConnectionString(Immutable, kw_only=True):
    """The parts of a connection string that decide whether the application follows a new Primary.

    It never has the credentials.
    """

    addresses: tuple[str, ...] = ()
    """The addresses of the members in the string; empty if the driver gets them from DNS."""
    is_direct: bool = False
    """Whether the driver uses only this address, and looks for no other member."""
    waits_for_primary: bool = False
    """Whether the string has the option with which requests wait during an election."""
    missing_option: str = ""
    """The name of that option, if it is missing and the driver is known to need it."""


class DatabaseAccess(Immutable, kw_only=True):
    """What one application server has reported about its access to the replica set."""

    server: str
    paths: tuple[DatabasePath, ...] = ()
    paths_problem: str = ""
    """Why some or all paths were not tested."""
    is_outside_container: bool = False
    """Whether the paths were tested on the host instead of in its container, which may have other names and routes."""
    strings: tuple[ConnectionString, ...] = ()
    strings_problem: str = ""
    """Why a file with a connection string was not read."""

    def find_path(self, address: str) -> DatabasePath | None:
        return next((path for path in self.paths if path.address.lower() == address.lower()), None)


class AccessQuery(Immutable, kw_only=True):
    """The occasion for a test of the access to the database, which decides what is tested and on which servers."""

    new_addresses: tuple[str, ...] = ()
    """The addresses of future members, which are tested beside the present ones."""
    stopped_node: str = ""
    """The node that is to be stopped. If it is set, the servers are asked only if this node is a member."""
    new_server: str = ""
    """The server that is to be added. If it is set, only this server is asked, and a few others for comparison."""
