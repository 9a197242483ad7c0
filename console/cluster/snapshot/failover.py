"""The program that moves virtual addresses between the hosts of the load balancers."""

from msgspec import field

from console.base.values.immutable import Immutable, Uncompared
from console.base.values.reason import NO_REASON, Reason, WithReasons
from console.cluster.snapshot.states import ServiceState

MAX_ADJUSTED_PRIORITY = 254
"""The highest priority that weights can produce; the lowest is 1."""


class VirtualRouter(Immutable, kw_only=True):
    """One host's part in the election for a group of virtual addresses."""

    name: str
    addresses: tuple[str, ...]
    router_id: int
    """The ID of the group, which is equal on all hosts that share the addresses."""
    priority: int
    can_become_master: bool = field(default=True, name="is_eligible")
    """Whether the host holds the addresses or would take them; False after a failed check."""
    preempts: bool = True
    """Whether the host takes the addresses from a running host with a lower priority."""
    check_weights: tuple[int, ...] = ()
    """The weight of each check.

    A negative weight is added to the priority while its check fails, and a positive one while it passes. With 0, a
    failure makes the host withdraw.
    """
    has_reversed_check: bool = False
    """Whether the failure of a check raises the priority, or ends a withdrawal.

    Such a check is not in `check_weights`.
    """
    advertisement_interval_s: float = field(name="interval_s", default=1.0)
    """The time between two announcements of the holder."""
    effective_priority: int | None = None
    """The priority with all weights that apply now; None if it was not read."""
    other_weight: int = 0
    """What is added to the priority now for anything but `check_weights`, such as the state of an interface."""
    failing_checks: tuple[str, ...] = ()
    """The names of the checks that fail now."""
    drops_packets: bool = False
    """Whether the host, as the holder, drops what clients send to the addresses."""

    @property
    def current_priority(self) -> int:
        return self.effective_priority or self.highest_priority

    @property
    def highest_priority(self) -> int:
        """The priority while all checks pass."""
        return self._adjust_priority(sum(weight for weight in self.check_weights if weight > 0))

    @property
    def lowest_priority(self) -> int:
        """The priority while all checks fail."""
        return self._adjust_priority(sum(weight for weight in self.check_weights if weight < 0))

    @property
    def withdraws_after_failure(self) -> bool:
        return 0 in self.check_weights

    def _adjust_priority(self, weight: int) -> int:
        if self.priority > MAX_ADJUSTED_PRIORITY:
            return self.priority
        return max(1, min(self.priority + self.other_weight + weight, MAX_ADJUSTED_PRIORITY))


class StandbyResult(WithReasons, kw_only=True):
    """Whether a load balancer would serve the clients of its virtual addresses, as far as probes can show."""

    node: str
    fault: Reason = NO_REASON
    """What clients would get here, while another load balancer does better."""
    reason: Reason = NO_REASON
    """Why its certificate and its answer were not checked."""
    age_s: Uncompared[float | None] = None
    is_silent: bool = False
    """Whether the fault is a missing answer, which a firewall in front of this host alone would also explain."""

    @property
    def has_passed(self) -> bool:
        return not (self.fault or self.reason)

    def describe(self) -> str:
        return f"not checked: {self.reason}" if self.reason else self.fault or "answered"


class FailoverStatus(WithReasons, kw_only=True):
    """The result of one read of one host's virtual addresses."""

    node: str
    state: ServiceState = ServiceState.UNKNOWN
    reason: Reason = NO_REASON
    """Why the state is unknown, or why a running program has no `routers`."""
    starts_at_boot: bool = False
    boot_fix: str = ""
    """What to do on the host so that it starts at boot."""
    addresses: tuple[str, ...] = ()
    """The virtual addresses that clients use."""
    held_addresses: tuple[str, ...] = ()
    """The virtual addresses that the host has now."""
    routers: tuple[VirtualRouter, ...] = ()
    forbidden: str = ""
    """Why the user may not start and stop the program; empty if it may."""
    program: str = ""
    """The name of the plugin; set by the console, like the ages."""
    age_s: Uncompared[float | None] = None
    address_change_age_s: Uncompared[float | None] = field(name="change_age_s", default=None)
    """The age of the first read with these `held_addresses`; None if no read had others."""
    was_read_before_recovery: bool = False
    """Whether the site has stopped failing since this read, so that the addresses may have moved."""
    standby_result: StandbyResult | None = None
    """The result of a probe of this load balancer, set by the console; None if the cluster file has no such probe."""
    unchecked_reason: str = ""
    """Why `routers` lack the effective priorities, the failing checks, and whether they drop packets."""

    @property
    def drops_packets(self) -> bool:
        return any(router.drops_packets for router in self._list_used_routers())

    @property
    def failing_checks(self) -> set[str]:
        return {name for router in self._list_used_routers() for name in router.failing_checks}

    @property
    def standby_fault(self) -> Reason | None:
        """Why clients would fail if it took an address. A holder is judged by what its clients get instead."""
        is_standby = self.is_known and not self.held_addresses
        if not is_standby or not self.standby_result:
            return None
        return self.standby_result.fault or None

    @property
    def can_take_over(self) -> bool:
        return all(map(self.can_hold_address, self.addresses)) and not self.standby_fault and not self.drops_packets

    @property
    def is_known(self) -> bool:
        return self.state is not ServiceState.UNKNOWN

    @property
    def is_running(self) -> bool:
        return self.state is ServiceState.RUNNING

    @property
    def is_stopped_and_disabled(self) -> bool:
        """Whether the host has no address and takes none, not even after a reboot."""
        return self.state is ServiceState.STOPPED and not self.starts_at_boot and not self.held_addresses

    @property
    def title(self) -> str:
        return f"{self.program} on {self.node}"

    def find_router(self, address: str) -> VirtualRouter | None:
        """Return this host's router for a virtual address; None if it has none, or if the program does not run."""
        return next((router for router in self.routers if self.is_running and address in router.addresses), None)

    def can_hold_address(self, address: str) -> bool:
        router = self.find_router(address)
        return router is not None and router.can_become_master

    @property
    def role(self) -> str:
        """The state in one word, for a table, such as `holder`, `standby` or `fault`."""
        if self.held_addresses:
            return "holder"
        if not self.is_running:
            return str(self.state)
        if self.reason:
            return "unknown"
        return "standby" if self.can_take_over else "fault"

    def describe(self) -> str:
        """Return the state as a text, such as `holds 10.0.0.9`, `standby`, or `unknown: REASON`."""
        text = f"holds {', '.join(self.held_addresses)}" if self.held_addresses else self.role
        if self.held_addresses and not self.is_running:
            text += f", but is {self.state}"
        return f"{text}: {self.reason}" if self.reason else text

    def _list_used_routers(self) -> list[VirtualRouter]:
        return list(filter(None, map(self.find_router, self.addresses)))
