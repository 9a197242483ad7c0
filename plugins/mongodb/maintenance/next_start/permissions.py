"""The sudo rules that the test needs: only for files in folders that the SSH user cannot enter."""

from console import api
from plugins._shared.host.sudo import SudoCommand, list_sudo_permissions
from plugins.mongodb.maintenance.host import MemberHost

from .files import STAT_COMMAND, FileReader, list_named_files
from .output import run_output_config
from .settings import parse_printed_settings
from .unit import read_unit

STAT_NOTE = "`stat` shows owner, mode and size of a file that mongod needs for its start, but not its content."


async def list_test_permissions(context: api.Context) -> list[api.Permission]:
    """The rules for all members with a unit; they are found without a database login."""
    nodes = [node.name for node in context.lines if "member" in node.roles and node.name in context.hosts]
    groups = await api.run_together(*(_list_permissions(MemberHost(node, context)) for node in nodes if context.shells))
    return [permission for group in groups for permission in group]


async def _list_permissions(host: MemberHost) -> tuple[api.Permission, ...]:
    try:
        unit = await read_unit(host, host.units)
        reader = FileReader(host, unit)
        settings = parse_printed_settings((await run_output_config(reader, unit.argv)).stdout)
        files = await reader.read_directly(list_named_files(settings, unit))
    except api.Refused:  # plans give the reason, and these rules would not help
        return ()
    paths = sorted({file.path for file in files if file.is_hidden and file.kind.is_required})
    argvs = [(*STAT_COMMAND, path) for path in paths if path.isprintable()]
    commands = [SudoCommand(argv, run_as=unit.user, note=STAT_NOTE, checks_paths=False) for argv in argvs]
    return await list_sudo_permissions(host, host.host, commands)
