"""The nodes of the cluster file, with the state of their hosts and services, and their sizes."""

from math import isclose
from typing import Any

from msgspec import field

from console.base.values.bytesize import format_bytes, format_exact_bytes
from console.base.values.immutable import Immutable, Uncompared
from console.base.values.reason import CONNECTION_FAILURES, NO_REASON, Reason, WithReasons
from console.base.values.text import join_names, pluralize
from console.cluster.layout import ServiceIdentity
from console.cluster.snapshot.disk import DataDiskUsage
from console.cluster.snapshot.past import AutomaticRestart
from console.cluster.snapshot.states import Health, ServiceState


class Size(Immutable, kw_only=True):
    """What a node may use, as read inside the node; None if unknown."""

    cpus: float | None = None
    memory_bytes: int | None = None
    cache_bytes: int | None = None
    """The limit of a database member's WiredTiger cache."""
    workers: int | None = None
    """Requests that an application server processes at once."""

    @property
    def known(self) -> dict[str, Any]:
        """The values that are not None, by name."""
        return {name: value for name in Size.__struct_fields__ if (value := getattr(self, name)) is not None}

    def only(self, named: Size) -> Size:
        """A copy with only the fields that are set in `named`."""
        return Size(**{name: getattr(self, name) for name in named.known})


def format_size(size: Size, memory_suffix: str = " of memory", *, is_rounded: bool = False) -> str:
    """Return a text such as `2 cpus, 4 GiB of memory`; empty if no value is set.

    By default the amounts are exact, because a plan must show what it sets.
    """
    format_amount = format_bytes if is_rounded else format_exact_bytes
    parts = (
        None if size.cpus is None else f"{size.cpus:g} {'cpu' if size.cpus == 1 else 'cpus'}",
        None if size.memory_bytes is None else format_amount(size.memory_bytes) + memory_suffix,
        None if size.cache_bytes is None else f"{format_amount(size.cache_bytes)} of cache",
        None if size.workers is None else pluralize(size.workers, "worker"),
    )
    return ", ".join(part for part in parts if part)


class SizeDefinition(Immutable, kw_only=True):
    """The files from which a node gets its size again. A size that these files do not have is lost then."""

    place: str
    """Where the size is defined, such as `the service db in /srv/compose.yaml`."""
    occasion: str = "when it is created again"
    """When the node gets that size."""
    fields: tuple[str, ...] = ("memory_bytes", "cpus")
    """The fields of the size that are defined there. The others keep what a resize has set."""
    size: Size = Size()
    problem: str = ""
    """Why `size` is unknown."""
    problem_fix: str = ""
    """What to do about that problem; empty if the node can be created again by hand instead."""
    memory_setting: str = ""
    """What to write there, with `{}` for the number of bytes."""
    cpus_setting: str = ""
    """What to write there, with `{}` for the number of CPUs, or `{percent}` for a hundred times that number."""

    def list_missing_settings(self, wanted: Size) -> list[str]:
        """What to write there so that this memory and these CPUs last."""
        wanted = Size(**{name: getattr(wanted, name) for name in self.fields})
        settings = []
        if wanted.memory_bytes and wanted.memory_bytes != self.size.memory_bytes:
            settings.append(self.memory_setting.replace("{}", str(wanted.memory_bytes)))
        if wanted.cpus and not isclose(wanted.cpus, self.size.cpus or 0, rel_tol=1e-6):  # Compose has 32 bits for it
            setting = self.cpus_setting.replace("{percent}", f"{wanted.cpus * 100:g}")
            settings.append(setting.replace("{}", f"{wanted.cpus:g}"))
        return settings


class ServicePart(Immutable, kw_only=True):
    """One unit or container of a service."""

    name: str
    process_id: int = 0
    """The ID of its main process; 0 without one."""
    left_process_ids: tuple[int, ...] = ()
    """The processes that still run although it is stopped."""


class Node(WithReasons, kw_only=True):
    """One node of the cluster file, and its host."""

    name: str
    address: str
    roles: tuple[str, ...] = ()
    domain: str = ""
    cpus: int | None = None
    memory_bytes: int | None = None
    memory_used_bytes: Uncompared[int | None] = None
    disk_bytes: int | None = None
    disk_used_bytes: Uncompared[int | None] = None
    disk_usage_is_for_data_dir: Uncompared[bool] = field(default=False, name="is_data_disk")
    """Whether the disk values are those of the member's data directory, because the root disk is less full or unknown.
    """
    data_disk: Uncompared[DataDiskUsage | None] = None
    """The disk of the data directory; None if unknown. It is measured on the host, so also while the member is down."""
    load1: Uncompared[float | None] = None
    cpus_used: Uncompared[float | None] = None
    """CPUs that this node itself keeps busy: its service where that is measured, else its host; None while unknown."""
    cpu_usage_error: Uncompared[str] = field(name="cpus_used_reason", default="")
    """Why `cpus_used` is unknown."""
    boot_id: str = ""
    """An ID that changes when the host is rebooted; empty while unknown."""
    health: Health = Health.UNKNOWN
    reason: Reason = NO_REASON
    has_shell: bool = True
    """Whether the cluster file configures a shell for it; without one the host itself is not read."""
    is_spare: bool = field(default=False, name="spare")
    """Whether the node is prepared but not in use. It is then in no backend and no replica set, and is not counted."""
    identity_problem: str = ""
    """Why it is unknown which member or pool server it is; changes to it are refused meanwhile."""
    has_service: bool = False
    """Whether the cluster file configures its service."""
    service_state: ServiceState = field(default=ServiceState.UNKNOWN, name="service")
    service_state_reason: str = field(name="service_reason", default="")
    service_parts: tuple[ServicePart, ...] = ()
    """The units or containers of its service; empty for other kinds of service."""
    start_stop_denial_reason: str = field(default="", name="service_denial_reason")
    """Why the user may not start and stop it."""
    stop_timeout_s: float | None = None
    """The longest that a stop may take, where its service manager has such a limit."""
    forced_stop: str = ""
    """What cuts the power of its machine if a stop takes too long; empty if nothing does."""
    service_restarting: bool = False
    """Whether its service has exited, and the service manager will start it again."""
    automatic_restart: Uncompared[AutomaticRestart | None] = None
    boot_problem: str = ""
    """Why its service would not start at boot; empty if it would, or if that is unknown."""
    boot_fix: str = ""
    """What to do about that on its host."""
    renamed_units: tuple[tuple[str, str], ...] = ()
    """Each of its units that does not exist, with the name that it seems to have now."""
    service_state_age_s: Uncompared[float | None] = field(name="service_age_s", default=None)
    has_size_config: bool = field(default=False, name="has_size")
    """Whether the cluster file configures its size."""
    has_disk_config: bool = field(default=False, name="has_disk")
    """Whether the cluster file configures how its disk is enlarged."""
    size: Size | None = None
    """What the node may use; None if that could not be read."""
    size_subject: str = ""
    """The unit or container that has this size; empty for a whole machine."""
    size_read_error: str = field(name="size_reason", default="")
    resize_denial_reason: str = ""
    size_reading_age_s: Uncompared[float | None] = field(name="size_age_s", default=None)
    can_resize_live: bool = False
    """Whether a new size takes effect at once, instead of at the next start of the service."""
    max_size: Size = Size()
    resize_notes: tuple[str, ...] = ()
    size_definition: SizeDefinition | None = None
    irremovable_limits: tuple[str, ...] = ()
    """The fields of `size` that have no limit now, if a limit can later be changed but not removed."""
    new_limit_files: tuple[tuple[str, str], ...] = ()
    """The fields of `size` whose first change creates a file that cannot be removed, each with its path."""
    service_memory_bytes: Uncompared[int | None] = None
    age_s: Uncompared[float | None] = None
    machine: str = ""
    """The name of its machine if that has several roles."""
    system_id: str = ""
    """An ID that is equal for nodes whose shells have reached the same system; empty while unknown."""
    service_identity: ServiceIdentity = ServiceIdentity()

    @property
    def has_never_answered(self) -> bool:
        """Whether its host cannot be reached and has never answered, so that its machine is not identified."""
        return not self.system_id and self.reason.code in CONNECTION_FAILURES

    @property
    def machine_name(self) -> str:
        """The name of its machine. A machine with a single role has the name of its node."""
        return self.machine or self.name

    @property
    def is_in_restart_loop(self) -> bool:
        """Whether its service neither runs nor stays stopped."""
        return self.service_restarting and self.service_state is ServiceState.UNKNOWN

    def describe_service(self, nodes: str = "") -> str:
        """Return a text such as `shop.service and nginx.service on app1`, or `the service of app1`.

        If `nodes` is given, it replaces the name of this node.
        """
        parts = [part.name for part in self.service_parts]
        return f"{join_names(parts)} on {nodes or self.name}" if parts else f"the service of {nodes or self.name}"

    @property
    def service_state_text(self) -> str:
        """The state of its service, with the reason if there is one."""
        if not self.has_service:
            return "not configured"
        reason = self.service_state_reason
        state = "in a restart loop" if self.is_in_restart_loop else str(self.service_state)
        return state if reason in ("", state) else f"{state}: {reason}"
