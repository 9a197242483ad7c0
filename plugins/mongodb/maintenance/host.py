"""The host of a member: whether its process runs there, its files, and scripts that run as its user."""

from typing import Self

from console import api
from plugins._shared.host.facts import HostName
from plugins._shared.host.hidden_processes import (
    HIDDEN_PROCESSES_FIX,
    HIDDEN_PROCESSES_REASON,
    AreProcessesHidden,
    MainProcess,
    list_main_processes,
)
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.scripts import format_variables
from plugins._shared.host.textfile import TextFile
from plugins._shared.mongod_options import DEFAULT_DATA_PATH, UNIT_PATTERNS

from .process import MongodProcess

COMMAND_TIMEOUT_S = 20.0
SHELL_STDIN_COMMAND = ("/bin/sh", "-s")
MISSING_PERMISSION_HINT = "`watchkeeper config roles --use administrator` prints the missing permissions"
VERIFY_PROCESS_SCRIPT = """root_mount() { cut -d' ' -f3-5 "/proc/$1/mountinfo" | grep ' /$' | tail -n 1; }
grep -q '^mongod' "/proc/$1/comm" && [ "$(root_mount "$1")" = "$(root_mount self)" ] && uname -n"""
"""Prints the name of the host if this PID is a mongod with the same root file system."""
PRINT_OWNER_SCRIPT = 'id -u && echo "$owner" && { id -un "$owner" || echo "#$owner"; }'
FILE_OWNER_SCRIPT = f'owner=$(stat -L -c %u -- "$1") && {PRINT_OWNER_SCRIPT}'
NAMED_OWNER_SCRIPT = f'owner=$(id -u -- "$1") && {PRINT_OWNER_SCRIPT}'
CHECK_WRITABLE_SCRIPT = 'file=$(readlink -f -- "$1"); [ "$(id -u)" = 0 ] || { [ -O "$file" ] && [ -w "${file%/*}" ]; }'


class MemberHost(CommandRunner):
    """The host of one member. Every method raises Refused."""

    def __init__(self, node: str, context: api.Context) -> None:
        if context.shells is None or node not in context.hosts:
            raise api.Refused(f"{node} has no shell: add [shell] to the cluster file, and a node with `ssh`")
        super().__init__(context.shells.on(context.hosts[node]), COMMAND_TIMEOUT_S, host=context.hosts[node], node=node)
        self.data_path = next((line.data_path for line in context.lines if line.name == node), "")
        self.config_path = next((line.config_path for line in context.lines if line.name == node), "")
        self.units = next((line.service_units for line in context.lines if line.name == node), ())

    async def run_script(self, script: str, **variables: object) -> api.Completed:
        """The result of a script that changes nothing, with any exit status."""
        return await self.run(SHELL_STDIN_COMMAND, privileged=True, stdin=format_script(script, **variables))

    async def read_script(self, script: str, **variables: object) -> str:
        return self.get_output(await self.run_script(script, **variables))

    async def require_process_on_host(self, process: MongodProcess, fix: str = "") -> None:
        """Refuse unless the process runs directly on this host, so that its paths are valid here."""
        result = await self.run(("sh", "-c", VERIFY_PROCESS_SCRIPT, "sh", str(process.pid)))
        hostname = result.stdout.strip()
        cause = "it runs in a container, or `ssh` of the node leads to another host"
        if result.status and await self.find_hidden_user(process.pid):
            hostname = await self.read_fact(HostName())
        elif result.status and await self.read_fact(AreProcessesHidden()):
            cause = (
                f"{HIDDEN_PROCESSES_REASON}, and no unit of the node has this process. "
                f"Correct `service` and `ssh` of the node, or {HIDDEN_PROCESSES_FIX}"
            )
        if not hostname or hostname.lower() != process.hostname.lower():
            title = f"its mongod (PID {process.pid} on {process.hostname})"
            raise api.Refused(f"{title} is not visible on the host {self.host}: {cause}{fix}")

    async def list_hidden_processes(self) -> list[MainProcess]:
        """Return the main processes of the node's units if /proc hides processes.

        Otherwise return none, because /proc is then the better evidence.
        """
        if not await self.read_fact(AreProcessesHidden()):
            return []
        return await list_main_processes(self, self.units or UNIT_PATTERNS)

    async def find_hidden_user(self, pid: int) -> str:
        """The user of a process that only its unit shows; empty for any other."""
        return next((process.user for process in await self.list_hidden_processes() if process.pid == pid), "")

    async def find_data_path(self, process: MongodProcess) -> str:
        """The path of its data directory on this host: `data_path` of its node, or else what the process reports."""
        reported = str(process.get_option("storage.dbPath") or DEFAULT_DATA_PATH)
        if not self.data_path:
            await self.require_process_on_host(process, ". For a container, set `data_path` to its volume on the host")
        return require_absolute_path(self.data_path or reported)

    async def open_config(self, process: MongodProcess) -> TextFile:
        """The configuration file with which the process was started; for a container, `config_path` of its node."""
        if not (path := process.get_option("config")):
            raise api.Refused("its mongod was started without a configuration file")
        if not self.config_path:
            fix = ". For a container, set `config_path` to its mongod.conf on the host"
            await self.require_process_on_host(process, fix)
        path = self.config_path or path
        file = await self.open_file(require_absolute_path(path))
        # Ask first: sudo reports each refused command as an incident.
        if file.sudo and not await self.is_allowed_by_sudo(("cat", "--", path)):
            raise api.Refused(f"sudo does not allow changing {path}; {MISSING_PERMISSION_HINT}")
        return file

    async def open_file(self, path: str) -> TextFile:
        """Return a file of this host, which is accessed with sudo unless the SSH user can replace it."""
        needs_sudo = bool((await self.run(("sh", "-c", CHECK_WRITABLE_SCRIPT, "sh", path))).status)
        return TextFile(self.node, self.shell, path, needs_sudo, has_secrets=True)

    async def find_sudo_user_for_process(self, pid: int) -> str:
        if user := await self.find_hidden_user(pid):
            return await self._find_sudo_user(NAMED_OWNER_SCRIPT, user)
        return await self._find_sudo_user(FILE_OWNER_SCRIPT, f"/proc/{pid}")

    async def _find_sudo_user(self, script: str, argument: str) -> str:
        """Return the owner that the script prints, as sudo names it; empty if the SSH user is that owner, or root."""
        output = self.get_output(await self.run(("sh", "-c", script, "sh", argument)))
        own_id, owner_id, owner = output.splitlines()[-3:]
        return "" if own_id in ("0", owner_id) else owner

    async def as_owner_of(self, path: str) -> Self:
        """The same host, where scripts run as the owner of this path."""
        owner = await self._find_sudo_user(FILE_OWNER_SCRIPT, path)
        return await self.as_allowed_user(owner) if owner else self

    async def as_user_of_process(self, pid: int) -> Self:
        """The same host, where scripts run as the user of this process."""
        owner = await self.find_sudo_user_for_process(pid)
        return await self.as_allowed_user(owner) if owner else self

    async def as_allowed_user(self, owner: str) -> Self:
        """The same host, where scripts run as this user, if sudo allows that."""
        if not await self.as_user(owner).is_allowed_by_sudo(SHELL_STDIN_COMMAND):
            raise api.Refused(f"sudo on {self.host} does not allow commands as {owner}; {MISSING_PERMISSION_HINT}")
        return self.as_user(owner)


def format_script(script: str, **variables: object) -> str:
    """The script with these variables, as one block: a shell runs no part of it if the connection breaks."""
    assignments = format_variables(**variables)
    return f"{{\n{assignments}{script}\n}} </dev/null\n"


def require_absolute_path(path: str) -> str:
    if not path.startswith("/"):
        raise api.Refused(f"the path {path} is relative: configure it as an absolute path")
    return path
