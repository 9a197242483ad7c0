"""Existing configurations and what runs on the hosts, from which `init` writes a cluster file."""

from collections.abc import Mapping, Sequence
from typing import Any, Protocol, runtime_checkable

from msgspec import field

from console.base.system.proxy_protocol import ProxyProtocol
from console.base.values.immutable import Immutable
from console.cluster.layout import NodeLine
from console.cluster.snapshot import Size
from console.ports.protocols.host import Shell, Tunnel

CONFIG_LIMIT_BYTES = 4 * 2**20
"""The largest configuration of a load balancer that is read."""


class WrittenCheck(Immutable, kw_only=True):
    """The health check of a server, as its load balancer does it."""

    path: str = ""
    """The path that it requests; empty if it only connects."""
    host: str = ""
    """The Host header, and the name in the certificate."""
    tls: bool = False
    port: int | None = None
    """The port that it checks; None for that of the server."""
    statuses: tuple[int | str, ...] = ()
    """The accepted status codes, and ranges such as `200-399`; empty: those that are usual."""
    text: str = ""
    """What the answer must contain."""
    body_token: str = ""
    """The value of `token` in a JSON body."""
    proxy_protocol: ProxyProtocol = ""
    """The version of the PROXY protocol with which its connection begins; empty: none."""


class WrittenServer(Immutable, kw_only=True):
    """One server of a pool."""

    name: str
    address: str
    """Its host, without the port."""
    port: int | None
    check: WrittenCheck = WrittenCheck()
    backends: tuple[str, ...] = ()
    """The pools that have this address and port."""


class WrittenFrontend(Immutable, kw_only=True):
    """One address at which a load balancer accepts HTTP requests."""

    address: str
    """Its host, without the port. An empty text or a wildcard such as `0.0.0.0` means every address of its host."""
    port: int
    tls: bool = False
    host: str = ""
    """The name that clients ask for, if the configuration has one."""


class WrittenBalancer(Immutable, kw_only=True):
    """The contents of a load balancer's configuration."""

    settings: Mapping[str, str | tuple[str, ...]]
    """The settings of its `[[balancers]]` table, beside name and plugin."""
    servers: tuple[WrittenServer, ...]
    health_path: str = ""
    """The path of its health check, for servers whose own check has none."""
    notes: tuple[str, ...] = ()
    """What the operator has to do before it can be read or changed."""
    frontends: tuple[WrittenFrontend, ...] = ()
    check_notes: tuple[str, ...] = ()
    """The `notes` that are about parts of health checks which the plugin `http` lacks."""
    notes_by_backend: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """The `notes` that are about one backend, by its name."""
    backends_setting: str = ""
    """The key in `settings` that lists the backends; empty: `init` cannot leave any out."""
    tcp_backends: tuple[str, ...] = ()
    """The backends that forward connections, without a sign that these carry HTTP."""
    ca_files: tuple[str, ...] = ()
    """The files on its host with the authorities that it trusts for the certificates of its servers."""
    frontends_by_backend: Mapping[str, tuple[WrittenFrontend, ...]] = field(default_factory=dict)
    """Where a request for `/` reaches each backend; empty if that is unknown."""
    unused_backends: tuple[str, ...] = ()
    """The backends to which no frontend sends requests."""
    peers: tuple[str, ...] = ()
    """The addresses of the load balancers with which it shares its state."""
    paths: tuple[str, ...] = ()
    """The files and directories with which its process was started, if they were found that way."""
    needs_access_logs: bool = False
    """Whether the load balancer counts no answers, and its plugin can read the servers' logs (`access_log`)."""
    needs_sudo: bool = False
    """Whether its table gets `sudo = true`."""


class WrittenSet(Immutable, kw_only=True):
    """The contents of a replica set's address, and its members if it answers."""

    uri: str
    """The URI, without user and password."""
    username: str
    members: tuple[WrittenServer, ...]
    notes: tuple[str, ...] = ()
    answered: bool = False
    """Whether a member has answered. Otherwise, `members` are those in the URI."""
    name: str = ""
    """The name of the set; empty if it is unknown."""
    authorities: str = ""
    """The certificates in PEM format that verify the members, if the URI names no file with them."""
    has_client_certificate: bool = False
    """Whether the operator has given a client certificate in the URI."""


class WrittenTls(Immutable, kw_only=True):
    """How a member uses TLS, according to its configuration."""

    source: str
    is_offered: bool
    is_required: bool
    needs_client_certificate: bool
    ca_file: str
    """The path of its authorities on its host; empty if it trusts those of its system."""
    authorities: str
    """The certificates in PEM format, as far as they could be read."""


class WrittenApplication(Immutable, kw_only=True):
    """The settings of the application on one server, without its database login."""

    members_by_source: Mapping[str, tuple[WrittenServer, ...]] = field(default_factory=dict)
    """The hosts of each connection string, by the place where it was found."""
    settings_path: str = ""
    """The file that has the following values."""
    health_token: str = ""
    public_name: str = ""
    """The host name that clients use."""
    trusted_proxies: tuple[str, ...] = ()


class Unread(Exception):
    """A file cannot be read; the message is a sentence with its path and the fix."""


class Files(Protocol):
    """The text files of one machine."""

    @property
    def host(self) -> str:
        """Return the machine's shell name; empty for this machine."""

    @property
    def address(self) -> str:
        """Return the address of the machine, as seen from here."""

    async def read(self, path: str) -> str:
        """Return the whole text of a file. Raises Unread."""

    async def matching(self, pattern: str) -> Sequence[str]:
        """Return the paths that a shell pattern matches, in order. Raises Unread."""


class ReadsBalancer(Protocol):
    """Reads the configuration file of a load balancer, for `init`."""

    @staticmethod
    async def read(path: str, files: Files) -> WrittenBalancer:
        """Return the settings and servers in a configuration. Raises Unread, or ValueError with what was expected."""


@runtime_checkable
class ReadsFiles(Protocol):
    """Reads a configuration that is split into several files or directories, for `init`."""

    @staticmethod
    async def read_all(paths: Sequence[str], files: Files) -> WrittenBalancer:
        """Read these files or directories in order, as one configuration. Raises Unread or ValueError."""


class ReadsSet(Protocol):
    """Finds the members of a replica set from its URI, for `init`."""

    @staticmethod
    def read(uri: str) -> WrittenSet:
        """Return the members that the set reports, otherwise those in the URI. Raises ValueError for an invalid URI."""


class ReadsReplicaSetThroughTunnel(ReadsSet, Protocol):
    """A reader of a replica set that also finds members which this machine cannot reach directly."""

    @staticmethod
    async def read_through_tunnel(uri: str, tunnel: Tunnel | None) -> WrittenSet:
        """Return the same as `read`, through a tunnel. Raises ValueError for an invalid URI."""


class Inventory(Immutable, kw_only=True):
    """What was found for one node."""

    host_owns_node_address: bool = False
    """Whether the host has the address of the node on one of its interfaces."""
    settings: Mapping[str, Any] = field(default_factory=dict)
    """The settings for its `[[nodes]]` table."""
    services: tuple[str, ...] = ()
    """The names of its units or containers."""
    application_doubt: str = ""
    """Why the application of a server is not certain."""
    proposed_application: tuple[str, ...] = ()
    """The units or containers that were taken for the application."""
    size: Size = Size()
    """The limits of its service, or else the size of the host."""
    virtual_addresses: tuple[str, ...] = ()
    failover_settings: Mapping[str, Any] = field(default_factory=dict)
    """The settings for its `failover` table, without the addresses: only the node that holds them may show them."""
    health_plugin: str = ""
    """The name of the health plugin for the application that is installed."""
    application_settings: Mapping[str, Any] = field(default_factory=dict)
    """The settings for `[application]`."""
    runs_background_tasks: bool = False
    """Whether it has a service for the application's scheduled tasks."""
    notes: tuple[str, ...] = ()
    """What could not be found, and why."""
    logs: tuple[str, ...] = ()
    """The log files of the services that get a server's requests, beginning with the service on its port."""


class ReadsInventory(Protocol):
    """Finds what runs on a host, for `init`."""

    @staticmethod
    async def read(
        node: NodeLine, program: str, shell: Shell, root: Shell | None = None, application: Sequence[str] = ()
    ) -> Inventory:
        """Return what runs there. Raises ShellError.

        `program` is a load balancer's plugin, and `root` uses sudo. `application` has the units or containers that an
        operator has named for a server.
        """
