"""Every port of one cluster, made from its file."""

import asyncio
import logging
from collections.abc import Mapping
from typing import Any

from msgspec import field

from console.cluster.base.immutable import Immutable
from console.cluster.text import meant
from console.ports.config.clusterfile import ClusterFile, name_probe
from console.ports.prober import Prober
from console.ports.protocols import (
    BalancerPort,
    Closes,
    HealthCheck,
    HostFacts,
    JournalCopy,
    Refused,
    ReplicaSetPort,
    ServicePort,
    Shells,
    SizePort,
)
from console.ports.protocols.declaration import CAPABILITIES, LACKS, Provider

LOG = logging.getLogger(__name__)
CLOSE_WITHIN_S = 10.0
"""More than any bundled plugin needs, even if its servers do not answer."""


class PluginInstances(Immutable, kw_only=True):
    """The plugins of one cluster, one object for each table of the cluster file."""

    balancers: Mapping[str, BalancerPort]
    replica_set: ReplicaSetPort | None = None
    health: HealthCheck | None = None
    own_checks: Mapping[str, HealthCheck] = field(default_factory=dict)
    """Of application servers whose health check differs, by node."""
    shells: Shells | None = None
    facts: HostFacts | None = None
    hosts: Mapping[str, str]
    """The name that each node's shell goes by; nodes without a shell are missing."""
    services: Mapping[str, ServicePort] = field(default_factory=dict)
    """By node; nodes whose service is not declared are missing."""
    sizes: Mapping[str, SizePort] = field(default_factory=dict)
    copies: Mapping[str, JournalCopy] = field(default_factory=dict)
    """Where the journal is copied to, by name."""
    probers: tuple[Prober, ...] = ()

    @classmethod
    def of(cls, file: ClusterFile) -> "PluginInstances":
        """Make every plugin that the file names; connects to nothing yet. Raises ClusterFileError."""
        table = file.table
        shells = file.make("shell", table.shell, "$.shell", "shell", None) if table.shell else None

        def made(port: str, settings: Mapping[str, Any], index: int, node: str) -> Any:
            return file.make(port, settings, f"$.nodes[{index}].{port}", node, shells)

        facts = table.facts or ({"plugin": "linux"} if table.shell else None)
        return cls(
            balancers={
                balancer["name"]: file.make("balancer", balancer, f"$.balancers[{index}]", balancer["name"], shells)
                for index, balancer in enumerate(table.balancers)
            },
            replica_set=(
                file.make("replica_set", table.replica_set, "$.replica_set", table.name, shells)
                if table.replica_set
                else None
            ),
            health=file.make("health", table.health, "$.health", "health", shells) if table.health else None,
            own_checks={
                n.name: made("health", _own_check(table.health, n.health), i, n.name)
                for i, n in enumerate(table.nodes)
                if n.health
            },
            shells=shells,
            facts=file.make("facts", facts, "$.facts", "facts", shells) if facts else None,
            services={n.name: made("service", n.service, i, n.name) for i, n in enumerate(table.nodes) if n.service},
            sizes={n.name: made("size", n.size, i, n.name) for i, n in enumerate(table.nodes) if n.size},
            hosts=file.hosts,
            probers=tuple(_make_prober(file, index, shells) for index in range(len(table.probes))),
            copies={
                name: file.make("journal", copy, f"$.journal[{index}]", name, shells)
                for index, copy in enumerate(table.journal)
                for name in [str(copy.get("name") or copy["plugin"])]
            },
        )

    def balancer(self, name: str) -> BalancerPort:
        """The load balancer of that name. Raises Refused with the nearest."""
        if name in self.balancers:
            return self.balancers[name]
        there = ", ".join(self.balancers) or "none"
        raise Refused(f"there is no load balancer '{name}'; {meant(name, self.balancers)}there are: {there}")

    def require(self, protocol: type[Provider], balancer: str = "") -> Provider:
        """The plugin of a load balancer, or else of the replica set. Raises Refused if it lacks this capability."""
        port = self.balancer(balancer) if balancer else self.replica_set
        if not isinstance(port, protocol):
            raise Refused(f"Cannot {CAPABILITIES[protocol].task} on {balancer or 'the replica set'}: {LACKS}")
        return port

    def check(self, node: str) -> HealthCheck | None:
        """The health check of an application server; None if the cluster file has none."""
        return self.own_checks.get(node, self.health)

    def service(self, node: str) -> ServicePort:
        """The plugin that starts and stops that node's service. Raises Refused with the setting to add."""
        if node not in self.services:
            raise Refused(f"{node} has no `service` in the cluster file: add it to its [[nodes]] table")
        return self.services[node]

    def size(self, node: str) -> SizePort:
        """The plugin that resizes that node. Raises Refused with the setting to add."""
        if node not in self.sizes:
            raise Refused(f"{node} has no `size` in the cluster file: add it to its [[nodes]] table")
        return self.sizes[node]

    async def close(self) -> None:
        """Close every connection; a plugin that hangs or fails does not stop the others, or the end of the program."""
        several = (self.balancers, self.own_checks, self.services, self.sizes, self.copies)
        ports = [port for named in several for port in named.values()]
        await _close(*ports, *(prober.port for prober in self.probers), self.replica_set, self.health)
        await _close(self.shells)  # last, because the others use them


def _make_prober(file: ClusterFile, index: int, shells: Shells | None) -> Prober:
    settings = {"plugin": "probe", **file.table.probes[index]}
    name, balancer = name_probe(settings), settings.pop("balancer", "")
    return Prober(name, balancer, file.make("probe", settings, f"$.probes[{index}]", name, shells))


def _own_check(shared: Mapping[str, Any] | None, own: Mapping[str, Any]) -> Mapping[str, Any]:
    """The settings of a server's own health check; one with another plugin shares nothing."""
    return own if "plugin" in own else {**(shared or {}), **own}


async def _close(*ports: object) -> None:
    closing = {asyncio.create_task(port.close()) for port in ports if isinstance(port, Closes)}
    if not closing:
        return
    done, late = await asyncio.wait(closing, timeout=CLOSE_WITHIN_S)
    for task in late:
        task.cancel()
    for task in done:
        if failure := task.exception():
            LOG.warning("a plugin could not close its connections", exc_info=failure)
