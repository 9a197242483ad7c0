"""The sudo rules for maintenance. They are found without a database login, which may not exist yet."""

import asyncio
import re

from msgspec.structs import replace

from console import api
from plugins._shared.host import sudo

from .host import SCRIPT_COMMAND, MemberHost

LIST_SCRIPT = r"""for comm in $(grep -slx mongod /proc/[0-9]*/comm); do
  printf '%s ' "${comm%/comm}"; tr '\0\n' '  ' <"${comm%/comm}/cmdline"; echo
done"""
"""Prints the folder in /proc and the command line of each mongod."""
CONFIG_PATTERN = re.compile(r" (?:--config[= ]|-f )(/[\w./@-]+) ")
ACCESS_NOTE = (
    "The rules for /bin/sh (resync, delete-old-data, rotate-certificates) and for mongod's configuration file give "
    "access to all data of the database. They follow the running mongod processes: check user and path. Without "
    "them, only the actions that need them are refused."
)


async def list_host_permissions(context: api.Context) -> list[api.Permission]:
    """The rules for all members that have a shell."""
    nodes = [node.name for node in context.lines if "member" in node.roles and node.name in context.hosts]
    groups = await asyncio.gather(*(_list_permissions(MemberHost(node, context)) for node in nodes if context.shells))
    return [permission for group in groups for permission in group]


async def _list_permissions(host: MemberHost) -> list[api.Permission]:
    """The rules for each mongod on the host of a member. They are optional, so a failure is only a note."""
    try:
        commands = await _list_commands(host)
        permissions = await sudo.list_sudo_permissions(host.run, host.name, commands)
    except api.Refused as problem:
        note = f"The rules for the files of mongod are unknown: {problem}."
        return [api.Permission(where=f"sudoers on {host.name} (edit it with visudo)", note=note)]
    return [replace(permission, note=permission.problem or ACCESS_NOTE, problem="") for permission in permissions]


async def _list_commands(host: MemberHost) -> list[sudo.SudoCommand]:
    processes = (await host.run(("sh", "-c", LIST_SCRIPT))).stdout.splitlines()
    if not processes:
        raise api.Refused("no running mongod is visible")
    commands = []
    for process in processes:
        if owner := await host.find_other_owner(process.partition(" ")[0]):
            commands.append(sudo.SudoCommand(SCRIPT_COMMAND, run_as=owner))
        if config := CONFIG_PATTERN.search(process):
            commands += await (await host.open_file(config[1])).list_sudo_commands()
    return commands
