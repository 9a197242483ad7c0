"""A server of an upstream: its settings and its state, as the API reports them."""

from collections.abc import Mapping
from typing import Any

from console.api import Admin, Health, Immutable, PoolMember

PER_SERVER_KEYS = frozenset({"id", "server", "weight", "down", "drain", "backup", "service", "parent", "host"})
"""Settings that belong to one server and are not copied to another."""


class Peer(Immutable):
    """One server: its settings, and its state."""

    config: Mapping[str, Any]
    status: Mapping[str, Any]

    @property
    def address(self) -> str:
        """The server's address as `host:port`."""
        return str(self.config["server"])

    @property
    def admin_state(self) -> Admin:
        if self.config.get("down"):
            return Admin.MAINT
        return Admin.DRAIN if self.config.get("drain") or self.status.get("state") == "draining" else Admin.READY

    @property
    def has_active_health_checks(self) -> bool:
        """Whether its upstream has active health checks."""
        return bool(self.status.get("health_checks", {}).get("checks")) or self.status.get("state") == "checking"

    @property
    def health(self) -> Health:
        """The result of the last health check, or DOWN after failed requests."""
        if self.status.get("state") in ("unhealthy", "unavail"):
            return Health.DOWN
        passed = self.status.get("health_checks", {}).get("last_passed") if self.has_active_health_checks else None
        if self.admin_state is Admin.MAINT or passed is None:
            return Health.UNKNOWN
        return Health.UP if passed else Health.DOWN

    @property
    def options(self) -> str:
        """The server's other settings, as `key=value` pairs."""
        shared = {key: value for key, value in self.config.items() if key not in PER_SERVER_KEYS}
        return " ".join(f"{key}={value}" for key, value in shared.items() if value not in ("", 0))


def make_pool_member(balancer: str, upstream: str, name: str, peer: Peer, *, persistent: bool) -> PoolMember:
    status = peer.status
    return PoolMember(
        balancer=balancer,
        backend=upstream,
        server=name,
        admin=peer.admin_state,
        check=peer.health,
        check_says=str(status.get("state", "")),
        weight=int(peer.config.get("weight", 1)),
        sessions=int(status["active"]) if "active" in status else None,
        queue=0,
        address=peer.address,
        checked=peer.has_active_health_checks,
        limit=int(peer.config.get("max_conns") or 0) or None,
        errors=int(status.get("fails", 0)) + int(status.get("responses", {}).get("5xx", 0)),
        requests=int(status.get("requests", 0)),
        dynamic=False if persistent else None,
        options=peer.options,
        backup=bool(peer.config.get("backup")),
    )
