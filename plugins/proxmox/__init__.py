"""Proxmox VE: a virtual machine as the service, size and disk of a node, through the HTTP API.

Memory and CPUs change at once if the machine has hotplug for both, otherwise while it is off.
"""

from collections.abc import Mapping
from itertools import accumulate
from typing import Any

from console.api import (
    MALFORMED,
    Context,
    Permission,
    Refused,
    ServiceState,
    ServiceView,
    Size,
    SizeView,
    Use,
    Verb,
    Verification,
)
from plugins._shared.host.cgroups import reject_config_only_fields
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import reject_malformed
from plugins.systemd.boot import verify_guest_boot

from .disk import ProxmoxDisk
from .guest import MALFORMED_RESPONSE_MESSAGE, ROLES, Guest, GuestSettings

MIB = 2**20
HA_DELAY_S = 30.0
"""The extra time for a shutdown under the HA manager, which begins it in one of its next rounds."""
SERVICE_STATES = {"running": ServiceState.RUNNING, "paused": ServiceState.RUNNING, "stopped": ServiceState.STOPPED}
HOTPLUG_DEFAULT = "network,disk,usb"
"""The default of `hotplug`, and the meaning of `hotplug: 1`; `0` means none."""
API_ACTIONS: Mapping[Verb, str] = {"start": "start", "stop": "shutdown"}
CPU_AND_MEMORY_KEYS = ("memory", "cores", "sockets", "vcpus")
STATIC_MEMORY_MIB = 1024
FIRST_DIMM_SIZE_MIB = 512
MAX_DIMMS = 255
DIMMS_PER_SIZE_DOUBLING = 32
"""The four values describe memory with hotplug: a static part and modules (`foreach_dimm` in Proxmox's qemu-server)."""


class _GuestPort:
    def __init__(self, settings: GuestSettings, context: Context) -> None:
        self._context = context
        self._guest = Guest(settings, context.tunnel)
        self._task_deadline_s = settings.task_deadline_s
        self._node = context.name

    async def permissions(self, use: Use) -> tuple[Permission, ...]:
        return self._guest.list_grant_commands(*ROLES[use])

    async def close(self) -> None:
        await self._guest.close()


class ProxmoxService(_GuestPort):
    """Starts and shuts down one virtual machine. Only the HA manager of Proxmox forces it off, which plans name."""

    class Settings(GuestSettings, kw_only=True, forbid_unknown_fields=True):
        """The `service` table of a node."""

    def __init__(self, settings: Settings, context: Context) -> None:
        super().__init__(settings, context)
        self.service_name = f"proxmox {settings.vmid}"
        self.hypervisor = settings.url.rstrip("/")

    async def look(self) -> ServiceView:
        try:
            status = await self._guest.read("status", "current")
        except ReadError as problem:
            return ServiceView(node=self._node, state=ServiceState.UNKNOWN, reason=str(problem))
        raw_state = str(status.get("qmpstatus") or status.get("status"))
        lock = f"locked: {status['lock']}" if status.get("lock") else ""
        state = SERVICE_STATES.get(raw_state, ServiceState.UNKNOWN)
        ha = status.get("ha")
        is_ha_managed = isinstance(ha, dict) and bool(ha.get("managed"))
        power_cut = f"the HA manager of Proxmox cuts its power after {self._task_deadline_s:g} s (`task_deadline_s`)"
        return ServiceView(
            node=self._node,
            state=state,
            reason=_join_reasons(raw_state if raw_state != "running" else "", lock, _describe_warnings(self._guest)),
            forbidden=f"the machine is locked ({status['lock']})" if lock else "",
            stop_s=self._task_deadline_s + (HA_DELAY_S if is_ha_managed else 0.0),
            forced_stop=power_cut if is_ha_managed else "",
        )

    async def turn(self, verb: Verb) -> None:
        target = ServiceState.RUNNING if verb == "start" else ServiceState.STOPPED
        if (await self.look()).state is target:
            return
        await self._guest.run_task("status", API_ACTIONS[verb], form=self._make_form(verb))

    def command(self, verb: Verb) -> str:
        return self._guest.format_request("status", API_ACTIONS[verb], form=self._make_form(verb))

    async def verify_configuration(self, node: str) -> Verification | None:
        return await verify_guest_boot(self, self._context)

    def _make_form(self, verb: Verb) -> dict[str, str]:
        return {"timeout": f"{self._task_deadline_s:.0f}", "forceStop": "0"} if verb == "stop" else {}


class ProxmoxResizer(_GuestPort):
    """The memory and the CPUs of one virtual machine."""

    class Settings(GuestSettings, kw_only=True, forbid_unknown_fields=True):
        """The `size` table of a node."""

        live: bool = True
        """Change the size while it runs if its hotplug allows it; false: shut it down for every new size, which allows
        more CPUs than its current sockets times cores."""

    def __init__(self, settings: Settings, context: Context) -> None:
        super().__init__(settings, context)
        self._allows_live = settings.live
        self._config: Mapping[str, Any] = {}
        self._status: Mapping[str, Any] = {}
        """The configuration and status, as last read."""

    async def look(self) -> SizeView:
        """The size of a running machine, or the configured size of one that is off; pending changes are the reason."""
        try:
            status = await self._read()
            pending = _describe_pending(await self._guest.read("pending", kind=list))
            running = self._running
            cpus = float(status["cpus"]) if running else float(self._config.get("vcpus") or self._max_cpus)
            # `cpu` is a fraction of all CPUs.
            cpus_used = float(status["cpu"]) * cpus if running and "cpu" in status else None
            memory_bytes = int(status["maxmem"]) if running else _parse_memory_mib(self._config) * MIB
            pending_note = f"takes effect after a stop and start: {pending}" if pending else ""
            return SizeView(
                node=self._node,
                size=Size(cpus=cpus, memory_bytes=memory_bytes),
                in_use_bytes=int(status.get("mem", 0)) if running else 0,
                includes_page_cache=running,
                cpus_used=cpus_used,
                most=Size(cpus=float(self._max_cpus)) if self._live and running else Size(),
                reason=_join_reasons(pending_note, _describe_warnings(self._guest)),
                live=self._live,
                forbidden=f"the machine is locked ({status['lock']})" if status.get("lock") else "",
            )
        except ReadError as problem:
            return SizeView(node=self._node, size=None, reason=str(problem))
        except MALFORMED as problem:
            return SizeView(node=self._node, size=None, reason=f"{MALFORMED_RESPONSE_MESSAGE}: {problem}")

    async def resize(self, size: Size) -> None:
        try:
            with reject_malformed(MALFORMED_RESPONSE_MESSAGE):
                await self._read()
                form = self._make_form(size)
        except ReadError as problem:
            raise Refused(f"{self._node}: {problem}; nothing was changed") from None
        # Proxmox applies CPUs and each memory module separately, and keeps a failed value for the next start. The
        # rollback sends the former values, which also ends those pending changes.
        await self._guest.run_task("config", form=form, is_atomic=False)

    def resize_command(self, size: Size) -> str:
        return self._guest.format_request("config", form=self._make_form(size))

    async def _read(self) -> Mapping[str, Any]:
        """Read the configuration and the status, and return the status. Raises ReadError."""
        config = await self._guest.read("config", current="1")  # without pending changes
        status: Mapping[str, Any] = await self._guest.read("status", "current")
        self._status = status
        self._config = config
        return status

    @property
    def _running(self) -> bool:
        return self._status.get("status") == "running"

    @property
    def _sockets(self) -> int:
        return int(self._config.get("sockets", 1))

    @property
    def _max_cpus(self) -> int:
        """The maximum of `vcpus`."""
        return int(self._config.get("cores", 1)) * self._sockets

    @property
    def _live(self) -> bool:
        """Whether CPUs and memory can change while it runs: both need hotplug, and memory also needs `numa`."""
        has_hotplug = {"cpu", "memory"} <= _parse_hotplug(self._config)
        return self._allows_live and has_hotplug and str(self._config.get("numa")) == "1"

    def _make_form(self, size: Size) -> dict[str, str]:
        reject_config_only_fields(size, self._node, "a virtual machine")
        form = {}
        if size.memory_bytes is not None:
            memory_mib = size.memory_bytes // MIB
            # A machine with memory hotplug does not even start with another size.
            if problem := _find_memory_size_problem(self._config, memory_mib):
                raise Refused(f"{self._node}: {problem}")
            form["memory"] = str(memory_mib)
        if size.cpus is not None:
            form |= self._make_cpu_form(size.cpus)
        return form

    def _make_cpu_form(self, cpus: float) -> dict[str, str]:
        """The setting for CPUs: `vcpus` can change while the machine runs, `cores` cannot."""
        if cpus != int(cpus) or cpus < 1:
            raise Refused(f"{self._node}: a virtual machine needs a whole number of CPUs, not {cpus:g}")
        vcpus = {"vcpus": f"{cpus:.0f}"} if self._live or self._config.get("vcpus") else {}
        if vcpus and cpus <= self._max_cpus:
            return vcpus
        if self._live and self._running:
            fix = "for more, set `live = false` in its `size` table"
            raise Refused(f"{self._node}: at most {self._max_cpus} CPUs while the machine runs; {fix}")
        if cpus % (sockets := self._sockets):
            raise Refused(f"{self._node} has {sockets} sockets: {cpus:g} CPUs cannot be divided evenly among them")
        return {"cores": f"{cpus / sockets:.0f}", **vcpus}


def _find_memory_size_problem(config: Mapping[str, Any], memory_mib: int) -> str | None:
    """Why this memory is impossible, with the nearest possible sizes; None if it is possible."""
    if "memory" not in _parse_hotplug(config):
        return None
    static_mib = STATIC_MEMORY_MIB
    first_mib = FIRST_DIMM_SIZE_MIB
    if str(config.get("hugepages")) == "1024":
        static_mib *= int(config.get("sockets", 1))
        first_mib = 1024
    modules_mib = (first_mib * 2 ** (number // DIMMS_PER_SIZE_DOUBLING) for number in range(MAX_DIMMS))
    sizes_mib = list(accumulate(modules_mib, initial=static_mib))
    if memory_mib in sizes_mib:
        return None
    if not sizes_mib[0] < memory_mib < sizes_mib[-1]:
        return f"with hotplug, memory must be between {sizes_mib[0]} and {sizes_mib[-1]} MiB"
    lower = max(size for size in sizes_mib if size < memory_mib)
    higher = sizes_mib[sizes_mib.index(lower) + 1]
    return f"with hotplug, memory of this size changes in steps of {higher - lower} MiB: use {lower}MiB or {higher}MiB"


def _describe_pending(rows: list[dict[str, Any]]) -> str:
    """The changes that take effect at the next start, as shown to operators."""
    waiting = [row for row in rows if row.get("key") in CPU_AND_MEMORY_KEYS and ("pending" in row or row.get("delete"))]
    return ", ".join(
        f"{row['key']} {row.get('pending', 'removed')} (is {row.get('value', 'not set')})" for row in waiting
    )


def _parse_hotplug(config: Mapping[str, Any]) -> set[str]:
    """The kinds of devices that change while the machine runs."""
    value = str(config.get("hotplug", HOTPLUG_DEFAULT))
    return set({"0": "", "1": HOTPLUG_DEFAULT}.get(value, value).replace(";", ",").split(","))


def _parse_memory_mib(config: Mapping[str, Any]) -> int:
    """Return the configured memory in MiB, which is written as `4096` or as `current=4096`."""
    return int(str(config.get("memory", 512)).removeprefix("current="))


def _describe_warnings(guest: Guest) -> str:
    return f"the last task finished with warnings: {guest.warnings}" if guest.warnings else ""


def _join_reasons(*reasons: str) -> str:
    return "; ".join(filter(None, reasons))


PROVIDES = {"service": ProxmoxService, "size": ProxmoxResizer, "disk": ProxmoxDisk}
