"""The nodes and load balancers of the cluster file; observations are merged into them."""

from console.base.values.immutable import Immutable


class ServiceIdentity(Immutable, kw_only=True):
    """What a stop of a node stops. The values are digests, because a command may contain a secret."""

    parts: tuple[str, ...] = ()
    """Its units, containers or virtual machine; they can be compared within one machine."""
    virtual_machine: str = ""
    """The virtual machine, if the service is the whole machine. This digest can be compared within the cluster."""

    def overlaps(self, other: ServiceIdentity) -> bool:
        return any(part in other.parts for part in self.parts)


class NodeLine(Immutable, kw_only=True):
    """One node of the cluster file."""

    name: str
    address: str
    domain: str = ""
    roles: tuple[str, ...] = ()
    port: int | None = None
    """The port of its service, if several nodes share one address."""
    own_check_port: bool = False
    """Whether its health check has a port in the settings of the check."""
    shell: bool = True
    """Whether the cluster file configures a shell for it."""
    service: bool = False
    """Whether the cluster file configures its service."""
    size: bool = False
    """Whether the cluster file configures its size."""
    spare: bool = False
    """Whether it is prepared and not in use yet."""
    also: tuple[str, ...] = ()
    """Other names and addresses of the same machine."""
    twin: str = ""
    """Another application server with the same address and port: one of them is wrong in the cluster file."""
    data_path: str = ""
    """The directory of its data on the host; empty: unknown."""
    log_path: str = ""
    """The log file of its service on the host; empty: unknown."""
    config_path: str = ""
    """The mongod.conf of a container on the host."""
    disk: bool = False
    """Whether the cluster file configures how its disk is enlarged."""
    service_units: tuple[str, ...] = ()
    """The values of `unit` in the table of its service."""
    log_files: tuple[str, ...] = ()
    """More logs on the host; the name of a file may have wildcards."""
    machine: str = ""
    """The name of its machine if that has several roles; see identity/shared_machines.py."""
    system_id: str = ""
    """An ID that is equal for nodes whose shells have reached one system, also after its reboot; empty if unknown.
    """
    service_identity: ServiceIdentity = ServiceIdentity()

    @property
    def machine_name(self) -> str:
        """The name of its machine. A machine with a single role has the name of its node."""
        return self.machine or self.name

    @property
    def failure_domain(self) -> str:
        """The group of nodes with which it fails: its `domain`, or else its machine if that has several roles."""
        return self.domain or self.machine

    @property
    def check_port(self) -> int | None:
        """The port of its health check; None: the one in the settings of the check."""
        return None if self.own_check_port else self.port


class BalancerLine(Immutable, kw_only=True):
    """One load balancer of the cluster file."""

    name: str
    plugin: str
    failover: str = ""
    """The plugin for its virtual addresses; empty: none."""


class Layout(Immutable, kw_only=True):
    """The cluster as it is configured, without its connections."""

    cluster: str
    environment: str = ""
    nodes: tuple[NodeLine, ...] = ()
    balancers: tuple[BalancerLine, ...] = ()
    stale_after_s: float = 10.0
    """The age from which an observation counts as unknown."""
    persists_changes: bool = True

    @property
    def names(self) -> list[str]:
        """The names of the nodes and load balancers, each once."""
        return list(dict.fromkeys([node.name for node in self.nodes] + [line.name for line in self.balancers]))

    @property
    def has_shared_machines(self) -> bool:
        return any(node.machine for node in self.nodes)

    def role(self, role: str) -> tuple[NodeLine, ...]:
        """The nodes that have the role `app`, `balancer` or `member`."""
        return tuple(node for node in self.nodes if role in node.roles)
