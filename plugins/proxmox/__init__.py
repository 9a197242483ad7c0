"""Proxmox VE: a virtual machine as the service and size of a node, through the HTTP API.

Memory and CPUs change at once if the machine has hotplug for both, otherwise while it is off.
"""

from collections.abc import Mapping
from typing import Any

from console.api import MALFORMED, Context, Permission, Refused, ServiceState, ServiceView, Size, SizeView, Use, Verb
from plugins._shared.host.sizes import require_from_outside
from plugins._shared.http.settings import Unfit

from .guest import Guest, Machine

MIB = 2**20
STATES = {"running": ServiceState.RUNNING, "paused": ServiceState.RUNNING, "stopped": ServiceState.STOPPED}
HOTPLUG_DEFAULT = "network,disk,usb"
"""The default of `hotplug`, and the meaning of `hotplug: 1`; `0` means none."""
MODULE_MIB = 512
"""The smallest module in MiB by which the memory of a running machine can change."""
VERBS: Mapping[Verb, str] = {"start": "start", "stop": "shutdown"}
SIZED = ("memory", "cores", "sockets", "vcpus")


class _GuestPort:
    def __init__(self, settings: Machine, context: Context) -> None:
        self._guest = Guest(settings)
        self._task_deadline_s = settings.task_deadline_s
        self._node = context.name

    async def permissions(self, use: Use) -> tuple[Permission, ...]:
        return self._guest.permissions(use)

    async def close(self) -> None:
        await self._guest.close()


class ProxmoxService(_GuestPort):
    """Starts and shuts down one virtual machine, without ever forcing it off."""

    class Settings(Machine, kw_only=True, forbid_unknown_fields=True):
        """The `service` table of a node."""

    async def look(self) -> ServiceView:
        try:
            status = await self._guest.read("status", "current")
            word = str(status.get("qmpstatus") or status.get("status"))
            lock = f"locked: {status['lock']}" if status.get("lock") else ""
        except Unfit as problem:
            return ServiceView(node=self._node, state=ServiceState.UNKNOWN, reason=str(problem))
        except MALFORMED as problem:
            reason = f"unexpected answer of the API: {problem}"
            return ServiceView(node=self._node, state=ServiceState.UNKNOWN, reason=reason)
        state = STATES.get(word, ServiceState.UNKNOWN)
        return ServiceView(
            node=self._node,
            state=state,
            reason=_joined(word if word != "running" else "", lock, _warned(self._guest)),
            forbidden=f"the machine is locked ({status['lock']})" if lock else "",
            stop_s=self._task_deadline_s,
        )

    async def turn(self, verb: Verb) -> None:
        wanted = ServiceState.RUNNING if verb == "start" else ServiceState.STOPPED
        if (await self.look()).state is wanted:
            return
        await self._guest.task("status", VERBS[verb], form=self._form(verb))

    def command(self, verb: Verb) -> str:
        return self._guest.command("status", VERBS[verb], form=self._form(verb))

    def _form(self, verb: Verb) -> dict[str, str]:
        return {"timeout": f"{self._task_deadline_s:.0f}", "forceStop": "0"} if verb == "stop" else {}


class ProxmoxSize(_GuestPort):
    """The memory and the CPUs of one virtual machine."""

    class Settings(Machine, kw_only=True, forbid_unknown_fields=True):
        """The `size` table of a node."""

        live: bool = True
        """Change the size while it runs if its hotplug allows it; false: shut it down for every new size, which allows
        more CPUs than its current sockets times cores."""

    def __init__(self, settings: Settings, context: Context) -> None:
        super().__init__(settings, context)
        self._may_live = settings.live
        self._config: Mapping[str, Any] = {}
        self._status: Mapping[str, Any] = {}
        """The configuration and status, as last read."""

    async def look(self) -> SizeView:
        """The size of a running machine, or the configured size of one that is off; pending changes are the reason."""
        try:
            status = await self._read()
            pending = _pending(await self._guest.read("pending"))
            running = self._running
            cpus = float(status["cpus"]) if running else float(self._config.get("vcpus") or self._most_cpus)
            # `cpu` is a fraction of all CPUs.
            cpus_used = float(status["cpu"]) * cpus if running and "cpu" in status else None
            memory_bytes = int(status["maxmem"]) if running else _memory_mib(self._config) * MIB
        except Unfit as problem:
            return SizeView(node=self._node, size=None, reason=str(problem))
        except MALFORMED as problem:
            return SizeView(node=self._node, size=None, reason=f"unexpected answer of the API: {problem}")
        waits = f"takes effect after a stop and start: {pending}" if pending else ""
        return SizeView(
            node=self._node,
            size=Size(cpus=cpus, memory_bytes=memory_bytes),
            in_use_bytes=int(status.get("mem", 0)) if running else 0,
            cpus_used=cpus_used,
            most=Size(cpus=float(self._most_cpus)) if self._live and running else Size(),
            reason=_joined(waits, _warned(self._guest)),
            live=self._live,
            forbidden=f"the machine is locked ({status['lock']})" if status.get("lock") else "",
        )

    async def resize(self, size: Size) -> None:
        try:
            await self._read()
        except Unfit as problem:
            raise Refused(f"{self._node}: {problem}; nothing was changed") from None
        await self._guest.task("config", form=self._form(size))

    def resize_command(self, size: Size) -> str:
        return self._guest.command("config", form=self._form(size))

    async def _read(self) -> Mapping[str, Any]:
        """Read the configuration and the status, and return the status. Raises Unfit."""
        self._config, self._status = await self._guest.config(), await self._guest.read("status", "current")
        return self._status

    @property
    def _running(self) -> bool:
        return self._status.get("status") == "running"

    @property
    def _sockets(self) -> int:
        return int(self._config.get("sockets", 1))

    @property
    def _most_cpus(self) -> int:
        """The maximum of `vcpus`."""
        return int(self._config.get("cores", 1)) * self._sockets

    @property
    def _live(self) -> bool:
        """Whether CPUs and memory can change while it runs: both need hotplug, and memory also needs `numa`."""
        return self._may_live and {"cpu", "memory"} <= _hotplug(self._config) and str(self._config.get("numa")) == "1"

    def _form(self, size: Size) -> dict[str, str]:
        require_from_outside(size, self._node, "a virtual machine")
        form = {}
        if size.memory_bytes is not None:
            memory_mib = size.memory_bytes // MIB
            if self._live and self._running and memory_mib % MODULE_MIB:
                raise Refused(f"{self._node}: memory changes in steps of {MODULE_MIB} MiB while the machine runs")
            form["memory"] = str(memory_mib)
        if size.cpus is not None:
            form |= self._cpus(size.cpus)
        return form

    def _cpus(self, cpus: float) -> dict[str, str]:
        """The setting for CPUs: `vcpus` can change while the machine runs, `cores` cannot."""
        if cpus != int(cpus) or cpus < 1:
            raise Refused(f"{self._node}: a virtual machine needs a whole number of CPUs, not {cpus:g}")
        vcpus = {"vcpus": f"{cpus:.0f}"} if self._live or self._config.get("vcpus") else {}
        if vcpus and cpus <= self._most_cpus:
            return vcpus
        if self._live and self._running:
            raise Refused(
                f"{self._node}: at most {self._most_cpus} CPUs while the machine runs; for more, set `live = false` in "
                "its `size` table"
            )
        if cpus % self._sockets:
            raise Refused(
                f"{self._node} has {self._sockets} sockets: {cpus:g} CPUs cannot be divided evenly among them"
            )
        return {"cores": f"{cpus / self._sockets:.0f}", **vcpus}


def _pending(rows: list[dict[str, Any]]) -> str:
    """The changes that take effect at the next start, as shown to operators."""
    waiting = [row for row in rows if row.get("key") in SIZED and ("pending" in row or row.get("delete"))]
    return ", ".join(
        f"{row['key']} {row.get('pending', 'removed')} (is {row.get('value', 'not set')})" for row in waiting
    )


def _hotplug(config: Mapping[str, Any]) -> set[str]:
    """The kinds of devices that change while the machine runs."""
    value = str(config.get("hotplug", HOTPLUG_DEFAULT))
    return set({"0": "", "1": HOTPLUG_DEFAULT}.get(value, value).replace(";", ",").split(","))


def _memory_mib(config: Mapping[str, Any]) -> int:
    """`4096`, or `current=4096`."""
    return int(str(config.get("memory", 512)).removeprefix("current="))


def _warned(guest: Guest) -> str:
    return f"the last task finished with warnings: {guest.warnings}" if guest.warnings else ""


def _joined(*reasons: str) -> str:
    return "; ".join(filter(None, reasons))


PROVIDES = {"service": ProxmoxService, "size": ProxmoxSize}
