"""A shell on a node for the operator: who may open one, and its records in the journal.

1. Only the cluster file can switch it on, so that the user of a restricted login cannot.
2. There is none in a browser, and none without a record in the journal, so none in a read-only session.
3. It leads only to hosts of the saved cluster file. Nothing that the operator has typed becomes a part of the command.
"""

import shlex
from collections.abc import Awaitable, Callable, Sequence

from console.base.system.browser import get_browser_login
from console.base.system.error import OperatorError
from console.change.journal import Journal, events
from console.config.clusterfile import ClusterFile
from console.ports.capabilities import supports
from console.ports.protocols import OpensLogins, ShellError, UsesShell
from console.watch.instances.plugin_instances import PluginInstances

ProgramRunner = Callable[[Sequence[str]], Awaitable[int]]
"""Gives the terminal to a program, and returns its exit status. Raises OSError."""


def find_shell_refusal(file: ClusterFile, journal_problem: str) -> str | None:
    """Why no shell can be opened, on any node; None if one can."""
    if get_browser_login():
        return "A shell is not available in a browser. Use the console in a terminal"
    if journal_problem:
        return f"A shell is not available: {journal_problem}. Log in with ssh from another terminal"
    if (file.table.shell or {}).get("interactive") is not True:
        return f"The shell is switched off. To switch it on, set `interactive = true` in [shell] of {file.path}"
    return None


async def open_shell(node: str, plugins: PluginInstances, journal: Journal, run: ProgramRunner) -> str:
    """Open a shell on a node, record it in the journal, and return how it has ended. Raises OperatorError."""
    argv = await _make_argv(node, plugins)
    opened = events.ShellOpened(message=f"opened a shell on {node}", command=shlex.join(argv))
    await journal.write(opened, target=node)
    try:
        status = await run(argv)
    except OSError as error:
        message = f"the shell on {node} could not be started: {argv[0]}: {error.strerror}"
    else:
        message = f"the shell on {node} has ended" + (f" with exit status {status}" if status else "")
    await journal.write(events.ShellClosed(message=message), target=node)
    return message


async def _make_argv(node: str, plugins: PluginInstances) -> Sequence[str]:
    host = plugins.shell_name_by_node.get(node)
    if not host and supports(balancer := plugins.balancers.get(node), UsesShell):
        host = balancer.shell_name
    if not host:
        raise OperatorError(f"Cannot open a shell on {node}: it needs a [[nodes]] table with SSH in the cluster file")
    if not supports(plugins.shells, OpensLogins):
        raise OperatorError(f"Cannot open a shell on {node}: the plugin in [shell] has no logins. Use the plugin ssh")
    try:
        return await plugins.shells.make_login_argv(host)
    except ShellError as error:
        raise OperatorError(f"Cannot open a shell on {node}: {error}") from None
