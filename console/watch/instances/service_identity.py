"""Names a service, so that those of two nodes can be compared.

Units and containers have their names in the cluster file. The plugin of a virtual machine has `service_name` and
`hypervisor`. Any other service is named by its stop command.
"""

from collections.abc import Mapping, Sequence
from hashlib import sha256

from console.cluster.layout import NodeLine, ServiceIdentity
from console.ports.protocols import ServicePort
from console.watch.instances.service_group import ServiceGroup

DIGEST_LENGTH = 8


def identify_services(services: Mapping[str, ServicePort], nodes: Sequence[NodeLine]) -> dict[str, ServiceIdentity]:
    """Return the identity of each of these nodes' services, by the name of the node."""
    return {node.name: _identify(services[node.name], node.service_units) for node in nodes if node.name in services}


def _identify(service: ServicePort, units: Sequence[str]) -> ServiceIdentity:
    """Return the identity of one service. `units` are those of its table; systemd takes `nginx` for `nginx.service`."""
    members = service.members if isinstance(service, ServiceGroup) else [service]
    names = [f"unit {unit.removesuffix('.service')}" for unit in units] or map(_find_name, members)
    parts = tuple(_make_digest(name) for name in names if name)
    hypervisor = getattr(service, "hypervisor", "")
    return ServiceIdentity(parts=parts, virtual_machine=_make_digest(f"{hypervisor} {parts}") if hypervisor else "")


def _find_name(service: ServicePort) -> str:
    """Return what tells a service from others: its container, its name, or else its stop command.

    The result is empty if the plugin gives none of these.
    """
    if container := getattr(service, "container_name", ""):
        return f"container {container}"
    try:
        return str(getattr(service, "service_name", "") or service.command("stop"))
    except Exception:  # noqa: BLE001 - a plugin may raise anything; the plan of its stop reports that
        return ""


def _make_digest(text: str) -> str:
    return sha256(text.encode()).hexdigest()[:DIGEST_LENGTH]
