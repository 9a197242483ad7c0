"""The sudo rules for maintenance. They are found without a database login, which may not exist yet."""

import re

from msgspec.structs import replace

from console import api
from plugins._shared.host import sudo
from plugins._shared.host.output import describe_failure
from plugins._shared.host.scripts import load_script

from .host import SHELL_STDIN_COMMAND, MemberHost
from .next_start.unit import find_unit

LIST_PROCESSES_SCRIPT = r"""for comm in $(grep -slx mongod /proc/[0-9]*/comm); do
  printf '%s ' "${comm%/comm}"; tr '\0\n' '  ' <"${comm%/comm}/cmdline"; echo
done"""
"""Prints the folder in /proc and the command line of each mongod."""
PROCESS_LINE_PATTERN = re.compile(r"^/proc/(\d{1,9})( .*)", re.MULTILINE)
CONFIG_OPTION_PATTERN = re.compile(r" (?:--config[= ]|-f )(/[\w./@-]+) ")
CHECK_CONFIG_FILE_SCRIPT = load_script(__file__, "check_config_file.sh")
REMOVE_RULES_FIX = "Remove the rules for it with visudo"
ROOT_EQUIVALENT_GROUPS = frozenset(
    {"root", "sudo", "wheel", "admin", "docker", "lxd", "incus-admin", "libvirt", "disk"}
)
"""The groups whose members can usually become root."""


class OptionalSudoRules(api.Immutable):
    """The texts of one part of the output."""

    title: str
    granted_access: str
    needed_by: str


SHELL_SUDO_RULES = OptionalSudoRules(
    "a shell as mongod's user",
    "This allows ANY command as that user: reading, changing and deleting all data and keys of the database. "
    "Check that it is mongod's user, and that it has no sudo rules of its own.",
    "`resync`, `delete-old-data` and `rotate-certificates`",
)
CONFIG_EDIT_SUDO_RULES = OptionalSudoRules(
    "editing mongod's configuration file",
    "This allows reading and replacing that file, and so turning access control off at the next start, which gives "
    "access to all data of the database. Check the path.",
    "`resize-oplog --hours`, and `resize` if it changes the cache size in that file",
)


async def list_host_permissions(context: api.Context) -> list[api.Permission]:
    """The rules for all members that have a shell."""
    nodes = [node.name for node in context.lines if "member" in node.roles and node.name in context.hosts]
    groups = await api.run_together(*(_list_permissions(MemberHost(node, context)) for node in nodes if context.shells))
    return [permission for group in groups for permission in group]


async def list_mongod_sudo_permissions(host: MemberHost, pid: int, config_path: str) -> list[api.Permission]:
    """The rules for the mongod with this process ID, without those that would give root access."""
    try:
        owner = await host.find_sudo_user_for_process(pid)
        owner_risk = await _find_owner_risk(host, owner)
        shell = [sudo.SudoCommand(SHELL_STDIN_COMMAND, run_as=owner)] if owner else []
        permissions = await _make_permissions(host, SHELL_SUDO_RULES, shell, owner_risk or "")
        if config_path and (edits := await (await host.open_file(config_path)).list_sudo_commands()):
            # The file decides which files mongod overwrites.
            risk = owner_risk or await _find_file_risk(host, config_path)
            permissions += await _make_permissions(host, CONFIG_EDIT_SUDO_RULES, edits, risk)
    except api.Refused as problem:
        return _describe_omissions(host, problem)
    return permissions


async def _list_permissions(host: MemberHost) -> list[api.Permission]:
    try:
        if not (command_by_pid := await _read_command_lines(host)):
            raise api.Refused("no running mongod is visible")
    except api.Refused as problem:
        return _describe_omissions(host, problem)
    permissions = []
    for pid, command in command_by_pid.items():
        config = CONFIG_OPTION_PATTERN.search(command)
        path = (host.config_path or config[1]) if config else ""
        permissions += await list_mongod_sudo_permissions(host, pid, path)
    return permissions


async def _read_command_lines(host: MemberHost) -> dict[int, str]:
    """Return the command line of each mongod by its process ID. A space follows each argument. Raises Refused."""
    output = (await host.run(("sh", "-c", LIST_PROCESSES_SCRIPT))).stdout
    command_by_pid = {int(pid): command for pid, command in PROCESS_LINE_PATTERN.findall(output)}
    for process in await host.list_hidden_processes():
        if unit := await find_unit(host, [process.unit]):
            command_by_pid.setdefault(process.pid, f"{' '.join(unit.argv)} ")
    return command_by_pid


async def _find_file_risk(host: MemberHost, path: str) -> str:
    result = await host.run(("sh", "-c", CHECK_CONFIG_FILE_SCRIPT, "sh", path))
    return describe_failure(result) if result.status else ""


async def _find_owner_risk(host: MemberHost, owner: str) -> str | None:
    """Why the user of a mongod is root, or can become root; None if it is not, or if it needs no sudo."""
    if not owner:
        return None
    groups = ROOT_EQUIVALENT_GROUPS.intersection((await host.run(("id", "-Gn", "--", owner))).stdout.split())
    if owner != "root" and not groups:
        return None
    user = owner if owner == "root" else f"{owner} of the group {min(groups)}"
    return f"mongod runs as {user}, so the rules would give root access: give it a user of its own"


async def _make_permissions(
    host: MemberHost, rules: OptionalSudoRules, commands: list[sudo.SudoCommand], risk: str
) -> list[api.Permission]:
    if risk:
        omission = _describe_omission(host, rules, risk)
        example = next((command for command in commands if command.argv[0] == "dd"), commands[0])
        return [await sudo.add_warning_if_installed(host, host.host, example, omission, risk, REMOVE_RULES_FIX)]
    permissions = await sudo.list_sudo_permissions(host, host.host, commands)
    if missing := next((permission.problem for permission in permissions if permission.problem), ""):
        return [_describe_omission(host, rules, missing)]
    note = f"{rules.granted_access} You can leave this part out; only these are then refused: {rules.needed_by}."
    return [replace(permission, where=_format_heading(host, rules), note=note) for permission in permissions]


def _describe_omissions(host: MemberHost, problem: api.Refused) -> list[api.Permission]:
    return [_describe_omission(host, rules, str(problem)) for rules in (SHELL_SUDO_RULES, CONFIG_EDIT_SUDO_RULES)]


def _describe_omission(host: MemberHost, rules: OptionalSudoRules, problem: str) -> api.Permission:
    """Return a note on why these rules are not printed. It is only a note, because they are optional."""
    note = f"Not printed, because {problem}. Only these need this part: {rules.needed_by}."
    return api.Permission(where=_format_heading(host, rules), note=note, host=host.host)


def _format_heading(host: MemberHost, rules: OptionalSudoRules) -> str:
    return f"sudoers on {host.host} (edit it with visudo), OPTIONAL: {rules.title}, with access to all data"
