"""Root commands with the operator's own rights.

A sudo rule for a shell allows everything, so `config roles` prints none, and no error here proposes one. An operator
who may not run every command gets the work as a manual task instead.
"""

from console.api import Refused
from plugins._shared.host.facts import LoginName
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.sudo import PASSWORD_FIX

ANY_SCRIPT = ("sh", "-c", "true")


class NoRootRights(Refused):
    """The host has answered, and its sudo does not let this operator run a shell."""


async def make_root_runner(commands: CommandRunner) -> CommandRunner:
    """Return a runner for the same host whose changes and privileged reads run as root.

    sudo is only asked, because it reports a refused command to root. Send changes with `send_change`, because the error
    of `change` would propose a rule. Raises NoRootRights or ReadError.
    """
    login = await commands.read_fact(LoginName())
    if login == "root":
        return commands
    as_root = commands.as_user("")
    if not await as_root.is_allowed_by_sudo(ANY_SCRIPT):
        raise NoRootRights(f"sudo does not let {login} run every command on {commands.host_label}; {PASSWORD_FIX}")
    return as_root
