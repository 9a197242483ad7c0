"""The replica set as an application server sees it."""

from console.base.values.immutable import Immutable


class DatabasePath(Immutable, kw_only=True):
    """The way from an application server to one address."""

    address: str
    ips: tuple[str, ...] = ()
    """What its name resolves to there; empty if it does not resolve."""
    port_problem: str = ""
    """Why no connection was made; empty if one was, or if none was tried. Without `ips`: the lookup timed out."""

    @property
    def is_broken(self) -> bool:
        return not self.ips or bool(self.port_problem)


class ConnectionString(Immutable, kw_only=True):
    """What decides whether the application follows a new Primary; never its credentials."""

    addresses: tuple[str, ...] = ()
    """Empty if the driver gets them from DNS."""
    is_direct: bool = False
    """The driver uses only this address, and looks for no other member."""
    waits_for_primary: bool = False
    """It has the option with which requests wait during an election."""
    missing_option: str = ""
    """That option, if it is missing and the driver is known to need it."""


class DatabaseAccess(Immutable, kw_only=True):
    """What one application server has reported."""

    server: str
    paths: tuple[DatabasePath, ...] = ()
    paths_problem: str = ""
    """Why some or all paths were not tested."""
    is_outside_container: bool = False
    """The paths are those of the host; its container may have other names and routes."""
    strings: tuple[ConnectionString, ...] = ()
    strings_problem: str = ""
    """Why a file was not read."""

    def find_path(self, address: str) -> DatabasePath | None:
        return next((path for path in self.paths if path.address.lower() == address.lower()), None)


class AccessQuery(Immutable, kw_only=True):
    """Why the application servers are asked."""

    new_addresses: tuple[str, ...] = ()
    """Those of future members, which are tested beside the present ones."""
    stopped_node: str = ""
    """If it is set, they are asked only if this node is a member."""
    new_server: str = ""
    """If it is set, only this server is asked, and a few others for comparison."""
