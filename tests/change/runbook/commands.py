"""The hosts on which the commands of these tests run: simulated ones, or this machine with real processes."""

import asyncio
import secrets
import shlex
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.change.actions.nodes.run_command import describe_command
from console.cluster.snapshot.commands import CommandHost, CommandState
from console.cluster.snapshot.inspection import Verification
from console.cluster.snapshot.packages import PendingUpdate, UpdateState
from console.ports.plugins import Context
from console.ports.protocols import Refused
from console.ports.protocols.commands import Command
from plugins._commands.port import Commands
from plugins._shared.host.local import LocalShell
from tests.change.runbook.shared_machines import NODES_BY_MACHINE, REBOOT_S, power_off, power_on
from tests.change.sharing.colleagues import CLUSTER
from tests.memory import world

PORT_FACTORY = "console.watch.instances.plugin_instances.make_command_port"
COMMAND_S = 5.0
PROPOSED = "dnf upgrade -y --refresh"
INSTALL = """
title = "Install the settings"
purpose = "One server at a time."

[[parameters]]
name = "file"
default = "app.conf"

[[stages]]
name = "servers"
each = "each app server"

  [[stages.stages]]
  name = "take out"
  action = "maint"
  on = "{target}"

  [[stages.stages]]
  name = "install"
  command = ["install", "{file}", "/etc/app.conf"]
  rollback = ["rm", "/etc/app.conf"]
  on = "{target}"

  [[stages.stages]]
  name = "put back"
  action = "ready"
  on = "{target}"
"""


@dataclass
class SimulatedHosts:
    """The port for commands. Each takes COMMAND_S, and a reboot goes through the cluster in memory."""

    host: CommandHost = field(default_factory=lambda: CommandHost(update_command=PROPOSED))
    work: Callable[[Command], int] = lambda command: 0
    """Does what a command does, and returns its exit code."""
    started: list[Command] = field(default_factory=list)
    exit_codes: dict[str, int] = field(default_factory=dict)
    removed_ids: set[str] = field(default_factory=set)
    silent_nodes: set[str] = field(default_factory=set)
    packages_by_machine: dict[str, set[str]] = field(default_factory=dict)
    updates_by_machine: dict[str, tuple[PendingUpdate, ...]] = field(default_factory=dict)
    reboot_reason: str | None = None
    """What a tool of the system says; None: there is no such tool."""
    most_running: int = 0

    @property
    def log(self) -> list[str]:
        return [f"{c.node}: {'reboot' if 'reboot' in c.argv[-1] else describe_command(c.argv)}" for c in self.started]

    async def inspect_host(self, node: str) -> CommandHost:
        return replace(self.host, boot_id=world(CLUSTER).boot_ids.get(node, "first"))

    async def start(self, command: Command) -> None:
        if command.id in {known.id for known in self.started} - self.removed_ids:
            return
        self.removed_ids.discard(command.id)
        self.exit_codes.pop(command.id, None)
        self.started.append(command)
        self.most_running = max(self.most_running, len({known.id for known in self.started} - self.exit_codes.keys()))
        loop = asyncio.get_running_loop()
        if "reboot" in command.argv[-1]:
            machine = find_machine(command.node)
            assert world(CLUSTER).stopped_nodes == NODES_BY_MACHINE[machine]
            loop.call_later(2, power_off, machine)
            loop.call_later(2 + REBOOT_S, power_on, machine)
        else:
            loop.call_later(COMMAND_S, lambda: self.exit_codes.update({command.id: self._finish(command)}))

    def _finish(self, command: Command) -> int:
        """The proposed command brings each update that can be installed to version 2."""
        machine = find_machine(command.node)
        updates = self.updates_by_machine.get(machine, ()) if command.argv[-1] == PROPOSED else ()
        for update in (update for update in updates if update.state is UpdateState.INSTALLABLE):
            self.packages_by_machine[machine] ^= {f"{update.name} 1", f"{update.name} 2"}
            self.updates_by_machine[machine] = tuple(own for own in self.updates_by_machine[machine] if own != update)
        return self.work(command)

    def offer(self, machine: str, *updates: PendingUpdate) -> None:
        self.updates_by_machine[machine] = updates
        self.packages_by_machine[machine] = {f"{update.name} 1" for update in updates}

    def get_packages(self, node: str) -> set[str]:
        return self.packages_by_machine.setdefault(find_machine(node), set())

    async def read_packages(self, node: str) -> frozenset[str]:
        return frozenset({"bash 5", *self.get_packages(node)})

    async def read_updates(self, node: str) -> tuple[PendingUpdate, ...]:
        return self.updates_by_machine.get(find_machine(node), ())

    async def ask_reboot_need(self, node: str) -> Verification | None:
        return Verification(False, self.reboot_reason) if self.reboot_reason else None

    def format_command(self, command: Command) -> str:
        return f"{command.node}: {shlex.join(command.argv)}"

    async def read_state(self, node: str, command_id: str) -> tuple[CommandState, str]:
        if node in self.silent_nodes | world(CLUSTER).silent_hosts:
            raise Refused("no answer")
        has_record = command_id in {command.id for command in self.started} - self.removed_ids
        state = CommandState(
            boot_id=world(CLUSTER).boot_ids.get(node, "first"),
            has_record=has_record,
            is_running=has_record and command_id not in self.exit_codes,
            exit_code=self.exit_codes.get(command_id) if has_record else None,
        )
        return state, "Unpacking openssl\nSetting up openssl\n" if has_record else ""

    async def remove_record(self, command: Command) -> None:
        state, _ = await self.read_state(command.node, command.id)
        if state.is_running:
            raise Refused("the command is still running")
        self.removed_ids.add(command.id)


def find_machine(node: str) -> str:
    return next((name for name, nodes in NODES_BY_MACHINE.items() if node in nodes), node)


def simulate_hosts(monkeypatch: pytest.MonkeyPatch) -> SimulatedHosts:
    hosts = SimulatedHosts()
    monkeypatch.setattr(PORT_FACTORY, lambda *_, **__: hosts)
    return hosts


class LocalShells:
    """Every host is this machine."""

    def on(self, host: str) -> LocalShell:
        return LocalShell()


def make_local_port(monkeypatch: pytest.MonkeyPatch, folder: Path, *, is_lab: bool = False) -> Commands:
    """The real plugin, with its records in `folder`. Never give it a reboot, unless it is a lab."""
    monkeypatch.setattr("plugins._commands.port.FOLDER_PREFIX", f"{folder}/command-")
    nodes = [node for nodes in NODES_BY_MACHINE.values() for node in nodes]
    port = Commands(Context(name="commands", shells=LocalShells(), hosts={node: node for node in nodes}), is_lab=is_lab)
    monkeypatch.setattr(PORT_FACTORY, lambda *_, **__: port)
    return port


def make_command(*argv: str, node: str = "app1", timeout_s: float = 60) -> Command:
    return Command(id=secrets.token_hex(8), node=node, argv=argv, user="", timeout_s=timeout_s)
