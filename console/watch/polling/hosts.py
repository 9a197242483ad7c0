"""Reads the host of a node, and which running system its shell reaches."""

from contextlib import suppress

from msgspec.structs import replace

from console.cluster.identity.shared_machines import make_instance_id
from console.cluster.snapshot import Health
from console.cluster.views import HostView
from console.ports.capabilities import supports
from console.ports.protocols import HostFacts, IdentifiesMachines, Shells


class HostReader:
    """Reads the facts of one host, and the identity of its running system.

    The identity is read again only after a reboot or a failed read, because that is a further command.
    """

    def __init__(self, facts: HostFacts, shells: Shells, node: str, address: str, shell_name: str) -> None:
        self._facts = facts
        self._shells = shells
        self._node = node
        self._address = address
        self._shell_name = shell_name
        self._boot_id = ""
        self._instance_id = ""

    async def read(self) -> HostView:
        view = await self._facts.look(self._node, self._shells.on(self._shell_name))
        if not supports(self._shells, IdentifiesMachines):
            return view
        if not view.boot_id or view.boot_id != self._boot_id:
            self._boot_id = view.boot_id
            self._instance_id = ""
        if view.health is Health.UP and not self._instance_id:
            with suppress(Exception):  # a plugin may raise anything; that must not hide the rest of the view
                machine = await self._shells.read_machine(self._shell_name, ())
                self._instance_id = make_instance_id(machine, self._address)
        return replace(view, instance_id=self._instance_id or view.instance_id)
