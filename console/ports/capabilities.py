"""Optional capabilities of plugins; a load balancer's missing ones are reported before a plan is made."""

from typing import Any, TypeGuard

from msgspec.structs import replace

from console.base.values.identity_cache import cache_by_identity
from console.base.values.reason import NO_REASON
from console.cluster.snapshot import Backend
from console.cluster.views import BalancerView
from console.ports.interface import list_missing_attributes
from console.ports.protocols import BalancerPort, Persists, SetsAdmin
from console.ports.protocols.declaration import CAPABILITIES, UNSUPPORTED_REASON


def supports[CapabilityT](plugin: object, protocol: type[CapabilityT]) -> TypeGuard[CapabilityT]:
    """Whether a plugin, which may be None, implements a protocol.

    After a plain `isinstance`, mypy would take the code that uses the plugin for unreachable, and skip it.
    """
    return isinstance(plugin, protocol)


def mark_unsupported_backends(port: BalancerPort, view: BalancerView) -> BalancerView:
    """Return the view, with each backend marked with the capabilities that its plugin does not support."""
    reported = {backend.name: backend for backend in view.pools}
    names = dict.fromkeys((*view.backends, *reported, *(server.backend for server in view.servers)))
    missing = _list_missing_protocols(port)
    return replace(view, pools=tuple(_add_refusals(missing, reported.get(name, Backend(name=name))) for name in names))


@cache_by_identity
def _list_missing_protocols(port: BalancerPort) -> list[type]:
    return [kind for kind in _list_protocols("balancer") if not isinstance(port, kind)]


def _add_refusals(missing: list[type], backend: Backend) -> Backend:
    """Return the backend with a reason for each capability that it lacks; `missing` are those that its plugin lacks.

    Each reason is in `unsupported`, and also in its `refuses_…` field if there is one.
    """
    if Persists in missing:  # the default of this field is not the plugin's own reason
        backend = replace(backend, refuses_lines=NO_REASON)
    reasons = {
        CAPABILITIES[kind]: find_unsupported_reason(backend, kind) or (UNSUPPORTED_REASON if kind in missing else "")
        for kind in _list_protocols("balancer")
    }
    fields: dict[str, Any] = {
        capability.unsupported_reason_field: reason
        for capability, reason in reasons.items()
        if capability.unsupported_reason_field
    }
    fields["refuses_drain"] = backend.refuses_drain or reasons[CAPABILITIES[SetsAdmin]]
    unsupported = {capability.name: reason for capability, reason in reasons.items() if reason}
    return replace(backend, unsupported=unsupported, **fields)


def find_unsupported_reason(backend: Backend | None, protocol: type) -> str | None:
    """Why a backend does not support a capability; None if it does."""
    capability = CAPABILITIES[protocol]
    if backend is None:
        return "unknown" if capability.unsupported_reason_field else None
    reason = backend.unsupported.get(capability.name) or str(getattr(backend, capability.unsupported_reason_field, ""))
    return reason or None


def _list_protocols(port: str) -> list[type]:
    return [protocol for protocol, capability in CAPABILITIES.items() if port in capability.ports]


def list_capabilities(port: str, provider: type) -> tuple[str, ...]:
    """The names of the capabilities that a plugin's class has."""
    return tuple(
        CAPABILITIES[kind].name for kind in _list_protocols(port) if not list_missing_attributes(provider, kind)
    )
