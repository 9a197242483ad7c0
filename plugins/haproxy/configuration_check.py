"""Tests the configuration that HAProxy would load at its next start."""

from collections.abc import Sequence
from posixpath import dirname, join

from console.api import Refused, Shell, Verification
from plugins._shared.host.configuration_check import (
    HAPROXY_ERROR_PATTERN,
    TIMEOUT_S,
    find_error,
    run_configuration_test,
)
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.processes import HostProcess, Processes, ProcessListError

from .checker import DEFAULT_CHECKER, Settings, list_config_paths, make_check_argv
from .workers import PROCESS_PATTERN

VARIABLE_PATTERN = r'^[^#]*"[^"]*[$][{A-Za-z_]'
"""An environment variable in a configuration: its value is known only to the service."""
CHECKER_FIX = "set `checker` to a command that tests its configuration"


async def verify_configuration(shell: Shell, settings: Settings, pid: int | None) -> Verification:
    """Let HAProxy test its files.

    `pid` is that of the running process, which shows the files in use. Raises Refused.
    """
    commands = CommandRunner(shell, TIMEOUT_S, sudo=settings.sudo)
    is_default = settings.checker == DEFAULT_CHECKER
    loaded = await list_process_files(shell, pid) if is_default and pid else []
    files = loaded or list_config_paths(settings)
    if not files:
        raise Refused("set `config` to the path of haproxy.cfg")
    argv = make_check_argv(settings.checker, *files)
    verdict, result = await run_configuration_test(commands, "HAProxy", argv, HAPROXY_ERROR_PATTERN)
    if verdict.is_passed is not False:
        return verdict
    if pid is None and not find_error(result, HAPROXY_ERROR_PATTERN):
        return Verification(None, verdict.detail)  # such as `docker exec` while the container is stopped
    if is_default and await _uses_variables(commands, files):
        return Verification(None, f"it uses environment variables, and without them it is {verdict.detail}")
    folder = join(dirname(files[0]), "conf.d")
    if (
        is_default
        and not loaded
        and folder not in files
        and (await commands.run(["find", "-H", folder, "-name", "*.cfg"])).stdout
    ):
        return Verification(None, f"it may also load {folder}, and without that it is {verdict.detail}")
    return verdict


async def list_process_files(shell: Shell, pid: int) -> list[str]:
    """The files and folders of a running HAProxy; none if its process is not seen. Raises Refused."""
    try:
        processes = await CommandRunner(shell, TIMEOUT_S).read_fact(Processes(PROCESS_PATTERN))
    except ProcessListError:
        return []
    return next((_list_files(process) for process in processes if process.namespace_pid == pid), [])


def _list_files(process: HostProcess) -> list[str]:
    """The files and folders that it has loaded. Raises Refused if the default checker would test something else."""
    program = "".join(process.arguments[:1])
    files = process.get_option_values("-f")
    if process.in_container:
        raise Refused(f"HAProxy runs in a container: {CHECKER_FIX}")
    if program not in (DEFAULT_CHECKER[0], "/sbin/haproxy", "haproxy"):
        raise Refused(f"HAProxy was started as {program}: {CHECKER_FIX}")
    if not files or not all(file.startswith("/") for file in files) or {"-C", "--"} & set(process.arguments):
        raise Refused(f"the command line of HAProxy does not show the full paths of its files: {CHECKER_FIX}")
    return files


async def _uses_variables(commands: CommandRunner, files: Sequence[str]) -> bool:
    return not (await commands.run(["grep", "-rqsE", "--", VARIABLE_PATTERN, *files])).status
