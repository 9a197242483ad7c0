"""The step of a host's script that grants a stats socket and the state file; grant.sh has its commands."""

import re
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from msgspec.structs import replace

from console.api import Permission, ScriptStep, Use
from plugins._shared.host.facts import LoginName, ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.processes import Processes, ProcessListError
from plugins._shared.host.scripts import REPLACE_FILE_PATH

from .runtime import RuntimeApi
from .sockets import REQUIRED_SOCKET_LEVELS
from .state_setup import READ_TIMEOUT_S
from .workers import PROCESS_PATTERN

PLAIN_PATH_PATTERN = re.compile(r"/[\w./+-]+", re.ASCII)
"""A path that needs no quotes in haproxy.cfg."""
DESCRIPTION = (
    "Add a second stats socket to haproxy.cfg, which only this account can open. At level admin, also add a state "
    "file, with which drains last through reloads. Then reload HAProxy. The present socket stays as it is."
)


async def add_script_step(
    permissions: Sequence[Permission], config_path: str, runtime: RuntimeApi, use: Use
) -> tuple[Permission, ...]:
    """Return the permissions, with the script's step in each one that has no step yet.

    They stay manual for a TCP socket, without `config`, and in a container, whose paths are not those of the host.
    """
    paths = (config_path, runtime.address)
    if runtime.file_shell is None or not all(map(PLAIN_PATH_PATTERN.fullmatch, paths)):
        return tuple(permissions)
    commands = CommandRunner(runtime.file_shell, READ_TIMEOUT_S)
    try:
        user = await commands.read_fact(LoginName())
        if await _runs_in_container(commands):
            return tuple(permissions)
    except ReadError:
        return tuple(permissions)
    step = ScriptStep(
        name="haproxy",
        description=DESCRIPTION,
        functions_path=str(Path(__file__).with_suffix(".sh")),
        library_paths=(REPLACE_FILE_PATH,),
        arguments=(*paths, REQUIRED_SOCKET_LEVELS[use]),
    )
    return tuple(item if item.step else replace(item, step=step, user=user) for item in permissions)


async def _runs_in_container(commands: CommandRunner) -> bool:
    with suppress(ProcessListError):
        processes = await commands.read_fact(Processes(PROCESS_PATTERN))
        return bool(processes) and all(process.in_container for process in processes)
    return False
