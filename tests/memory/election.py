"""Which simulated host holds the virtual address."""

from dataclasses import dataclass, field
from typing import Any

from msgspec.structs import replace

from console.api import ProbeReply, VirtualRouter

VIRTUAL_ADDRESS = "192.0.2.100"
DEFAULT_VIRTUAL_ROUTER = VirtualRouter(
    name="front", addresses=(VIRTUAL_ADDRESS,), router_id=51, priority=100, check_weights=(0,)
)


@dataclass(slots=True)
class VrrpElection:
    """The rules of VRRP, without its delays."""

    routers: dict[str, VirtualRouter] = field(
        default_factory=lambda: {"lb1": replace(DEFAULT_VIRTUAL_ROUTER, priority=150), "lb2": DEFAULT_VIRTUAL_ROUTER}
    )
    stopped_hosts: set[str] = field(default_factory=set)
    is_partitioned: bool = False
    """Whether the hosts do not receive each other's announcements."""
    master_host: str = "lb1"
    replies: dict[tuple[str, str], ProbeReply] = field(default_factory=dict)
    """What a client gets instead of a success, by load balancer and the address at which it is reached."""
    listeners: dict[str, tuple[str, ...]] = field(default_factory=dict)
    """The addresses of each load balancer that does not listen on all."""

    def configure(self, *names: str, **fields: Any) -> None:
        """Change the routers of these hosts, or of all."""
        self.routers |= {name: replace(self.routers[name], **fields) for name in names or self.routers}

    def elect_master_hosts(self) -> list[str]:
        able = [
            name for name, router in self.routers.items() if router.can_become_master and name not in self.stopped_hosts
        ]
        rivals = (
            [self.master_host, *(name for name in able if self.routers[name].preempts)]
            if self.master_host in able
            else able
        )
        self.master_host = max(rivals, key=lambda name: self.routers[name].current_priority, default="")
        return [name for name in able if self.is_partitioned or name == self.master_host]
