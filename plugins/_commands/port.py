"""Starts commands that outlive their connection and the console, and reads what became of them.

Each command has a folder on its machine. Creating that folder starts it, so it cannot be started twice. Every user
can read its result there, as a colleague must after a takeover, but only the operator can read its output. The
console removes the folder when it has recorded that result.
"""

import math
import os
import shlex
from collections.abc import Sequence

from msgspec.structs import replace

from console.api import CommandHost, CommandState, Context, PendingUpdate, Refused, Unclear, Verification
from console.internal_api import Command, find_shell_text
from plugins._shared.host.local import LocalShell
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.output import describe_failure, override_output_limit
from plugins._shared.host.own_rights import NoRootRights, make_root_runner
from plugins._shared.host.programs import KEEPALIVED
from plugins._shared.host.scripts import format_variables, load_script
from plugins._shared.host.sudo import DENIAL_PATTERN
from plugins._shared.host.units import list_named_units

from .facts import HostFact, StateFact
from .packages import DOWNLOAD_SCRIPT, InstalledPackages, PendingUpdates, RebootNeed

FOLDER_PREFIX = "/var/tmp/watchkeeper-command-"
START_SCRIPT = load_script(__file__, "start.sh")
UNITS_SCRIPT = load_script(__file__, "keep_stopped.sh")
SUPERVISOR_SCRIPT = UNITS_SCRIPT + load_script(__file__, "supervise.sh")
REMOVE_SCRIPT = UNITS_SCRIPT + 'name=${1##*/}; release_units; rm -rf -- "$1"'
"""Removes the folder of a command. It first releases the units, which a killed supervisor has not done."""
LOCK_SCRIPT = load_script(__file__, "wait_for_lock.sh")
ZYPPER_FUNCTION = load_script(__file__, "accept_zypper_codes.sh")
TEXT_SCRIPT = load_script(__file__, "run_text.sh")
CHOOSE_SHELL_SCRIPT = 'command -v bash >/dev/null && exec bash --norc -c "$1" bash "$2"; exec sh -c "$1" sh "$2"'
FOLDER_SCRIPT = 'cd -- "$1" || exit; shift; exec "$@"'
READ_DEADLINE_S = 10.0
START_DEADLINE_S = 25.0
PACKAGES_DEADLINE_S = 120.0
OUTPUT_BYTES = 4000
MAX_PACKAGE_LIST_BYTES = 2**21


class Commands:
    """Runs commands and reads packages, on all hosts and on this machine."""

    def __init__(self, context: Context, *, is_lab: bool) -> None:
        self._context = context
        self._is_lab = is_lab

    async def inspect_host(self, node: str) -> CommandHost:
        if node and node not in self._context.hosts:
            return CommandHost(refusal=f"the cluster file has no `ssh` for {node}")
        commands = self._make_runner(node)
        host = await commands.read_fact(HostFact())
        if self._is_lab or host.is_lab:
            return replace(host, is_lab=True)
        try:
            if node:
                await make_root_runner(commands)
        except NoRootRights as refusal:
            return replace(host, root_refusal=str(refusal))
        return host

    async def start(self, command: Command) -> None:
        commands = await self._make_changing_runner(command)
        folder = FOLDER_PREFIX + command.id
        argv = _add_user(command.user, _add_folder(command.folder, _add_shell(command)))
        is_for_packages = command.installs_packages or command.is_download
        if is_for_packages and command.user:
            argv = ("sh", "-c", LOCK_SCRIPT, "sh", folder, *argv)
        if not command.node:  # the local shell sets the locale C, which Ansible refuses
            argv = ("env", f"LC_ALL={os.environ.get('LC_ALL', '')}", *argv)
        units = self._list_units() if command.installs_packages and command.user else ()
        supervisor = format_variables(units=" ".join(units)) + SUPERVISOR_SCRIPT
        arguments = (supervisor, folder, str(math.ceil(command.timeout_s)), *argv)
        try:
            result = await commands.with_deadline(START_DEADLINE_S).send_change(
                ("sh", "-c", START_SCRIPT, "sh", *arguments)
            )
        except Unclear:  # its message would quote the scripts
            raise Unclear(f"{commands.host_label} has not confirmed the start") from None
        if result.status:
            is_denied = DENIAL_PATTERN.search(result.stderr)
            has_record = not is_denied and (await self._may_have_record(command))
            raise (Unclear if has_record else Refused)(f"{commands.host_label}: {describe_failure(result)}")

    def format_command(self, command: Command) -> str:
        sudo = {"": (), "root": ("sudo",)}.get(command.user, ("sudo", "-u", command.user))
        text = find_shell_text(command.argv)
        argv = command.argv if text is None else ("bash", "-eo", "pipefail", "-c", text)
        line = shlex.join((*sudo, "timeout", str(math.ceil(command.timeout_s)), *argv))
        change_folder = f"cd {shlex.quote(command.folder)} && " if command.folder else ""
        return f"{command.node or 'this machine'}: {change_folder}{line}"

    async def read_state(self, node: str, command_id: str) -> tuple[CommandState, str]:
        return await self._make_runner(node).read_fact(StateFact(FOLDER_PREFIX + command_id, OUTPUT_BYTES))

    async def read_packages(self, node: str) -> frozenset[str]:
        with override_output_limit(MAX_PACKAGE_LIST_BYTES):
            return await self._make_package_runner(node).read_fact(InstalledPackages())

    async def read_updates(self, node: str) -> tuple[PendingUpdate, ...]:
        installed = await self.read_packages(node)
        as_root = await make_root_runner(self._make_package_runner(node))
        with override_output_limit(MAX_PACKAGE_LIST_BYTES):
            return await as_root.read_fact(PendingUpdates(installed))

    async def ask_reboot_need(self, node: str) -> Verification | None:
        as_root = await make_root_runner(self._make_package_runner(node))
        return await as_root.read_fact(RebootNeed())

    async def remove_record(self, command: Command) -> None:
        if not command.id.isalnum():  # its plan may come from the database
            raise Refused("the ID of the command is damaged")
        state, _ = await self.read_state(command.node, command.id)
        if state.is_running:
            raise Refused("the command is still running")
        if not state.has_record:
            return
        commands = await self._make_changing_runner(command)
        result = await commands.send_change(("sh", "-c", REMOVE_SCRIPT, "sh", FOLDER_PREFIX + command.id))
        if result.status:
            raise Refused(f"{commands.host_label}: {describe_failure(result)}")

    def _list_units(self) -> list[str]:
        """Return the units of all nodes and of the virtual addresses.

        The host knows which of them it has, and which it has stopped.
        """
        units = (unit for line in self._context.lines for unit in list_named_units(line))
        return sorted({*units, *(f"{unit}.service" for unit in KEEPALIVED.unit_patterns)})

    def _make_package_runner(self, node: str) -> CommandRunner:
        """Return a runner with the long deadline of package managers. Raises Refused."""
        if self._is_lab:
            raise Refused("a lab has no packages")
        return self._make_runner(node).with_deadline(PACKAGES_DEADLINE_S)

    async def _make_changing_runner(self, command: Command) -> CommandRunner:
        """A runner with the rights of the owner of the command's folder. Raises Refused."""
        commands = self._make_runner(command.node)
        return await make_root_runner(commands) if command.user else commands

    async def _may_have_record(self, command: Command) -> bool:
        try:
            state, _ = await self.read_state(command.node, command.id)
        except Refused:
            return True
        return state.has_record

    def _make_runner(self, node: str) -> CommandRunner:
        """Return a runner for the node, or for this machine without one. Raises Refused if the node has no shell."""
        if not node:
            return CommandRunner(LocalShell(), READ_DEADLINE_S, label="this machine")
        shells = self._context.shells
        host = self._context.hosts.get(node)
        if shells is None or host is None:
            raise Refused(f"{node} has no shell: set `ssh` of the node")
        return CommandRunner(shells.on(host), READ_DEADLINE_S, host=host, label=node, node=node)


def _add_shell(command: Command) -> Sequence[str]:
    """The words that run a typed text with the host's bash, or else with its sh; a list of words as it is."""
    if command.is_download:
        return "sh", "-c", DOWNLOAD_SCRIPT
    text = find_shell_text(command.argv)
    if text is None:
        return command.argv
    script = ZYPPER_FUNCTION + TEXT_SCRIPT if command.installs_packages else TEXT_SCRIPT
    return "sh", "-c", CHOOSE_SHELL_SCRIPT, "sh", script, text


def _add_folder(folder: str, argv: Sequence[str]) -> Sequence[str]:
    return ("sh", "-c", FOLDER_SCRIPT, "sh", folder, *argv) if folder else argv


def _add_user(user: str, argv: Sequence[str]) -> Sequence[str]:
    """Return the words that run `argv` as this user.

    The supervisor stays root, so that the user of the command cannot change its result.
    """
    return argv if user in ("", "root") else ("runuser", "-u", user, "--", *argv)
